/**
 * Gathers written bytes into the messages that workers get. Each byte is copied once, however many
 * workers and stores it goes to.
 * @module
 */

import { invariant } from "../../common/invariant.ts";
import { CHUNK_HEAD_BYTES, putChunkHead } from "../../rpc/write_messages.ts";
import { CHUNK_BYTES, type ReplayMemory } from "./replay_memory.ts";

/** A message with some bytes of a file, which one stream sends, or several. */
export class Chunk {
  readonly encoded: Buffer;
  readonly lengthBytes: number;
  readonly #memory: Buffer;
  #users: number;
  #keeperCount = 0;

  constructor(memory: Buffer, lengthBytes: number, users: number) {
    this.encoded = memory.subarray(
      putChunkHead(memory, lengthBytes),
      CHUNK_HEAD_BYTES + lengthBytes,
    );
    this.lengthBytes = lengthBytes;
    this.#memory = memory;
    this.#users = users;
  }

  /** To be called by a user that passes it on to more streams than one. */
  addUsers(count: number): void {
    this.#users += count;
  }

  /**
   * Takes a share of the memory to be sent again: once, however many streams keep it.
   * @returns false when there is not enough left
   */
  keep(memory: ReplayMemory): boolean {
    if (this.#keeperCount === 0 && !memory.take(this.lengthBytes)) return false;
    this.#keeperCount += 1;
    return true;
  }

  /** Undoes one `keep`. */
  forget(memory: ReplayMemory): void {
    invariant(this.#keeperCount > 0, "only a kept chunk is forgotten");
    this.#keeperCount -= 1;
    if (this.#keeperCount === 0) memory.giveBack(this.lengthBytes);
  }

  /** To be called by each of its users that will never send it again. */
  release(memory: ReplayMemory): void {
    this.#users -= 1;
    if (this.#users === 0) memory.recycle(this.#memory);
  }
}

/** A chunk that is not full yet. */
export class GrowingChunk {
  readonly #replayMemory: ReplayMemory;
  readonly #bytesMax: number;
  #memory: Buffer;
  #lengthBytes = 0;

  /** @param expectedBytes how many are there now: short files take little memory */
  constructor(replayMemory: ReplayMemory, bytesMax: number, expectedBytes: number) {
    this.#replayMemory = replayMemory;
    this.#bytesMax = bytesMax;
    this.#memory = this.#take(Math.min(expectedBytes, bytesMax));
  }

  #take(lengthBytes: number): Buffer {
    const spare = lengthBytes > CHUNK_BYTES / 2 ? this.#replayMemory.spare() : undefined;
    const roundBytes = lengthBytes > CHUNK_BYTES / 2 ? CHUNK_BYTES : lengthBytes;
    return spare ?? Buffer.allocUnsafeSlow(CHUNK_HEAD_BYTES + roundBytes);
  }

  get isFull(): boolean {
    return this.#lengthBytes === this.#bytesMax;
  }

  /** Copies as many bytes as fit. @returns their number */
  add(bytes: Uint8Array): number {
    const count = Math.min(bytes.length, this.#bytesMax - this.#lengthBytes);
    const wantedBytes = this.#lengthBytes + count;
    if (CHUNK_HEAD_BYTES + wantedBytes > this.#memory.length) {
      const grown = this.#take(Math.max(wantedBytes, 4 * this.#lengthBytes));
      this.#memory.copy(grown, 0, 0, CHUNK_HEAD_BYTES + this.#lengthBytes);
      this.#memory = grown;
    }
    const piece = count === bytes.length ? bytes : bytes.subarray(0, count);
    this.#memory.set(piece, CHUNK_HEAD_BYTES + this.#lengthBytes);
    this.#lengthBytes = wantedBytes;
    return count;
  }

  /** @param users how many streams will send it */
  finish(users: number): Chunk {
    return new Chunk(this.#memory, this.#lengthBytes, users);
  }
}
