/**
 * Decides when a leader should step aside: its disk or its main thread has hung for so long that
 * another member would serve better. The journal thread still sends heartbeats, so the others would
 * not elect a leader by themselves.
 *
 * A leader with a hung disk commits through its followers but applies nothing. One with a hung main
 * thread applies and answers nothing. The peers see neither. Pure: the time is an argument.
 * @module
 */

/** Far longer than any fdatasync of a disk that is only busy. */
const DISK_STILL_MAX_MS = 3000;
/**
 * Far longer than a garbage collection or one large listing, even when other processes use all
 * cores.
 */
const MAIN_THREAD_STILL_MAX_MS = 5000;
/** A transfer that fails is noticed within an election time-out. */
const RETRY_MS = 2000;
/** The same problem may affect all members, so the leadership must not go round in circles. */
const COOL_DOWN_MS = 30_000;

export type Ailment = { readonly part: "disk" | "mainThread"; readonly stillMs: number };

export type Progress = {
  /** Changes with each finished disk operation; null while the disk has nothing to do. */
  readonly disk: number | null;
  /** Number of turns of the main thread; null when nobody counts them. */
  readonly mainThread: number | null;
};

/** Measures how long a counter has not changed. */
class StallTimer {
  #seen: number | null = null;
  #sinceMs = 0;

  observe(progress: number | null, nowMs: number): number {
    if (progress === null || progress !== this.#seen) this.#sinceMs = nowMs;
    this.#seen = progress;
    return nowMs - this.#sinceMs;
  }

  forgive(nowMs: number): void {
    this.#sinceMs = nowMs;
  }
}

export class LeaderHealth {
  readonly #disk = new StallTimer();
  readonly #mainThread = new StallTimer();
  #askAgainMs = Number.NEGATIVE_INFINITY;
  #isHandingOver = false;

  /** @returns the reason to hand over now; null when all is well, or after a recent try */
  ailment(progress: Progress, isLeader: boolean, nowMs: number): Ailment | null {
    const diskMs = this.#disk.observe(progress.disk, nowMs);
    const mainThreadMs = this.#mainThread.observe(progress.mainThread, nowMs);
    if (!isLeader) {
      if (this.#isHandingOver) this.#askAgainMs = nowMs + COOL_DOWN_MS;
      this.#isHandingOver = false;
      return null;
    }
    if (nowMs < this.#askAgainMs) return null;
    this.#isHandingOver = false;
    if (diskMs > DISK_STILL_MAX_MS) return { part: "disk", stillMs: diskMs };
    if (mainThreadMs > MAIN_THREAD_STILL_MAX_MS)
      return { part: "mainThread", stillMs: mainThreadMs };
    return null;
  }

  handingOver(nowMs: number): void {
    this.#isHandingOver = true;
    this.#askAgainMs = nowMs + RETRY_MS;
  }

  /** This thread itself stood still, so the measured times are invalid. */
  forgive(nowMs: number): void {
    this.#disk.forgive(nowMs);
    this.#mainThread.forgive(nowMs);
  }
}
