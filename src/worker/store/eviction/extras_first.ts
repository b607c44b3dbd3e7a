/**
 * Makes the capacities of workers add up, with any order of eviction. Pure.
 *
 * A replica that a read has brought from a peer is *extra*. Extra replicas are evicted first, and
 * get only spare space: free space, that of abandoned blocks, and that of each other.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { BlockEntry } from "../block_entry.ts";
import { ABANDONED_MS, type EvictionOrder, LruOrder, type Reach } from "./eviction_order.ts";

/** An extra replica that was read ahead waits this long for its reader. */
const UNREAD_MS = 5000;

export const NO_SPARE_SPACE = new RockpoolError(
  "RESOURCE_EXHAUSTED",
  "The cache has no spare space",
);

export class ExtrasFirst implements EvictionOrder {
  readonly #extras = new LruOrder();
  readonly #others: EvictionOrder;

  constructor(others: EvictionOrder) {
    this.#others = others;
  }

  add(entry: BlockEntry): void {
    this.#orderOf(entry).add(entry);
  }

  delete(entry: BlockEntry): void {
    this.#orderOf(entry).delete(entry);
  }

  noteEvicted(entry: BlockEntry): void {
    this.#orderOf(entry).noteEvicted?.(entry);
  }

  *[Symbol.iterator](): Iterator<BlockEntry> {
    yield* this.#extras;
    yield* this.#others;
  }

  get hasHotSet(): boolean {
    return this.#others.hasHotSet === true;
  }

  *within(reach: Reach, nowMs: number): Iterable<BlockEntry> {
    if (reach === "spare") return yield* this.spare(nowMs);
    yield* this.#extras;
    const others = this.#others;
    yield* (reach === "cold" ? others.cold?.() : others.unreserved?.()) ?? others;
  }

  /** The blocks that an extra replica may displace, in that order. */
  *spare(nowMs: number): Iterable<BlockEntry> {
    for (const list of this.#others.lists ?? [this.#others])
      for (const entry of list) {
        if (entry.isUsedSince(nowMs - ABANDONED_MS)) break;
        yield entry;
      }
    for (const entry of this.#extras)
      if (entry.servedBytes >= entry.lengthBytes || !entry.isUsedSince(nowMs - UNREAD_MS))
        yield entry;
  }

  #orderOf({ isExtra }: BlockEntry): EvictionOrder {
    return isExtra ? this.#extras : this.#others;
  }
}
