/**
 * Turns time into ticks of Raft's core, says when the next one matters, and handles times in which
 * this thread did not run. Pure.
 *
 * After a stall the silence of the others proves nothing, because this thread did not listen. So
 * the timers start anew. If stalls follow one another, that would put off every election and quorum
 * check for ever, so then a stall counts as half an election timeout. Messages that waited in the
 * sockets are handled before the next stall, and outweigh that time if there is a leader.
 * @module
 */
import type { Raft } from "../../raft/messages.ts";
import type { JournalTimings } from "../api/journal_protocol.ts";

/** A machine without a free core stalls all the time, so stalls are reported at most this often. */
const TOLD_INTERVAL_MS = 1000;

export class Ticker {
  readonly #timings: JournalTimings;
  readonly #onStalled: (gapMs: number) => void;
  #lastMs: number;
  /** Time without a stall since the timers last started anew. */
  #steadyMs = Number.POSITIVE_INFINITY;
  #toldMs = Number.NEGATIVE_INFINITY;

  constructor(timings: JournalTimings, nowMs: number, onStalled: (gapMs: number) => void) {
    this.#timings = timings;
    this.#lastMs = nowMs;
    this.#onStalled = onStalled;
  }

  /** When to look at the clock again: at the next tick with an effect, or some time before. */
  dueMs(raft: Pick<Raft, "ticksToEffect">): number {
    const { tickMs, electionMinMs } = this.#timings;
    return this.#lastMs + Math.min(raft.ticksToEffect() * tickMs, electionMinMs);
  }

  /** The time up to now has passed. */
  pass(raft: Pick<Raft, "tick">, nowMs: number): void {
    const { tickMs } = this.#timings;
    for (; nowMs - this.#lastMs >= tickMs; this.#lastMs += tickMs) {
      this.#steadyMs += tickMs;
      raft.tick();
    }
  }

  /** The time up to now does not count. */
  skip(nowMs: number): void {
    this.#lastMs = nowMs;
  }

  /**
   * Like {@link pass}, when it was due `lateMs` ago.
   * @returns true when this thread had stood still
   */
  advance(raft: Pick<Raft, "tick" | "resetTimers">, nowMs: number, lateMs: number): boolean {
    const hasStalled = lateMs > this.#timings.electionMinMs / 2;
    if (hasStalled) {
      this.#lastMs = nowMs;
      this.#stalled(raft, lateMs, nowMs);
    } else this.pass(raft, nowMs);
    return hasStalled;
  }

  #stalled(raft: Pick<Raft, "tick" | "resetTimers">, gapMs: number, nowMs: number): void {
    const { tickMs, electionMinMs, electionMaxMs } = this.#timings;
    if (nowMs - this.#toldMs >= TOLD_INTERVAL_MS) {
      this.#toldMs = nowMs;
      this.#onStalled(Math.round(gapMs));
    }
    if (this.#steadyMs >= electionMaxMs) {
      this.#steadyMs = 0;
      raft.resetTimers();
    } else for (let ms = 0; ms < electionMinMs / 2; ms += tickMs) raft.tick();
  }
}
