/**
 * Gives directories their shares of this worker's cache, with any order of eviction. Pure.
 *
 * Each share has an order of its own, and so have all other blocks together. A search for space
 * takes first what shares have beyond their allowance, whoever asks; so free space is lent, and
 * taken back. It never takes the rest of a share. Shares and pins together leave space for writers.
 *
 * A worker does not know the paths of its blocks. A new one is *unsorted* until the leader has
 * named its share (masters/share_sync.ts), and is evicted after the cold blocks meanwhile.
 * @module
 */
import { reservableBytesOf } from "../../../base/common/cache_room.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import type { BlockEntry, Pool as Books } from "../block_entry.ts";
import { ABANDONED_MS, type EvictionOrder, LruOrder } from "./eviction_order.ts";
import type { CacheState } from "./lirs_order.ts";

export type OrderFactory = (cache: () => CacheState) => EvictionOrder;

export type Allowance = {
  readonly directoryId: InodeId;
  /** The share, for all workers together. */
  readonly shareBytes: number;
  /** This worker's part of it. */
  readonly allowedBytes: number;
};

type Pool = Books & { readonly order: EvictionOrder };

function newPool(orderOf: (pool: Books) => EvictionOrder): Pool {
  const sizes = { bytes: 0, heldBytes: 0, shareBytes: Infinity, allowedBytes: 0 };
  const pool: Books = { ...sizes, members: new Map(), usedAtMs: -Infinity };
  return Object.assign(pool, { order: orderOf(pool) });
}

type Cache = Omit<CacheState, "evictableCapacityBytes"> & { readonly capacityBytes: number };

export class ShareOrder implements EvictionOrder {
  readonly common: Pool;
  readonly #orderOf: OrderFactory;
  readonly #cache: () => Cache;
  readonly #shares = new Map<InodeId, Pool>();
  /** By their blocks' last use. */
  readonly #idleUnsorted = new LruOrder();
  readonly #unsorted = new Set<BlockEntry>();
  #sharedBytes = 0;
  /** Called when a block becomes unsorted. */
  onUnsorted: () => void = () => {};

  constructor(orderOf: OrderFactory, cache: () => Cache) {
    this.#orderOf = orderOf;
    this.#cache = cache;
    this.common = newPool((pool) =>
      orderOf(() => {
        const { capacityBytes, neededBytes, blockCount, nowMs } = cache();
        const evictableCapacityBytes = capacityBytes - pool.heldBytes - this.#sharedBytes;
        return { evictableCapacityBytes, neededBytes, blockCount, nowMs };
      }),
    );
  }

  get hasHotSet(): boolean {
    return this.common.order.hasHotSet === true || this.#idleUnsorted.oldest !== null;
  }

  get lists(): readonly Iterable<BlockEntry>[] {
    const pools = [this.common, ...this.#shares.values().filter((pool) => this.#isAbandoned(pool))];
    return pools.flatMap(({ order }) => order.lists ?? [order]);
  }

  /** Bytes that stay for the shares. */
  get keptBytes(): number {
    const keptBytesOf = this.#keptBytes();
    return this.#shares.values().reduce((sum, pool) => sum + keptBytesOf(pool), 0);
  }

  unsorted(): Iterable<BlockEntry> {
    return this.#unsorted;
  }

  uses(): readonly { readonly directoryId: InodeId; readonly bytes: number }[] {
    return Array.from(this.#shares, ([directoryId, { bytes }]) => ({ directoryId, bytes }));
  }

  poolOf(directoryId: InodeId | null): Pool {
    return (directoryId === null ? null : this.#shares.get(directoryId)) ?? this.common;
  }

  /** @returns the blocks that are left without a pool, which the caller must assign to another */
  setAllowances(allowances: readonly Allowance[]): readonly BlockEntry[] {
    for (const { directoryId, shareBytes, allowedBytes } of allowances) {
      const pool = this.#shares.get(directoryId) ?? this.#newShare();
      this.#shares.set(directoryId, Object.assign(pool, { shareBytes, allowedBytes }));
    }
    const listed = new Set(allowances.map(({ directoryId }) => directoryId));
    const ended = [...this.#shares].filter(([directoryId]) => !listed.has(directoryId));
    for (const [directoryId] of ended) this.#shares.delete(directoryId);
    const left = ended.flatMap(([, { members }]) => [...members.keys()]);
    return this.#shares.size === 0 ? [...left, ...this.#unsorted] : left;
  }

  /** The space that the pins of a pool may take, beside the shares and pins of the others. */
  pinLimitOf(pool: Books): number {
    const keptBytesOf = this.#keptBytes();
    let bytes = reservableBytesOf(this.#cache().capacityBytes);
    for (const other of [this.common, ...this.#shares.values()])
      if (other !== pool) bytes -= Math.max(other.heldBytes, keptBytesOf(other));
    return Math.min(bytes, pool.shareBytes);
  }

  /** Takes in a new block, before it is added to the order. */
  admit(entry: BlockEntry): void {
    if (this.#shares.size === 0) return;
    this.#unsorted.add(entry);
    this.onUnsorted();
  }

  /** Sets the pool of a block that is not in the order. Null: the block has left the cache. */
  assign(entry: BlockEntry, pool: Pool | null): void {
    this.#unsorted.delete(entry);
    this.#count(entry, null);
    entry.share = pool === this.common ? null : pool;
    this.recount(entry);
  }

  isAssigned(entry: BlockEntry, pool: Pool): boolean {
    return (entry.share ?? this.common) === pool && !this.#unsorted.has(entry);
  }

  /** Notes a use of a block, which may have grown. Extra replicas do not count. */
  recount(entry: BlockEntry): void {
    this.#count(entry, entry.isExtra ? 0 : entry.lengthBytes);
    if (entry.share !== null) entry.share.usedAtMs = this.#cache().nowMs;
  }

  add(entry: BlockEntry): void {
    this.#listOf(entry).add(entry);
  }

  delete(entry: BlockEntry): void {
    this.#listOf(entry).delete(entry);
  }

  noteEvicted(entry: BlockEntry): void {
    this.#listOf(entry).noteEvicted?.(entry);
  }

  *cold(): Iterable<BlockEntry> {
    yield* this.#lent();
    yield* this.common.order.cold?.() ?? this.common.order;
    for (const entry of this.#idleUnsorted) if (!entry.isProven) yield entry;
  }

  *unreserved(): Iterable<BlockEntry> {
    yield* this.#lent();
    yield* this.common.order;
    yield* this.#idleUnsorted;
  }

  *[Symbol.iterator](): Iterator<BlockEntry> {
    const lent = new Set<BlockEntry>();
    for (const entry of this.unreserved()) {
      if (entry.share !== null) lent.add(entry);
      yield entry;
    }
    for (const { order } of this.#shares.values())
      for (const entry of order) if (!lent.has(entry)) yield entry;
  }

  /** The coldest blocks of the shares that are above their allowance; the furthest first. */
  *#lent(): Iterable<BlockEntry> {
    if (this.#shares.size === 0) return;
    const keptBytesOf = this.#keptBytes();
    const above = Array.from(this.#shares.values(), (pool) => ({
      order: pool.order,
      excessBytes: pool.bytes - keptBytesOf(pool),
    })).filter(({ excessBytes }) => excessBytes > 0);
    for (let { order, excessBytes } of above.sort((a, b) => b.excessBytes - a.excessBytes))
      for (const entry of order) {
        if (excessBytes <= 0) break;
        excessBytes -= entry.lengthBytes;
        yield entry;
      }
  }

  /** The bytes of a pool that nobody may displace. All shrink alike if writers had no space. */
  #keptBytes(): (pool: Pool) => number {
    const wantedBytesOf = (pool: Pool) =>
      this.#isAbandoned(pool) ? 0 : Math.min(pool.bytes, pool.allowedBytes);
    const wantedBytes = this.#shares.values().reduce((sum, pool) => sum + wantedBytesOf(pool), 0);
    const limitBytes = reservableBytesOf(this.#cache().capacityBytes);
    const factor = wantedBytes > limitBytes ? limitBytes / wantedBytes : 1;
    return (pool) => factor * wantedBytesOf(pool);
  }

  #isAbandoned({ usedAtMs }: Pool): boolean {
    return usedAtMs < this.#cache().nowMs - ABANDONED_MS;
  }

  #newShare(): Pool {
    return newPool((pool) =>
      this.#orderOf(() => ({
        evictableCapacityBytes: Math.max(pool.allowedBytes, pool.bytes) - pool.heldBytes,
        neededBytes: 0,
        blockCount: pool.members.size,
        nowMs: this.#cache().nowMs,
      })),
    );
  }

  /** @param bytes null to forget the block */
  #count(entry: BlockEntry, bytes: number | null): void {
    const { share } = entry;
    if (share === null) return;
    const moreBytes = (bytes ?? 0) - (share.members.get(entry) ?? 0);
    if (bytes === null) share.members.delete(entry);
    else share.members.set(entry, bytes);
    share.bytes += moreBytes;
    this.#sharedBytes += moreBytes;
  }

  #listOf(entry: BlockEntry): EvictionOrder {
    if (this.#unsorted.size > 0 && this.#unsorted.has(entry)) return this.#idleUnsorted;
    return ((entry.share as Pool | null) ?? this.common).order; // only `assign` sets it
  }
}
