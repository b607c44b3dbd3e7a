/**
 * The times of new journal entries, which become those of files. Pure.
 *
 * Each entry is later than the one before, also while the leader's clock is behind. But more than
 * a thousand entries a second would carry the journal's time away from the clock: results of
 * operations would be forgotten early, and newer files of others would count as old. So once it is
 * a second ahead, the entries of one millisecond share their time. A time that is far ahead was
 * given by a wrong clock, and is not continued.
 * @module
 */
import { setsTimeBack } from "../model/journal_time.ts";

const AHEAD_MAX_MS = 1000;

export class EntryTimes {
  #lastMs = 0;
  #lastWallMs = 0;

  /** @param appliedMs the time of the last entry that is applied */
  next(wallMs: number, appliedMs: number): number {
    const unlessWrong = (timeMs: number) => (setsTimeBack(timeMs + 1, wallMs) ? 0 : timeMs);
    const lastMs = Math.max(unlessWrong(this.#lastMs), unlessWrong(appliedMs));
    const isShared = wallMs === this.#lastWallMs && lastMs - wallMs >= AHEAD_MAX_MS;
    this.#lastWallMs = wallMs;
    this.#lastMs = Math.max(wallMs, isShared ? lastMs : lastMs + 1);
    return this.#lastMs;
  }
}
