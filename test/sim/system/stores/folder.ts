/**
 * A folder as the under store, for real and simulated clusters.
 * @module
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { codeOf } from "../../../../src/base/common/errors.ts";
import { ABSENT, bytesOf, type Content } from "../contract/content.ts";
import { FILES, type Stored } from "../contract/history.ts";
import { isHidden, type Store, storedContentOf } from "./store.ts";

export class Folder implements Store {
  readonly isConditional = false;
  readonly renamesByCopy = false;
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
    mkdirSync(root, { recursive: true });
  }

  contents(paths = FILES): Stored {
    const contents = new Map<string, Content>();
    for (const path of paths.filter((one) => existsSync(this.#root + one)))
      try {
        contents.set(path, storedContentOf(readFileSync(this.#root + path)));
      } catch (error) {
        if (codeOf(error) !== "ENOENT") throw error;
      }
    return contents;
  }

  leftovers(): string[] {
    return readdirSync(this.#root, { recursive: true, encoding: "utf8" }).filter(isHidden);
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
