/**
 * The uncommitted bytes of a file, as one sorted list of extents.
 *
 *     offset   0         20        30        45        60
 *              | leased  | local   | leased  |  (gap)  | local |
 *
 * Local bytes are in the pages of a scratch: in memory or in the spool. Leased ones are on workers.
 * A gap shows the committed version, or zeros where that is cut off or has ended.
 * @module
 */

import { invariant } from "../../../base/common/invariant.ts";
import type { Patch } from "../../../client/file_system.ts";
import type { ExtentOf, Range, SavedBuffer } from "../recovery/rows.ts";
import { Scratch, type Spool } from "./scratch.ts";

export const PAGE_BYTES = 64 * 1024;

export type Bytes = {
  readonly lengthBytes: number;
  read(offsetBytes: number, lengthBytes: number): Promise<readonly Uint8Array[]>;
};

export const NO_BYTES: Bytes = { lengthBytes: 0, read: async () => [] };

/** The source of local bytes is null. */
export type Extent = ExtentOf<Bytes | null>;

export function localExtent({ start, end }: Range) {
  return { start, end, source: null, position: start };
}

function cut(extent: Extent, from: number, to: number): Extent {
  const [start, end] = [Math.max(extent.start, from), Math.min(extent.end, to)];
  return { start, end, source: extent.source, position: extent.position + start - extent.start };
}

/** Drops empty extents, and joins those that continue each other. */
function joined(extents: readonly Extent[]): Extent[] {
  const result: Extent[] = [];
  for (const next of extents) {
    if (next.start >= next.end) continue;
    const last = result.at(-1);
    invariant(last === undefined || last.end <= next.start, "extents are sorted and disjoint");
    const isAdjacent = last?.source === next.source && last.end === next.start;
    if (isAdjacent && last.position - last.start === next.position - next.start)
      result[result.length - 1] = { ...last, end: next.end };
    else result.push(next);
  }
  return result;
}

function* pagesOf({ start, end }: Range): Generator<number> {
  for (let page = Math.floor(start / PAGE_BYTES); page * PAGE_BYTES < end; page++) yield page;
}

export class Extents {
  readonly #spool: Spool;
  readonly #scratch: Scratch;
  /** The position in the scratch of each page that has local bytes. */
  #pages = new Map<number, number>();
  readonly #list: Extent[] = [];
  readonly all: readonly Extent[] = this.#list;
  readonly #bytesBySource = new Map<Bytes | null, number>();
  /** The committed version does not count from here on. */
  #truncatedBytes = Number.POSITIVE_INFINITY;
  #lengthMinBytes = 0;

  constructor(spool: Spool) {
    this.#spool = spool;
    this.#scratch = new Scratch(spool);
  }

  get changesNothing(): boolean {
    return this.#truncatedBytes === Number.POSITIVE_INFINITY && this.#lengthMinBytes === 0;
  }

  /** The space that it takes on this host. */
  get localBytes(): number {
    return this.#scratch.lengthBytes;
  }

  /** The end of the last written byte. Preallocated zeros may follow. */
  get writtenEndBytes(): number {
    return this.#list.at(-1)?.end ?? 0;
  }

  get writtenBytes(): number {
    let sum = 0;
    for (const bytes of this.#bytesBySource.values()) sum += bytes;
    return sum;
  }

  uses(source: Bytes | null): boolean {
    return this.#bytesBySource.has(source);
  }

  of(wanted: Bytes | null): Extent[] {
    return this.#list.filter(({ source }) => source === wanted);
  }

  lengthOver(baseBytes: number): number {
    return Math.max(Math.min(baseBytes, this.#truncatedBytes), this.#lengthMinBytes);
  }

  /** The indexes of the extents that overlap or touch a range. */
  #touching({ start, end }: Range): readonly [from: number, to: number] {
    let [from, to] = [0, this.#list.length];
    while (from < to) {
      const middle = (from + to) >> 1;
      if ((this.#list[middle] as Extent).end < start) from = middle + 1;
      else to = middle;
    }
    while (to < this.#list.length && (this.#list[to] as Extent).start <= end) to++;
    return [from, to];
  }

  within(range: Range): Extent[] {
    const touching = this.#list.slice(...this.#touching(range));
    return joined(touching.map((one) => cut(one, range.start, range.end)));
  }

  #replace(range: Range, added: readonly Extent[]): void {
    const [from, to] = this.#touching(range);
    const old = this.#list.slice(from, to);
    const before = old.map((one) => cut(one, 0, range.start));
    const now = joined([...before, ...added, ...old.map((one) => cut(one, range.end, Infinity))]);
    this.#list.splice(from, to - from, ...now);
    for (const one of now) this.#count(one.source, one.end - one.start);
    for (const one of old) this.#count(one.source, one.start - one.end);
  }

  #count(source: Bytes | null, addedBytes: number): void {
    const bytes = (this.#bytesBySource.get(source) ?? 0) + addedBytes;
    if (bytes > 0) this.#bytesBySource.set(source, bytes);
    else this.#bytesBySource.delete(source);
  }

  /** Notes where bytes are from now on. */
  put(extent: Extent): void {
    this.#replace(extent, [extent]);
    this.extend(extent.end);
  }

  /** Splits a range into parts that are contiguous in the scratch, and allocates missing pages. */
  #slotsOf(range: Range): Extent[] {
    const slots: Extent[] = [];
    for (let page = Math.floor(range.start / PAGE_BYTES); page * PAGE_BYTES < range.end; page++) {
      const position = this.#pages.get(page) ?? this.#pages.size * PAGE_BYTES;
      this.#pages.set(page, position);
      const start = page * PAGE_BYTES;
      const slot = { start, end: start + PAGE_BYTES, source: null, position };
      slots.push(cut(slot, range.start, range.end));
    }
    return joined(slots);
  }

  async write(offset: number, bytes: Uint8Array): Promise<void> {
    const range = { start: offset, end: offset + bytes.length };
    for (const { start, end, position } of this.#slotsOf(range))
      await this.#scratch.write(position, bytes.subarray(start - offset, end - offset));
    this.put(localExtent(range));
  }

  extend(lengthBytes: number): void {
    this.#lengthMinBytes = Math.max(this.#lengthMinBytes, lengthBytes);
  }

  truncate(lengthBytes: number): void {
    this.#replace({ start: lengthBytes, end: Infinity }, []);
    this.#truncatedBytes = Math.min(this.#truncatedBytes, lengthBytes);
    this.#lengthMinBytes = lengthBytes;
  }

  /** As a patch, it is then to cut off nothing that others write. */
  forgetTruncation(): void {
    this.#truncatedBytes = Number.POSITIVE_INFINITY;
  }

  /** Frees the pages that no longer have local bytes. */
  async compact(): Promise<void> {
    const used = new Set(this.of(null).flatMap((one) => [...pagesOf(one)]));
    // Pages are listed in the order of their positions, so each moves to a free one.
    const kept = [...this.#pages].filter(([page]) => used.has(page));
    for (const [index, [, from]] of kept.entries())
      if (index * PAGE_BYTES < from)
        await this.#scratch.write(index * PAGE_BYTES, await this.#scratch.read(from, PAGE_BYTES));
    this.#pages = new Map(kept.map(([page], index) => [page, index * PAGE_BYTES]));
    await this.#scratch.shrink(kept.length * PAGE_BYTES);
  }

  /** The file as its writer sees it. Reads return fewer bytes only at its end. */
  over(base: Bytes): Bytes {
    const lengthBytes = this.lengthOver(base.lengthBytes);
    const read = async (start: number, wantedBytes: number) => {
      const end = Math.max(start, Math.min(start + wantedBytes, lengthBytes));
      return [await this.#read(base, { start, end })];
    };
    return { lengthBytes, read };
  }

  async #read(base: Bytes, { start, end }: Range): Promise<Uint8Array> {
    const extents = this.within({ start, end });
    const isCovered = extents[0]?.start === start && extents[0].end === end;
    const parts: Extent[] = [];
    for (const one of extents) parts.push(...(one.source ? [one] : this.#slotsOf(one)));
    if (isCovered && parts.length === 1) return this.#bytesOf(parts[0] as Extent);
    const baseBytes = Math.min(end, base.lengthBytes, this.#truncatedBytes) - start;
    const below = isCovered || baseBytes <= 0 ? [] : await base.read(start, baseBytes);
    const into = below.length === 0 ? Buffer.alloc(end - start) : Buffer.concat(below, end - start);
    for (const part of parts) into.set(await this.#bytesOf(part), part.start - start);
    return into;
  }

  /** A copy. */
  #bytesOf({ source, position, start, end }: Extent): Promise<Uint8Array> {
    if (source === null) return this.#scratch.read(position, end - start);
    return source.read(position, end - start).then((pieces) => Buffer.concat(pieces, end - start));
  }

  /** Moves the bytes of a source to another. They go in the order in which a commit reads them. */
  async move(from: Bytes | null, store: (bytes: Bytes) => Promise<Bytes>): Promise<void> {
    const [moved, file] = [this.of(from), this.over(NO_BYTES)];
    const packed = new Extents(this.#spool);
    for (const { start: position, end } of moved) {
      const start = packed.writtenEndBytes;
      packed.put({ start, end: start + end - position, source: file, position });
    }
    const source = moved.length > 0 ? await store(packed.over(NO_BYTES)) : null;
    for (const { start, end, position } of packed.all)
      this.put({ start: position, end: position + end - start, source, position: start });
    await this.compact();
  }

  #writesOf(ranges: readonly Range[]): NonNullable<Patch["writes"]> {
    const file = this.over(NO_BYTES);
    return joined(ranges.map(localExtent)).map(({ start, end }) => {
      const read = async (at: number, lengthBytes: number) =>
        (await file.read(start + at, lengthBytes))[0] as Uint8Array; // `over` gives one piece
      return { offsetBytes: start, content: { lengthBytes: end - start, read } };
    });
  }

  /** The changes of the committed version. */
  asPatch(): Patch {
    const [writes, lengthBytes] = [this.#writesOf(this.#list), this.#lengthMinBytes];
    if (this.#truncatedBytes === Infinity) return { writes, lengthMinBytes: lengthBytes };
    return { writes, truncateBytes: this.#truncatedBytes, lengthBytes };
  }

  /** The changes of a stream, in which each byte is at its offset. */
  asAmendmentOf(stream: Bytes): Patch {
    const lengthBytes = this.#lengthMinBytes;
    const kept = this.of(stream);
    const others = [0, ...kept.map(({ end }) => end)].map((start, index) => ({
      start,
      end: kept[index]?.start ?? lengthBytes,
    }));
    const writes = this.#writesOf(others);
    if (lengthBytes === stream.lengthBytes) return { writes };
    return { writes, truncateBytes: lengthBytes, lengthBytes };
  }

  /** Without the leased extents. */
  save(): SavedBuffer {
    return {
      scratch: this.#scratch.save(),
      pages: this.#pages,
      ranges: this.of(null).map(({ start, end }) => ({ start, end })),
      truncatedBytes: this.#truncatedBytes,
      lengthMinBytes: this.#lengthMinBytes,
    };
  }

  /** @param extents later ones replace earlier ones */
  async restore(saved: SavedBuffer, extents: readonly Extent[]): Promise<void> {
    await this.#scratch.restore(saved.scratch);
    this.#pages = new Map(saved.pages);
    this.#truncatedBytes = saved.truncatedBytes;
    this.#lengthMinBytes = saved.lengthMinBytes;
    for (const extent of extents) this.put(extent);
  }

  close(): Promise<void> {
    return this.#scratch.close();
  }
}
