/**
 * The worker's storage tiers: the quota of each directory, where each block lies, and which blocks
 * are evicted first.
 *
 * Pure. New blocks go to the highest tier with space, and there to the directory with the most
 * space. When no tier has space, the blocks that are coldest in `EvictionOrder` are evicted,
 * wherever they lie. `tier_moves.ts` keeps the coldest blocks in the lower tiers.
 *
 * Invariants: a directory is charged for its blocks, for its reservations and for blocks that were
 * removed while somebody still reads them. A block is never evicted while it is in use, held by
 * a pin or a share, just written by a client, or perhaps the only copy of its bytes. A use ends
 * when the last reader leaves.
 *
 * This class does not know which files are in the under store. So `reserve` and `extend` may return
 * questions instead of space; the caller finds the answers, notes them with `noteExpendable` and
 * `noteNeeded`, and tries again.
 * @module
 */
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { fileIdOfBlock } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import {
  BlockEntry,
  type BlockFacts,
  type Placement,
  type Protection,
  type Questions,
  type Usage,
} from "./block_entry.ts";
import { DirectoryQuotas, type DirectorySpec, type PlacementRequest } from "./directory_quotas.ts";
import { LruOrder, type Reach } from "./eviction/eviction_order.ts";
import { ExtrasFirst } from "./eviction/extras_first.ts";
import { type PinList, Pins } from "./eviction/pins.ts";
import { type Allowance, type OrderFactory, ShareOrder } from "./eviction/share_order.ts";

/** Blocks that a waiting writer asks about each time. */
const KEPT_MAX = 64;
/**
 * Blocks to ask about at a time, even if fewer could make enough space: saves rounds of calls to
 * the master.
 */
export const QUESTIONS_MIN = 64;

/** Space that a search has found in a directory so far. */
type Gain = {
  bytes: number;
  readonly victims: BlockEntry[];
  /** Blocks that may be evicted only if the master says so. */
  readonly questions: BlockEntry[];
};

export type SearchTimes = {
  readonly nowMs: number;
  /**
   * Blocks noted as needed at this time or later are not asked about again; -Infinity: no block is
   * asked about.
   */
  readonly askBeforeMs: number;
  /** Default: "all". */
  readonly reach?: Reach;
};

/** Uses after which a block in a lower tier is hot. The first may be a scan that never returns. */
const HOT_USES = 2;
/** Hot blocks that wait to be moved up. The next use of a block that was left out adds it again. */
const HOT_MAX = 1024;

const UNTIL_FIRST_LIST: Protection = { untilMs: Infinity, persistedAtMs: -Infinity };

export class StorageTiers {
  readonly quotas: DirectoryQuotas;
  readonly shares: ShareOrder;
  readonly pins: Pins;
  readonly #entries = new Map<BlockId, BlockEntry>();
  /** Blocks that nobody uses, next to be evicted first. */
  readonly #idle: ExtrasFirst;
  readonly #nowMs: () => number;
  /** Idle blocks below the highest tier that are used often; the last one was used last. */
  readonly #hot = new Set<BlockEntry>();
  /**
   * Idle blocks that a search found pinned. They are set aside so that later searches skip them.
   */
  readonly #parked = new Set<BlockEntry>();
  readonly #protected = new Set<BlockEntry>();
  #neededBytes = 0;

  constructor(
    directories: readonly DirectorySpec[],
    orderOf: OrderFactory = () => new LruOrder(),
    nowMs = () => 0,
  ) {
    this.quotas = new DirectoryQuotas(directories);
    this.shares = new ShareOrder(orderOf, () => ({
      capacityBytes: this.quotas.usageOf().capacityBytes,
      neededBytes: this.#neededBytes,
      blockCount: this.#entries.size,
      nowMs: nowMs(),
    }));
    this.pins = new Pins(this.shares);
    this.#idle = new ExtrasFirst(this.shares);
    this.#nowMs = nowMs;
  }

  /** Length of the blocks of complete files that nobody is about to persist, as far as is known. */
  get neededBytes(): number {
    return this.#neededBytes;
  }

  /** Whether a search of all blocks may find more than one of the cold blocks. */
  get hasHotSet(): boolean {
    return this.#idle.hasHotSet;
  }

  get blockCount(): number {
    return this.#entries.size;
  }

  get(id: BlockId): BlockEntry | undefined {
    return this.#entries.get(id);
  }

  ids(): IterableIterator<BlockId> {
    return this.#entries.keys();
  }

  entries(): IterableIterator<BlockEntry> {
    return this.#entries.values();
  }

  /** Blocks that nobody uses, coldest first; pinned ones may be among them. */
  idle(): Iterable<BlockEntry> {
    return this.#idle;
  }

  /**
   * Charges space for a new block in the highest tier that has it, in the directory with the most
   * free space. If none has enough, evicts the coldest blocks of one directory: the one that gets
   * enough space by the coldest blocks. Evicted blocks are no longer listed when this returns.
   * @param askBeforeMs blocks noted as needed at this time or later are not asked about again;
   * -Infinity: no block is asked about
   * @returns null, and nothing changed, when no directory can have that much free
   */
  reserve(
    sizeBytes: number,
    nowMs: number,
    askBeforeMs: number,
    request: PlacementRequest = {},
    reach: Reach = "all",
  ): Placement | Questions | null {
    const directory = this.quotas.best(sizeBytes, request);
    if (directory !== null) return this.#placeFree(directory, sizeBytes);
    return this.#evictFor(request.among ?? this.quotas.all, sizeBytes, {
      nowMs,
      askBeforeMs,
      reach,
    });
  }

  #placeFree(directory: number, sizeBytes: number): Placement {
    this.quotas.charge(directory, sizeBytes);
    return { kind: "placed", directory, victims: [] };
  }

  /** Like `reserve`, for a block that is already being written in this directory. */
  extend(
    directory: number,
    moreBytes: number,
    nowMs: number,
    askBeforeMs: number,
    reach: Reach = "all",
  ): Placement | Questions | null {
    if (this.quotas.canTake(directory, moreBytes)) return this.#placeFree(directory, moreBytes);
    return this.#evictFor([directory], moreBytes, { nowMs, askBeforeMs, reach });
  }

  /**
   * Charges space in another directory for a block that is to move there, and marks the block as
   * moving.
   * @param directories from the best to the worst
   * @param mayEvict "none"; "colder": blocks that are colder than this one; "any"
   * @returns null, and nothing changed, when none of them has space
   */
  reserveMove(
    entry: BlockEntry,
    directories: readonly number[],
    mayEvict: "none" | "colder" | "any",
    times: SearchTimes,
  ): Placement | Questions | null {
    const { lengthBytes } = entry;
    const free = directories.find((index) => this.quotas.canTake(index, lengthBytes));
    if (free === undefined && mayEvict === "none") return null;
    const end = mayEvict === "any" ? null : entry;
    const placement =
      free === undefined
        ? this.#evictFor(directories, lengthBytes, times, end)
        : this.#placeFree(free, lengthBytes);
    if (placement?.kind === "placed") entry.isMoving = true;
    return placement;
  }

  /**
   * Ends a move. A block that has moved keeps its place in the order of eviction.
   * @param to the new directory; null when the block stays where it is
   */
  endMove(entry: BlockEntry, to: number | null): void {
    entry.isMoving = false;
    if (to === null) return;
    entry.directory = to;
    entry.uses = 0;
    entry.isExposed = false;
    entry.isGrowing = false;
    this.#hot.delete(entry);
  }

  /** Hot blocks of lower tiers, the one that was used last first. */
  hot(): readonly BlockEntry[] {
    return [...this.#hot].reverse();
  }

  /** Notes that a client wants the block in the highest tier. */
  promote(entry: BlockEntry): void {
    entry.uses = Math.max(entry.uses, HOT_USES);
    if (entry.users === 0) this.setHot(entry, true);
  }

  /** Notes that a block should move to a higher tier, or that it need not. */
  setHot(entry: BlockEntry, isHot: boolean): void {
    this.#hot.delete(entry);
    if (!isHot || !entry.isListed || this.quotas.levelOf(entry.directory) === 0) return;
    this.#hot.add(entry);
    const [oldest] = this.#hot;
    if (this.#hot.size > HOT_MAX && oldest !== undefined) this.#hot.delete(oldest);
  }

  #evictFor(
    directories: readonly number[],
    sizeBytes: number,
    times: SearchTimes,
    end: BlockEntry | null = null,
  ): Placement | Questions | null {
    const gains = new Map<number, Gain>();
    for (const directory of directories) {
      // A directory whose quota is smaller than the block is left out: evicting there would not
      // help.
      if (!this.quotas.canEverTake(directory, sizeBytes)) continue;
      const bytes = this.quotas.freeBytes(directory);
      gains.set(directory, { bytes, victims: [], questions: [] });
    }
    if (gains.size === 0) return null;
    const { nowMs, askBeforeMs, reach = "all" } = times;
    for (const entry of this.#idle.within(reach, nowMs)) {
      if (entry === end) return null;
      if (entry.isMoving) continue;
      const { isExpendable } = entry;
      // This check comes first, since it is cheap and a full tier may have a hundred thousand such
      // blocks. Protected blocks that are not known to be expendable are asked about, too: another
      // worker may have persisted their files.
      if (isExpendable ? entry.isProtected(nowMs) : entry.isAnsweredSince(askBeforeMs)) continue;
      const gain = gains.get(entry.directory);
      if (gain === undefined || this.#park(entry)) continue;
      (isExpendable ? gain.victims : gain.questions).push(entry);
      gain.bytes += entry.lengthBytes;
      if (gain.bytes >= sizeBytes) return this.#settle(entry.directory, gain, sizeBytes, times);
    }
    return null;
  }

  /**
   * The search found enough space in a directory: evicts the victims, or returns the open
   * questions.
   */
  #settle(
    directory: number,
    { victims, questions }: Gain,
    sizeBytes: number,
    times: { readonly askBeforeMs: number },
  ): Placement | Questions {
    // Many questions at once: with a few at a time, the search would go through thousands of small
    // blocks again and again.
    if (questions.length >= QUESTIONS_MIN) return { kind: "asking", blocks: questions };
    if (questions.length > 0)
      return { kind: "asking", blocks: this.undecided(times, QUESTIONS_MIN, directory) };
    for (const victim of victims) {
      this.#idle.noteEvicted(victim);
      this.#unlist(victim);
    }
    const freed = victims.reduce((sum, victim) => sum + victim.lengthBytes, 0);
    this.quotas.release(directory, freed);
    this.quotas.charge(directory, sizeBytes);
    return { kind: "placed", directory, victims };
  }

  /** Whether a new block would evict one that is not extra, and was used since a time. */
  wouldDisplace(sizeBytes: number, usedSinceMs: number): boolean {
    if (this.quotas.best(sizeBytes, {}) !== null) return false;
    const [next] = this.#idle;
    return next === undefined || (!next.isExtra && next.isUsedSince(usedSinceMs));
  }

  setExtra(entry: BlockEntry, isExtra: boolean): void {
    if (entry.isExtra === isExtra) return;
    const isIdle = entry.isListed && entry.users === 0 && !this.#parked.has(entry);
    this.#idle.delete(entry);
    entry.isExtra = isExtra;
    this.shares.recount(entry);
    if (isIdle) this.#idle.add(entry);
  }

  /** @param directoryId the directory whose share has the block; null for none */
  setShare(entry: BlockEntry, directoryId: InodeId | null): void {
    const pool = this.shares.poolOf(directoryId);
    if (!entry.isListed || this.shares.isAssigned(entry, pool)) return;
    this.#idle.delete(entry);
    this.#parked.delete(entry);
    this.pins.release(entry);
    this.shares.assign(entry, pool);
    if (entry.users === 0) this.#idle.add(entry);
  }

  setAllowances(allowances: readonly Allowance[]): void {
    for (const entry of this.shares.setAllowances(allowances)) this.setShare(entry, null);
  }

  isPinned(entry: BlockEntry): boolean {
    return this.pins.isListed(entry.id);
  }

  /** Sets an idle block aside if a pin holds it. */
  #park(entry: BlockEntry): boolean {
    if (!this.pins.hold(entry)) return false;
    this.#idle.delete(entry);
    this.#parked.add(entry);
    return true;
  }

  /**
   * Blocks that could be evicted if the master said so, least recently used first.
   * @param directory null for all
   */
  undecided(
    times: { readonly askBeforeMs: number },
    countMax = Infinity,
    directory: number | null = null,
  ): BlockEntry[] {
    const found: BlockEntry[] = [];
    for (const entry of this.#idle) {
      if (entry.isExpendable || entry.isAnsweredSince(times.askBeforeMs)) continue;
      if (directory !== null && entry.directory !== directory) continue;
      if (this.pins.hold(entry)) continue;
      found.push(entry);
      if (found.length === countMax) break;
    }
    return found;
  }

  /**
   * Up to KEPT_MAX blocks that may be the only copy of their bytes; pinned and protected ones
   * first.
   * @param except files whose blocks are left out
   */
  kept(nowMs: number, except: ReadonlyMap<InodeId, unknown>): BlockEntry[] {
    const kept: BlockEntry[] = [];
    const others: BlockEntry[] = [];
    for (const entry of this.#entries.values()) {
      if (entry.isExpendable) continue;
      const isWanted = entry.isProtected(nowMs) || this.isPinned(entry);
      if (!isWanted && others.length === KEPT_MAX) continue;
      if (!except.has(fileIdOfBlock(entry.id))) (isWanted ? kept : others).push(entry);
      if (kept.length === KEPT_MAX) break;
    }
    return [...kept, ...others].slice(0, KEPT_MAX);
  }

  /** Length of all blocks of a file. Looks at every block. */
  bytesOf(fileId: InodeId): number {
    let bytes = 0;
    for (const { id, lengthBytes } of this.#entries.values())
      if (fileIdOfBlock(id) === fileId) bytes += lengthBytes;
    return bytes;
  }

  /** Blocks that may be evicted now. */
  evictable(nowMs: number): BlockEntry[] {
    return [...this.#idle].filter(
      (entry) => entry.isExpendable && !entry.isProtected(nowMs) && !this.isPinned(entry),
    );
  }

  /** Notes that the block's bytes are in the under store, or that its file was deleted. */
  noteExpendable(entry: BlockEntry, nowMs: number): void {
    entry.isExpendable = true;
    this.#setNeeded(entry, false);
    entry.neededAtMs = null;
    if (entry.protection?.persistedAtMs === Infinity)
      entry.protection = { ...entry.protection, persistedAtMs: nowMs };
  }

  /** Ends the protection of a new block, once it is known whether its file is pinned. */
  endProtection(entry: BlockEntry): void {
    entry.protection = null;
    this.#protected.delete(entry);
  }

  /** Whether some blocks only wait for the next list of pinned files to become evictable. */
  isSettling(nowMs: number): boolean {
    for (const entry of this.#protected)
      if (entry.isExpendable && entry.isProtected(nowMs)) return true;
    return false;
  }

  /**
   * Notes that the block may be the only copy. It is not asked about again for a while.
   * @param isLasting whether nobody is about to persist its file
   */
  noteNeeded(entry: BlockEntry, nowMs: number, isLasting = true): void {
    entry.neededAtMs = nowMs;
    this.#setNeeded(entry, isLasting);
  }

  #setNeeded(entry: BlockEntry, isNeeded: boolean): void {
    // A block may be removed while a master is asked about it.
    if (entry.isNeeded === isNeeded || !entry.isListed) return;
    entry.isNeeded = isNeeded;
    this.#neededBytes += isNeeded ? entry.lengthBytes : -entry.lengthBytes;
  }

  usage(nowMs: number): Usage {
    const usage = { neededBytes: 0, undecidedBytes: 0, pinnedBytes: 0, usedBytes: 0 };
    for (const entry of this.#entries.values()) {
      const { isExpendable, neededAtMs, lengthBytes, users } = entry;
      if (!isExpendable)
        usage[neededAtMs !== null ? "neededBytes" : "undecidedBytes"] += lengthBytes;
      else if (this.isPinned(entry) || entry.isProtected(nowMs)) usage.pinnedBytes += lengthBytes;
      else if (users > 0) usage.usedBytes += lengthBytes;
    }
    return usage;
  }

  /**
   * Turns a reservation into a block, which becomes the most recently used one.
   * @param protectedUntilMs the block is not evicted before this time, unless a list of pinned
   * files decides about it earlier; 0 for no protection
   */
  commit(
    block: BlockFacts & Partial<Pick<BlockEntry, "isOnProbation" | "isProven" | "isExtra">>,
    reservedBytes: number,
    protectedUntilMs: number,
  ): BlockEntry {
    invariant(block.lengthBytes <= reservedBytes, "a block is not longer than what it reserved");
    this.quotas.release(block.directory, reservedBytes - block.lengthBytes);
    const entry = new BlockEntry(block);
    entry.isOnProbation = block.isOnProbation === true;
    entry.isProven = block.isProven === true;
    entry.isExtra = block.isExtra === true;
    if (protectedUntilMs > 0)
      entry.protection = { untilMs: protectedUntilMs, persistedAtMs: Infinity };
    return this.#list(entry);
  }

  /**
   * Adds a block found at start-up, even beyond the quota: later reservations evict what is too
   * much. It is protected until the first list of pinned files comes.
   */
  adopt(block: BlockFacts): BlockEntry {
    this.quotas.charge(block.directory, block.lengthBytes);
    const entry = new BlockEntry(block);
    entry.protection = UNTIL_FIRST_LIST;
    // A client that got the path before the worker was restarted may still have the file mapped.
    entry.isExposed = true;
    entry.isVerified = false;
    // It has been read or written before, so one more read proves it.
    entry.servedBytes = block.lengthBytes;
    return this.#list(entry);
  }

  #list(entry: BlockEntry): BlockEntry {
    invariant(!this.#entries.has(entry.id), "a block is listed once");
    this.#entries.set(entry.id, entry);
    entry.noteUsed(this.#nowMs());
    this.shares.admit(entry);
    this.#idle.add(entry);
    if (entry.protection !== null) this.#protected.add(entry);
    return entry;
  }

  #unlist(entry: BlockEntry): void {
    this.#setNeeded(entry, false);
    entry.isListed = false;
    this.#entries.delete(entry.id);
    this.#idle.delete(entry);
    this.#hot.delete(entry);
    this.#parked.delete(entry);
    this.pins.release(entry);
    this.shares.assign(entry, null);
    this.#protected.delete(entry);
  }

  /** Counts a new user of the block, which is not evicted until `leave`. */
  use(entry: BlockEntry): void {
    invariant(entry.isListed, "only a listed block gets new users");
    entry.users++;
    entry.uses++;
    this.#idle.delete(entry);
    this.#parked.delete(entry);
  }

  /**
   * Ends a use of the block. @returns true when this was the last user of a removed block: the
   * caller then calls `release`
   */
  leave(entry: BlockEntry): boolean {
    entry.users--;
    invariant(entry.users >= 0, "a block is left as often as it was used");
    if (entry.users > 0) return false;
    entry.noteUsed(this.#nowMs());
    this.shares.recount(entry);
    if (entry.isListed) this.#idle.add(entry);
    if (entry.uses >= HOT_USES) this.setHot(entry, true);
    return !entry.isListed;
  }

  /**
   * Removes a block from the list. Its space stays charged until it is released, because the file
   * still exists and may be in use.
   */
  remove(entry: BlockEntry): void {
    invariant(entry.isListed, "a block is removed once");
    this.#unlist(entry);
  }

  /**
   * Notes that this worker has written the block's file to the under store. The master may not know
   * it yet.
   */
  notePersisted(id: BlockId, nowMs: number): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.protection &&= { ...entry.protection, persistedAtMs: nowMs };
    // The read for the store does not show that anybody wants the block.
    entry.servedBytes = Math.max(0, entry.servedBytes - entry.lengthBytes);
    entry.neededAtMs = null; // the next search asks the master again
    this.#setNeeded(entry, false);
  }

  /**
   * Sets the list of pinned files. The protection of a new block ends when the list contains its
   * file, or was requested after the file was persisted: the list alone decides from then on.
   * Blocks that are no longer pinned count as recently used.
   * @param askedMs when the list was requested
   */
  setPinned(list: PinList, nowMs: number, askedMs: number): void {
    this.pins.setList(list);
    for (const entry of this.#protected) {
      const isDecided = (entry.protection?.persistedAtMs ?? 0) < askedMs || this.isPinned(entry);
      if (isDecided || !entry.isProtected(nowMs)) this.endProtection(entry);
    }
    for (const entry of this.#parked.values()) {
      if (this.pins.hold(entry)) continue;
      this.#parked.delete(entry);
      this.#idle.add(entry);
      entry.noteUsed(nowMs);
    }
  }
}
