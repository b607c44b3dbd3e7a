/**
 * An order of eviction that survives scans and loops, after LIRS (Jiang and Zhang, 2002).
 *
 * Pure. A block that a read brings in is on probation. Such blocks displace only each other, as
 * long as the main list keeps to its share of the cache. A block joins the main list
 *
 * - at once, if it was written or loaded;
 * - when it has served clearly more bytes than it has. Uses are not counted, since one scan may
 *   open a block a thousand times;
 * - when it returns after its eviction, and the coldest main block has been unused for much longer.
 *   So a new working set takes over within a few passes, but a loop that is larger than the cache
 *   keeps the same part cached, where LRU would keep none;
 * - while the main list is far below its share.
 * @module
 */
import { type BlockId, isPartialId, wholeIdOf } from "../../../base/common/ids.ts";
import { mixBits } from "../../../base/common/placement.ts";
import type { BlockEntry } from "../block_entry.ts";
import { type EvictionOrder, LruOrder } from "./eviction_order.ts";

const MAIN_SHARE = 0.9;
/** Lower than MAIN_SHARE, because blocks in use are in neither list. */
const FILL_SHARE = 0.88;
/** Above 1, because the reads of one pass overlap a little. */
const REUSE_FACTOR = 1.5;
/** In shuffled passes, the coldest block may wait for up to two of them, and is still wanted. */
const AGE_FACTOR = 3;
const HISTORY_SLOTS_MIN = 4096;

type CacheSize = { readonly evictableCapacityBytes: number; readonly blockCount: number };

export class LirsOrder implements EvictionOrder {
  readonly #main = new LruOrder();
  readonly #probation = new LruOrder();
  readonly lists = [this.#probation, this.#main];
  readonly #history = new History();
  readonly #size: () => CacheSize;
  #now = 0;

  constructor(size: () => CacheSize) {
    this.#size = size;
  }

  add(entry: BlockEntry): void {
    this.delete(entry);
    if (entry.isOnProbation && this.#hasPassed(entry)) entry.isOnProbation = false;
    entry.usedAt = ++this.#now;
    this.#listOf(entry).add(entry);
  }

  delete(entry: BlockEntry): void {
    this.#listOf(entry).delete(entry);
  }

  noteEvicted(entry: BlockEntry): void {
    this.#history.growTo(this.#size().blockCount);
    this.#history.set(wholeIdOf(entry.id), entry.usedAt);
  }

  *[Symbol.iterator](): Iterator<BlockEntry> {
    let excessBytes = this.#main.bytes - MAIN_SHARE * this.#size().evictableCapacityBytes;
    const probation = this.#probation[Symbol.iterator]();
    let next = probation.next();
    for (const entry of this.#main) {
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

  #listOf(entry: BlockEntry): LruOrder {
    return entry.isOnProbation ? this.#probation : this.#main;
  }

  #isBackSoon(id: BlockId): boolean {
    const lastUsedAt = this.#history.get(wholeIdOf(id));
    const coldestAge = this.#now - (this.#main.oldest?.usedAt ?? -Infinity);
    return lastUsedAt > 0 && AGE_FACTOR * (this.#now - lastUsedAt) < coldestAge;
  }

  #hasPassed({ id, lengthBytes, servedBytes, usedAt }: BlockEntry): boolean {
    if (servedBytes > REUSE_FACTOR * lengthBytes) return true;
    if (usedAt === 0 && this.#isBackSoon(id)) return true;
    const fillBytes = FILL_SHARE * this.#size().evictableCapacityBytes;
    return !isPartialId(id) && this.#main.bytes + lengthBytes <= fillBytes;
  }
}

/** Last uses of evicted blocks. A direct-mapped table, in which a collision forgets the older. */
class History {
  #hashes = new Uint32Array(HISTORY_SLOTS_MIN);
  #times = new Float64Array(HISTORY_SLOTS_MIN);

  /** Forgets everything if it grows. */
  growTo(blockCount: number): void {
    if (blockCount <= this.#times.length) return;
    this.#hashes = new Uint32Array(2 * blockCount);
    this.#times = new Float64Array(2 * blockCount);
  }

  set(id: BlockId, usedAt: number): void {
    const hash = hashOf(id);
    this.#hashes[hash % this.#times.length] = hash;
    this.#times[hash % this.#times.length] = usedAt;
  }

  /** 0 for an unknown block. */
  get(id: BlockId): number {
    const hash = hashOf(id);
    const slot = hash % this.#times.length;
    return this.#hashes[slot] === hash ? (this.#times[slot] ?? 0) : 0;
  }
}

const hashOf = (id: BlockId) => Number(mixBits(id) >> 32n);
