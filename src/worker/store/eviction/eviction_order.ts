/**
 * The order in which idle blocks are evicted: least recently used first, or by recency and
 * frequency (LRFU).
 *
 * Pure. LRFU gives each use of a block a weight that falls with the number of uses of any block
 * since then: after n of them it is attenuation ^ (-step * n). Blocks with the smallest sum are
 * evicted first. A small step comes close to counting uses, a large one to LRU. All sums fall at
 * the same pace, so an order of two blocks changes only when one of them is used. Each block
 * therefore keeps the logarithm of its sum as seen from the first use, and is never updated for the
 * passage of time.
 * @module
 */
import type { BlockEntry } from "../block_entry.ts";

/** Longer than an epoch of training, or the pause of a daily job. */
export const ABANDONED_MS = 25 * 60 * 60_000;

/**
 * The blocks that a new one may displace. "spare": those of `ExtrasFirst.spare`. "all": those that
 * no share keeps. "cold": the same without the hot set.
 */
export type Reach = "spare" | "cold" | "all";

export interface EvictionOrder {
  /** If the order merges several lists: these, each with the least recently used block first. */
  readonly lists?: readonly Iterable<BlockEntry>[];
  /** Adds a block that was just used. */
  add(entry: BlockEntry): void;
  delete(entry: BlockEntry): void;
  noteEvicted?(entry: BlockEntry): void;
  readonly hasHotSet?: boolean;
  /** If the order knows a hot set: the other blocks, next to be evicted first. */
  cold?(): Iterable<BlockEntry>;
  /** If the order keeps shares: the other blocks, next to be evicted first. */
  unreserved?(): Iterable<BlockEntry>;
  /** Blocks, next to be evicted first. The caller may delete the block that it was just given. */
  [Symbol.iterator](): Iterator<BlockEntry>;
}

/** Least recently used first: a list through the entries, each of which is in at most one. */
export class LruOrder implements EvictionOrder {
  #oldest: BlockEntry | null = null;
  #newest: BlockEntry | null = null;
  #bytes = 0;

  get oldest(): BlockEntry | null {
    return this.#oldest;
  }

  /** Total length of the entries. */
  get bytes(): number {
    return this.#bytes;
  }

  add(entry: BlockEntry): void {
    this.delete(entry);
    entry.older = this.#newest;
    if (this.#newest === null) this.#oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
    this.#bytes += entry.lengthBytes;
  }

  delete(entry: BlockEntry): void {
    const { older, newer } = entry;
    if (older === null && this.#oldest !== entry) return;
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
    entry.older = null;
    entry.newer = null;
    this.#bytes -= entry.lengthBytes;
  }

  *[Symbol.iterator](): Iterator<BlockEntry> {
    for (let entry = this.#oldest; entry !== null;) {
      const { newer } = entry;
      yield entry;
      // A nested search may have taken the successor out, or the caller the entry itself.
      entry = entry.newer ?? newer;
    }
  }
}

type Node = {
  readonly entry: BlockEntry;
  /** Logarithm of the sum of weights, as seen from the first use. */
  heat: number;
  /** Position in the heap; -1: not there. */
  at: number;
};

export type LrfuFactors = {
  /** `alluxio.worker.block.annotator.lrfu.step.factor`, 0 to 1. */
  readonly step: number;
  /** `alluxio.worker.block.annotator.lrfu.attenuation.factor`, at least 2. */
  readonly attenuation: number;
};

/** A binary heap by heat. */
export class LrfuOrder implements EvictionOrder {
  /** Growth of the logarithm with each use of any block. */
  readonly #pace: number;
  readonly #heap: Node[] = [];
  /** Blocks keep their heat while they are in use. */
  readonly #nodes = new WeakMap<BlockEntry, Node>();
  #uses = 0;
  /** Number of changes of the heap, after which an iteration begins at its top again. */
  #changes = 0;

  constructor({ step, attenuation }: LrfuFactors) {
    this.#pace = step * Math.log(attenuation);
  }

  add(entry: BlockEntry): void {
    const now = this.#pace * ++this.#uses;
    const node = this.#nodes.get(entry) ?? { entry, heat: -Infinity, at: -1 };
    this.#nodes.set(entry, node);
    if (node.at >= 0) this.delete(entry);
    this.#changes++;
    node.heat = now + Math.log1p(Math.exp(node.heat - now));
    node.at = this.#heap.push(node) - 1;
    rise(this.#heap, node.at);
  }

  delete(entry: BlockEntry): void {
    const node = this.#nodes.get(entry);
    if (node === undefined || node.at < 0) return;
    this.#changes++;
    const { at } = node;
    node.at = -1;
    const last = this.#heap.pop();
    if (last === undefined || last === node) return;
    place(this.#heap, at, last);
    rise(this.#heap, at);
    sink(this.#heap, last.at);
  }

  *[Symbol.iterator](): Iterator<BlockEntry> {
    const given = new Set<BlockEntry>();
    for (let changes = -1; changes !== this.#changes;) {
      changes = this.#changes;
      // Most searches end after a few blocks, so only nodes next to those given are compared.
      const edge: (Node & { readonly from: number })[] = [];
      const reach = (from: number) => {
        const node = this.#heap[from];
        if (node === undefined) return;
        edge.push({ entry: node.entry, heat: node.heat, at: edge.length, from });
        rise(edge, edge.length - 1);
      };
      reach(0);
      for (let next = edge[0]; next !== undefined && changes === this.#changes; next = edge[0]) {
        const last = edge.pop();
        if (last !== undefined && last !== next) {
          place(edge, 0, last);
          sink(edge, 0);
        }
        reach(2 * next.from + 1);
        reach(2 * next.from + 2);
        if (given.has(next.entry)) continue;
        given.add(next.entry);
        yield next.entry;
      }
    }
  }
}

function place(heap: Node[], at: number, node: Node): void {
  heap[at] = node;
  node.at = at;
}

function rise(heap: Node[], from: number): void {
  const node = heap[from];
  if (node === undefined) return;
  let at = from;
  while (at > 0) {
    const above = (at - 1) >> 1;
    const parent = heap[above];
    if (parent === undefined || parent.heat <= node.heat) break;
    place(heap, at, parent);
    at = above;
  }
  place(heap, at, node);
}

function sink(heap: Node[], from: number): void {
  const node = heap[from];
  if (node === undefined) return;
  let at = from;
  for (;;) {
    const [left, right] = [heap[2 * at + 1], heap[2 * at + 2]];
    const child =
      right !== undefined && left !== undefined && right.heat < left.heat ? right : left;
    if (child === undefined || child.heat >= node.heat) break;
    const below = child.at;
    place(heap, at, child);
    at = below;
  }
  place(heap, at, node);
}

/** Merges two lists by the logical time of the last use. */
export function* oldestFirst(
  one: Iterable<BlockEntry>,
  other: Iterable<BlockEntry>,
): Generator<BlockEntry> {
  const others = other[Symbol.iterator]();
  let next = others.next();
  for (const entry of one) {
    for (; !next.done && next.value.usedAt < entry.usedAt; next = others.next()) yield next.value;
    yield entry;
  }
  for (; !next.done; next = others.next()) yield next.value;
}
