/**
 * Blocks of which only some pages are cached.
 *
 * A partial block is an entry of the tiers under `partialIdOf` its block, as long as its pages are.
 * So it is charged, evicted, reported and freed like any other. Its bytes are in the under store:
 * after any fault it is simply dropped. With its last page it is renamed to an ordinary block.
 *
 * One that is about to be fetched whole overwrites a spare file, so that the system need not
 * allocate and clear its pages. Its entry is then as long as the whole block.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, hasPartialId, partialIdOf, wholeIdOf } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { CHUNK_BYTES, PAGE_BYTES } from "../../base/common/limits.ts";
import { Semaphores } from "../../base/world/concurrency.ts";
import { lengthOfAll, type Payload } from "../../data_plane/payload.ts";
import type { BlockEntry } from "./block_entry.ts";
import type { BlockReader } from "./block_reader.ts";
import type { Directories } from "./directories.ts";
import { unlessOfDisk } from "./disk.ts";
import type { FileRemovals } from "./file_removals.ts";
import type { OpenBlocks, OpenHandle } from "./open_blocks.ts";
import type { PageChecksums } from "./page_checksums.ts";
import { PageSet } from "./partial_files.ts";
import type { Reservation, Reservations } from "./reservations.ts";
import type { StorageTiers } from "./storage_tiers.ts";

/** Further ones run at once, since each holds memory that fetches need. */
export const WAITING_CREATIONS_MAX = 32;
/**
 * Blocks that are charged in full before they are complete evict others only while they take less
 * than this share of the cache. That is half of what is on probation, so they spare each other.
 */
const ALLOCATED_SHARE = 0.05;

/** Consecutive whole pages of a block. */
export type Pages = {
  readonly blockId: BlockId;
  readonly blockBytes: number;
  readonly startBytes: number;
  readonly pieces: readonly Payload[];
  /** Whether the whole block is being loaded on request. */
  readonly isLoad: boolean;
  /** Whether a reader is expected to fetch the whole block. */
  readonly isReadWhole?: boolean;
  /** Whether a read has brought them from a peer. */
  readonly isExtra?: boolean;
};

export type PartialParts = {
  readonly tiers: StorageTiers;
  readonly directories: Directories;
  readonly reservations: Reservations;
  readonly removals: FileRemovals;
  readonly open: OpenBlocks;
  readonly isSynced: boolean;
  readonly openReader: (id: BlockId) => Promise<BlockReader | null>;
  readonly remove: (id: BlockId) => Promise<boolean>;
  readonly unlist: (entry: BlockEntry) => Promise<void>;
  /** Deletes the spare files of a directory whose space is reserved. */
  readonly trim: (directory: number) => Promise<void>;
  readonly leave: (entry: BlockEntry) => void;
  readonly commit: (reservation: Reservation, lengthBytes: number) => BlockEntry;
};

export class PartialBlocks {
  readonly #parts: PartialParts;
  readonly #pages = new WeakMap<BlockEntry, PageSet>();
  /** The end of the last write of each block. Its writes run one after the other. */
  readonly #writes = new Map<BlockId, Promise<unknown>>();
  /** The lengths of blocks that may be charged in full. Pruned when another one is added. */
  readonly #allocated = new Map<BlockId, number>();
  /** By directory, so that a slow disk delays no other. */
  readonly #creations = new Semaphores<number>(1);

  constructor(parts: PartialParts) {
    this.#parts = parts;
  }

  /** Null when no page of a block of this length is here. */
  pagesOf(blockId: BlockId, blockBytes: number): PageSet | null {
    const entry = this.#parts.tiers.get(partialIdOf(blockId));
    const pages = entry && this.#pages.get(entry);
    return pages?.blockBytes === blockBytes ? pages : null;
  }

  /** Opens the pages that `pagesOf` names. A read of other pages fails with DATA_LOSS. */
  openReader(blockId: BlockId): Promise<BlockReader | null> {
    return this.#parts.openReader(partialIdOf(blockId));
  }

  async drop(blockId: BlockId): Promise<void> {
    if (hasPartialId(blockId)) await this.#parts.remove(partialIdOf(blockId));
  }

  /** Lists a partial block that was found at start-up, or removes it. */
  async recover(id: BlockId, directory: number): Promise<void> {
    const { tiers, directories } = this.#parts;
    const files = directories.at(directory);
    const table = await files.partial(id).readTable().catch(unlessOfDisk);
    const pages = table?.pages;
    const isRedundant = (tiers.get(id) ?? tiers.get(wholeIdOf(id))) !== undefined;
    // A full one was about to be renamed, and no further write would do that.
    if (pages === undefined || isRedundant || pages.bytes % pages.blockBytes === 0)
      return files.retire(id, 0, false);
    const lengthBytes = table?.isAllocated ? pages.blockBytes : pages.bytes;
    const entry = tiers.adopt({ id, directory, lengthBytes });
    entry.isExpendable = true;
    entry.servedBytes = pages.bytes;
    this.#pages.set(entry, pages);
  }

  /**
   * Caches pages. @returns whether they have completed their block
   * @throws RockpoolError RESOURCE_EXHAUSTED, ALREADY_EXISTS, or an error of the disk
   */
  write(pages: Pages): Promise<boolean> {
    const { blockId, blockBytes, startBytes, pieces } = pages;
    const endBytes = startBytes + lengthOfAll(pieces);
    invariant(startBytes % PAGE_BYTES === 0, "cached bytes begin with a page");
    invariant(endBytes % PAGE_BYTES === 0 || endBytes === blockBytes, "cached pages are whole");
    const written = Promise.resolve(this.#writes.get(blockId)).then(() => this.#write(pages));
    const ended = Promise.allSettled([written]).then(() => {
      if (this.#writes.get(blockId) === ended) this.#writes.delete(blockId);
    });
    this.#writes.set(blockId, ended);
    return written;
  }

  async #write(pages: Pages): Promise<boolean> {
    const { tiers } = this.#parts;
    const { blockId, blockBytes } = pages;
    if (tiers.get(blockId) !== undefined) return false;
    if (this.pagesOf(blockId, blockBytes) === null) await this.drop(blockId);
    const entry = tiers.get(partialIdOf(blockId));
    if (entry !== undefined) return this.#extend(entry, pages);
    const { directory } = await this.#create(pages);
    // Meanwhile the block may have come whole, or its directory may have failed.
    const isLost = tiers.quotas.isClosed(directory);
    if (isLost || tiers.get(blockId) !== undefined) await this.drop(blockId);
    if (!isLost) return false;
    throw new RockpoolError("RESOURCE_EXHAUSTED", `The directory of block ${blockId} has failed`);
  }

  async #create(pages: Pages): Promise<BlockEntry> {
    const { tiers, directories, reservations, open, commit, leave } = this.#parts;
    const { blockId, blockBytes, startBytes, pieces, isLoad } = pages;
    const [id, lengthBytes] = [partialIdOf(blockId), lengthOfAll(pieces)];
    invariant(lengthBytes < blockBytes, "the first pages do not complete a partial block");
    const reservation = await this.#reserve(id, pages);
    const created = await this.#createFiles(reservation, pages).catch(async (error: unknown) => {
      await directories.at(reservation.directory).retire(id, 0, false).catch(unlessOfDisk);
      reservations.cancel(reservation);
      throw error;
    });
    // A sparse file would be of no use as a spare one.
    const placed = { ...reservation, isExposed: true, isOnProbation: !isLoad };
    const entry = commit(placed, created.isAllocated ? blockBytes : lengthBytes);
    const cached = new PageSet(blockBytes);
    cached.addSpan(startBytes, lengthBytes);
    this.#pages.set(entry, cached);
    tiers.use(entry);
    await open.adopt(entry, created.open, created.writer).finally(() => leave(entry));
    return entry;
  }

  /** Space for a whole block evicts a block of that length at once, which leaves a spare file. */
  #reserve(id: BlockId, pages: Pages): Promise<Reservation> {
    const { blockBytes, pieces, isLoad, isReadWhole = false, isExtra = false } = pages;
    const place = { expectedBytes: blockBytes };
    const options = { place, isPinned: false, isInUfs: true, isOnProbation: true, isExtra };
    const reserve = (reserveBytes: number) =>
      this.#parts.reservations.open(id, { reserveBytes, ...options });
    if (isLoad) return reserve(blockBytes);
    if (!isReadWhole || isExtra || !this.#mayAllocate(blockBytes))
      return reserve(lengthOfAll(pieces));
    this.#allocated.set(id, blockBytes);
    return reserve(blockBytes).catch((error: unknown) => {
      if (!isRockpoolError(error, "RESOURCE_EXHAUSTED")) throw error;
      return reserve(lengthOfAll(pieces));
    });
  }

  #mayAllocate(blockBytes: number): boolean {
    const { tiers, reservations } = this.#parts;
    let totalBytes = blockBytes;
    for (const [id, lengthBytes] of this.#allocated) {
      if (reservations.has(id) || tiers.get(id)?.lengthBytes === lengthBytes)
        totalBytes += lengthBytes;
      else this.#allocated.delete(id);
    }
    const { capacityBytes, usedBytes } = tiers.quotas.usageOf();
    return usedBytes + blockBytes <= capacityBytes || totalBytes <= ALLOCATED_SHARE * capacityBytes;
  }

  /**
   * Most readers have their bytes before these are cached. Short writes take turns, so that their
   * many system calls do not delay the next requests. Long ones need several cores for copying.
   */
  async #createFiles(reservation: Reservation, { blockBytes, startBytes, pieces }: Pages) {
    const { directories, reservations, trim } = this.#parts;
    const { blockId, directory } = reservation;
    const files = directories.at(directory);
    const lengthBytes = lengthOfAll(pieces);
    const reuse =
      reservation.bytes < blockBytes
        ? undefined
        : () => files.reuseAsPartial(blockId, blockBytes).finally(() => trim(directory));
    const create = () =>
      files.partial(blockId).create(blockBytes, startBytes / PAGE_BYTES, pieces, reuse);
    if (reuse === undefined) await trim(directory);
    return reservations.fit(reservation, lengthBytes, () => {
      const isFull = this.#creations.waitingCount(directory) >= WAITING_CREATIONS_MAX;
      return lengthBytes > CHUNK_BYTES || isFull
        ? create()
        : this.#creations.run(directory, create);
    });
  }

  async #extend(entry: BlockEntry, pages: Pages): Promise<boolean> {
    const { tiers, open, leave } = this.#parts;
    tiers.use(entry);
    try {
      if (pages.isLoad) [entry.isOnProbation, entry.isProven] = [false, true];
      if (pages.isExtra !== true) tiers.setExtra(entry, false);
      // Readers share this open file, so none looks for it by its name while it is renamed.
      const { handle, open: block } = await open.acquire(entry);
      return await this.#fill(handle, block.checksums, pages).finally(() => open.release(handle));
    } catch (error) {
      const isFull = this.#pages.get(entry)?.bytes === pages.blockBytes;
      const isIntact = isRockpoolError(error, "RESOURCE_EXHAUSTED") && !isFull;
      if (!isIntact) await this.drop(pages.blockId);
      throw error;
    } finally {
      leave(entry);
    }
  }

  async #fill(handle: OpenHandle, checksums: PageChecksums, { startBytes, pieces }: Pages) {
    const { entry } = handle;
    const lengthBytes = lengthOfAll(pieces);
    const { tiers, directories, reservations } = this.#parts;
    const cached = this.#pages.get(entry);
    invariant(cached !== undefined, "a partial block has a set of pages");
    const files = directories.at(entry.directory).partial(entry.id);
    const firstPage = startBytes / PAGE_BYTES;
    const growth = reservations.beside(entry);
    const isAllocated = entry.lengthBytes === cached.blockBytes;
    try {
      if (!isAllocated) await reservations.extend(growth, lengthBytes);
      const crcs = await reservations.fit(growth, lengthBytes, async () => {
        handle.writer ??= await files.openWriter();
        return handle.writer.write(firstPage, pieces);
      });
      checksums.crcs.set(crcs, firstPage);
      cached.addSpan(startBytes, lengthBytes);
      const grownBytes = isAllocated ? 0 : cached.bytes - entry.lengthBytes;
      growth.bytes -= grownBytes;
      entry.lengthBytes += grownBytes;
    } finally {
      tiers.quotas.release(entry.directory, growth.bytes);
    }
    if (cached.bytes < cached.blockBytes || !entry.isListed) return false;
    await this.#complete(entry, checksums);
    return true;
  }

  async #complete(partial: BlockEntry, checksums: PageChecksums): Promise<void> {
    const { directories, reservations, removals, isSynced, commit, unlist } = this.#parts;
    const files = directories.at(partial.directory);
    const reservation = await reservations.succeed(partial);
    const { blockId } = reservation;
    try {
      if (isSynced) await files.partial(partial.id).sync();
      await reservations.fit(reservation, 0, () =>
        files.publish(blockId, files.dataPath(partial.id), { ...checksums, blockId }),
      );
    } catch (error) {
      reservations.cancel(reservation);
      throw error;
    }
    // The block takes over the charge, and the file, which readers may still have open.
    const { lengthBytes: bytes, users } = partial;
    partial.lengthBytes = 0;
    const whole = commit({ ...reservation, bytes, isExposed: users > 1 }, bytes);
    whole.isVerified = partial.isVerified;
    whole.servedBytes = partial.servedBytes;
    if (partial.isListed) await unlist(partial);
    await removals.run([partial], () => files.retire(partial.id, 0, false));
  }
}
