/**
 * Takes over the blocks on disk at start-up, while the worker already serves.
 *
 * 1. Listing: one `stat` for each block file, and the indexes of the packs. Writers and the
 *    registration wait for its end, since they need the use of each quota.
 * 2. Inspection: each block is compared with its side file. One that fails goes to `FoundBlocks`.
 *
 * Invariant: a block is inspected before it is read or moved. A reader does not wait for either
 * phase, but has its block inspected at once; a packed one that is not listed yet is read from its
 * under store, or else awaited. Nothing is saved at a stop, so a start after kill -9 is the same as
 * any other.
 * @module
 */

import type { RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, isPartialId } from "../../base/common/ids.ts";
import { forEachLimited, takeUntil } from "../../base/world/concurrency.ts";
import type { Timers } from "../../base/world/ports.ts";
import { Latch, Pauses } from "../../base/world/waiting.ts";
import type { BlockStoreEvent } from "../api/worker_api.ts";
import type { BlockEntry } from "./block_entry.ts";
import type { RecoveredBlock } from "./block_meta.ts";
import type { Directories } from "./directories.ts";
import { unlessOfDisk } from "./disk.ts";
import type { FileRemovals } from "./file_removals.ts";
import type { FoundBlocks } from "./found_blocks.ts";
import type { PackAdopter } from "./packs/pack.ts";
import type { PartialBlocks } from "./partial_blocks.ts";
import type { StorageTiers } from "./storage_tiers.ts";

const TWICE = "another directory of the worker has the block, too";
/** A start waits this long for the recovery, which is enough for some thousand blocks. */
const FOREGROUND_MS = 1500;
const PROGRESS_MS = 10_000;
/** Blocks that are listed in one turn of the event loop: about 10 ms. */
const LISTED_PER_TURN = 1000;
/** Leaves most of the threads for files to readers. */
const INSPECTED_AT_ONCE = 8;

export type RecoveryParts = {
  readonly tiers: StorageTiers;
  readonly directories: Directories;
  readonly removals: FileRemovals;
  readonly found: FoundBlocks;
  readonly partial: PartialBlocks;
  readonly timers: Timers;
  readonly isTaken: (id: BlockId) => boolean;
  /** Takes a block off the list, without touching its files. */
  readonly unlist: (entry: BlockEntry) => Promise<void>;
  /** Takes a directory out of its tier. */
  readonly lose: (directory: number, error: RockpoolError) => Promise<void>;
  readonly onListed: (id: BlockId) => void;
  readonly onDone: () => void;
  readonly onEvent: (event: BlockStoreEvent) => void;
};

type Copy = RecoveredBlock & { readonly directory: number };

export class Recovery {
  readonly #parts: RecoveryParts;
  readonly #pauses: Pauses;
  readonly #listed = new Latch();
  /** Running inspections. Ended ones stay during the listing, which must skip their blocks. */
  readonly #inspections = new Map<BlockId, Promise<void>>();
  #phase: "listing" | "inspecting" | "done" = "listing";
  #done: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(parts: RecoveryParts) {
    this.#parts = parts;
    this.#pauses = new Pauses(parts.timers);
  }

  get isListed(): boolean {
    return this.#phase !== "listing";
  }

  get listed(): Promise<void> {
    return this.#listed.wait();
  }

  get isDone(): boolean {
    return this.#phase === "done";
  }

  /** Rejects when the last directory cannot be listed. */
  get done(): Promise<void> {
    return this.#done;
  }

  /** The work that a writer of this block must wait for; undefined when there is none. */
  pending(id: BlockId): Promise<void> | undefined {
    return this.isListed ? this.#inspections.get(id) : this.listed;
  }

  /** Resolves when blocks can be read. */
  async start(): Promise<void> {
    const { directories } = this.#parts;
    for (const [index, files] of directories.entries())
      await this.#tolerating(index, () => files.prepare());
    await directories.findDevices();
    this.#done = this.#run();
    // A failure reaches those who wait for `done`.
    void this.#done.catch(() => this.close()).then(() => this.#pauses.end());
    await Promise.race([this.#done, this.#pauses.wait(FOREGROUND_MS)]);
    if (!this.isDone) void this.#reportProgress();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([this.#done, ...this.#inspections.values()]);
  }

  /** Resolves when the list tells the truth about a block. */
  async inspect(id: BlockId): Promise<void> {
    const running = this.#inspections.get(id);
    if (running !== undefined) return running;
    const entry = this.#parts.tiers.get(id);
    if ((entry?.isInspected ?? this.isListed) || isPartialId(id)) return;
    const inspection = this.#settle(id, entry).finally(() => {
      if (this.isListed) this.#inspections.delete(id);
    });
    this.#inspections.set(id, inspection);
    return inspection;
  }

  /** Lists the intact blocks of a directory that had failed. Others wait for the next start. */
  async relist(directory: number): Promise<void> {
    const { tiers, directories, removals, found, isTaken, onListed } = this.#parts;
    const files = directories.at(directory);
    await this.#each(await files.wholeIds(), async (id) => {
      const lengthBytes = await files.wholeLengthOf(id);
      const listedIn = tiers.get(id)?.directory ?? directory;
      if (listedIn !== directory) return removals.run([{ id }], () => files.retire(id, 0, false));
      if (lengthBytes === null || isTaken(id) || found.has(id)) return;
      tiers.adopt({ id, directory, lengthBytes });
      onListed(id);
    });
  }

  async #reportProgress(): Promise<void> {
    const { tiers, onEvent } = this.#parts;
    while (!this.#isClosed) {
      onEvent({ kind: "blockRecovery", phase: this.#phase, blockCount: tiers.blockCount });
      if (this.isDone) return;
      await this.#pauses.wait(PROGRESS_MS);
    }
  }

  async #run(): Promise<void> {
    const { tiers, onDone } = this.#parts;
    const { all } = tiers.quotas;
    // Blocks of lower tiers come first, since they are the colder ones.
    for (const index of all.toReversed()) await this.#tolerating(index, () => this.#list(index));
    for (const index of all) await this.#tolerating(index, () => this.#listPacked(index));
    for (const index of all) await this.#tolerating(index, () => this.#listPartial(index));
    this.#phase = "inspecting";
    const forget = (id: BlockId) => () => void this.#inspections.delete(id);
    for (const [id, inspection] of this.#inspections) inspection.then(forget(id), forget(id));
    this.#listed.open();
    // After an error, such as too many open files, the first reader of a block inspects it.
    const uninspected = [...tiers.entries()].flatMap((one) => (one.isInspected ? [] : one.id));
    await this.#each(uninspected, (id) => this.inspect(id).catch(unlessOfDisk));
    for (const index of all) await this.#dropOrphans(index).catch(unlessOfDisk);
    if (this.#isClosed) return;
    this.#phase = "done";
    onDone();
  }

  async #each(ids: Iterable<BlockId>, work: (id: BlockId) => Promise<unknown>): Promise<void> {
    const open = takeUntil(ids, () => this.#isClosed);
    await forEachLimited(open, INSPECTED_AT_ONCE, work);
  }

  /** Goes on without a directory that fails, if another one is left. The next start retries it. */
  async #tolerating<T>(index: number, work: () => Promise<T>): Promise<T | null> {
    const { directories, tiers, lose } = this.#parts;
    try {
      return await work();
    } catch (error) {
      if (tiers.quotas.isClosed(index)) return unlessOfDisk(error);
      if (!directories.canDoWithout(index, error)) throw error;
      await lose(index, error);
      return null;
    }
  }

  async #list(directory: number): Promise<void> {
    const files = this.#parts.directories.at(directory);
    const doubtful: BlockId[] = [];
    let count = 0;
    for (const id of await files.wholeIds()) {
      if (++count % LISTED_PER_TURN === 0) await this.#pauses.wait(0);
      if (this.#isClosed) return;
      if (!this.#inspections.has(id) && !this.#listUninspected(id, directory)) doubtful.push(id);
    }
    await this.#each(doubtful, (id) => this.inspect(id));
  }

  /** @returns false when the block needs its inspection first */
  #listUninspected(id: BlockId, directory: number): boolean {
    const { tiers, directories } = this.#parts;
    if (tiers.quotas.isClosed(directory) || tiers.get(id) !== undefined) return false;
    const lengthBytes = directories.at(directory).ownLengthNow(id);
    if (lengthBytes === null || lengthBytes === 0) return false;
    tiers.adopt({ id, directory, lengthBytes }).isInspected = false;
    return true;
  }

  /** A crash during a move leaves a block twice. Then its own file wins, or else the first copy. */
  async #listPacked(directory: number): Promise<void> {
    const { tiers, directories, found } = this.#parts;
    if (this.#isClosed) return;
    const adopter: PackAdopter = {
      pause: () => this.#pauses.wait(0),
      adopt(id, lengthBytes, isExpendable) {
        if (tiers.get(id) !== undefined || found.has(id)) return false;
        tiers.adopt({ id, directory, lengthBytes }).isExpendable = isExpendable;
        return true;
      },
    };
    await directories.at(directory).packs.recover(adopter, tiers.quotas.isClosed(directory));
  }

  async #listPartial(directory: number): Promise<void> {
    const { tiers, directories, partial } = this.#parts;
    if (tiers.quotas.isClosed(directory)) return;
    const ids = await directories.at(directory).partialIds();
    await this.#each(ids, (id) => partial.recover(id, directory));
  }

  async #dropOrphans(directory: number): Promise<void> {
    const { tiers, directories, removals, isTaken } = this.#parts;
    if (tiers.quotas.isClosed(directory) || this.#isClosed) return;
    const files = directories.at(directory);
    for (const id of await files.sideFileIds())
      if (!this.#isClosed && !isTaken(id)) await removals.run([{ id }], () => files.dropOrphan(id));
  }

  /** Finds the best copy of a block, and makes it the only one. */
  async #settle(id: BlockId, entry: BlockEntry | undefined): Promise<void> {
    const { tiers, found, unlist, onListed } = this.#parts;
    // After the listing, no other directory has the block.
    const among = this.isListed && entry !== undefined ? [entry.directory] : tiers.quotas.all;
    const copies = await Promise.all(among.map((directory) => this.#copyIn(directory, id)));
    const [best, ...others] = await this.#ranked(copies.filter((copy) => copy !== null));
    for (const copy of others) await this.#discard(copy);
    if (entry !== undefined) {
      if (!entry.isListed) return;
      entry.isInspected =
        best?.without === null &&
        best.directory === entry.directory &&
        best.lengthBytes === entry.lengthBytes;
      if (entry.isInspected) return;
      await unlist(entry);
    }
    if (best === undefined) return;
    if (tiers.get(id) !== undefined) return this.#discard(best); // listed from a pack meanwhile
    if (best.without !== null) return found.add({ ...best, without: best.without });
    tiers.adopt(best).isGrowing = best.isGrowing === true;
    onListed(id);
  }

  async #copyIn(directory: number, id: BlockId): Promise<Copy | null> {
    const { tiers, directories, onEvent } = this.#parts;
    const files = directories.at(directory);
    if (tiers.quotas.isClosed(directory)) {
      const lengthBytes = await files.wholeLengthOf(id);
      return lengthBytes === null ? null : { id, directory, lengthBytes, without: null };
    }
    const block = await this.#tolerating(directory, () =>
      files.inspect(id, (dropped) => onEvent({ kind: "blockFileDropped", ...dropped })),
    );
    return block === null ? null : { ...block, directory };
  }

  /**
   * A block is there twice when the worker was killed while it moved, or it was moved out of a
   * failing directory. Copies with checksums come first, and of those the newest: it was verified
   * when it was written, and the older one may lie on a damaged disk.
   */
  async #ranked(copies: readonly Copy[]): Promise<readonly Copy[]> {
    if (copies.length < 2) return copies;
    const scored = copies.map(async (copy) => {
      const files = this.#parts.directories.at(copy.directory);
      const writtenMs = (await files.writtenMsOf(copy.id).catch(unlessOfDisk)) ?? 0;
      return { copy, score: copy.without === null ? writtenMs : -1 };
    });
    return (await Promise.all(scored)).sort((a, b) => b.score - a.score).map(({ copy }) => copy);
  }

  async #discard(copy: Copy): Promise<void> {
    const { directories, found, onEvent } = this.#parts;
    const { id, without } = copy;
    if (without !== null) {
      found.add({ ...copy, without });
      return found.setAside(id, TWICE);
    }
    const files = directories.at(copy.directory);
    onEvent({ kind: "blockFileDropped", path: files.dataPath(id), reason: TWICE });
    // A disk that still fails keeps the file, which is not listed.
    await files.retire(id, 0, false).catch(unlessOfDisk);
  }
}
