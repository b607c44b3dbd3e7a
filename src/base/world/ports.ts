/**
 * Time, randomness and timers as interfaces. Pure code gets them as arguments, so that tests and
 * the simulator can control them.
 * @module
 */

export interface Clock {
  /** Milliseconds of a monotonic clock. Only differences are meaningful. */
  monotonicMs(): number;
  /**
   * Wall-clock milliseconds since 1970. This clock may jump, so decisions must not depend on it.
   * (Exception: zookeeper/session.ts uses it to be more careful.)
   */
  wallMs(): number;
  /** Only masters have it. Read it through cluster_time.ts. */
  readonly cluster?: ClusterTime;
}

/** The time of day by the clocks of all masters, in milliseconds since 1970. */
export interface ClusterTime {
  /** For dates. */
  nowMs(): number;
  /** Null unless this host's clock has just stepped. `nowMs` may be wrong until it resolves. */
  settling(): Promise<void> | null;
  /** A time that a majority has reached, for deletions; null while that is unknown. */
  passedMs(): number | null;
  /** How far the time has jumped ahead since a date, by steps that no second clock confirmed. */
  jumpedMs(sinceMs: number): number;
}

export interface Random {
  /** A uniform number in [0, 2^32). */
  uint32(): number;
}

export interface Timer {
  cancel(): void;
}

export interface Timers {
  /** Calls back once, no earlier than `delayMs` from now. */
  after(delayMs: number, callback: () => void): Timer;
  /**
   * Calls back once in a later turn of the event loop, after all events that have arrived so far.
   */
  soon(callback: () => void): void;
}

export type World = { readonly clock: Clock; readonly random: Random; readonly timers: Timers };
