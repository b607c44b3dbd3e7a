/**
 * Refuses pins and loads for which the cache has no room.
 *
 * The check is made once, with the files and workers of that moment. Workers hold pins to the same
 * limit later (worker/store/eviction/pins.ts).
 * @module
 */
import { reservableBytesOf } from "../../../base/common/cache_room.ts";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import type { Path } from "../../../base/common/path.ts";
import { formatSize } from "../../../base/common/units.ts";
import type { BlockMaster, Call } from "../../model/api.ts";
import type { FileInode } from "../../model/inode.ts";
import { copiesMin } from "../../model/replication_index.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { heldBytesOf, PinnedBytes } from "./pinned_bytes.ts";

type Parts = Pick<LeaderParts, "state" | "world" | "pause"> & {
  readonly workers: Pick<BlockMaster, "workers">;
  /** The files at and below a path that the caller can list, loaded from their store. */
  readonly filesAt: (call: Call, path: Path) => AsyncIterable<FileInode>;
};

/** The numbers that a change sets; null leaves one as it is. */
export type PinChange = {
  readonly isPinned: boolean | null;
  readonly replicationMin: number | null;
};

export type PinUse = { readonly pinnedBytes: number; readonly limitBytes: number };

/** Clients repeat a call that fails with RESOURCE_EXHAUSTED, which would not help. */
function noRoom(what: string, figures: string, remedy: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${what} does not fit into the cache: ${figures}. ${remedy}`,
    remedy,
  );
}

const sum = (numbers: readonly number[]) => numbers.reduce((total, one) => total + one, 0);

export class CacheRoom {
  readonly #parts: Parts;
  readonly #pinned: PinnedBytes;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#pinned = new PinnedBytes(parts, () => this.#capacities().length);
  }

  /** Runs `pin` if there is room for the change. @throws RockpoolError FAILED_PRECONDITION */
  async admitPin(
    call: Call,
    path: Path,
    change: PinChange,
    pin: () => Promise<void>,
  ): Promise<void> {
    const { isPinned, replicationMin } = change;
    const workerCount = this.#capacities().length;
    if (workerCount === 0) return pin();
    let moreBytes = 0;
    for await (const file of this.#parts.filesAt(call, path)) {
      const changed = {
        ...file,
        isPinned: isPinned ?? file.isPinned,
        replicationMin: replicationMin ?? file.replicationMin,
      };
      moreBytes += heldBytesOf(changed, workerCount) - heldBytesOf(file, workerCount);
    }
    if (moreBytes <= 0) return pin();
    const limitBytes = this.#reservableBytes();
    const refusal = (pinnedBytes: number) =>
      noRoom(
        `A pin of ${path}`,
        `it needs ${formatSize(moreBytes)}, and pins have ${formatSize(pinnedBytes)} of the ` +
          `${formatSize(limitBytes)} that they may take`,
        "Pin less, unpin other files, or add cache space",
      );
    await this.#pinned.admit(moreBytes, limitBytes, refusal, pin);
  }

  /**
   * Counts the files up to the first one that cannot be listed. The load itself reports that error,
   * or waits for the store.
   * @throws RockpoolError FAILED_PRECONDITION
   */
  async checkLoad(call: Call, path: Path): Promise<void> {
    if (this.#capacities().length === 0) return;
    let bytes = 0;
    try {
      for await (const file of this.#parts.filesAt(call, path))
        if (file.persistence === "PERSISTED" && copiesMin(file) === 0) bytes += file.lengthBytes;
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
    }
    const [capacityBytes, limitBytes] = [sum(this.#capacities()), this.#reservableBytes()];
    // Workers keep no more of the pinned files than the limit.
    if (bytes <= capacityBytes - limitBytes) return;
    const pinnedBytes = Math.min(await this.#pinned.now(), limitBytes);
    if (bytes + pinnedBytes <= capacityBytes) return;
    throw noRoom(
      `A load of ${path}`,
      `it needs ${formatSize(bytes)}, and the cache has ${formatSize(capacityBytes)}, of which ` +
        `${formatSize(pinnedBytes)} are pinned`,
      "Load less, unpin files, or add cache space",
    );
  }

  /** From a recent count. Null without workers. */
  async pinUse(): Promise<PinUse | null> {
    if (this.#capacities().length === 0) return null;
    return { pinnedBytes: await this.#pinned.recent(), limitBytes: this.#reservableBytes() };
  }

  #capacities(): readonly number[] {
    return this.#parts.workers
      .workers()
      .filter(({ isLive, isDecommissioned }) => isLive && !isDecommissioned)
      .map(({ tiers }) => sum(tiers.map(({ capacityBytes }) => capacityBytes)));
  }

  #reservableBytes(): number {
    return sum(this.#capacities().map(reservableBytesOf));
  }
}
