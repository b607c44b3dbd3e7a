/**
 * The hashes of a body, computed while it passes, and the end of its memory.
 * @module
 */
import { createHash } from "node:crypto";
import { freeUsed } from "../used_bytes.ts";

const NAMES = ["md5", "sha1", "sha256", "sha512"] as const;
/** A hash, as Node names it. */
export type HashName = (typeof NAMES)[number];
export const isHashName = (name: string): name is HashName => NAMES.some((one) => one === name);
export type Hashes = ReadonlyMap<HashName, Buffer>;

/** One body. Its bytes come in pieces, each of which may hold several runs of them. */
export interface BodyHashes {
  /** Adds bytes of the current piece. */
  add(bytes: Uint8Array): void;
  /** Ends the current piece. Nobody may use its memory after that. Waits when many are waiting. */
  release(piece: Uint8Array): Promise<void> | undefined;
  /** The hashes of all bytes. To be called once, at the end. */
  finish(): Promise<Hashes>;
  /** Gives up a body that is not finished. Does nothing to others. */
  close(): void;
}

export type OpenHashes = (names: ReadonlySet<HashName>) => BodyHashes | Promise<BodyHashes>;

/** Computes them at once, on this thread. */
class HashesHere implements BodyHashes {
  readonly #hashes: readonly (readonly [HashName, ReturnType<typeof createHash>])[];

  constructor(names: ReadonlySet<HashName>) {
    this.#hashes = [...names].map((name) => [name, createHash(name)]);
  }

  add(bytes: Uint8Array): void {
    for (const [, hash] of this.#hashes) hash.update(bytes);
  }

  release(piece: Uint8Array): undefined {
    freeUsed(piece);
  }

  async finish(): Promise<Hashes> {
    return new Map(this.#hashes.map(([name, hash]) => [name, hash.digest()]));
  }

  close(): void {}
}

export const hashHere: OpenHashes = (names) => new HashesHere(names);
