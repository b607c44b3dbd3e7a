/**
 * The masters that a worker has learned of, kept for its next start.
 *
 * ```
 * {"version":1,"configured":["a:19998"],"clusterId":"…","masters":["b:19998","c:19998"]}
 * ```
 * The file counts only while the configured masters are the same. So an operator who points the
 * worker at other masters has the last word.
 * @module
 */
import { mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { replaceFile } from "../../base/world/replace_file.ts";

export const MASTERS_FILE = "worker.masters.json";
const VERSION = 1;

export type Remembered = { readonly clusterId: string; readonly masters: readonly string[] };

export class RememberedMasters {
  readonly #path: string;
  readonly #configured: readonly string[];
  #written = "";

  constructor(path: string, configured: readonly string[]) {
    this.#path = path;
    this.#configured = [...configured].sort();
  }

  read(): Remembered | null {
    try {
      this.#written = readFileSync(this.#path, "utf8");
      const { clusterId, masters } = JSON.parse(this.#written);
      const remembered = { clusterId: String(clusterId), masters: masters.map(String) };
      return this.#textOf(remembered) === this.#written ? remembered : null;
    } catch {
      return null; // it is missing or damaged
    }
  }

  /** After a failure, the next call tries again. */
  write(remembered: Remembered): void {
    const text = this.#textOf(remembered);
    if (text === this.#written) return;
    try {
      mkdirSync(dirname(this.#path), { recursive: true });
      replaceFile(this.#path, text, 0o644);
      this.#written = text;
    } catch (error) {
      if (!(error instanceof Error && "code" in error)) throw error;
    }
  }

  #textOf({ clusterId, masters }: Remembered): string {
    const configured = this.#configured;
    return `${JSON.stringify({ version: VERSION, configured, clusterId, masters })}\n`;
  }
}
