/**
 * Detects that a disk hangs: calls wait for it, and none of their kind has ended for a long time.
 * A slow disk still ends some. Reads and writes are judged apart, since a frozen file system serves
 * reads.
 *
 * The writes that wait for a hung disk then fail, as do new ones, so that their clients go to other
 * workers. If a client of this disk cannot do that, they get as long as it waits, and the other
 * clients leave theirs behind (streams/movable_sink.ts). The system may still carry them out; the
 * disk counts as hung until it has. Reads go on waiting, since the system would fill a buffer that
 * has another use by then.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";

/** Checks, a second apart, without progress. Counting them disregards a stall of this process. */
export const STALLED_CHECKS_MAX = 20;
/** The same while a writer cannot move. Alluxio's client waits three minutes. */
export const IMMOVABLE_CHECKS_MAX = 150;

class Progress {
  pendingCount = 0;
  #stalledChecks = 0;

  noteEnd(): void {
    this.pendingCount -= 1;
    this.#stalledChecks = 0;
  }

  /** @returns the checks without progress */
  check(): number {
    return this.pendingCount > 0 ? ++this.#stalledChecks : 0;
  }
}

export class DiskStalls {
  readonly #reads = new Progress();
  readonly #writes = new Progress();
  readonly #waitingWriters = new Set<(error: RockpoolError) => void>();
  #error: RockpoolError | null = null;

  /** Null unless writes fail since the disk hangs. */
  get error(): RockpoolError | null {
    return this.#error;
  }

  /** Call once a second. @returns why the disk counts as hung, also while its writes still wait */
  check(mayWritersMove = true): RockpoolError | null {
    const [reads, writes] = [this.#reads, this.#writes];
    const checkCount = Math.max(reads.check(), writes.check());
    if (checkCount < STALLED_CHECKS_MAX) {
      if (writes.pendingCount === 0) this.#error = null;
      return this.#error;
    }
    const error = new RockpoolError(
      "UNAVAILABLE",
      `The cache disk has not answered for ${STALLED_CHECKS_MAX} s`,
      "Check that disk, and whether its file system is frozen",
    );
    if (!mayWritersMove && checkCount < IMMOVABLE_CHECKS_MAX) return error;
    this.#error ??= error;
    for (const reject of this.#waitingWriters) reject(this.#error);
    this.#waitingWriters.clear();
    return this.#error;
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
