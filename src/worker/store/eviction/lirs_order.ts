/**
 * An order of eviction that survives scans and loops, after LIRS (Jiang and Zhang, 2002).
 *
 * Pure. A block is in one of three lists:
 *
 * - *Proven* blocks have served clearly more bytes than they have, or were loaded on request. Uses
 *   are not counted, since one scan may open a block a thousand times. A block is also proven when
 *   it returns after its eviction, and the coldest one that stayed has been unused for much longer.
 *   So a new working set takes over within a few passes, but a loop that is larger than the cache
 *   keeps the same part cached, where LRU would keep none.
 * - *Residents* were written, or were read while the cache had room. New output displaces them.
 * - Other blocks that a read brings in are on *probation*. They displace only each other, as long
 *   as the first two lists keep to their share of the cache.
 *
 * The hot set consists of the proven blocks within that share, unless they are abandoned. It is
 * evicted last.
 * @module
 */
import { type BlockId, isPartialId, wholeIdOf } from "../../../base/common/ids.ts";
import { mixBits } from "../../../base/common/placement.ts";
import type { BlockEntry } from "../block_entry.ts";
import { ABANDONED_MS, type EvictionOrder, LruOrder, oldestFirst } from "./eviction_order.ts";

const MAIN_SHARE = 0.9;
/** Lower than MAIN_SHARE, because blocks in use are in neither list. */
const FILL_SHARE = 0.88;
/** Above 1, because the reads of one pass overlap a little. */
const REUSE_FACTOR = 1.5;
/** In shuffled passes, the coldest block may wait for up to two of them, and is still wanted. */
const AGE_FACTOR = 3;
const HISTORY_SLOTS_MIN = 4096;

export type CacheState = {
  readonly evictableCapacityBytes: number;
  /** The part of it that holds only copies. */
  readonly neededBytes: number;
  readonly blockCount: number;
  readonly nowMs: number;
};

export class LirsOrder implements EvictionOrder {
  readonly #proven = new LruOrder();
  readonly #residents = new LruOrder();
  readonly #probation = new LruOrder();
  readonly lists = [this.#probation, this.#residents, this.#proven];
  readonly #history = new History();
  readonly #cache: () => CacheState;
  #now = 0;

  constructor(cache: () => CacheState) {
    this.#cache = cache;
  }

  add(entry: BlockEntry): void {
    this.delete(entry);
    entry.isProven ||= this.#isReused(entry);
    if (entry.isOnProbation && (entry.isProven || this.#hasRoomFor(entry)))
      entry.isOnProbation = false;
    entry.usedAt = ++this.#now;
    this.#listOf(entry).add(entry);
  }

  delete(entry: BlockEntry): void {
    this.#listOf(entry).delete(entry);
  }

  noteEvicted(entry: BlockEntry): void {
    this.#history.growTo(this.#cache().blockCount);
    this.#history.set(wholeIdOf(entry.id), entry.usedAt);
  }

  get hasHotSet(): boolean {
    return this.#proven.oldest !== null;
  }

  *cold(): Iterable<BlockEntry> {
    let excessBytes = this.#mainBytes - MAIN_SHARE * this.#cache().evictableCapacityBytes;
    const probation = this.#probation[Symbol.iterator]();
    let next = probation.next();
    for (const entry of oldestFirst(this.#residents, this.#formerlyHot())) {
      for (
        ;
        !next.done && (excessBytes <= 0 || next.value.usedAt < entry.usedAt);
        next = probation.next()
      )
        yield next.value;
      excessBytes -= entry.lengthBytes;
      yield entry;
    }
    for (; !next.done; next = probation.next()) yield next.value;
  }

  *[Symbol.iterator](): Iterator<BlockEntry> {
    const given = new Set<BlockEntry>();
    for (const entry of this.cold()) {
      if (entry.isProven) given.add(entry);
      yield entry;
    }
    for (const entry of this.#proven) if (!given.has(entry)) yield entry;
  }

  /** The proven blocks that are not in the hot set. */
  *#formerlyHot(): Iterable<BlockEntry> {
    const { evictableCapacityBytes, neededBytes, nowMs } = this.#cache();
    let excessBytes = this.#proven.bytes - MAIN_SHARE * (evictableCapacityBytes - neededBytes);
    for (const entry of this.#proven) {
      if (excessBytes <= 0 && entry.isUsedSince(nowMs - ABANDONED_MS)) return;
      excessBytes -= entry.lengthBytes;
      yield entry;
    }
  }

  get #mainBytes(): number {
    return this.#proven.bytes + this.#residents.bytes;
  }

  #listOf(entry: BlockEntry): LruOrder {
    if (entry.isProven) return this.#proven;
    return entry.isOnProbation ? this.#probation : this.#residents;
  }

  #isBackSoon(id: BlockId): boolean {
    const lastUsedAt = this.#history.get(wholeIdOf(id));
    const coldest = [this.#proven, this.#residents].flatMap(({ oldest }) => oldest?.usedAt ?? []);
    const coldestAge = coldest.length === 0 ? Infinity : this.#now - Math.min(...coldest);
    return lastUsedAt > 0 && AGE_FACTOR * (this.#now - lastUsedAt) < coldestAge;
  }

  #isReused({ id, lengthBytes, servedBytes, usedAt, isOnProbation }: BlockEntry): boolean {
    if (servedBytes > REUSE_FACTOR * lengthBytes) return true;
    return isOnProbation && usedAt === 0 && this.#isBackSoon(id);
  }

  #hasRoomFor({ id, lengthBytes }: BlockEntry): boolean {
    const fillBytes = FILL_SHARE * this.#cache().evictableCapacityBytes;
    return !isPartialId(id) && this.#mainBytes + lengthBytes <= fillBytes;
  }
}

/** Last uses of evicted blocks. A direct-mapped table, in which a collision forgets the older. */
class History {
  #hashes = new Uint32Array(0);
  #times = new Float64Array(0);

  /** Forgets everything if it grows. */
  growTo(blockCount: number): void {
    if (blockCount < this.#times.length) return;
    const slotCount = Math.max(HISTORY_SLOTS_MIN, 2 * blockCount);
    this.#hashes = new Uint32Array(slotCount);
    this.#times = new Float64Array(slotCount);
  }

  set(id: BlockId, usedAt: number): void {
    const hash = hashOf(id);
    this.#hashes[hash % this.#times.length] = hash;
    this.#times[hash % this.#times.length] = usedAt;
  }

  /** 0 for an unknown block. */
  get(id: BlockId): number {
    if (this.#times.length === 0) return 0;
    const hash = hashOf(id);
    const slot = hash % this.#times.length;
    return this.#hashes[slot] === hash ? (this.#times[slot] ?? 0) : 0;
  }
}

const hashOf = (id: BlockId) => Number(mixBits(id) >> 32n);
