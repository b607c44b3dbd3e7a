/**
 * Linearizable reads without a log entry (ReadIndex, thesis 6.4), for one leadership of one leader.
 *
 * A read gets the commit index at the time of its request. It is released when a quorum has
 * answered a heartbeat that was sent after it, which proves that no later leader had committed
 * anything before the request. A leader that has not yet committed an entry of its own term does
 * not know what is committed: reads wait for that first. Contexts increase, so one round of
 * heartbeats confirms all earlier reads. Without a quorum, the leadership ends after an election
 * timeout, and all reads are aborted.
 * @module
 */
import type { LogIndex } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { ReadState } from "./messages.ts";

export class ReadQueue {
  /** Reads requested before the first commit of the term. */
  #early: number[] = [];
  /** Reads with their index that wait for a quorum. */
  #asked: ReadState[] = [];
  #newestContext = 0;

  /** The context for heartbeats: that of the newest read that waits for a quorum, 0 for none. */
  get pendingContext(): number {
    return this.#asked.at(-1)?.context ?? 0;
  }

  /** @param commitIndex null when no entry of this term is committed yet */
  ask(context: number, commitIndex: LogIndex | null): void {
    invariant(context > this.#newestContext, "contexts of reads are positive and rise");
    this.#newestContext = context;
    if (commitIndex === null) this.#early.push(context);
    else this.#asked.push({ context, index: commitIndex });
  }

  /**
   * An entry of the term is committed, so early reads get an index.
   * @returns whether there were any, for which a quorum must now be asked
   */
  termCommitted(commitIndex: LogIndex): boolean {
    const early = this.#early;
    this.#early = [];
    for (const context of early) this.#asked.push({ context, index: commitIndex });
    return early.length > 0;
  }

  /** Releases the reads up to the context that a quorum has confirmed. */
  confirm(quorumContext: number): readonly ReadState[] {
    let count = 0;
    for (const { context } of this.#asked) {
      if (context > quorumContext) break;
      count += 1;
    }
    return count === 0 ? [] : this.#asked.splice(0, count);
  }

  /** Contexts of all reads that were not released. */
  abort(): readonly number[] {
    return [...this.#asked.map(({ context }) => context), ...this.#early];
  }
}
