/**
 * Skips ids of files that the journal has forgotten. This happens when an older copy of it was put
 * back, or entries were given up by a repair.
 *
 * Workers still have the blocks of such files. A new file with the same id would get their bytes.
 * So a master that leads for the first time since its start skips ids for the time since the last
 * entry of the journal. The forgotten entries may begin with such a start, so the number differs
 * for each time. Where the journal's time is ahead of the clock, it is a random one. Later it
 * compares the newest block that workers report with the next id: a higher one was given out
 * before. That, or a skipped one, shows that the journal was rewound.
 * @module
 */

import { messageOf } from "../../base/common/errors.ts";
import { type BlockId, CONTAINER_ID_MAX, containerIdOf } from "../../base/common/ids.ts";
import type { LeaderParts } from "./leader_parts.ts";
import { SYSTEM } from "./proposer.ts";

/** Skipped beyond the newest block, since workers that are away may have newer ones. */
const GAP = 2 ** 24;
/** Files and directories that a cluster makes in a millisecond at most. */
const IDS_PER_MS = 10;
/** Three days. It bounds what a start takes with a wrong clock. */
const CIRCLE_MS = 2 ** 28;
/** By so much the clock of the last leader may be ahead. */
const SKEW_MS = 1000;
/** No random skips from here on: a master that starts again and again must not use up the ids. */
const RANDOM_BELOW = CONTAINER_ID_MAX - 2 ** 36;

/**
 * The ids that a start skips. Beyond GAP it is one for each millisecond, so that ids last for
 * 30,000 starts, or for 17 years of silence before them.
 */
function skippedAfter(silentMs: number): number {
  const beyondMs = Math.max(0, silentMs - GAP / IDS_PER_MS);
  return Math.ceil(Math.min(GAP, silentMs * IDS_PER_MS) + (beyondMs % CIRCLE_MS));
}

export class ForgottenIds {
  readonly #parts: LeaderParts;
  readonly #startedMs: number;
  readonly #onRewound: (timeMs: number) => void;
  /** The ids that this master has skipped when it first led. */
  #gap = { from: 0, to: 0 };
  #isSkipping = false;
  #hasLed = false;

  /** @param onRewound gets a time before which entries were lost */
  constructor(parts: LeaderParts, onRewound: (timeMs: number) => void) {
    this.#parts = parts;
    this.#onRewound = onRewound;
    this.#startedMs = this.#parts.world.clock.wallMs();
    parts.journal.onLeadership(({ kind }) => {
      if (kind === "gained" && !this.#hasLed) this.#begin();
    });
  }

  /** Proposes the gap in the turn in which leadership begins, so before any new file. */
  #begin(): void {
    this.#hasLed = true;
    const { view } = this.#parts.state;
    if (view.restoring() !== null || !view.isInitialized()) return;
    const next = view.ids().nextContainerId;
    const count = this.#countAfter(view.state().lastTimeMs, next);
    if (count === 0 || next + count > CONTAINER_ID_MAX) return;
    void this.#skipTo(next + count).then((isDone) => {
      if (isDone) this.#gap = { from: next, to: next + count };
    });
  }

  /** How many ids the start skips. */
  #countAfter(lastTimeMs: number, next: number): number {
    const silentMs = this.#parts.world.clock.wallMs() - lastTimeMs;
    if (silentMs < -SKEW_MS)
      return next < RANDOM_BELOW ? GAP + (this.#parts.world.random.uint32() % GAP) : 0;
    // A journal in which others have written since this start is the current one.
    return lastTimeMs >= this.#startedMs ? 0 : skippedAfter(silentMs);
  }

  /** @returns whether it is journaled */
  async #skipTo(nextContainerId: number): Promise<boolean> {
    try {
      await this.#parts.proposer.propose(SYSTEM, { kind: "skipIds", nextContainerId });
      return true;
    } catch (error) {
      const what = "skip ids of forgotten files";
      this.#parts.onEvent({ kind: "backgroundFailed", what, message: messageOf(error) });
      return false;
    }
  }

  /** Called on the serving leader with the newest block that workers have reported. */
  note(newest: BlockId): void {
    const { view } = this.#parts.state;
    const newestId = Number(containerIdOf(newest));
    const nextContainerId = newestId + GAP;
    const isAhead = newestId >= view.ids().nextContainerId;
    if (newestId >= this.#gap.from && newestId < this.#gap.to) this.#onRewound(this.#startedMs);
    if (this.#isSkipping || !isAhead || nextContainerId > CONTAINER_ID_MAX) return;
    this.#isSkipping = true;
    void this.#skipTo(nextContainerId).then((isDone) => {
      this.#isSkipping = false;
      // A deposed leader gets the blocks of its successor, too, but commits nothing.
      if (!isDone) return;
      this.#onRewound(this.#startedMs);
      this.#parts.onEvent({ kind: "idsSkipped", newestId, nextContainerId });
    });
  }
}
