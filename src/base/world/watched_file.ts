/**
 * A file that is read when it is needed, and again after each change.
 * @module
 */
import { readFileSync, statSync } from "node:fs";
import { messageOf, RockpoolError } from "../common/errors.ts";

export class WatchedFile<T> {
  readonly #path: string;
  readonly #parse: (bytes: Buffer) => T;
  #stamp = "";
  #value: T | null = null;

  constructor(path: string, parse: (bytes: Buffer) => T) {
    this.#path = path;
    this.#parse = parse;
  }

  /** @throws RockpoolError FAILED_PRECONDITION when it cannot be read; errors of `parse` */
  get(): T {
    try {
      const { mtimeMs, size, ino } = statSync(this.#path);
      const stamp = `${mtimeMs} ${size} ${ino}`;
      if (this.#value === null || stamp !== this.#stamp) {
        this.#value = this.#parse(readFileSync(this.#path));
        this.#stamp = stamp;
      }
      return this.#value;
    } catch (error) {
      if (error instanceof RockpoolError) throw error;
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot read ${this.#path}: ${messageOf(error)}`,
        "Make the file readable for the user that runs this process",
      );
    }
  }
}
