/**
 * A compact map of block locations: a set of (block, holder) pairs with a tier each. A pair takes
 * about 25 bytes (in a Map of bigints over 100), and there are no objects for the garbage collector
 * to visit.
 *
 * A *holder* is one registration of a worker, and its number is never used again while pairs of it
 * are left. So losing or registering a worker takes no time: its old holder is retired, which makes
 * its pairs invalid, and `patrol` or a growing table removes them later.
 *
 * Open addressing with linear probing. A slot is three adjacent i32, so a probe is one cache miss:
 *
 *     low, high   the block id          place   holder << 12 | tier, 0 where the slot is empty
 *
 * Pairs of one block are close together. Removing shifts later ones back, so there are no
 * tombstones. The id's hash picks one of 256 tables. They fill at the same rate, so each grows at
 * another load: if all grew at once, a large map would stop its master for seconds.
 *
 * Invariant: from the home slot of a pair's block up to the pair no slot is empty.
 * @module
 */
import type { BlockId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";

/** A registration of a worker: 1 to HOLDER_MAX. */
export type Holder = number;
const TIER_BITS = 12;
const TIER_MASK = (1 << TIER_BITS) - 1;
/** Largest number of a tier; the first is 0. */
export const TIER_MAX = TIER_MASK;
const HOLDER_MAX = 2 ** (32 - TIER_BITS) - 1;

const TABLE_BITS = 8;
const TABLE_COUNT = 1 << TABLE_BITS;
const CAPACITY_MIN = 16;
const SLOT_WORDS = 3;
/** The loads at which the first and the last table grow. */
const LOAD_LIMITS = { first: 0.6, last: 0.8 };
/** A block never changes its part. */
export const PART_COUNT = TABLE_COUNT;

/** Buffer that splits an id into two halves without allocating bigints. */
const halves = new BigInt64Array(1);
const words = new Int32Array(halves.buffer);

function splitId(blockId: BlockId): void {
  halves[0] = blockId;
}

function hashOf(low: number, high: number): number {
  // Finalizer of MurmurHash3: ids of neighbouring files differ in few bits.
  let hash = low ^ Math.imul(high, 0x9e3779b1);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}

class Table {
  count = 0;
  readonly capacity: number;
  readonly mask: number;
  readonly loadMax: number;
  readonly #words: Int32Array;

  constructor(capacity: number, loadMax: number) {
    this.capacity = capacity;
    this.mask = capacity - 1;
    this.loadMax = loadMax;
    this.#words = new Int32Array(SLOT_WORDS * capacity);
  }

  // `as number`: `at` is within the table.
  low(at: number): number {
    return this.#words[SLOT_WORDS * at] as number;
  }

  high(at: number): number {
    return this.#words[SLOT_WORDS * at + 1] as number;
  }

  place(at: number): number {
    return this.#words[SLOT_WORDS * at + 2] as number;
  }

  /** Home slot: the bits above those that chose the table. */
  home(low: number, high: number): number {
    return (hashOf(low, high) >>> TABLE_BITS) & this.mask;
  }

  /** Slot of a pair, or the empty slot where it should be stored. */
  find(low: number, high: number, holder: Holder): number {
    const { mask } = this;
    let at = this.home(low, high);
    while (this.place(at) !== 0) {
      const isSame = this.low(at) === low && this.high(at) === high;
      if (isSame && holderAt(this, at) === holder) return at;
      at = (at + 1) & mask;
    }
    return at;
  }

  set(at: number, low: number, high: number, place: number): void {
    this.#words[SLOT_WORDS * at] = low;
    this.#words[SLOT_WORDS * at + 1] = high;
    this.#words[SLOT_WORDS * at + 2] = place;
  }

  /** Empties a slot, and moves back later pairs that could not be found otherwise. */
  remove(slot: number): void {
    const { mask } = this;
    let hole = slot;
    for (let at = (hole + 1) & mask; this.place(at) !== 0; at = (at + 1) & mask) {
      const low = this.low(at);
      const high = this.high(at);
      const home = this.home(low, high);
      // A pair may move to the hole unless its home lies after the hole.
      if (((at - home) & mask) < ((at - hole) & mask)) continue;
      this.set(hole, low, high, this.place(at));
      hole = at;
    }
    this.set(hole, 0, 0, 0);
    this.count--;
  }
}

function holderAt(table: Table, at: number): Holder {
  return table.place(at) >>> TIER_BITS;
}

export class BlockMap {
  readonly #tables = Array.from({ length: TABLE_COUNT }, (_, at) => {
    const { first, last } = LOAD_LIMITS;
    return new Table(CAPACITY_MIN, first + ((last - first) * at) / TABLE_COUNT);
  });
  /** Number of pairs of each current holder. */
  readonly #counts = new Map<Holder, number>();
  /**
   * Number of pairs of each retired holder that are still stored; its number is reused only after
   * they are removed.
   */
  readonly #leftovers = new Map<Holder, number>();
  #lastHolder: Holder = 0;
  /** Position where `patrol` continues. */
  #patrolTable = 0;
  #patrolSlot = 0;

  /** Returns a number for a new registration, which has no blocks yet. */
  newHolder(): Holder {
    invariant(this.#counts.size + this.#leftovers.size < HOLDER_MAX, "a holder's number is free");
    let holder = this.#lastHolder;
    do {
      holder = holder === HOLDER_MAX ? 1 : holder + 1;
    } while (this.#counts.has(holder) || this.#leftovers.has(holder));
    this.#lastHolder = holder;
    this.#counts.set(holder, 0);
    return holder;
  }

  /** Ends a registration: removes all its blocks at once. Its number becomes invalid. */
  retire(holder: Holder): void {
    const count = this.#counts.get(holder);
    invariant(count !== undefined, "a holder is retired once");
    this.#counts.delete(holder);
    if (count > 0) this.#leftovers.set(holder, count);
  }

  /** Number of blocks of a current holder. */
  countOf(holder: Holder): number {
    return this.#counts.get(holder) ?? 0;
  }

  /** Number of stored pairs, including those of retired holders. */
  get pairCount(): number {
    return this.#tables.reduce((sum, { count }) => sum + count, 0);
  }

  /** Adds a pair, or changes its tier. @param tier 0 to TIER_MAX */
  add(blockId: BlockId, holder: Holder, tier: number): void {
    const count = this.#counts.get(holder);
    invariant(count !== undefined, "blocks are added to a living holder");
    invariant(tier >= 0 && tier <= TIER_MAX, "a tier's number fits");
    splitId(blockId);
    const low = words[0] as number;
    const high = words[1] as number;
    let table = this.#tableOf(low, high);
    if (table.count + 1 > table.capacity * table.loadMax) table = this.#grow(table);
    const at = table.find(low, high, holder);
    if (table.place(at) === 0) {
      table.count++;
      this.#counts.set(holder, count + 1);
    }
    table.set(at, low, high, (holder << TIER_BITS) | tier);
  }

  /** @returns false when the holder does not have the block */
  remove(blockId: BlockId, holder: Holder): boolean {
    const count = this.#counts.get(holder);
    if (count === undefined) return false;
    splitId(blockId);
    const low = words[0] as number;
    const high = words[1] as number;
    const table = this.#tableOf(low, high);
    const at = table.find(low, high, holder);
    if (table.place(at) === 0) return false;
    table.remove(at);
    this.#counts.set(holder, count - 1);
    return true;
  }

  has(blockId: BlockId, holder: Holder): boolean {
    splitId(blockId);
    const low = words[0] as number;
    const high = words[1] as number;
    const table = this.#tableOf(low, high);
    return this.#counts.has(holder) && table.place(table.find(low, high, holder)) !== 0;
  }

  /**
   * Calls back for each current holder of a block, in any order. The callback must not change the
   * map.
   */
  forEachHolder(blockId: BlockId, visit: (holder: Holder, tier: number) => void): void {
    splitId(blockId);
    const low = words[0] as number;
    const high = words[1] as number;
    const table = this.#tableOf(low, high);
    const { mask } = table;
    for (let at = table.home(low, high); table.place(at) !== 0; at = (at + 1) & mask) {
      if (table.low(at) !== low || table.high(at) !== high) continue;
      const holder = holderAt(table, at);
      if (this.#counts.has(holder)) visit(holder, table.place(at) & TIER_MASK);
    }
  }

  /** Blocks of a current holder in one of `PART_COUNT` parts of the map, in any order. */
  blocksOf(holder: Holder, part: number): BlockId[] {
    const table = this.#tables[part];
    invariant(table !== undefined, "the map has this part");
    const found: BlockId[] = [];
    for (let at = 0; at < table.capacity; at++) {
      if (table.place(at) === 0 || holderAt(table, at) !== holder) continue;
      words[0] = table.low(at);
      words[1] = table.high(at);
      found.push(halves[0] as BlockId);
    }
    return found;
  }

  /**
   * Visits the next `slots` slots of the map, each at most once: removes pairs of retired holders,
   * and passes the others to the callback. Pairs that move meanwhile may be missed until the next
   * round, or visited twice. The callback must not change the map.
   */
  patrol(slots: number, visit: (blockId: BlockId, holder: Holder) => void): void {
    let left = Math.min(
      slots,
      this.#tables.reduce((sum, { capacity }) => sum + capacity, 0),
    );
    while (left > 0) {
      const table = this.#tables[this.#patrolTable] as Table; // kept below TABLE_COUNT
      if (this.#patrolSlot >= table.capacity) {
        this.#patrolTable = (this.#patrolTable + 1) % TABLE_COUNT;
        this.#patrolSlot = 0;
        continue;
      }
      const at = this.#patrolSlot;
      if (table.place(at) !== 0 && !this.#counts.has(holderAt(table, at))) {
        // Another pair may move into this slot, so it is checked again.
        this.#dropped(holderAt(table, at));
        table.remove(at);
        continue;
      }
      this.#patrolSlot++;
      left--;
      if (table.place(at) === 0) continue;
      words[0] = table.low(at);
      words[1] = table.high(at);
      visit(halves[0] as BlockId, holderAt(table, at));
    }
  }

  #tableOf(low: number, high: number): Table {
    return this.#tables[hashOf(low, high) & (TABLE_COUNT - 1)] as Table;
  }

  /** Rebuilds a table without the pairs of retired holders, and larger if it needs to be. */
  #grow(old: Table): Table {
    let living = old.count;
    for (let at = 0; this.#leftovers.size > 0 && at < old.capacity; at++) {
      if (old.place(at) === 0 || this.#counts.has(holderAt(old, at))) continue;
      this.#dropped(holderAt(old, at));
      old.set(at, 0, 0, 0);
      living--;
    }
    // Half as many again fit into the new table, so that growing stays rare.
    let capacity = CAPACITY_MIN;
    while (capacity * old.loadMax < 1.5 * (living + 1)) capacity *= 2;
    const table = new Table(capacity, old.loadMax);
    table.count = living;
    for (let at = 0; at < old.capacity; at++) {
      if (old.place(at) === 0) continue;
      const low = old.low(at);
      const high = old.high(at);
      table.set(table.find(low, high, holderAt(old, at)), low, high, old.place(at));
    }
    this.#tables[this.#tables.indexOf(old)] = table;
    return table;
  }

  #dropped(holder: Holder): void {
    const left = this.#leftovers.get(holder);
    invariant(left !== undefined, "every pair is of a living holder or a leftover");
    if (left === 1) this.#leftovers.delete(holder);
    else this.#leftovers.set(holder, left - 1);
  }
}
