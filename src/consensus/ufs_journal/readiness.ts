/**
 * Judges how soon a master with a shared journal could serve, and when a chosen one yields to
 * another. Pure.
 *
 * A master is *current* while it has applied everything that the log held a moment ago. Masters
 * that are not current need no ranking: all go on reading, whoever is chosen, and the first to
 * catch up gets the lead.
 * @module
 */
import type { LogIndex } from "../../base/common/ids.ts";
import type { Readiness } from "./elector.ts";

/** A master counts as current for this long, besides its polling interval. */
const CURRENT_MS = 5000;
/** A takeover waits for the store's first answer this long, or so many polls if that is longer. */
const FIRST_ANSWER_MS_MIN = 1000;
const FIRST_ANSWER_POLLS = 5;
/** Limit for later answers. Writes may be slow for all, and another master would begin anew. */
const LATER_ANSWER_MS = 10_000;
/** How long a refused fence is reported. A standby does not write, so it cannot see a repair. */
const READ_ONLY_MS = 60_000;

type Progress = { readonly answerCount: number; readonly atMs: number; readonly timeoutMs: number };

export class ReadinessTracker {
  readonly #currentMs: number;
  #startedMs = Number.POSITIVE_INFINITY;
  /** This master has applied everything that the log held at this time. */
  #asOfMs = Number.NEGATIVE_INFINITY;
  /** The oldest end of the log that was read and is not applied yet. */
  #pending: { readonly index: LogIndex; readonly asOfMs: number } | null = null;
  #isFailing = false;
  /** Duration of the last poll that found nothing. */
  #pollMs = 0;
  /** The last progress of its takeover; null while it has not been current since it was chosen. */
  #progress: Progress | null = null;
  #hasLed = false;
  #readOnlyUntilMs = Number.NEGATIVE_INFINITY;
  /** Whether the store has refused its fence since it was chosen. */
  #isRefused = false;
  #timeoutCount = 0;

  constructor(tailMs: number) {
    this.#currentMs = CURRENT_MS + tailMs;
  }

  started(nowMs: number): void {
    this.#startedMs = nowMs;
  }

  /**
   * Everything that the log held at `asOfMs` was read.
   * @param unapplied the last entry of it, unless that is applied
   */
  reachedEnd(asOfMs: number, unapplied: LogIndex | null): void {
    if (unapplied === null) this.#asOfMs = Math.max(this.#asOfMs, asOfMs);
    else this.#pending ??= { index: unapplied, asOfMs };
  }

  applied(index: LogIndex): void {
    if (this.#pending === null || index < this.#pending.index) return;
    this.#asOfMs = Math.max(this.#asOfMs, this.#pending.asOfMs);
    this.#pending = null;
  }

  polled(tookMs: number): void {
    this.#pollMs = tookMs;
  }

  /** Records whether the last attempt to use the store failed. */
  setFailing(isFailing: boolean): void {
    this.#isFailing = isFailing;
  }

  fenceRefused(nowMs: number): void {
    this.#isRefused = true;
    this.#readOnlyUntilMs = nowMs + READ_ONLY_MS;
  }

  #hasCaughtUp(nowMs: number): boolean {
    return nowMs - this.#asOfMs <= this.#currentMs;
  }

  at(nowMs: number): Readiness {
    if (this.#hasCaughtUp(nowMs)) return nowMs < this.#readOnlyUntilMs ? "readOnly" : "current";
    if (nowMs - this.#startedMs <= this.#currentMs) return "starting";
    return this.#isFailing ? "cutOff" : "behind";
  }

  chosen(): void {
    this.#progress = null;
    this.#hasLed = false;
    this.#isRefused = false;
  }

  /**
   * A master that has led does not yield until it is chosen anew: after an outage, it may be the
   * only one to have entries that the store has lost.
   */
  led(): void {
    this.#hasLed = true;
    this.#readOnlyUntilMs = Number.NEGATIVE_INFINITY;
    this.#timeoutCount = 0;
  }

  /** Another master appends, so takeovers do succeed. */
  anotherLed(): void {
    this.#timeoutCount = 0;
  }

  /**
   * A master that was refused earlier may be able to write by now. Two refused ones do not yield to
   * each other, since the store may be full for all.
   */
  mayYieldTo(other: Readiness | null): boolean {
    return other === "current" || (other === "readOnly" && !this.#isRefused);
  }

  /**
   * Why a chosen master that does not lead yet yields now; null when it goes on.
   *
   * One that was current may have lost the store just now, so it waits only so long for an answer.
   * That time doubles, or masters on a store that is slow for all would yield for ever.
   * @param answerCount calls that the store has answered so far
   * @param hasHeir whether `mayYieldTo` holds for another candidate
   */
  reasonToYield(nowMs: number, answerCount: number, hasHeir: boolean): string | null {
    if (this.#hasCaughtUp(nowMs) && this.#progress?.answerCount !== answerCount) {
      const firstMs = Math.max(FIRST_ANSWER_MS_MIN, FIRST_ANSWER_POLLS * this.#pollMs);
      const timeoutMs = this.#progress === null ? firstMs : Math.max(firstMs, LATER_ANSWER_MS);
      this.#progress = { answerCount, atMs: nowMs, timeoutMs };
    }
    if (!hasHeir || this.#hasLed) return null;
    if (this.#isRefused) return "the store refuses its writes";
    if (this.#progress === null) return "another master has caught up, and it has not";
    const timeoutMs = this.#progress.timeoutMs * 2 ** this.#timeoutCount;
    if (nowMs - this.#progress.atMs <= timeoutMs) return null;
    this.#timeoutCount += 1;
    return `its takeover has stalled for ${Math.round(timeoutMs)} ms`;
  }
}
