/**
 * Tells a silent worker from a slow one. A worker may take long for a block because its under store
 * does, and then no other worker would be faster. So streams that wait have their worker pinged,
 * and it counts as silent from an overdue ping until its next answer.
 *
 * Silence only changes the order of workers. It never fails a call that has nowhere else to go.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";

/** Interval at which a waiting stream checks its worker. */
export const CHECK_MS = 200;
/** Checks that a ping may stay unanswered. They are counted, since this process may stall, too. */
const MISSED_CHECKS_MAX = 4;

type Suspect = { missedChecks: number; checkedMs: number; isPinged: boolean };

export class WorkerLiveness<Address> {
  readonly #keyOf: (address: Address) => string;
  readonly #ping: (address: Address) => Promise<void>;
  readonly #missedChecksMax: number;
  /** Workers that were pinged and have not answered since. */
  readonly #suspects = new Map<string, Suspect>();

  constructor(
    keyOf: (address: Address) => string,
    ping: (address: Address) => Promise<void>,
    missedChecksMax = MISSED_CHECKS_MAX,
  ) {
    this.#keyOf = keyOf;
    this.#ping = ping;
    this.#missedChecksMax = missedChecksMax;
  }

  /** Pings a worker for which a stream waits. @returns whether it is silent */
  check(address: Address): boolean {
    const key = this.#keyOf(address);
    const nowMs = performance.now();
    const suspect = this.#suspects.get(key) ?? {
      missedChecks: -1,
      checkedMs: -Infinity,
      isPinged: false,
    };
    // All streams share one check an interval. Timers may fire a little early.
    if (nowMs - suspect.checkedMs >= 0.9 * CHECK_MS) {
      suspect.checkedMs = nowMs;
      suspect.missedChecks += 1;
      this.#suspects.set(key, suspect);
      if (!suspect.isPinged) void this.#probe(address, suspect);
    }
    return suspect.missedChecks >= this.#missedChecksMax;
  }

  /** Bytes from a worker count like an answer, which a congested link may delay. */
  noteHeard(address: Address): void {
    const suspect = this.#suspects.size > 0 && this.#suspects.get(this.#keyOf(address));
    if (suspect) suspect.missedChecks = 0;
  }

  /** Like `check`, but sends nothing to a worker that is not suspected. */
  isSilent(address: Address): boolean {
    return (
      this.#suspects.size > 0 && this.#suspects.has(this.#keyOf(address)) && this.check(address)
    );
  }

  responsive<T extends { readonly address: Address }>(workers: readonly T[]): T[] {
    return workers.filter(({ address }) => !this.isSilent(address));
  }

  /**
   * Settles like `work`, which itself goes on.
   * @param mayLeave asked at each check that finds the worker silent; must not reject
   * @throws RockpoolError UNAVAILABLE when the worker is left
   */
  unlessSilent<T>(
    address: Address,
    work: Promise<T>,
    mayLeave: () => boolean | Promise<boolean> = () => true,
  ): Promise<T> {
    return this.unlessLeft(address, work, () => this.check(address) && mayLeave());
  }

  /** The same for any reason. @param isLeft asked at each check */
  unlessLeft<T>(
    address: Address,
    work: Promise<T>,
    isLeft: () => boolean | Promise<boolean>,
  ): Promise<T> {
    let timer: NodeJS.Timeout | undefined;
    return new Promise<T>((resolve, reject) => {
      timer = setInterval(async () => {
        if (await isLeft())
          reject(
            new RockpoolError("UNAVAILABLE", `Worker ${this.#keyOf(address)} does not answer`),
          );
      }, CHECK_MS);
      work.then(resolve, reject);
    }).finally(() => clearInterval(timer));
  }

  async #probe(address: Address, suspect: Suspect): Promise<void> {
    suspect.isPinged = true;
    try {
      await this.#ping(address);
      this.#suspects.delete(this.#keyOf(address));
    } catch {
      suspect.isPinged = false; // the next check tries again
    }
  }
}
