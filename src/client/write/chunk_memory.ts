/**
 * A chunk of a file that is being written, and its share of the memory for replays.
 * @module
 */

import { invariant } from "../../base/common/invariant.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { ReplayMemory } from "../options.ts";

/** Some bytes of a file, which one stream sends, or several. */
export class Chunk {
  /** With its checksums. It is lent for the time of a write. */
  readonly payload: Payload;
  #keeperCount = 0;

  constructor(payload: Payload) {
    this.payload = payload;
  }

  get lengthBytes(): number {
    return this.payload.length;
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
}
