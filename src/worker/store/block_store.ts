/**
 * The worker's blocks: tiers of directories, with quotas, eviction, checksums and quarantine.
 *
 * Guarantees: bytes that do not match their checksum are never returned. A block appears complete
 * or not at all, even after kill -9. A block is not evicted while it is in use, pinned, too new for
 * the list of pinned files, or perhaps the only copy of its bytes. When there is no space, writes
 * fail with RESOURCE_EXHAUSTED, and all blocks stay readable. Only this folder's modules change the
 * tiers and their directories.
 * @module
 */

import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, isPartialId, partialIdOf } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { poll } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { lengthOfAll, type Payload } from "../../data_plane/payload.ts";
import type { BlockChange } from "../api/worker_api.ts";
import type { BlockEntry } from "./block_entry.ts";
import type { BlockDirectory } from "./block_meta.ts";
import { BlockMover } from "./block_mover.ts";
import { BlockReader, type OpenBlock, trustOf } from "./block_reader.ts";
import type { BlockStoreDeps, BlockStoreOptions, TierStatus } from "./block_store_options.ts";
import { NO_WATERMARKS, PROMOTION } from "./block_store_options.ts";
import { BlockWriter, type WriterOptions } from "./block_writer.ts";
import { Directories, directorySpecs, type StoragePlace } from "./directories.ts";
import { DirectoryHealth } from "./directory_health.ts";
import { unlessOfDisk } from "./disk.ts";
import { LrfuOrder, LruOrder } from "./eviction/eviction_order.ts";
import { LirsOrder } from "./eviction/lirs_order.ts";
import type { PinList } from "./eviction/pins.ts";
import type { OrderFactory } from "./eviction/share_order.ts";
import { SpaceAllocator } from "./eviction/space_allocator.ts";
import { FileRemovals } from "./file_removals.ts";
import { FoundBlocks } from "./found_blocks.ts";
import { LocalBlock, type LocalWriterHost } from "./local_write.ts";
import { MissingBlocks } from "./missing_blocks.ts";
import { addMissingChecksums } from "./missing_checksums.ts";
import { moveToMedium } from "./move_to_medium.ts";
import { OpenBlocks } from "./open_blocks.ts";
import { OVERFLOW_PLACE, OverflowBlocks } from "./overflow/overflow_blocks.ts";
import { isPackable } from "./packs/packs.ts";
import { PageChecksumBuilder } from "./page_checksums.ts";
import { type Pages, PartialBlocks } from "./partial_blocks.ts";
import { Recovery } from "./recovery.ts";
import { type Reservation, Reservations } from "./reservations.ts";
import { type BlockHold, Loans } from "./short_circuit.ts";
import { StorageTiers } from "./storage_tiers.ts";
import { TierMoves } from "./tier_moves.ts";

/** Lists of pinned files come every second, while a master leads. */
const SETTLING = { everyMs: 100, timeoutMs: 5000 };

/** A block that begins with all bytes of its base. */
export type Extension = {
  readonly id: BlockId;
  readonly lengthBytes: number;
  /** Whether no append will extend it in turn. */
  readonly isFull: boolean;
  readonly base: { readonly id: BlockId; readonly lengthBytes: number };
};

export class BlockStore {
  readonly #deps: BlockStoreDeps;
  readonly #tiers: StorageTiers;
  readonly #loans: Loans;
  readonly #directories: Directories;
  readonly #space: SpaceAllocator;
  readonly #reservations: Reservations;
  readonly #open = new OpenBlocks((entry) => this.#directories.open(entry));
  readonly #removals: FileRemovals;
  readonly #mover: BlockMover;
  /** Blocks that came without checksums, and are not listed yet. */
  readonly found: FoundBlocks;
  /** Blocks in under stores. They count as this worker's, but have no file on its disks. */
  readonly overflow: OverflowBlocks;
  readonly missing: MissingBlocks;
  readonly health: DirectoryHealth;
  readonly partial: PartialBlocks;
  readonly recovery: Recovery;
  readonly #listeners = new Set<(change: BlockChange) => void>();

  private constructor(deps: BlockStoreDeps) {
    const { options, clock, onEvent } = deps;
    this.#deps = deps;
    const tiers = new StorageTiers(directorySpecs(options), this.#orderOf(options), () =>
      clock.monotonicMs(),
    );
    this.#tiers = tiers;
    this.#loans = new Loans({ store: this, tiers, clock });
    const onFailing = (index: number, error: RockpoolError) => void this.#lose(index, error);
    const directories = new Directories({ ...deps, quotas: tiers.quotas, onFailing });
    this.#directories = directories;
    const removals = new FileRemovals(this.#open, onEvent);
    this.#removals = removals;
    const evict = (victims: readonly BlockEntry[]) => this.#evict(victims);
    const moves = new TierMoves(tiers, {
      ...(options.promotion ?? PROMOTION),
      isSynced: options.isSynced,
      watermarks: options.tiers.map(({ watermarks = NO_WATERMARKS }) => watermarks),
    });
    this.#mover = new BlockMover({
      ...{ ...deps, tiers, directories, removals, evict, moves, open: this.#open },
      space: () => this.#space,
      onMoved: ({ id }) => this.#tell("added", id), // the masters learn its new tier
      onDamaged: (entry, reason) => this.#quarantineUnused(entry, reason),
    });
    this.#space = new SpaceAllocator({
      ...{ ...deps, tiers, name: options.tiers.map(({ alias }) => alias).join(", ") },
      moveAway: (bytes, candidates) => this.#mover.freeSpace(bytes, candidates),
      dropOverwritten: ({ blockId, bytes }) => this.#dropOverwritten(blockId, bytes),
      unfinished: () => this.#reservations.ids(),
    });
    const onListed = (id: BlockId) => this.#tell("added", id);
    this.found = new FoundBlocks({ tiers, directories, removals, onEvent, onListed });
    this.missing = new MissingBlocks({
      ...{ ...deps, tiers, directories, onListed, unlist: (entry) => this.#unlist(entry) },
      isTaken: (id) => this.#isTaken(id),
    });
    this.health = new DirectoryHealth({
      ...deps,
      directories,
      quotas: tiers.quotas,
      lose: (index, error) => this.#lose(index, error),
      emptyPacks: (index) => this.#emptyPacks(index),
      relist: (index) => this.recovery.relist(index),
      mayUse: (id, index) => this.#reservations.mayUse(id, index),
    });
    this.overflow = new OverflowBlocks({
      ...deps,
      onChange: ({ kind, blockId }) => {
        if (tiers.get(blockId) === undefined) this.#tell(kind, blockId);
      },
    });
    this.#reservations = new Reservations({
      ...{ tiers, clock, evict, space: this.#space, isSynced: options.isSynced },
      has: (id) => this.has(id),
      whenGone: (id) =>
        this.recovery.pending(id) ??
        removals.of(id) ??
        this.#mover.of(id) ??
        (this.found.has(id)
          ? this.found.setAside(id, "a client writes another block of this id")
          : undefined),
      isFound: (id) => this.found.has(id),
      trim: (directory, allowedBytes) => this.#trim(directory, allowedBytes),
      spareBytes: (directory) => directories.at(directory).spareBytes,
    });
    this.partial = new PartialBlocks({
      tiers,
      directories,
      removals,
      reservations: this.#reservations,
      open: this.#open,
      isSynced: options.isSynced,
      openReader: (id) => this.#openEntry(id),
      remove: (id) => this.remove(id),
      unlist: (entry) => this.#unlist(entry),
      trim: (directory) => this.#trim(directory),
      leave: (entry) => this.#leave(entry),
      commit: (reservation, lengthBytes) => this.#commit(reservation, lengthBytes),
    });
    this.recovery = new Recovery({
      tiers,
      directories,
      removals,
      onEvent,
      onListed,
      timers: deps.timers,
      found: this.found,
      partial: this.partial,
      isTaken: (id) => this.#isTaken(id),
      unlist: (entry) => this.#unlist(entry),
      lose: (index, error) => this.#lose(index, error),
      onDone: () => {
        if (tiers.quotas.hasClosed) this.#nudge();
      },
    });
  }

  /** Whether a block of this id is listed, or its files are being written, moved or removed. */
  #isTaken(id: BlockId): boolean {
    return (
      this.has(id) || this.isBeingWritten(id) || !!(this.#removals.of(id) ?? this.#mover.of(id))
    );
  }

  /**
   * Opens all directories, and begins to take over their blocks. With many blocks, that goes on in
   * the background (recovery.ts).
   */
  static async open(deps: BlockStoreDeps): Promise<BlockStore> {
    const store = new BlockStore(deps);
    await store.recovery.start();
    await store.overflow.recover();
    return store;
  }

  #orderOf({ eviction = "lirs" }: BlockStoreOptions): OrderFactory {
    if (eviction === "lirs") return (cache) => new LirsOrder(cache);
    return () => (eviction === "lru" ? new LruOrder() : new LrfuOrder(eviction));
  }

  /** Closes all open files. The store must not be used after that. */
  async close(): Promise<void> {
    this.overflow.close();
    this.missing.close();
    this.health.close();
    await this.recovery.close();
    await this.#mover.close();
    await this.#open.close();
    await this.#removals.close();
    for (const [, { packs }] of this.#directories.entries()) await packs.close();
  }

  get usedBytes(): number {
    return this.#tiers.quotas.usageOf().usedBytes;
  }

  get capacityBytes(): number {
    return this.#tiers.quotas.usageOf().capacityBytes;
  }

  get blockCount(): number {
    return this.#tiers.blockCount + this.overflow.count;
  }

  /** False when every block is known to be in an under store. */
  get mayHoldOnlyReplicas(): boolean {
    for (const entry of this.#tiers.entries()) if (!entry.isExpendable) return true;
    return this.overflow.count > 0;
  }

  /** Each tier, the highest first. */
  status(): readonly TierStatus[] {
    return this.#directories.status();
  }

  /** Where a block lies; null when it is not here. */
  placeOf(id: BlockId): StoragePlace | null {
    const entry = this.#tiers.get(id);
    if (entry !== undefined) return this.#directories.placeOf(entry.directory);
    return this.has(id) ? OVERFLOW_PLACE : null;
  }

  /**
   * Takes a directory that fails out of its tier. Its blocks are no longer listed, except those
   * that may be the only copy and can still be read: these move to other directories. Their files
   * stay until it is restored (directory_health.ts).
   */
  async #lose(directory: number, error: RockpoolError): Promise<void> {
    if (!this.#tiers.quotas.close(directory)) return;
    const path = this.#directories.at(directory).root;
    this.#deps.onEvent({ kind: "directoryLost", path, reason: error.message });
    const isAtStart = !this.recovery.isListed;
    let [lostCount, keptCount] = [0, 0];
    for (const entry of [...this.#tiers.entries()]) {
      if (entry.directory !== directory) continue;
      const isKept = !entry.isExpendable && (await this.#directories.isReadable(entry));
      if (!entry.isListed || entry.directory !== directory) continue;
      if (isKept) keptCount++;
      else {
        lostCount++;
        await this.#unlist(entry);
      }
    }
    if (lostCount + keptCount > 0)
      this.#deps.onEvent({ kind: "blocksLost", path, lostCount, keptCount });
    this.health.noteLost(directory, error, isAtStart);
    this.#mover.nudge();
  }

  async #unlist(entry: BlockEntry): Promise<void> {
    this.#tiers.remove(entry);
    this.#tell("removed", entry.id);
    if (entry.users === 0) this.#tiers.quotas.release(entry.directory, entry.lengthBytes);
    const pack = this.#directories.packOf(entry);
    if (pack === null || this.#tiers.quotas.isClosed(entry.directory))
      return this.#open.drop(entry.id);
    await this.#removals.run([entry], ({ id }) => pack.remove(id));
    await this.#trim(entry.directory);
  }

  async #emptyPacks(directory: number): Promise<void> {
    for (const entry of [...this.#tiers.entries()]) {
      const isThere = () => entry.directory === directory && this.#packed(entry.id) === entry;
      if (!isThere()) continue;
      if (!(await this.isStored(entry))) await this.#unpack(entry.id);
      else if (isThere()) await this.#unlist(entry);
    }
  }

  /** Paths of directories that were taken out of their tiers because they failed, by tier. */
  lostDirectories(): ReadonlyMap<string, readonly string[]> {
    return this.#directories.lost();
  }

  /**
   * Calls `listener` for each block that is added or removed, in order. @returns a function that
   * ends this
   */
  onChange(listener: (change: BlockChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #tell(kind: BlockChange["kind"], blockId: BlockId, more?: Pick<BlockChange, "urgentFor">): void {
    for (const listener of this.#listeners) listener({ kind, blockId, ...more });
  }

  /** @param urgentFor counts only for a packed block */
  #tellOf(kind: BlockChange["kind"], entry: BlockEntry, urgentFor: "standbys" | "nobody"): void {
    this.#tell(kind, entry.id, this.#directories.packOf(entry) === null ? {} : { urgentFor });
  }

  #find(id: BlockId): ReturnType<OverflowBlocks["get"]> {
    return this.#tiers.get(id) ?? this.overflow.get(id);
  }

  has(id: BlockId): boolean {
    return this.#find(id) !== undefined;
  }

  /** Length of a block; null when the block is not here. */
  lengthOf(id: BlockId): number | null {
    return this.#find(id)?.lengthBytes ?? null;
  }

  /** Whether the block is being read, or a client process was given the path of its file. */
  isInUse(id: BlockId): boolean {
    return (this.#find(id)?.users ?? 0) > 0;
  }

  /** How often the block was used since it came to its directory. */
  usesOf(id: BlockId): number {
    return this.#find(id)?.uses ?? 0;
  }

  isBeingWritten(id: BlockId): boolean {
    return this.#reservations.has(id);
  }

  blockIds(): BlockId[] {
    return [...this.#tiers.ids(), ...this.overflow.ids()];
  }

  /** @param askedMs when the list was requested from the leader, on the store's clock */
  setPinned(list: PinList, askedMs: number): void {
    this.#tiers.setPinned(list, this.#deps.clock.monotonicMs(), askedMs);
  }

  get sharing(): Pick<StorageTiers, "shares" | "entries" | "setShare" | "setAllowances"> {
    return this.#tiers;
  }

  /** Whether a pinned block would only displace other pinned ones. */
  isBeyondPinLimit(id: BlockId, lengthBytes: number): boolean {
    const { pins, quotas } = this.#tiers;
    return pins.isBeyondLimit(id) && quotas.best(lengthBytes, {}) === null;
  }

  /**
   * Notes that bytes of the tier were written to the under store: writers that wait for space may
   * go on waiting.
   */
  notePersisting(): void {
    this.#space.noteProgress();
  }

  /** Notes that bytes of a file that is being written arrived in the under store. */
  noteWriteThrough(): void {
    this.#space.noteWriteThrough();
  }

  /**
   * Notes that a block's file is in the under store. The next list of pinned files decides whether
   * the block may be evicted.
   */
  notePersisted(id: BlockId): void {
    this.#tiers.notePersisted(id, this.#deps.clock.monotonicMs());
    this.#space.noteProgress();
  }

  // --- Pooling

  /** The blocks in the tiers. The iteration follows their changes. */
  entries(): IterableIterator<BlockEntry> {
    return this.#tiers.entries();
  }

  isPinned(entry: BlockEntry): boolean {
    return this.#tiers.isPinned(entry);
  }

  /** Whether an under store has the block. May ask the leader. */
  async isStored(entry: BlockEntry): Promise<boolean> {
    if (!entry.isExpendable) await this.#space.newSearch().ask([entry], "other");
    return entry.isExpendable;
  }

  isExtra(id: BlockId): boolean {
    return (this.#tiers.get(id) ?? this.#tiers.get(partialIdOf(id)))?.isExtra === true;
  }

  setExtra(id: BlockId, isExtra: boolean): void {
    const entry = this.#tiers.get(id);
    if (entry !== undefined) this.#tiers.setExtra(entry, isExtra);
  }

  /** See `StorageTiers.wouldDisplace`. */
  wouldDisplace(sizeBytes: number, usedSinceMs: number): boolean {
    return this.#tiers.wouldDisplace(sizeBytes, usedSinceMs);
  }

  // --- Reading

  /**
   * Opens a block for verified reads. Null when it is not here.
   * @param hasOtherSource then a start-up's listing of the packs is not awaited
   */
  async openReader(blockId: BlockId, hasOtherSource = false): Promise<BlockReader | null> {
    if (isPartialId(blockId)) return null;
    if (hasOtherSource || this.recovery.isListed) return this.#openEntry(blockId);
    const reader = await this.#openEntry(blockId);
    return reader ?? this.recovery.listed.then(() => this.#openEntry(blockId));
  }

  async #openEntry(blockId: BlockId): Promise<BlockReader | null> {
    if (this.#tiers.get(blockId)?.isInspected !== true) await this.recovery.inspect(blockId);
    const entry = this.#tiers.get(blockId);
    if (entry === undefined) return this.overflow.openReader(blockId);
    this.#tiers.use(entry);
    const packed = this.#directories.openPacked(entry);
    if (packed !== null) return this.#readerOfPacked(entry, packed);
    let opened: Awaited<ReturnType<OpenBlocks["acquire"]>>;
    try {
      opened = await this.#open.acquire(entry);
    } catch (error) {
      const wasRemoved = !entry.isListed;
      if (isRockpoolError(error, "DATA_LOSS") || isRockpoolError(error, "NOT_FOUND"))
        await this.#quarantine(entry, messageOf(error));
      this.#leave(entry);
      if (wasRemoved) return this.#openEntry(blockId);
      throw error;
    }
    const { open, handle } = opened;
    const closed = async (servedBytes = 0) => {
      entry.noteServed(servedBytes);
      try {
        await this.#open.release(handle);
      } finally {
        this.#leave(entry);
      }
    };
    if (!entry.isListed) {
      // The block was removed while its files were being opened: data and checksums may be of
      // different blocks now.
      await closed();
      return this.#openEntry(blockId);
    }
    const damaged = (reason: string) => this.#quarantine(entry, reason);
    return new BlockReader({ open, blockId, host: { damaged, closed, ...trustOf(entry, open) } });
  }

  #readerOfPacked(entry: BlockEntry, open: OpenBlock): BlockReader {
    const pack = this.#directories.packOf(entry);
    const host = {
      ...trustOf(entry, open),
      damaged: (reason: string) => this.#quarantine(entry, reason),
      closed: async (servedBytes: number) => {
        entry.noteServed(servedBytes);
        this.#leave(entry);
        const holeBytes = pack?.holeBytes;
        await open.file.close();
        // This reader has kept a vacated cell, which may have held up the compaction.
        if (pack?.holeBytes !== holeBytes) await this.#trim(entry.directory);
      },
    };
    return new BlockReader({ open, blockId: entry.id, host });
  }

  #leave(entry: BlockEntry): void {
    if (this.#tiers.leave(entry)) this.#tiers.quotas.release(entry.directory, entry.lengthBytes);
    else this.#nudge();
  }

  /** Whether the block is on a file system in memory, so that a read cannot stall. */
  isInMemory(id: BlockId): boolean {
    const entry = this.#tiers.get(id);
    return entry !== undefined && this.#directories.isInMemory(entry);
  }

  /** The names that the file of some cached bytes has now, and will have as a whole block. */
  fileOf(id: BlockId, blockBytes: number, span: { startBytes: number; endBytes: number }) {
    const partialId = partialIdOf(id);
    const pages = this.partial.pagesOf(id, blockBytes);
    const hasPages = pages?.endOf("cached", span.startBytes, span.endBytes) === span.endBytes;
    const entry = this.#tiers.get(id) ?? (hasPages ? this.#tiers.get(partialId) : undefined);
    if (entry === undefined || this.#packed(id) !== null) return null;
    const paths = [...new Set([entry.id, id])].map((one) =>
      this.#directoryOf(entry.directory).dataPath(one),
    );
    return { paths, isInMemory: this.#directories.isInMemory(entry) };
  }

  /** Keeps a block from being evicted until `release`. Null when it is in no tier. */
  hold(blockId: BlockId): BlockHold | null {
    const entry = this.#tiers.get(blockId);
    if (entry === undefined) return null;
    this.#tiers.use(entry);
    let isReleased = false;
    return {
      path: this.#directoryOf(entry.directory).dataPath(blockId),
      release: () => {
        if (isReleased) return;
        isReleased = true;
        this.#leave(entry);
      },
    };
  }

  /** Like `hold`, for a client process that reads the block's file by itself. */
  async lockLocal(
    blockId: BlockId,
    signal: AbortSignal,
    isOptional = false,
  ): Promise<BlockHold | null> {
    if (isPartialId(blockId)) return null;
    await this.recovery.inspect(blockId);
    while (this.#packed(blockId) !== null)
      if (signal.aborted || !(await this.#unpack(blockId).catch(unlessOfDisk))) return null;
    return this.#loans.lend(blockId, signal, isOptional);
  }

  /** @returns false when the block was removed, or is damaged */
  async #unpack(id: BlockId): Promise<boolean> {
    await this.#mover.of(id); // a move would wait for this use
    const entry = this.#packed(id);
    if (entry === null) return true;
    this.#tiers.use(entry);
    entry.uses--; // the read that follows is the use
    try {
      // A power cut must not take an only copy that has long been on the device.
      const isOnlyCopy = this.#directories.isPackedOnlyCopy(entry);
      const unpack = () => this.#mover.unpack(entry, this.#deps.options.isSynced || isOnlyCopy);
      const beside = this.#reservations.beside(entry);
      const isUnpacked = await this.#reservations.fit(beside, entry.lengthBytes, unpack);
      await this.#trim(entry.directory);
      return isUnpacked;
    } finally {
      this.#leave(entry);
    }
  }

  #packed(id: BlockId): BlockEntry | null {
    const entry = this.#tiers.get(id);
    return entry !== undefined && this.#directories.packOf(entry) !== null ? entry : null;
  }

  /** Counts bytes of a block that a reader got from memory, while they were being cached. */
  noteServed(blockId: BlockId, bytes: number): void {
    (this.#tiers.get(blockId) ?? this.#tiers.get(partialIdOf(blockId)))?.noteServed(bytes);
  }

  // --- Writing

  /**
   * Begins a block.
   * @param reserveBytes space to reserve now; more is reserved as needed
   * @throws RockpoolError ALREADY_EXISTS, RESOURCE_EXHAUSTED
   */
  async createWriter(blockId: BlockId, options: WriterOptions): Promise<BlockWriter> {
    return this.#writerFor(await this.#reserve(blockId, options), options, null);
  }

  /**
   * Begins a block in the file of its base, behind the base's bytes. Both are charged in full.
   * @returns null when the caller must copy the base instead
   */
  async createExtension({ id, lengthBytes, isFull, base }: Extension): Promise<BlockWriter | null> {
    if (this.#packed(base.id) !== null) return null;
    const reader = await this.openReader(base.id).catch(unlessOfDisk);
    try {
      const entry = this.#tiers.get(base.id);
      if (reader === null || entry?.lengthBytes !== base.lengthBytes || entry.isExposed)
        return null;
      const { directory } = entry;
      const options = { reserveBytes: lengthBytes, isPinned: false, directory };
      if (this.#reservations.requiredDisks(options)?.includes(directory) === false) return null;
      // The bytes behind the base belong to this block, even if its edit seems to fail.
      entry.isExposed = true;
      entry.isGrowing = true;
      const reservation = await this.#reserve(id, options);
      reservation.isExposed = isFull;
      reservation.isGrowing = !isFull;
      return await this.#writerFor(reservation, options, reader);
    } catch (error) {
      return unlessOfDisk(error); // the directory may be full, or have no hard links
    } finally {
      await reader?.close();
    }
  }

  async #writerFor(
    reservation: Reservation,
    options: WriterOptions,
    base: BlockReader | null,
  ): Promise<BlockWriter> {
    const { blockId } = reservation;
    const directory = this.#directoryOf(reservation.directory);
    try {
      const temp = await this.#reservations.fit(reservation, 0, () =>
        base === null
          ? directory.createTemp(blockId, reservation.bytes)
          : directory.linkTemp(blockId, base.blockId),
      );
      await this.#trim(reservation.directory);
      return new BlockWriter({
        blockId,
        temp,
        checksums: new PageChecksumBuilder(base?.checksums),
        reservedBytes: reservation.bytes,
        // Writers that never wait cannot block each other, so they take only what they use.
        expectedBytes: options.mayOverflow === true ? 0 : (options.expectedBytes ?? 0),
        isSynced: this.#deps.options.isSynced,
        host: this.#hostOf(reservation, temp.path),
      });
    } catch (error) {
      this.#reservations.cancel(reservation);
      throw error;
    }
  }

  /**
   * Caches pages of a stored block. @returns whether they have completed their block
   * @throws RockpoolError RESOURCE_EXHAUSTED, ALREADY_EXISTS, or an error of the disk
   */
  async cachePages(pages: Pages): Promise<boolean> {
    const { blockId, blockBytes, pieces, isLoad, isExtra = false } = pages;
    if (!this.recovery.isListed)
      throw new RockpoolError("RESOURCE_EXHAUSTED", "The worker is still listing its blocks");
    if (lengthOfAll(pieces) < blockBytes) return this.partial.write(pages);
    const options = {
      reserveBytes: blockBytes,
      isPinned: false,
      isInUfs: true,
      isOnProbation: !isLoad,
      isExtra,
    };
    const reservation = await this.#reserve(blockId, options);
    if (isPackable(blockBytes)) {
      using payload = dataPlane().pool.join(pieces);
      await this.#cachePacked(reservation, payload);
    } else await this.#cacheFile(await this.#writerFor(reservation, options, null), pieces);
    return true;
  }

  /**
   * Packs a client's small block. A pinned one is the only copy, and any other is being written
   * through. Throws like `createWriter`.
   */
  async writeSmall(
    blockId: BlockId,
    payload: Payload,
    options: Pick<WriterOptions, "isPinned" | "place" | "waitSignal" | "waitMaxMs">,
  ): Promise<void> {
    invariant(isPackable(payload.length), "a small block fits into a pack");
    invariant(this.recovery.isListed, "a pack is recovered before it is written");
    const space = { reserveBytes: payload.length, ...options };
    await this.#cachePacked(await this.#reserve(blockId, space), payload);
  }

  async #cachePacked(reservation: Reservation, payload: Payload): Promise<void> {
    const { blockId, directory, isPinned } = reservation;
    const files = this.#directoryOf(directory);
    const pack = files.packs.forLength(payload.length);
    try {
      await this.#reservations.fit(reservation, payload.length, () =>
        pack.add(blockId, payload, isPinned),
      );
    } catch (error) {
      this.#reservations.cancel(reservation);
      throw error;
    }
    this.#commit(reservation, payload.length);
    await this.partial.drop(blockId);
    if (files.spareBytes > 0) await this.#trim(directory);
  }

  async #cacheFile(writer: BlockWriter, pieces: readonly Payload[]): Promise<void> {
    try {
      for (const piece of pieces) await writer.append(piece);
      await writer.commit();
    } finally {
      await writer.abort();
    }
  }

  async #reserve(blockId: BlockId, options: WriterOptions): Promise<Reservation> {
    if (!isPartialId(blockId)) return this.#reservations.open(blockId, options);
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `No file has a block ${blockId}`,
      "Write under the id that the master gave out",
    );
  }

  #hostOf(reservation: Reservation, path: string): LocalWriterHost {
    const { blockId } = reservation;
    const directory = this.#directoryOf(reservation.directory);
    return {
      reservedBytes: () => reservation.bytes,
      extend: (moreBytes) => this.#reservations.extend(reservation, moreBytes),
      fit: (lengthBytes, work) => this.#reservations.fit(reservation, lengthBytes, work),
      publish: async (checksums) => {
        await this.#reservations.fit(reservation, 0, () =>
          directory.publish(blockId, path, checksums),
        );
        this.#commit(reservation, checksums.lengthBytes);
        await this.partial.drop(blockId);
      },
      openTemp: () => directory.openTemp(path),
      discard: async () => {
        try {
          await directory.dropTemp(path);
        } finally {
          this.#reservations.cancel(reservation);
        }
      },
    };
  }

  /**
   * Begins a block that a client process writes by itself, into the file at the returned `path`.
   */
  async createLocal(blockId: BlockId, options: WriterOptions): Promise<LocalBlock> {
    const { mayOverflow = false } = options;
    const reservation = { ...(await this.#reserve(blockId, options)), isExposed: true };
    const { directory: at, bytes } = reservation;
    const directory = this.#directoryOf(at);
    let path: string;
    try {
      path = await this.#reservations.fit(reservation, 0, () =>
        directory.createTempForClient(blockId),
      );
      await this.#trim(at);
    } catch (error) {
      this.#reservations.cancel(reservation);
      throw error;
    }
    const block = new LocalBlock({
      ...{ blockId, path, directory, mayOverflow, host: this.#hostOf(reservation, path) },
      ...{
        isSynced: this.#deps.options.isSynced,
      },
    });
    await block.makeFree(bytes).catch(async (error: unknown) => {
      await block.abort();
      throw error;
    });
    return block;
  }

  #commit(reservation: Reservation, lengthBytes: number): BlockEntry {
    if (!reservation.isInUfs) this.#space.noteChange();
    const entry = this.#reservations.commit(reservation, lengthBytes);
    // A packed block's writer names it to the leader, and readers find a stored one by its owner.
    this.#tellOf("added", entry, reservation.isPinned ? "standbys" : "nobody");
    this.#nudge();
    return entry;
  }

  // --- Moving

  /** Moves a block to the highest tier soon, as far as there is space. */
  promote(id: BlockId): void {
    const entry = this.#tiers.get(id);
    if (entry === undefined) return;
    this.#tiers.promote(entry);
    this.#nudge();
  }

  /** Lets blocks move between tiers, if there are several, and out of directories that fail. */
  #nudge(): void {
    if (this.#deps.options.tiers.length > 1 || this.#tiers.quotas.hasClosed) this.#mover.nudge();
  }

  /** See `moveToMedium`. */
  async moveTo(id: BlockId, mediumType: string): Promise<boolean> {
    if (isPartialId(id)) return false;
    await this.recovery.listed;
    await this.recovery.inspect(id);
    return moveToMedium(
      { tiers: this.#tiers, mover: this.#mover, space: this.#space, clock: this.#deps.clock },
      id,
      mediumType,
    );
  }

  /**
   * Computes the checksums of listed blocks that came without them. @returns false when some are
   * still without
   */
  addMissingChecksums(signal: AbortSignal): Promise<boolean> {
    const [tiers, directories, mover] = [this.#tiers, this.#directories, this.#mover];
    const openReader = (id: BlockId) => this.openReader(id);
    return addMissingChecksums({ tiers, directories, mover, openReader }, signal);
  }

  // --- Removing

  /** Removes a block. Readers that have it open can finish. False when the block was not here. */
  async remove(blockId: BlockId): Promise<boolean> {
    if (!this.recovery.isListed) await this.recovery.listed;
    const wasInStore = this.overflow.remove(blockId);
    const entry = this.#tiers.get(blockId);
    if (entry === undefined) return wasInStore;
    this.#tiers.remove(entry);
    this.#space.noteChange();
    this.#tell("removed", blockId);
    const isIdle = entry.users === 0;
    const { directory, lengthBytes } = entry;
    const isReusable = isIdle && entry.isReusable && !entry.isMoving;
    await this.#removals.run([entry], () =>
      this.#directoryOf(directory).retire(blockId, lengthBytes, isReusable),
    );
    if (isIdle) {
      this.#tiers.quotas.release(directory, lengthBytes);
      await this.#trim(directory);
    }
    return true;
  }

  async #dropOverwritten(blockId: BlockId, wantedBytes: number): Promise<boolean> {
    const blockIds = (await this.#deps.overwrittenBy?.(blockId))?.filter((id) => this.has(id));
    if (!blockIds?.length) return false;
    const oldBytes = blockIds.reduce((sum, id) => sum + (this.lengthOf(id) ?? 0), 0);
    if (this.capacityBytes - this.usedBytes + oldBytes < wantedBytes) return false;
    this.#deps.onEvent({ kind: "oldVersionDropped", blockId, count: blockIds.length });
    await Promise.all(blockIds.map((id) => this.remove(id)));
    return true;
  }

  /** A block that was just stored stays protected until the next list of pinned files. */
  async #whenSettled(): Promise<void> {
    const { clock, timers } = this.#deps;
    await poll(() => !this.#tiers.isSettling(clock.monotonicMs()), { ...SETTLING, timers });
  }

  /** Removes every block that may be evicted. @returns the number of removed blocks */
  async removeAll(): Promise<number> {
    await this.recovery.listed;
    const search = this.#space.newSearch();
    await search.ask(this.#tiers.undecided(search));
    await this.#whenSettled();
    let count = 0;
    for (const entry of this.#tiers.evictable(this.#deps.clock.monotonicMs())) {
      // While others were removed, it may have been evicted, written again, or opened by a reader.
      if (!entry.isListed || entry.users > 0) continue;
      await this.remove(entry.id);
      count++;
    }
    return count;
  }

  /**
   * Removes the files of evicted blocks. Some become spare files: the caller calls `#trim` after it
   * has taken one of them to write into.
   */
  async #evict(victims: readonly BlockEntry[]): Promise<void> {
    if (victims.length === 0) return;
    const gone = this.#removals.run(victims, ({ id, directory, lengthBytes, isReusable }) =>
      this.#directoryOf(directory).retire(id, lengthBytes, isReusable),
    );
    for (const victim of victims) this.#tellOf("removed", victim, "nobody");
    this.#deps.onEvent({ kind: "blocksEvicted", blockIds: victims.map(({ id }) => id) });
    await gone;
  }

  /**
   * Deletes spare files that take more than `allowedBytes`, by default the directory's free space.
   */
  async #trim(
    directory: number,
    allowedBytes = Math.max(0, this.#tiers.quotas.freeBytes(directory)),
  ): Promise<void> {
    try {
      await this.#directoryOf(directory).trimSpares(allowedBytes);
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      this.#deps.onEvent({ kind: "spareCleanupFailed", message: error.message });
    }
  }

  async #quarantine(entry: BlockEntry, reason: string): Promise<void> {
    if (!entry.isListed) return;
    this.#tiers.remove(entry);
    this.#tell("removed", entry.id);
    await this.#removals.run([entry], () => this.#removeDamaged(entry, reason));
    // The reader that found the damage still uses the entry. Its space is given back when the last
    // user leaves.
    invariant(entry.users > 0, "a block is quarantined by one of its readers");
  }

  /** The quarantine keeps only the newest blocks. What may be the only copy is never deleted. */
  async #removeDamaged(entry: BlockEntry, reason: string): Promise<void> {
    const { id, lengthBytes } = entry;
    const { files, onEvent } = this.#deps;
    const directory = this.#directoryOf(entry.directory);
    const pack = directory.packs.find(entry);
    const isCopy = isPartialId(id) || (pack !== null && !this.#directories.isPackedOnlyCopy(entry));
    const isSafe = isCopy || (await files.ask([id]))[0] === "safe";
    if (isCopy || (isSafe && pack !== null)) {
      onEvent({ kind: "blockFileDropped", path: directory.pathOf(entry), reason });
      return directory.retire(id, lengthBytes, false);
    }
    const setAside = () => (pack ? directory.setPackedAside(id, pack) : directory.setAside(id));
    const path = await (isSafe ? directory.quarantine(id) : setAside());
    onEvent({ kind: "blockQuarantined", blockId: id, path, reason });
  }

  /** Quarantines a block that has no reader. */
  async #quarantineUnused(entry: BlockEntry, reason: string): Promise<void> {
    if (!entry.isListed) return;
    this.#tiers.use(entry);
    try {
      await this.#quarantine(entry, reason);
    } finally {
      this.#leave(entry);
    }
  }

  #directoryOf(index: number): BlockDirectory {
    return this.#directories.at(index);
  }
}
