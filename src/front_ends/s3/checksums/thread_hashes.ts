/**
 * Computes the hashes of large bodies on a data thread. MD5 alone would take as long as all else
 * that is done with their bytes.
 *
 * Bytes are not copied: the memory of a piece goes to the thread when nobody else needs it.
 * @module
 */

import { createHash } from "node:crypto";
import { Condition } from "../../../base/world/waiting.ts";
import type { DataThread } from "../../../data_plane/data_thread.ts";
import type { Endpoint } from "../../../data_plane/link.ts";
import { threadForLongWork } from "../../../data_plane/spare_thread.ts";
import type { Service } from "../../../data_plane/thread_protocol.ts";
import { freeUsed } from "../used_bytes.ts";
import { type BodyHashes, type Hashes, type HashName, hashHere } from "./body_hashes.ts";

/** So many bytes go to the thread with one message. */
const BATCH_BYTES = 512 * 1024;
/** Bytes of a body that may wait for the thread. */
const AHEAD_BYTES_MAX = 8 * 1024 * 1024;

/** Runs of bytes in a buffer: offset and length of each. */
type Piece = readonly [buffer: ArrayBuffer, runs: readonly number[]];

type Commands = {
  add(pieces: readonly Piece[], lengthBytes: number): void;
  finish(): void;
  close(): void;
};

type Events = {
  added(lengthBytes: number): void;
  finished(hashes: readonly (readonly [HashName, Uint8Array])[]): void;
};

/** The hashes of one body. */
export const HASHES: Service<readonly HashName[], Commands, Events> = {
  name: "hashes",
  start(main, names) {
    const hashes = names.map((name) => [name, createHash(name)] as const);
    main.listen({
      add(pieces, lengthBytes) {
        for (const [buffer, runs] of pieces) {
          for (let at = 0; at < runs.length; at += 2) {
            const bytes = new Uint8Array(buffer, runs[at], runs[at + 1]);
            for (const [, hash] of hashes) hash.update(bytes);
          }
          freeUsed(new Uint8Array(buffer));
        }
        main.send("added", lengthBytes);
      },
      finish() {
        const digests = hashes.map(([name, hash]) => [name, hash.digest()] as const);
        main.send("finished", digests);
      },
      close: () => main.close(),
    });
  },
};

export async function hashOnThread(names: ReadonlySet<HashName>): Promise<BodyHashes> {
  const thread = await threadForLongWork();
  return thread === null ? hashHere(names) : new HashesThere(thread, names);
}

class HashesThere implements BodyHashes {
  readonly #thread: Endpoint<Commands, Events>;
  #runs: number[] = [];
  #pieces: Piece[] = [];
  #batchBytes = 0;
  /** Bytes that the thread has not added yet. */
  #aheadBytes = 0;
  #hashes: Hashes | null = null;
  /** Notified at every answer. */
  readonly #changed = new Condition();

  constructor(thread: DataThread, names: ReadonlySet<HashName>) {
    this.#thread = thread.open(HASHES, [...names]).listen({
      added: (lengthBytes) => {
        this.#aheadBytes -= lengthBytes;
        this.#changed.notify();
      },
      finished: (hashes) => {
        this.#hashes = new Map(hashes.map(([name, hash]) => [name, Buffer.from(hash)]));
        this.#changed.notify();
      },
    });
  }

  add({ byteOffset, length }: Uint8Array): void {
    this.#runs.push(byteOffset, length);
  }

  release(piece: Uint8Array): Promise<void> | undefined {
    this.#pieces.push(movable(piece, this.#runs));
    this.#runs = [];
    this.#batchBytes += piece.length;
    if (this.#batchBytes < BATCH_BYTES) return undefined;
    this.#sendBatch();
    const hasCapacity = () => this.#aheadBytes <= AHEAD_BYTES_MAX;
    return hasCapacity() ? undefined : this.#changed.until(hasCapacity);
  }

  #sendBatch(): void {
    this.#thread.send("add", this.#pieces, this.#batchBytes);
    this.#aheadBytes += this.#batchBytes;
    this.#pieces = [];
    this.#batchBytes = 0;
  }

  async finish(): Promise<Hashes> {
    this.#sendBatch();
    this.#thread.send("finish");
    await this.#changed.until(() => this.#hashes !== null);
    return this.#hashes ?? new Map();
  }

  close(): void {
    this.#thread.send("close");
    this.#thread.close();
  }
}

/** Bytes that share their memory with others are copied. */
function movable(bytes: Uint8Array, runs: readonly number[]): Piece {
  const { buffer, byteOffset, length } = bytes;
  if (buffer instanceof ArrayBuffer && buffer.byteLength === length) return [buffer, runs];
  const moved = runs.map((value, at) => (at % 2 === 0 ? value - byteOffset : value));
  return [new Uint8Array(bytes).buffer, moved];
}
