/**
 * Moves blocks between directories, one at a time, and out of packs.
 *
 * The bytes are compared with their checksums on the way. The copy is complete and on the device
 * before the old files are removed, so after kill -9 or a power cut the block is there, perhaps
 * twice; the next start removes one of them. A block is never moved from under a reader: the old
 * files are removed only when nobody uses the block.
 * @module
 */
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { Clock, Timers } from "../../base/world/ports.ts";
import { Pauses } from "../../base/world/waiting.ts";
import type { BlockEntry, Placement } from "./block_entry.ts";
import type { BlockDirectory } from "./block_meta.ts";
import { BlockReader } from "./block_reader.ts";
import type { Directories } from "./directories.ts";
import { type DiskFile, unlessOfDisk } from "./disk.ts";
import type { SpaceAllocator } from "./eviction/space_allocator.ts";
import type { FileRemovals } from "./file_removals.ts";
import type { OpenBlocks } from "./open_blocks.ts";
import type { StorageTiers } from "./storage_tiers.ts";
import type { Move, TierMoves } from "./tier_moves.ts";

/** Uses of blocks within this time lead to one look for moves. */
const LOOK_DELAY_MS = 100;
/** How long a finished copy waits for the block's readers, before it is given up. */
const READERS_WAIT_MS = 5_000;
const READERS_LOOK_MS = 20;
/** Moves that may fail one after the other: the disk may be full although its quota is not. */
const FAILURES_MAX = 3;
/** Rounds of questions to the master in one look for moves. */
const QUESTION_ROUNDS_MAX = 4;
/** Moves for one writer that needs space. */
const MOVES_FOR_SPACE_MAX = 64;

export type MoverParts = {
  readonly tiers: StorageTiers;
  readonly moves: TierMoves;
  readonly directories: Directories;
  readonly open: OpenBlocks;
  readonly removals: FileRemovals;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Finds out whether blocks may be evicted. */
  readonly space: () => SpaceAllocator;
  /** Removes the files of blocks that were evicted for a move. */
  readonly evict: (victims: readonly BlockEntry[]) => Promise<void>;
  readonly onMoved: (entry: BlockEntry) => void;
  /** Takes a block out of service whose bytes are damaged. */
  readonly onDamaged: (entry: BlockEntry, reason: string) => Promise<void>;
};

export class BlockMover {
  readonly #parts: MoverParts;
  readonly #pauses: Pauses;
  /** Blocks that are being moved. */
  readonly #running = new Map<BlockId, Promise<unknown>>();
  /** Moves run one after the other. */
  #last: Promise<unknown> = Promise.resolve();
  #looking: Promise<void> | null = null;
  #isNudged = false;
  #isClosed = false;

  constructor(parts: MoverParts) {
    this.#parts = parts;
    this.#pauses = new Pauses(parts.timers);
  }

  /** Resolves when a move of this block has ended; undefined when it is not being moved. */
  of(id: BlockId): Promise<unknown> | undefined {
    return this.#running.get(id);
  }

  /** Looks soon for blocks that should move, since blocks were added, used or removed. */
  nudge(): void {
    this.#isNudged = true;
    this.#looking ??= this.#look().finally(() => {
      this.#looking = null;
      if (this.#isNudged && !this.#isClosed) this.nudge();
    });
  }

  async #look(): Promise<void> {
    while (this.#isNudged && !this.#isClosed) {
      this.#isNudged = false;
      await this.#pauses.wait(LOOK_DELAY_MS);
      await this.settle();
    }
  }

  /** Moves blocks until each lies where it should. */
  async settle(): Promise<void> {
    const { moves, clock, space } = this.#parts;
    const search = space().newSearch();
    let [rounds, failures] = [0, 0];
    while (!this.#isClosed && failures < FAILURES_MAX) {
      const nowMs = clock.monotonicMs();
      const askBeforeMs = rounds < QUESTION_ROUNDS_MAX ? search.askBeforeMs : -Infinity;
      const next = moves.next({ nowMs, askBeforeMs });
      if (next === null) return;
      if (next.kind === "asking") {
        rounds++;
        await search.ask(next.blocks);
      } else failures = (await this.move(next)) ? 0 : failures + 1;
    }
  }

  /**
   * Moves blocks that may not be evicted out of a directory until a writer has space.
   * @param candidates the directories whose space would serve the writer
   * @returns whether there is more space now
   */
  async freeSpace(sizeBytes: number, candidates: readonly number[]): Promise<boolean> {
    const { moves, clock } = this.#parts;
    let isAnyMoved = false;
    for (let count = 0; count < MOVES_FOR_SPACE_MAX && !this.#isClosed; count++) {
      const times = { nowMs: clock.monotonicMs(), askBeforeMs: -Infinity };
      const next = moves.forSpace(sizeBytes, candidates, times);
      if (next === null) break;
      isAnyMoved = (await this.move(next)) || isAnyMoved;
    }
    return isAnyMoved;
  }

  /** Makes a move for which space is charged. @returns false when the block stayed where it was */
  move({ entry, placement }: Move): Promise<boolean> {
    // At once: evicted blocks have left the list already.
    const evicted = this.#parts.evict(placement.victims);
    return this.whileStill(entry.id, async () => {
      await evicted;
      return await this.#move(entry, placement);
    });
  }

  /** Runs `work` while no block moves, and no new block of this id begins. */
  whileStill(id: BlockId, work: () => Promise<boolean>): Promise<boolean> {
    const running = this.#inTurnOf(id, this.#last, work);
    this.#last = running.catch(() => {}); // the caller gets the error from `running`
    return running;
  }

  /** Runs `work` after all earlier work on this block, and after `other`. */
  #inTurnOf(id: BlockId, other: Promise<unknown> | null, work: () => Promise<boolean>) {
    const running = Promise.allSettled([this.#running.get(id), other]).then(work);
    const ended: Promise<unknown> = Promise.allSettled([running]).then(() => {
      if (this.#running.get(id) === ended) this.#running.delete(id);
    });
    this.#running.set(id, ended);
    return ended.then(() => running);
  }

  async #move(entry: BlockEntry, { directory: to }: Placement): Promise<boolean> {
    const { tiers, moves, clock } = this.#parts;
    let isMoved = false;
    try {
      isMoved = entry.isListed && !this.#isClosed && (await this.#transfer(entry, to));
    } catch (error) {
      // A disk that fails is noted by `Directories`, which takes it out of its tier.
      if (!isRockpoolError(error)) throw error;
    } finally {
      if (!isMoved) {
        tiers.endMove(entry, null);
        tiers.quotas.release(to, entry.lengthBytes);
        moves.rest(entry, clock.monotonicMs());
      }
    }
    return isMoved;
  }

  async #transfer(entry: BlockEntry, to: number): Promise<boolean> {
    const { tiers, directories, removals, onMoved } = this.#parts;
    const { id, lengthBytes, directory: from } = entry;
    const target = directories.at(to);
    const staysPacked = directories.packOf(entry) !== null && !directories.isPackedOnlyCopy(entry);
    const write = (reader: BlockReader) =>
      staysPacked ? this.#writePacked(reader, target) : this.#writeFile(reader, target, true);
    if (!(await this.#copy(entry, write))) return false;
    // The old files must not go for a directory that has failed meanwhile.
    const isWanted = () => entry.isListed && !tiers.quotas.isClosed(to);
    // No `await` after the last check: nobody opens the old files until the block has moved.
    while (!isWanted() || entry.users > 0) {
      if (isWanted() && (await this.#waitForReaders(entry))) continue;
      await target.retire(id, lengthBytes, false);
      return false;
    }
    const { isReusable } = entry;
    tiers.endMove(entry, to);
    const removed = removals.run([{ id }], () =>
      directories.at(from).retire(id, lengthBytes, isReusable),
    );
    onMoved(entry);
    await removed;
    tiers.quotas.release(from, lengthBytes);
    // The block has moved, even if the disk that it has left fails.
    const allowedBytes = Math.max(0, tiers.quotas.freeBytes(from));
    if (!tiers.quotas.isClosed(from))
      await directories.at(from).trimSpares(allowedBytes).catch(unlessOfDisk);
    return true;
  }

  /** Waits until nobody uses the block. False when that takes too long. */
  async #waitForReaders(entry: BlockEntry): Promise<boolean> {
    const { clock } = this.#parts;
    const beganMs = clock.monotonicMs();
    while (entry.users > 0 && !this.#isClosed) {
      if (clock.monotonicMs() - beganMs >= READERS_WAIT_MS) return false;
      await this.#pauses.wait(READERS_LOOK_MS);
    }
    return !this.#isClosed;
  }

  /** Gives a packed block its own file. @returns false when it is gone or damaged */
  unpack(entry: BlockEntry, isSynced: boolean): Promise<boolean> {
    const { directories, removals } = this.#parts;
    return this.#inTurnOf(entry.id, null, async () => {
      const pack = directories.packOf(entry);
      if (pack === null || !entry.isListed) return entry.isListed;
      const files = directories.at(entry.directory);
      if (!(await this.#copy(entry, (reader) => this.#writeFile(reader, files, isSynced))))
        return false;
      await pack.remove(entry.id);
      if (!entry.isListed) await removals.run([entry], ({ id }) => files.retire(id, 0, false));
      return entry.isListed;
    });
  }

  /** Reads a block without counting that as a use. @returns false when its bytes are damaged */
  async #copy(entry: BlockEntry, write: (reader: BlockReader) => Promise<void>): Promise<boolean> {
    const { open: files, directories, onDamaged } = this.#parts;
    const packed = directories.openPacked(entry);
    const { open, handle } = packed ? { open: packed, handle: null } : await files.acquire(entry);
    let isDamaged = false;
    const host = {
      damaged: async () => {
        isDamaged = true;
      },
      closed: () => (handle === null ? open.file.close() : files.release(handle)),
    };
    const reader = new BlockReader({ open, blockId: entry.id, host });
    try {
      await write(reader);
      return true;
    } catch (error) {
      if (!isDamaged) throw error;
      await onDamaged(entry, messageOf(error));
      return false;
    } finally {
      await reader.close();
    }
  }

  /** A packed block fits into one chunk. */
  async #writePacked(reader: BlockReader, { packs }: BlockDirectory): Promise<void> {
    using payload = await reader.read(0, reader.lengthBytes);
    await packs.forLength(reader.lengthBytes).add(reader.blockId, payload);
  }

  async #writeFile(reader: BlockReader, target: BlockDirectory, isSynced: boolean): Promise<void> {
    const { blockId, lengthBytes, checksums } = reader;
    const temp = await target.createTemp(blockId, lengthBytes);
    try {
      try {
        await this.#copyBytes(reader, temp.file);
        if (temp.staleBytes > lengthBytes) await temp.file.truncate(lengthBytes);
        if (isSynced) await temp.file.sync();
      } finally {
        await temp.file.close();
      }
      await target.publish(blockId, temp.path, checksums, isSynced);
    } catch (error) {
      await target.dropTemp(temp.path);
      throw error;
    }
  }

  async #copyBytes(reader: BlockReader, file: DiskFile): Promise<void> {
    let at = 0;
    for await (using piece of reader.pieces()) {
      if (this.#isClosed) throw new RockpoolError("CANCELLED", "The worker stops");
      await file.write(piece.bytes, at);
      at += piece.length;
    }
  }

  /** Ends when no block is being moved. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#pauses.end();
    await this.#looking;
    await Promise.all([this.#last, ...this.#running.values()]);
  }
}
