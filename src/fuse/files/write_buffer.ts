/**
 * Uncommitted changes of a file, as an overlay on its bytes in the cluster. It takes memory or
 * spool space only for the pages that were written.
 * @module
 */

import type { Patch } from "../../client/file_system.ts";
import { invariant } from "../../common/invariant.ts";
import type { SavedBuffer } from "../recovery/rows.ts";
import { Scratch, type Spool } from "./scratch.ts";

const PAGE_BYTES = 64 * 1024;

type Range = { readonly start: number; readonly end: number };

/** The bytes below the overlay. */
export type Base = {
  readonly lengthBytes: number;
  read(offsetBytes: number, lengthBytes: number): Promise<readonly Uint8Array[]>;
};

export const NO_BASE: Base = { lengthBytes: 0, read: async () => [] };

export class WriteBuffer {
  readonly #scratch: Scratch;
  /** The position of each written page in the scratch. */
  readonly #pages = new Map<number, number>();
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

  /** The end of the last written byte. Preallocated zeros may follow. */
  get writtenEndBytes(): number {
    return this.#ranges.at(-1)?.end ?? 0;
  }

  /** Whether bytes of a base are overwritten or cut off. */
  changes(baseBytes: number): boolean {
    return this.cuts(baseBytes) || (this.#ranges[0]?.start ?? Infinity) < baseBytes;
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

  /** Splits a range into parts that are contiguous in the scratch, and allocates their pages. */
  #extents({ start, end }: Range) {
    const extents: { offset: number; position: number; length: number }[] = [];
    for (let at = start; at < end; ) {
      const page = Math.floor(at / PAGE_BYTES);
      const pageAt = this.#pages.get(page) ?? this.#pages.size * PAGE_BYTES;
      this.#pages.set(page, pageAt);
      const position = pageAt + (at % PAGE_BYTES);
      const length = Math.min(end, (page + 1) * PAGE_BYTES) - at;
      const last = extents.at(-1);
      if (last !== undefined && last.position + last.length === position) last.length += length;
      else extents.push({ offset: at, position, length });
      at += length;
    }
    return extents;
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
    for (const { offset, position, length } of this.#extents(range))
      await this.#scratch.write(position, bytes.subarray(offset - start, offset - start + length));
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
      for (const { offset, position, length } of this.#extents(part))
        into.set(await this.#scratch.read(position, length), offset - start);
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
    return {
      scratch: this.#scratch.save(),
      pages: this.#pages,
      ranges: this.#ranges,
      truncatedBytes: this.#truncatedBytes,
      lengthMinBytes: this.#lengthMinBytes,
    };
  }

  async restore(saved: SavedBuffer): Promise<void> {
    await this.#scratch.restore(saved.scratch);
    for (const [page, position] of saved.pages) this.#pages.set(page, position);
    this.#ranges = [...saved.ranges];
    this.#truncatedBytes = saved.truncatedBytes;
    this.#lengthMinBytes = saved.lengthMinBytes;
  }

  close(): Promise<void> {
    return this.#scratch.close();
  }
}
