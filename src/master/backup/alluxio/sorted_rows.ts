/**
 * Sorts any number of rows by their keys in bounded memory.
 *
 * Rows are collected in an arena. A full arena is sorted and written to a file of the scratch
 * folder, and the files are merged while the rows are read. In the arena and the files a row is
 * ```
 * u16 length of the key   u32 length of the value   key   value
 * ```
 * in little-endian.
 * @module
 */

import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import TinyQueue from "tinyqueue";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { KeyValue } from "../../../base/kv/kv.ts";

const FRONT_BYTES = 6;
const ARENA_BYTES = 16 * 1024 * 1024;
const WRITE_BYTES = 1024 * 1024;
const READ_BYTES = 64 * 1024;

export type SortedRowsOptions = {
  /** An existing folder for the files, which the caller removes. */
  readonly scratchFolder: string;
  readonly arenaBytes?: number;
};

function keyLengthAt(bytes: Buffer, at: number): number {
  return bytes.readUInt16LE(at);
}

function rowBytesAt(bytes: Buffer, at: number): number {
  return FRONT_BYTES + keyLengthAt(bytes, at) + bytes.readUInt32LE(at + 2);
}

/** Compares the keys of two rows. Most keys differ within the first bytes, so a loop is fastest. */
function compareKeys(one: Buffer, oneAt: number, other: Buffer, otherAt: number): number {
  const oneLength = keyLengthAt(one, oneAt);
  const otherLength = keyLengthAt(other, otherAt);
  const shared = Math.min(oneLength, otherLength);
  const from = oneAt + FRONT_BYTES;
  const otherFrom = otherAt + FRONT_BYTES;
  for (let i = 0; i < shared; i++) {
    const difference = (one[from + i] as number) - (other[otherFrom + i] as number); // in range
    if (difference !== 0) return difference;
  }
  return oneLength - otherLength;
}

function rowAt(bytes: Buffer, at: number): KeyValue {
  const valueAt = at + FRONT_BYTES + keyLengthAt(bytes, at);
  return {
    key: bytes.subarray(at + FRONT_BYTES, valueAt),
    value: bytes.subarray(valueAt, at + rowBytesAt(bytes, at)),
  };
}

/** A sorted file, and the window of it that was read. */
class Run {
  readonly #file: number;
  #positionBytes = 0;
  #end = 0;
  bytes = Buffer.allocUnsafeSlow(READ_BYTES);
  /** Where the current row begins in `bytes`. */
  at = 0;

  constructor(file: number) {
    this.#file = file;
  }

  /** Goes to the next row. @returns false after the last one */
  next(): boolean {
    if (this.#end > 0) this.at += rowBytesAt(this.bytes, this.at);
    if (this.#has(FRONT_BYTES) && this.#has(rowBytesAt(this.bytes, this.at))) return true;
    this.#fill(FRONT_BYTES);
    if (!this.#has(FRONT_BYTES)) return false;
    const rowBytes = rowBytesAt(this.bytes, this.at);
    if (!this.#has(rowBytes)) this.#fill(rowBytes);
    return true;
  }

  #has(lengthBytes: number): boolean {
    return this.#end - this.at >= lengthBytes;
  }

  /** Moves the rest to a new window, since rows that were given out are views on the former one. */
  #fill(lengthBytes: number): void {
    const rest = this.bytes.subarray(this.at, this.#end);
    this.bytes = Buffer.allocUnsafeSlow(Math.max(READ_BYTES, lengthBytes));
    rest.copy(this.bytes);
    const count = readSync(
      this.#file,
      this.bytes,
      rest.length,
      this.bytes.length - rest.length,
      this.#positionBytes,
    );
    this.#positionBytes += count;
    this.#end = rest.length + count;
    this.at = 0;
  }
}

function compareRuns(left: Run, right: Run): number {
  return compareKeys(left.bytes, left.at, right.bytes, right.at);
}

export class SortedRows {
  readonly #folder: string;
  readonly #arena: Buffer;
  readonly #files: number[] = [];
  #starts: number[] = [];
  #usedBytes = 0;

  constructor({ scratchFolder, arenaBytes = ARENA_BYTES }: SortedRowsOptions) {
    this.#folder = scratchFolder;
    this.#arena = Buffer.allocUnsafeSlow(arenaBytes);
  }

  /** @throws RockpoolError RESOURCE_EXHAUSTED when the scratch folder cannot take the rows */
  add({ key, value }: KeyValue): void {
    const rowBytes = FRONT_BYTES + key.length + value.length;
    if (this.#usedBytes + rowBytes > this.#arena.length) this.#spill();
    if (rowBytes > this.#arena.length)
      throw new RockpoolError("INVALID_ARGUMENT", `A row of ${rowBytes} B is too long`);
    const at = this.#usedBytes;
    this.#arena.writeUInt16LE(key.length, at);
    this.#arena.writeUInt32LE(value.length, at + 2);
    this.#arena.set(key, at + FRONT_BYTES);
    this.#arena.set(value, at + FRONT_BYTES + key.length);
    this.#starts.push(at);
    this.#usedBytes += rowBytes;
  }

  #sortedStarts(): Uint32Array {
    const arena = this.#arena;
    return Uint32Array.from(this.#starts).sort((one, other) =>
      compareKeys(arena, one, arena, other),
    );
  }

  #spill(): void {
    const path = join(this.#folder, `run-${this.#files.length}`);
    try {
      const file = openSync(path, "wx+", 0o600);
      this.#files.push(file);
      let piece = Buffer.allocUnsafeSlow(WRITE_BYTES);
      let pieceBytes = 0;
      const write = () => {
        for (let at = 0; at < pieceBytes;) at += writeSync(file, piece, at, pieceBytes - at);
        pieceBytes = 0;
      };
      for (const start of this.#sortedStarts()) {
        const rowBytes = rowBytesAt(this.#arena, start);
        if (pieceBytes + rowBytes > piece.length) write();
        if (rowBytes > piece.length) piece = Buffer.allocUnsafeSlow(rowBytes);
        pieceBytes += this.#arena.copy(piece, pieceBytes, start, start + rowBytes);
      }
      write();
    } catch (cause) {
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `Cannot write ${path}: ${(cause as Error).message}`, // fs only throws errors
        "Make room on that disk: a move takes about 500 B for each file and directory there",
        { cause },
      );
    }
    [this.#starts, this.#usedBytes] = [[], 0];
  }

  /**
   * All rows in order of their keys; rows with equal keys follow each other. No more may be added.
   */
  *sorted(): Generator<KeyValue> {
    if (this.#files.length === 0) {
      for (const start of this.#sortedStarts()) yield rowAt(this.#arena, start);
      return;
    }
    if (this.#starts.length > 0) this.#spill();
    const heap = new TinyQueue([], compareRuns);
    for (const file of this.#files) {
      const run = new Run(file);
      if (run.next()) heap.push(run);
    }
    for (let run = heap.pop(); run !== undefined; run = heap.pop()) {
      yield rowAt(run.bytes, run.at);
      if (run.next()) heap.push(run);
    }
  }

  close(): void {
    for (const file of this.#files.splice(0)) closeSync(file);
  }
}
