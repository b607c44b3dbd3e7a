/**
 * Allocates reference-counted runs of memory, for all threads of a process. Its state is in the
 * shared memory itself, with one entry in each table for every unit:
 *
 *     | lock | free units | first free | high water | starts … | lengths … | references … | units … |
 *
 * `starts` has the first unit of the run to which a unit belongs, plus one. A free unit has 0, or
 * -1 while it is resident. The other tables count only at that first unit. The lowest run that fits
 * is taken, so the same memory is used again and again, and the system need not provide the rest.
 * @module
 */
import { invariant } from "../base/common/invariant.ts";
import { PAGE_BYTES } from "../base/common/limits.ts";

export const UNIT_BYTES = PAGE_BYTES / 4;
const [LOCK, FREE_UNITS, FIRST_FREE, HIGH_WATER, CONTROL_WORDS] = [0, 1, 2, 3, 4];
const [ABSENT, RESIDENT] = [0, -1];
const POISON = 0xdb;

export type ArenaLayout = {
  readonly offsetBytes: number;
  readonly unitCount: number;
  /** Whether freed memory is overwritten, so that a use after release shows. */
  readonly poisons: boolean;
};

function tableBytesOf(unitCount: number): number {
  return Math.ceil((4 * (CONTROL_WORDS + 3 * unitCount)) / UNIT_BYTES) * UNIT_BYTES;
}

/** The memory that an arena takes, with its tables. */
export function arenaBytesOf(unitCount: number): number {
  return tableBytesOf(unitCount) + unitCount * UNIT_BYTES;
}

export class Arena {
  readonly #memory: ArrayBufferLike;
  readonly #layout: ArenaLayout;
  readonly #unitsOffset: number;
  readonly #control: Int32Array;
  readonly #starts: Int32Array;
  readonly #lengths: Int32Array;
  readonly #references: Int32Array;

  /** One thread must call `format` before any uses it. */
  constructor(memory: ArrayBufferLike, layout: ArenaLayout) {
    const { offsetBytes, unitCount } = layout;
    const table = (index: number) =>
      new Int32Array(memory, offsetBytes + 4 * (CONTROL_WORDS + index * unitCount), unitCount);
    this.#memory = memory;
    this.#layout = layout;
    this.#unitsOffset = offsetBytes + tableBytesOf(unitCount);
    this.#control = new Int32Array(memory, offsetBytes, CONTROL_WORDS);
    [this.#starts, this.#lengths, this.#references] = [table(0), table(1), table(2)];
  }

  format(): void {
    this.#control.set([0, this.#layout.unitCount, 0, 0]);
    this.#starts.fill(ABSENT);
  }

  get capacityBytes(): number {
    return this.#layout.unitCount * UNIT_BYTES;
  }

  get freeBytes(): number {
    return Atomics.load(this.#control, FREE_UNITS) * UNIT_BYTES;
  }

  /** @returns memory with one reference; null when no free run is long enough */
  allocate(lengthBytes: number): Buffer | null {
    const count = Math.ceil(lengthBytes / UNIT_BYTES);
    if (lengthBytes > this.freeBytes) return null;
    this.#lock();
    const start = this.#findRun(count);
    if (start >= 0) {
      this.#starts.fill(start + 1, start, start + count);
      this.#lengths[start] = count;
      this.#references[start] = 1;
      Atomics.sub(this.#control, FREE_UNITS, count);
      if (this.#control[FIRST_FREE] === start) this.#control[FIRST_FREE] = start + count;
      this.#control[HIGH_WATER] = Math.max(start + count, this.#control[HIGH_WATER] as number);
    }
    this.#unlock();
    return start < 0 ? null : this.viewAt(this.#unitsOffset + start * UNIT_BYTES, lengthBytes);
  }

  /** @returns its first unit, or -1 */
  #findRun(count: number): number {
    // `as number`: all indexes are within the tables.
    let start = this.#control[FIRST_FREE] as number;
    for (let unit = start; unit < this.#layout.unitCount;) {
      const owner = (this.#starts[unit] as number) - 1;
      if (owner >= 0) start = unit = owner + (this.#lengths[owner] as number);
      else if (++unit - start === count) return start;
    }
    return -1;
  }

  viewAt(offsetBytes: number, lengthBytes: number): Buffer {
    return Buffer.from(this.#memory, offsetBytes, lengthBytes);
  }

  contains({ buffer, length }: Uint8Array): boolean {
    return buffer === this.#memory && length > 0;
  }

  /** Adds a reference to the run that has these bytes. The caller must have one. */
  retain(bytes: Uint8Array): void {
    Atomics.add(this.#references, this.#runOf(bytes), 1);
  }

  release(bytes: Uint8Array): void {
    const start = this.#runOf(bytes);
    if (Atomics.sub(this.#references, start, 1) > 1) return;
    const count = this.#lengths[start] as number; // within the table
    if (this.#layout.poisons) this.#viewOfUnits(start, count).fill(POISON);
    this.#lock();
    this.#starts.fill(RESIDENT, start, start + count);
    Atomics.add(this.#control, FREE_UNITS, count);
    this.#control[FIRST_FREE] = Math.min(start, this.#control[FIRST_FREE] as number);
    this.#unlock();
  }

  /** The unit behind the highest run that was allocated since the last call. */
  takeHighWaterMark(): number {
    this.#lock();
    const mark = Atomics.exchange(this.#control, HIGH_WATER, 0);
    this.#unlock();
    return mark;
  }

  /** Passes free, resident memory from a unit on to `discard`, which may zero it. */
  discardAbove(mark: number, bytesMax: number, discard: (bytes: Uint8Array) => void): void {
    for (let start = mark, leftCount = bytesMax / UNIT_BYTES; leftCount > 0;) {
      start = this.#starts.indexOf(RESIDENT, start);
      if (start < 0) return;
      this.#lock();
      let count = 0; // stays 0 if another thread has just taken the unit
      while (count < leftCount && this.#starts[start + count] === RESIDENT) count++;
      discard(this.#viewOfUnits(start, count));
      this.#starts.fill(ABSENT, start, start + count);
      this.#unlock();
      leftCount -= count;
    }
  }

  #viewOfUnits(start: number, count: number): Buffer {
    return this.viewAt(this.#unitsOffset + start * UNIT_BYTES, count * UNIT_BYTES);
  }

  #runOf({ byteOffset }: Uint8Array): number {
    const owner = this.#starts[Math.floor((byteOffset - this.#unitsOffset) / UNIT_BYTES)] ?? 0;
    invariant(owner > 0, "a buffer is not used after its release");
    return owner - 1;
  }

  /** A futex: 0 is free, 1 is held, and 2 is held while others may wait. */
  #lock(): void {
    if (Atomics.compareExchange(this.#control, LOCK, 0, 1) === 0) return;
    while (Atomics.exchange(this.#control, LOCK, 2) !== 0) Atomics.wait(this.#control, LOCK, 2);
  }

  #unlock(): void {
    if (Atomics.exchange(this.#control, LOCK, 0) === 2) Atomics.notify(this.#control, LOCK, 1);
  }
}
