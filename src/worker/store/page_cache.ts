/**
 * Guesses which pages of blocks lie in the system's page cache. Short reads of such pages run on
 * the main thread, since passing them to another thread takes longer than the reading itself.
 *
 * Node cannot ask the system, and the main thread must not wait for a device. So this counts the
 * bytes that were read and written. A page counts as cached until PageCache.#sizeBytes have passed
 * since its last use. That is a quarter of the memory that the system could still give away. When a
 * read takes long all the same, the guess was wrong, and all earlier uses are forgotten. Not so
 * when the process has read from no device: then it has only waited for a core.
 * @module
 */
import type { Clock } from "../../base/world/ports.ts";

/** A read of a few cached pages takes some 50 µs; a busy machine may interrupt it for longer. */
const WAIT_MS = 10;
/** After so many bytes the free memory is looked up again. */
const LOOK_UP_BYTES = 32 * 1024 * 1024;
const CACHE_PART = 4;
const UNKNOWN = -1;

export class PageCache {
  readonly #clock: Clock;
  readonly #freeMemory: () => number;
  readonly #deviceReads: () => number | null;
  #seenDeviceReads: number | null = null;
  #isAllCached = false;
  #passedBytes = 0;
  /** Uses at this position and before it are forgotten. */
  #forgottenBytes = UNKNOWN;
  #sizeBytes = 0;
  #lookUpAtBytes = 0;

  /** See `Disk` for the two functions. */
  constructor(clock: Clock, freeMemory: () => number, deviceReads = (): number | null => null) {
    this.#deviceReads = deviceReads;
    this.#clock = clock;
    this.#freeMemory = freeMemory;
  }

  /** To be called when the files turn out to be on a file system in memory, such as tmpfs. */
  assumeAll(): void {
    this.#isAllCached = true;
  }

  /** Notes bytes that were read or written. @returns the mark of this use */
  pass(bytes: number): number {
    this.#passedBytes += bytes;
    return this.#passedBytes;
  }

  /** Whether bytes with this mark are probably still cached. */
  holds(mark: number): boolean {
    if (this.#isAllCached) return true;
    if (mark <= this.#forgottenBytes) return false;
    if (this.#passedBytes >= this.#lookUpAtBytes) {
      this.#sizeBytes = this.#freeMemory() / CACHE_PART;
      this.#seenDeviceReads = this.#deviceReads();
      this.#lookUpAtBytes = this.#passedBytes + LOOK_UP_BYTES;
    }
    return this.#passedBytes - mark < this.#sizeBytes;
  }

  /** Runs a read of pages that should be cached. */
  read<T>(work: () => T): T {
    const startMs = this.#clock.monotonicMs();
    const result = work();
    if (this.#clock.monotonicMs() - startMs > WAIT_MS && this.#mayHaveReadDevice()) {
      this.#isAllCached = false;
      this.#forgottenBytes = this.#passedBytes;
    }
    return result;
  }

  #mayHaveReadDevice(): boolean {
    const before = this.#seenDeviceReads;
    this.#seenDeviceReads = this.#deviceReads();
    return before === null || before !== this.#seenDeviceReads;
  }

  /** @param mark of the last use of the whole block, if it is known */
  pagesOf(pageCount: number, mark = UNKNOWN): CachedPages {
    return new CachedPages(this, new Float64Array(pageCount).fill(mark));
  }
}

/** The pages of an open block. */
export class CachedPages {
  readonly cache: PageCache;
  /** Mark of each page's last use. */
  readonly #marks: Float64Array;

  constructor(cache: PageCache, marks: Float64Array) {
    this.cache = cache;
    this.#marks = marks;
  }

  holds(firstPage: number, count: number): boolean {
    for (let page = firstPage; page < firstPage + count; page++)
      if (!this.cache.holds(this.#marks[page] ?? UNKNOWN)) return false;
    return true;
  }

  /** Notes a read. @param newBytes of it that were perhaps not cached before */
  use(firstPage: number, count: number, newBytes: number): void {
    this.#marks.fill(this.cache.pass(newBytes), firstPage, firstPage + count);
  }
}
