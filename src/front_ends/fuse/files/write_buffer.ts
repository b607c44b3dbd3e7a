/**
 * Uncommitted changes of a file, as an overlay on its bytes in the cluster. It takes memory or
 * spool space only for the pages that were written. When the spool is full, the pages are spilled
 * to a segment on workers, from which a page returns when it is written again.
 * @module
 */

import { invariant } from "../../../base/common/invariant.ts";
import type { Patch } from "../../../client/file_system.ts";
import type { SavedBuffer, SavedLease } from "../recovery/rows.ts";
import { Scratch, type Spool } from "./scratch.ts";

const PAGE_BYTES = 64 * 1024;

type Range = { readonly start: number; readonly end: number };

/** The bytes below the overlay. */
export type Base = {
  readonly lengthBytes: number;
  read(offsetBytes: number, lengthBytes: number): Promise<readonly Uint8Array[]>;
};

export const NO_BASE: Base = { lengthBytes: 0, read: async () => [] };

/** Read-only storage of spilled pages. */
export type Segment = Base & {
  readonly saved: SavedLease;
  /** Frees what was read ahead. */
  dropBuffer(): void;
  /** Never rejects. */
  release(): Promise<void>;
};

type Place = { readonly segment: Segment | null; readonly position: number };
type Extent = Place & { readonly offset: number; length: number };

function* pagesOf({ start, end }: Range): Generator<number> {
  for (let page = Math.floor(start / PAGE_BYTES); page * PAGE_BYTES < end; page++) yield page;
}

/** Splits a range into parts that are contiguous in their places. */
function extentsOf(range: Range, placeOf: (page: number) => Place): Extent[] {
  const extents: Extent[] = [];
  for (const page of range.start < range.end ? pagesOf(range) : []) {
    const offset = Math.max(range.start, page * PAGE_BYTES);
    const length = Math.min(range.end, (page + 1) * PAGE_BYTES) - offset;
    const { segment, position: pageAt } = placeOf(page);
    const [position, last] = [pageAt + (offset % PAGE_BYTES), extents.at(-1)];
    if (last?.segment === segment && last.position + last.length === position)
      last.length += length;
    else extents.push({ segment, offset, position, length });
  }
  return extents;
}

export class WriteBuffer {
  readonly #scratch: Scratch;
  /** The position of each written page in the scratch. */
  readonly #pages = new Map<number, number>();
  /** These count before the scratch, where a failed write may have left part of a page. */
  readonly #spilled = new Map<number, Place & { readonly segment: Segment }>();
  /** The number of spilled pages in each segment. */
  readonly #segments = new Map<Segment, number>();
  #lastRead: Segment | null = null;
  /** Sorted, with gaps between them. */
  #ranges: Range[] = [];
  /** The base does not count from here on. */
  #truncatedBytes = Number.POSITIVE_INFINITY;
  #lengthMinBytes = 0;

  constructor(spool: Spool) {
    this.#scratch = new Scratch(spool);
  }

  get isEmpty(): boolean {
    return this.endsBy(0);
  }

  get replacesAll(): boolean {
    return this.#truncatedBytes === 0;
  }

  /** Whether all bytes up to the last written one are written. */
  get isDense(): boolean {
    return this.#ranges.length === 1 && this.#ranges[0]?.start === 0;
  }

  get usedBytes(): number {
    return this.#scratch.lengthBytes;
  }

  get hasSpilled(): boolean {
    return this.#segments.size > 0;
  }

  /** The end of the last written byte. Preallocated zeros may follow. */
  get writtenEndBytes(): number {
    return this.#ranges.at(-1)?.end ?? 0;
  }

  /** Whether bytes of a base are overwritten or cut off. */
  changes(baseBytes: number): boolean {
    return this.cuts(baseBytes) || (this.#ranges[0]?.start ?? Infinity) < baseBytes;
  }

  overlaps(startBytes: number, endBytes: number): boolean {
    const touching = this.#ranges.slice(...this.#touching({ start: startBytes, end: endBytes }));
    return touching.some(({ start, end }) => start < endBytes && end > startBytes);
  }

  covers(startBytes: number, endBytes: number): boolean {
    return this.#ranges.some(({ start, end }) => start <= startBytes && end >= endBytes);
  }

  lengthOver(baseBytes: number): number {
    return Math.max(Math.min(baseBytes, this.#truncatedBytes), this.#lengthMinBytes);
  }

  /** Whether nothing is changed from a position on. */
  endsBy(positionBytes: number): boolean {
    return (
      this.#truncatedBytes === Number.POSITIVE_INFINITY && this.#lengthMinBytes <= positionBytes
    );
  }

  /** The place of a page in the scratch, which is allocated if it has none. */
  #slotOf(page: number): Place {
    const position = this.#pages.get(page) ?? this.#pages.size * PAGE_BYTES;
    this.#pages.set(page, position);
    return { segment: null, position };
  }

  async #readAt({ segment, position }: Place, lengthBytes: number): Promise<Uint8Array> {
    if (segment === null) return this.#scratch.read(position, lengthBytes);
    if (this.#lastRead !== segment) this.#lastRead?.dropBuffer();
    this.#lastRead = segment;
    return Buffer.concat(await segment.read(position, lengthBytes));
  }

  /** Copies the spilled pages that a range covers only in part to the scratch. */
  async #fetchEdges({ start, end }: Range): Promise<void> {
    const edges = [start, end].filter((at) => at % PAGE_BYTES > 0);
    for (const page of new Set(edges.map((at) => Math.floor(at / PAGE_BYTES)))) {
      const place = this.#spilled.get(page);
      if (place === undefined) continue;
      await this.#scratch.write(this.#slotOf(page).position, await this.#readAt(place, PAGE_BYTES));
      this.#forgetSpilled([page]);
    }
  }

  #addSegment(segment: Segment, positions: ReadonlyMap<number, number>): void {
    this.#segments.set(segment, positions.size);
    for (const [page, position] of positions) this.#spilled.set(page, { segment, position });
  }

  /** A segment is released with its last page. */
  #forgetSpilled(pages: Iterable<number>): void {
    for (const page of pages) {
      const segment = this.#spilled.get(page)?.segment;
      if (segment === undefined) continue;
      this.#spilled.delete(page);
      const left = (this.#segments.get(segment) ?? 0) - 1;
      if (left > 0) this.#segments.set(segment, left);
      else if (this.#segments.delete(segment)) void segment.release();
    }
  }

  /** Empties the scratch. The pages go in the order of the file, in which a commit reads them. */
  async spill(store: (bytes: Base) => Promise<Segment>): Promise<void> {
    const pages = [...this.#pages.keys()]
      .filter((page) => page * PAGE_BYTES < this.writtenEndBytes && !this.#spilled.has(page))
      .sort((a, b) => a - b);
    const read = async (start: number, lengthBytes: number) => {
      const slots = (index: number) => this.#slotOf(pages[index] as number); // within the length
      const pieces: Uint8Array[] = [];
      // The scratch may end within a page.
      for (const extent of extentsOf({ start, end: start + lengthBytes }, slots))
        pieces.push(Buffer.concat([await this.#readAt(extent, extent.length)], extent.length));
      return pieces;
    };
    if (pages.length > 0) {
      const segment = await store({ lengthBytes: pages.length * PAGE_BYTES, read });
      this.#addSegment(segment, new Map(pages.map((page, index) => [page, index * PAGE_BYTES])));
    }
    this.#pages.clear();
    await this.#scratch.close();
  }

  /** The indexes of the ranges that overlap or touch one. */
  #touching({ start, end }: Range): readonly [from: number, to: number] {
    let [from, to] = [0, this.#ranges.length];
    while (from < to) {
      const middle = (from + to) >> 1;
      if ((this.#ranges[middle] as Range).end < start) from = middle + 1;
      else to = middle;
    }
    while ((this.#ranges[to]?.start ?? Infinity) <= end) to++;
    return [from, to];
  }

  async write(start: number, bytes: Uint8Array): Promise<void> {
    const range = { start, end: start + bytes.length };
    if (this.hasSpilled) await this.#fetchEdges(range);
    for (const { offset, position, length } of extentsOf(range, (page) => this.#slotOf(page)))
      await this.#scratch.write(position, bytes.subarray(offset - start, offset - start + length));
    if (this.hasSpilled) this.#forgetSpilled(pagesOf(range));
    const [from, to] = this.#touching(range);
    const merged = this.#ranges
      .slice(from, to)
      .reduce(
        (a, b) => ({ start: Math.min(a.start, b.start), end: Math.max(a.end, b.end) }),
        range,
      );
    this.#ranges.splice(from, to - from, merged);
    const [before, after] = [this.#ranges[from - 1], this.#ranges[from + 1]];
    invariant(
      (before?.end ?? -1) < merged.start && merged.end < (after?.start ?? Infinity),
      "written ranges are sorted and apart",
    );
    this.extend(range.end);
  }

  extend(lengthBytes: number): void {
    this.#lengthMinBytes = Math.max(this.#lengthMinBytes, lengthBytes);
  }

  truncate(lengthBytes: number): void {
    this.#truncatedBytes = Math.min(this.#truncatedBytes, lengthBytes);
    this.#lengthMinBytes = lengthBytes;
    this.#ranges = this.#ranges
      .filter(({ start }) => start < lengthBytes)
      .map(({ start, end }) => ({ start, end: Math.min(end, lengthBytes) }));
    if (lengthBytes === 0) this.#pages.clear();
    this.#forgetSpilled(
      [...this.#spilled.keys()].filter((page) => page * PAGE_BYTES >= lengthBytes),
    );
  }

  /** Whether a truncation has dropped bytes of a base. */
  cuts(baseBytes: number): boolean {
    return this.#truncatedBytes < baseBytes;
  }

  /** Forgets the changes from a position on, which the base has got, and frees their pages. */
  async dropFrom(positionBytes: number): Promise<void> {
    invariant(!this.cuts(positionBytes), "the base counts up to there");
    this.truncate(positionBytes);
    this.#truncatedBytes = Number.POSITIVE_INFINITY;
    this.#lengthMinBytes = this.writtenEndBytes;
    // Pages are listed in the order of their positions, so each moves to a free one.
    const kept = [...this.#pages].filter(([page]) => page * PAGE_BYTES < this.#lengthMinBytes);
    this.#pages.clear();
    for (const [page, from] of kept) {
      const to = this.#pages.size * PAGE_BYTES;
      this.#pages.set(page, to);
      if (to < from && from < this.usedBytes)
        await this.#scratch.write(to, await this.#scratch.read(from, PAGE_BYTES));
    }
    await (kept.length === 0
      ? this.#scratch.close()
      : this.#scratch.shrink(kept.length * PAGE_BYTES));
  }

  /** Fewer bytes only at the end of the file. */
  async read(base: Base, start: number, lengthBytes: number): Promise<Uint8Array> {
    const end = Math.max(start, Math.min(start + lengthBytes, this.lengthOver(base.lengthBytes)));
    const ranges = this.#ranges.slice(...this.#touching({ start, end }));
    const isCovered = ranges.some((range) => range.start <= start && end <= range.end);
    const baseBytes = Math.min(end, base.lengthBytes, this.#truncatedBytes) - start;
    const below = isCovered || baseBytes <= 0 ? [] : await base.read(start, baseBytes);
    const into = below.length === 0 ? Buffer.alloc(end - start) : Buffer.concat(below, end - start);
    for (const range of ranges) {
      const part = { start: Math.max(start, range.start), end: Math.min(end, range.end) };
      for (const extent of extentsOf(part, (page) => this.#spilled.get(page) ?? this.#slotOf(page)))
        into.set(await this.#readAt(extent, extent.length), extent.offset - start);
    }
    return into;
  }

  asPatch(): Patch {
    const writes = this.#ranges.map(({ start, end }) => ({
      offsetBytes: start,
      content: {
        lengthBytes: end - start,
        read: (at: number, lengthBytes: number) => this.read(NO_BASE, start + at, lengthBytes),
      },
    }));
    if (this.#truncatedBytes === Number.POSITIVE_INFINITY)
      return { writes, lengthMinBytes: this.#lengthMinBytes };
    return { writes, truncateBytes: this.#truncatedBytes, lengthBytes: this.#lengthMinBytes };
  }

  save(): SavedBuffer {
    const segments = new Map(
      [...this.#segments.keys()].map((one) => [one, new Map<number, number>()]),
    );
    for (const [page, { segment, position }] of this.#spilled)
      segments.get(segment)?.set(page, position);
    return {
      scratch: this.#scratch.save(),
      pages: this.#pages,
      ...(this.hasSpilled && {
        segments: [...segments].map(([{ saved }, pages]) => [saved, pages]),
      }),
      ranges: this.#ranges,
      truncatedBytes: this.#truncatedBytes,
      lengthMinBytes: this.#lengthMinBytes,
    };
  }

  async restore(saved: SavedBuffer, hold: (lease: SavedLease) => Promise<Segment>): Promise<void> {
    for (const [lease, pages] of saved.segments ?? []) this.#addSegment(await hold(lease), pages);
    await this.#scratch.restore(saved.scratch);
    for (const [page, position] of saved.pages) this.#pages.set(page, position);
    this.#ranges = [...saved.ranges];
    this.#truncatedBytes = saved.truncatedBytes;
    this.#lengthMinBytes = saved.lengthMinBytes;
  }

  close(): Promise<void> {
    this.#forgetSpilled([...this.#spilled.keys()]);
    return this.#scratch.close();
  }
}
