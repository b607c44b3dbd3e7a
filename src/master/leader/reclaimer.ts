/**
 * Deletes the inodes of removed trees while this master leads, a limited number in each journal
 * entry.
 * @module
 */

import { messageOf } from "../../base/common/errors.ts";
import { DELETE_BATCH } from "../../base/common/limits.ts";
import type { LeaderParts } from "./leader_parts.ts";
import { LeadershipSignal } from "./leadership_signal.ts";
import { SYSTEM } from "./proposer.ts";

/** Delay after a failure. */
const RETRY_MS = 1000;

export class Reclaimer {
  readonly #parts: LeaderParts;
  readonly #leadership = new LeadershipSignal();
  #isRunning = false;

  constructor(parts: LeaderParts) {
    this.#parts = parts;
  }

  start(): void {
    this.#leadership.begin();
    this.wake();
  }

  stop(): void {
    this.#leadership.end();
  }

  /** Called when something may have been removed. */
  wake(): void {
    if (this.#isRunning || !this.#leadership.isHeld) return;
    if (!this.#parts.state.view.hasReclaimable()) return;
    this.#isRunning = true;
    this.#run().then(
      () => {
        this.#isRunning = false;
        this.wake(); // for removals since the last entry was proposed
      },
      (error: unknown) => {
        this.#isRunning = false;
        const what = "free removed directories";
        this.#parts.onEvent({ kind: "backgroundFailed", what, message: messageOf(error) });
        this.#parts.world.timers.after(RETRY_MS, () => this.wake());
      },
    );
  }

  async #run(): Promise<void> {
    const { signal } = this.#leadership;
    while (!signal.aborted) {
      const command = { kind: "reclaim", inodesMax: DELETE_BATCH } as const;
      const { value } = await this.#parts.proposer.propose(SYSTEM, command);
      if (value.kind !== "reclaimed" || !value.hasMore) return;
    }
  }
}
