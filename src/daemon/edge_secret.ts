/**
 * Reads files that edge gateways and workers share, when they are needed and after each change.
 * @module
 */
import { readFileSync, statSync } from "node:fs";
import { decodeText } from "../common/decode_text.ts";
import { messageOf, RockpoolError } from "../common/errors.ts";
import type { Configuration } from "../conf/configuration.ts";
import { EdgeKeys } from "../conf/edge_keys.ts";
import { secretOf } from "../edge/tokens.ts";

/** A file that is read again after each change. */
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

/** The secret of the cluster for signed URLs; null when there is none. */
export function edgeSecret(configuration: Configuration): (() => Uint8Array) | null {
  const path = configuration.get(EdgeKeys.edgeSecretPath);
  return path === null ? null : watchedSecret(path);
}

/** Reads a token that people type: text in any encoding that an editor may have chosen. */
export function watchedToken(path: string): () => Uint8Array {
  return watchedSecret(path, (bytes) => Buffer.from(decodeText(bytes, path)));
}

/** Reads the secret in a file, without surrounding white space. */
function watchedSecret(path: string, decode = (bytes: Buffer) => bytes): () => Uint8Array {
  const file = new WatchedFile<Uint8Array>(path, (bytes) => secretOf(decode(bytes), path));
  return () => file.get();
}
