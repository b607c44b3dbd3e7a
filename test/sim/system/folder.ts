/**
 * A folder as the under store, for real and simulated clusters.
 * @module
 */
import { mkdirSync, readFileSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { codeOf } from "../../../src/common/errors.ts";
import { ABSENT, bytesOf, type Content, contentOf } from "./contract/history.ts";
import type { Store } from "./driver.ts";

export class Folder implements Store {
  readonly isConditional = false;
  readonly changesEtags = false;
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
    mkdirSync(root, { recursive: true });
  }

  get(path: string): Content {
    try {
      return contentOf(readFileSync(this.#root + path));
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw error;
      return ABSENT;
    }
  }

  set(path: string, content: Content): void {
    const [file, staged] = [this.#root + path, `${this.#root}.external`];
    if (content === ABSENT) {
      rmSync(file, { force: true });
      return;
    }
    writeFileSync(staged, bytesOf(content));
    utimesSync(staged, 0, Date.now() / 1000);
    mkdirSync(dirname(file), { recursive: true });
    renameSync(staged, file);
  }
}
