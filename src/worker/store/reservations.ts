/**
 * Space for blocks that are being written: reserves it, extends it, and makes more on a full disk.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, wholeIdOf } from "../../base/common/ids.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { BlockEntry } from "./block_entry.ts";
import type { WriterOptions } from "./block_writer.ts";
import { MEMORY, type PlacementRequest } from "./directory_quotas.ts";
import type { Need, SpaceAllocator } from "./eviction/space_allocator.ts";
import { untilItFits } from "./retry_when_full.ts";
import type { StorageTiers } from "./storage_tiers.ts";

/**
 * A block written with pin-on-create is not evicted for this long, unless a list of pinned files
 * decides about it earlier.
 */
export const PIN_GRACE_MS = 10 * 60_000;

export type Reservation = {
  readonly blockId: BlockId;
  readonly directory: number;
  bytes: number;
  readonly isPinned: boolean;
  readonly isInUfs: boolean;
  readonly isOnProbation: boolean;
  readonly need: Need;
  /** The disks, for a block that may not go to memory. */
  readonly among: readonly number[] | undefined;
  /** Space reserved for the whole block before its first byte came; 0 if none was. */
  readonly aheadBytes: number;
  readonly waitSignal: AbortSignal | undefined;
  readonly waitMaxMs: number | undefined;
  isExposed: boolean;
  isGrowing?: boolean;
};

export type ReservationParts = {
  readonly tiers: StorageTiers;
  readonly space: SpaceAllocator;
  readonly clock: Clock;
  /** Whether new blocks are to survive a power cut. */
  readonly isSynced: boolean;
  /** Whether the worker has a complete block of this id. */
  readonly has: (id: BlockId) => boolean;
  /** Resolves when older files of the block are gone; undefined when there are none. */
  readonly whenGone: (id: BlockId) => Promise<unknown> | undefined;
  /** Whether Alluxio left such a block, and no master has said yet what it is. */
  readonly isFound: (id: BlockId) => boolean;
  /** Removes the files of evicted blocks; some become spare files. */
  readonly evict: (victims: readonly BlockEntry[]) => Promise<void>;
  /**
   * Deletes spare files that take more than `allowedBytes`, by default the directory's free space.
   */
  readonly trim: (directory: number, allowedBytes?: number) => Promise<void>;
  readonly spareBytes: (directory: number) => number;
};

function needOf({ isExtra, isOnProbation, isInUfs, mayOverflow }: Partial<WriterOptions>): Need {
  if (isExtra === true) return "extra";
  if (isOnProbation === true) return "read";
  if (isInUfs === true) return "load";
  return mayOverflow === true ? "overflowingWrite" : "write";
}

export class Reservations {
  readonly #parts: ReservationParts;
  /** Blocks that are being written, with their directories once placed. Each has one writer. */
  readonly #writing = new Map<BlockId, number | null>();
  /** Sum of `aheadBytes` over all blocks that are being written. */
  #aheadBytes = 0;

  constructor(parts: ReservationParts) {
    this.#parts = parts;
  }

  has(id: BlockId): boolean {
    return this.#writing.has(id);
  }

  ids(): Iterable<BlockId> {
    return this.#writing.keys();
  }

  /** Whether the block is being written there. One without a place yet may be evicting anywhere. */
  mayUse(id: BlockId, directory: number): boolean {
    const placed = this.#writing.get(id);
    return placed === null || placed === directory;
  }

  /** Becomes the only writer of a block. @throws RockpoolError ALREADY_EXISTS */
  async #claim(blockId: BlockId, isInUfs: boolean): Promise<void> {
    const { has, whenGone, isFound } = this.#parts;
    for (;;) {
      const isHere = has(blockId) || this.#writing.has(blockId);
      // A found block is probably what would be cached. A new block of a client is another one.
      if (isHere || (isInUfs && isFound(blockId)))
        throw new RockpoolError(
          "ALREADY_EXISTS",
          `Block ${blockId} exists or is being written on this worker`,
          "Write the file again under a new block",
        );
      const leaving = whenGone(blockId);
      if (leaving === undefined) break;
      await leaving;
    }
    this.#writing.set(blockId, null);
  }

  /** An empty reservation, by which a partial block grows. */
  beside({ id, directory, isOnProbation, isExtra }: BlockEntry): Reservation {
    return {
      blockId: id,
      directory,
      isOnProbation,
      need: needOf({ isExtra, isOnProbation, isInUfs: true }),
      bytes: 0,
      aheadBytes: 0,
      isPinned: false,
      isInUfs: true,
      isExposed: false,
      among: undefined,
      waitSignal: undefined,
      waitMaxMs: undefined,
    };
  }

  /** Begins the block that a full partial one becomes. @throws RockpoolError ALREADY_EXISTS */
  async succeed(partial: BlockEntry): Promise<Reservation> {
    const blockId = wholeIdOf(partial.id);
    await this.#claim(blockId, true);
    this.#writing.set(blockId, partial.directory);
    return { ...this.beside(partial), blockId };
  }

  /** Begins a block. @throws RockpoolError ALREADY_EXISTS, RESOURCE_EXHAUSTED */
  async open(blockId: BlockId, options: WriterOptions): Promise<Reservation> {
    const { tiers, space, evict } = this.#parts;
    await this.#claim(blockId, options.isInUfs === true);
    const { reserveBytes: bytes, isPinned, isInUfs = false, waitSignal, waitMaxMs } = options;
    const among =
      options.directory === undefined ? this.requiredDisks(options) : [options.directory];
    const need = needOf(options);
    const rest = {
      blockId,
      isOnProbation: options.isOnProbation === true,
      need,
      isPinned,
      isInUfs,
      among,
      waitSignal,
      waitMaxMs,
      isExposed: false,
    };
    const request = { expectedBytes: options.expectedBytes, ...options.place, among };
    try {
      const ahead = await this.#openAhead(options, request);
      this.#writing.set(blockId, ahead?.directory ?? null);
      // With a leading spread, V8 would create hidden classes for each reservation.
      if (ahead !== null) return Object.assign(rest, ahead);
      const directory = await space.make(
        { blockId, bytes, isPinned, waitSignal, waitMaxMs, directory: null, among, need },
        (nowMs, askBeforeMs, reach) => tiers.reserve(bytes, nowMs, askBeforeMs, request, reach),
        ({ victims }) => evict(victims),
      );
      this.#writing.set(blockId, directory);
      return { directory, bytes, aheadBytes: 0, ...rest };
    } catch (error) {
      this.#writing.delete(blockId);
      throw error;
    }
  }

  /**
   * The directories on disks, if the block must go to one of them: where blocks are synced, one
   * that may be the only copy stays out of memory. Not so when its client asks for that medium, or
   * when no disk works.
   */
  requiredDisks({ isInUfs, place }: WriterOptions): readonly number[] | undefined {
    if (!this.#parts.isSynced || isInUfs === true || place?.mediumType === MEMORY) return undefined;
    const { quotas } = this.#parts.tiers;
    const working = quotas.all.filter((index) => !quotas.isClosed(index));
    const disks = working.filter((index) => !quotas.isMemory(index));
    return disks.length > 0 && disks.length < working.length ? disks : undefined;
  }

  /**
   * Reserves space for a whole block before its first byte comes. Null when such reservations would
   * exceed half of the worker's capacity, or when there is no cold space without asking the master.
   */
  async #openAhead(
    { reserveBytes, expectedBytes: bytes = 0, isExtra }: WriterOptions,
    request: PlacementRequest,
  ): Promise<Pick<Reservation, "directory" | "bytes" | "aheadBytes"> | null> {
    const { tiers, space, clock, evict } = this.#parts;
    const { capacityBytes } = tiers.quotas.usageOf();
    if (bytes <= reserveBytes || this.#aheadBytes + bytes > capacityBytes / 2) return null;
    const reach = isExtra === true ? "spare" : "cold";
    const placement = tiers.reserve(bytes, clock.monotonicMs(), -Infinity, request, reach);
    if (placement?.kind !== "placed") return null;
    this.#aheadBytes += bytes;
    space.noteTaken();
    await evict(placement.victims);
    return { directory: placement.directory, bytes, aheadBytes: bytes };
  }

  async extend(reservation: Reservation, moreBytes: number): Promise<void> {
    const { tiers, space, evict, trim } = this.#parts;
    const { blockId, directory, among, isPinned, waitSignal, waitMaxMs, need } = reservation;
    const openBytes = reservation.bytes;
    await space.make(
      {
        blockId,
        bytes: moreBytes,
        isPinned,
        waitSignal,
        waitMaxMs,
        directory,
        among,
        openBytes,
        need,
      },
      (nowMs, askBeforeMs, reach) => tiers.extend(directory, moreBytes, nowMs, askBeforeMs, reach),
      ({ victims }) => {
        reservation.bytes += moreBytes;
        // No `await` before this call: the files of evicted blocks must count as leaving at once.
        return evict(victims);
      },
    );
    await trim(directory);
  }

  /**
   * Runs `work`, which writes `lengthBytes`. When the disk is full although the quota is not,
   * deletes spare files and then evicts blocks, and runs it again.
   */
  fit<T>(reservation: Reservation, lengthBytes: number, work: () => Promise<T>): Promise<T> {
    const { space, evict, trim, spareBytes } = this.#parts;
    const { blockId, directory, need } = reservation;
    return untilItFits(work, async () => {
      const bytes = Math.max(1, lengthBytes);
      const request = { blockId, bytes, waitSignal: undefined, directory, need };
      const isFreed =
        spareBytes(directory) > 0 ||
        (await space.clear(request, directory, ({ victims }) => evict(victims)));
      await trim(directory, 0);
      return isFreed;
    });
  }

  /** Lists the block, which is complete. */
  commit(reservation: Reservation, lengthBytes: number): BlockEntry {
    const { tiers, clock } = this.#parts;
    const { blockId, directory, isOnProbation, isInUfs, need } = reservation;
    const nowMs = clock.monotonicMs();
    const until = reservation.isPinned ? nowMs + PIN_GRACE_MS : 0;
    this.#writing.delete(blockId);
    this.#aheadBytes -= reservation.aheadBytes;
    const [isProven, isExtra] = [isInUfs && !isOnProbation, need === "extra"];
    const block = { id: blockId, directory, lengthBytes, isOnProbation, isProven, isExtra };
    const entry = tiers.commit(block, reservation.bytes, until);
    entry.isExposed = reservation.isExposed;
    entry.isGrowing = reservation.isGrowing === true;
    if (isInUfs) tiers.noteExpendable(entry, nowMs);
    return entry;
  }

  cancel(reservation: Reservation): void {
    this.#writing.delete(reservation.blockId);
    this.#aheadBytes -= reservation.aheadBytes;
    this.#parts.tiers.quotas.release(reservation.directory, reservation.bytes);
  }
}
