/**
 * Determines how long other nodes may be silent before they count as failed: several times the
 * longest recent pause after which a node was heard again, within limits.
 *
 * A dead process is detected by its closed socket (`peerDied`). So silence alone means a lost
 * machine, a network partition, or only a busy machine. This value affects only when an election
 * starts, never its result.
 * @module
 */
import type { RaftConfig } from "./messages.ts";

/** Pauses on a busy machine are seldom longer than the previous ones by more than this factor. */
const TIMES_THE_PAUSE = 3;
/** A pause is remembered for one to two of these windows: some minutes. */
const WINDOW_TICKS = 30_000;

export class ElectionTimeout {
  readonly #minTicks: number;
  readonly #maxTicks: number;
  #longest = 0;
  #longestBefore = 0;
  #windowTicks = 0;

  constructor({ electionTicksMin, silenceTicksMin, silenceTicksMax }: RaftConfig) {
    this.#minTicks = silenceTicksMin ?? electionTicksMin;
    this.#maxTicks = silenceTicksMax ?? this.#minTicks;
  }

  get ticks(): number {
    const wanted = TIMES_THE_PAUSE * Math.max(this.#longest, this.#longestBefore);
    return Math.min(this.#maxTicks, Math.max(this.#minTicks, wanted));
  }

  tick(): void {
    this.#windowTicks += 1;
    if (this.#windowTicks < WINDOW_TICKS) return;
    this.#windowTicks = 0;
    this.#longestBefore = this.#longest;
    this.#longest = 0;
  }

  /**
   * A node was heard again after this many ticks of silence. A silence beyond the longest timeout
   * was an outage: no timeout would have covered it, so it must not slow the next failover.
   */
  heardAfter(ticks: number): void {
    if (ticks > this.#maxTicks) return;
    this.#longest = Math.max(this.#longest, ticks);
  }
}
