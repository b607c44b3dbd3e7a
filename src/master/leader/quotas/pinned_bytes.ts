/**
 * Counts the cache space that pins and minimum numbers of copies take, from their indexes.
 *
 * A count is reused for a while, so that pinning many files one by one does not repeat it for each.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import { SingleFlight } from "../../../base/world/concurrency.ts";
import type { FileInode } from "../../model/inode.ts";
import { copiesMin } from "../../model/replication_index.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { filesWithLimits } from "../replication/replication_targets.ts";

/** A few milliseconds of work. */
const SLICE_ROWS = 500;
const REUSED_MS = 3000;
/** Keeps the share of a core small where a count takes long. */
const REUSED_PER_WORK = 20;

type Parts = Pick<LeaderParts, "state" | "world" | "pause">;

/** A worker has at most one copy of a block. */
export function heldBytesOf(file: FileInode, workerCount: number): number {
  return file.lengthBytes * Math.min(copiesMin(file), workerCount);
}

export class PinnedBytes {
  readonly #parts: Parts;
  readonly #workerCount: () => number;
  readonly #counting = new SingleFlight();
  /** The last count, and the pins that were admitted since. */
  #bytes = 0;
  #underWayBytes = 0;
  #validUntilMs = -Infinity;

  constructor(parts: Parts, workerCount: () => number) {
    this.#parts = parts;
    this.#workerCount = workerCount;
  }

  async now(): Promise<number> {
    await this.#counting.run(() => this.#count());
    return this.#bytes;
  }

  async recent(): Promise<number> {
    return this.#parts.world.clock.monotonicMs() < this.#validUntilMs ? this.#bytes : this.now();
  }

  /**
   * Makes a pin, whose bytes are booked until a count includes them.
   * @param refusal the error if it does not fit beside so many bytes
   */
  async admit(
    moreBytes: number,
    limitBytes: number,
    refusal: (pinnedBytes: number) => Error,
    pin: () => Promise<void>,
  ): Promise<void> {
    // Files may have been unpinned since the last count.
    if ((await this.recent()) + moreBytes > limitBytes) await this.now();
    if (this.#bytes + moreBytes > limitBytes) throw refusal(this.#bytes);
    this.#bytes += moreBytes;
    this.#underWayBytes += moreBytes;
    try {
      await pin();
    } finally {
      this.#underWayBytes -= moreBytes;
    }
  }

  async #count(): Promise<void> {
    const { state, world, pause } = this.#parts;
    const begunMs = world.clock.monotonicMs();
    const workerCount = this.#workerCount();
    let bytes = this.#underWayBytes;
    for (let after: InodeId | null = null; ; await pause()) {
      const ids: readonly InodeId[] = filesWithLimits(state.view, after, SLICE_ROWS);
      for (const id of ids) {
        const file = state.view.inode(id);
        if (file?.kind === "file") bytes += heldBytesOf(file, workerCount);
        after = id;
      }
      if (ids.length < SLICE_ROWS) break;
    }
    const nowMs = world.clock.monotonicMs();
    this.#bytes = bytes;
    this.#validUntilMs = nowMs + Math.max(REUSED_MS, REUSED_PER_WORK * (nowMs - begunMs));
  }
}
