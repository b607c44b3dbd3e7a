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
import type { CacheShares } from "./cache_shares.ts";

/** A few milliseconds of work. */
const SLICE_ROWS = 500;
const REUSED_MS = 3000;
/** Keeps the share of a core small where a count takes long. */
const REUSED_PER_WORK = 20;

type Parts = Pick<LeaderParts, "state" | "world" | "pause"> & {
  readonly shares: Pick<CacheShares, "list" | "shareOf" | "capacities">;
};

/** Bytes by the directory whose share they are in; null stands for the rest of the cache. */
export class BytesByShare extends Map<InodeId | null, number> {
  of(shareId: InodeId | null): number {
    return this.get(shareId) ?? 0;
  }

  add(shareId: InodeId | null, bytes: number): void {
    this.set(shareId, this.of(shareId) + bytes);
  }
}

/** A worker has at most one copy of a block. */
export function heldBytesOf(file: FileInode, workerCount: number): number {
  return file.lengthBytes * Math.min(copiesMin(file), workerCount);
}

export class PinnedBytes {
  readonly #parts: Parts;
  readonly #counting = new SingleFlight();
  /** The last count, and the pins that were admitted since. */
  #bytes = new BytesByShare();
  readonly #underWay = new Set<BytesByShare>();
  #validUntilMs = -Infinity;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async now(): Promise<BytesByShare> {
    await this.#counting.run(() => this.#count());
    return this.#bytes;
  }

  async recent(): Promise<BytesByShare> {
    return this.#parts.world.clock.monotonicMs() < this.#validUntilMs ? this.#bytes : this.now();
  }

  /**
   * Makes a pin, whose bytes are booked until a count includes them.
   * @param refusalBeside the error if it does not fit beside these pins; else null
   */
  async admit(
    more: BytesByShare,
    refusalBeside: (pinned: BytesByShare) => Error | null,
    pin: () => Promise<void>,
  ): Promise<void> {
    // Files may have been unpinned since the last count.
    if (refusalBeside(await this.recent()) !== null) await this.now();
    const refusal = refusalBeside(this.#bytes);
    if (refusal !== null) throw refusal;
    for (const [shareId, bytes] of more) this.#bytes.add(shareId, bytes);
    this.#underWay.add(more);
    try {
      await pin();
    } finally {
      this.#underWay.delete(more);
    }
  }

  async #count(): Promise<void> {
    const { state, world, pause, shares } = this.#parts;
    const begunMs = world.clock.monotonicMs();
    const [workerCount, hasShares] = [shares.capacities().length, shares.list().length > 0];
    const counted = new BytesByShare();
    for (const more of this.#underWay) for (const [id, bytes] of more) counted.add(id, bytes);
    for (let after: InodeId | null = null; ; await pause()) {
      const ids: readonly InodeId[] = filesWithLimits(state.view, after, SLICE_ROWS);
      for (const id of ids) {
        const file = state.view.inode(id);
        if (file?.kind === "file")
          counted.add(hasShares ? shares.shareOf(id) : null, heldBytesOf(file, workerCount));
        after = id;
      }
      if (ids.length < SLICE_ROWS) break;
    }
    const nowMs = world.clock.monotonicMs();
    this.#bytes = counted;
    this.#validUntilMs = nowMs + Math.max(REUSED_MS, REUSED_PER_WORK * (nowMs - begunMs));
  }
}
