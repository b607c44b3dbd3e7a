/**
 * Detects that a disk hangs: calls wait for it, and none of their kind has ended for a long time.
 * A slow disk still ends some. Reads and writes are judged apart, since a frozen file system serves
 * reads.
 *
 * The writes that wait for a hung disk then fail, as do new ones, so that their clients go to other
 * workers. The system may still carry them out; the disk counts as hung until it has. Reads go on
 * waiting, since the system would fill a buffer that has another use by then.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";

/** Checks, a second apart, without progress. Counting them disregards a stall of this process. */
export const STALLED_CHECKS_MAX = 20;

class Progress {
  pendingCount = 0;
  #stalledChecks = 0;

  noteEnd(): void {
    this.pendingCount -= 1;
    this.#stalledChecks = 0;
  }

  /** @returns whether it has stalled for too long */
  check(): boolean {
    return this.pendingCount > 0 && ++this.#stalledChecks >= STALLED_CHECKS_MAX;
  }
}

export class DiskStalls {
  readonly #reads = new Progress();
  readonly #writes = new Progress();
  readonly #waitingWriters = new Set<(error: RockpoolError) => void>();
  #error: RockpoolError | null = null;

  /** Null unless the disk hangs. */
  get error(): RockpoolError | null {
    return this.#error;
  }

  /** Call once a second. */
  check(): void {
    const [reads, writes] = [this.#reads, this.#writes];
    const isStalled = [reads.check(), writes.check()].includes(true);
    if (!isStalled) {
      if (writes.pendingCount === 0) this.#error = null;
      return;
    }
    this.#error ??= new RockpoolError(
      "UNAVAILABLE",
      `The cache disk has not answered for ${STALLED_CHECKS_MAX} s`,
      "Check that disk, and whether its file system is frozen",
    );
    for (const reject of this.#waitingWriters) reject(this.#error);
    this.#waitingWriters.clear();
  }

  async read<T>(call: Promise<T>): Promise<T> {
    this.#reads.pendingCount += 1;
    try {
      return await call;
    } finally {
      this.#reads.noteEnd();
    }
  }

  /** @param onLate gets the result of a call whose caller has got an error already */
  write<T>(call: () => Promise<T>, onLate?: (result: T) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#error !== null) throw this.#error;
      const running = call();
      this.#writes.pendingCount += 1;
      this.#waitingWriters.add(reject);
      const end = () => {
        this.#writes.noteEnd();
        return this.#waitingWriters.delete(reject);
      };
      running.then(
        (result) => (end() ? resolve(result) : onLate?.(result)),
        (error: unknown) => end() && reject(error),
      );
    });
  }
}
