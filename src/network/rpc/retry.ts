/**
 * Decides whether and when a call to the masters is repeated. Pure: time and randomness are
 * arguments.
 *
 * The rules are those of Alluxio's client. Every call may be repeated: a change of the namespace
 * carries an operation id, and the masters answer a repetition with the first result.
 * @module
 */
import { backoffMs } from "../../base/common/backoff.ts";
import { RockpoolError, type StatusName } from "../../base/common/errors.ts";

export type RetryPolicy = {
  /** Pause after the first failure. It doubles with each further one. */
  readonly baseMs: number;
  /** Longest pause. */
  readonly maxMs: number;
  /**
   * The last try may begin this long after the first one; or, if the first try itself took longer,
   * this long after it failed.
   */
  readonly budgetMs: number;
};

/** The defaults of Alluxio's `alluxio.user.rpc.retry.*`. */
export const DEFAULT_RETRY_POLICY: RetryPolicy = { baseMs: 50, maxMs: 3000, budgetMs: 120_000 };

/**
 * Maximum random addition to a pause, as a share of it, so that clients that failed together do not
 * retry together.
 */
const JITTER = 0.1;
/**
 * Number of tries for errors that a change of leader can cause, but which mostly mean a wrong
 * configuration.
 */
const DOUBTFUL_TRIES_MAX = 4;

/** "doubtful": only a few tries. */
const RETRIED: Readonly<Partial<Record<StatusName, "always" | "doubtful">>> = {
  UNAVAILABLE: "always",
  CANCELLED: "always",
  UNAUTHENTICATED: "doubtful",
  UNIMPLEMENTED: "doubtful",
};

/** False for an error after which no call is repeated. */
export function mayPass(error: unknown): boolean {
  return error instanceof RockpoolError && RETRIED[error.status] !== undefined;
}

/** Counts the tries of one call. */
export class Retries {
  readonly #policy: RetryPolicy;
  #startedMs: number;
  #failures = 0;

  constructor(policy: RetryPolicy, nowMs: number) {
    this.#policy = policy;
    this.#startedMs = nowMs;
  }

  /** Number of failed tries. */
  get failures(): number {
    return this.#failures;
  }

  remainingMs(nowMs: number): number {
    return Math.max(0, this.#startedMs + this.#policy.budgetMs - nowMs);
  }

  /**
   * Records a failure.
   * @param random from 0 to 1
   * @returns the pause before the next try in ms; null when there is no further try
   */
  pauseAfter(error: unknown, nowMs: number, random: number): number | null {
    this.#failures++;
    const rule = error instanceof RockpoolError ? RETRIED[error.status] : undefined;
    if (rule === undefined) return null;
    if (rule === "doubtful" && this.#failures >= DOUBTFUL_TRIES_MAX) return null;
    const pauseMs =
      backoffMs(this.#failures, { minMs: this.#policy.baseMs, maxMs: this.#policy.maxMs }) *
      (1 + JITTER * random);
    // If a master died after working on a call for minutes, there is still the full time to find
    // the next one.
    if (this.#failures === 1 && pauseMs > this.remainingMs(nowMs)) this.#startedMs = nowMs;
    return pauseMs > this.remainingMs(nowMs) ? null : pauseMs;
  }
}
