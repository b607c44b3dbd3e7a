/**
 * Sends entries that follow one another closely only to the nearest quorum at once. The other
 * voters get them together with the next heartbeat, so they wake and sync once for many commits.
 *
 * The first entry after each heartbeat goes to all, as a race (nearest_voters.ts). An entry that is
 * not committed after a whole tick goes to all, too, so a voter that stalls costs two ticks.
 *
 * Pure. It only delays messages: the rule by which an entry is committed stays the same.
 * @module
 */
import type { LogIndex, MemberId } from "../../base/common/ids.ts";
import { NearestVoters } from "./nearest_voters.ts";
import type { Progress } from "./progress.ts";

type Log = { readonly lastIndex: LogIndex; readonly commitIndex: LogIndex };

export class ThriftyAppends {
  readonly #race: NearestVoters;
  /** Those that get the entries of this round; null: all peers. */
  #nearest: readonly MemberId[] | null = null;
  /** The log's last index at the latest race, round and tick. */
  #racedIndex: LogIndex = 0;
  #roundIndex: LogIndex = 0;
  #tickIndex: LogIndex = 0;

  constructor(heartbeatTicks: number) {
    this.#race = new NearestVoters(heartbeatTicks);
  }

  /** @param neededCount how many voters make a quorum with the leader */
  beginRound({ lastIndex }: Log, neededCount: number, tick: number): void {
    this.#nearest = this.#race.choose(tick);
    if (this.#nearest === null && lastIndex > this.#roundIndex) {
      this.#racedIndex = lastIndex;
      this.#race.race(lastIndex, neededCount, tick);
    }
    this.#roundIndex = lastIndex;
  }

  /** Whether a voter sits this round out. One that is catching up never does. */
  defers({ id, isReplicating, nextIndex }: Progress): boolean {
    return this.#nearest?.includes(id) === false && isReplicating && nextIndex > this.#racedIndex;
  }

  accepted(voter: MemberId, matchIndex: LogIndex): void {
    this.#race.answered(voter, matchIndex);
  }

  /** Ticks until a commit that depends on the nearest voters alone is late. */
  ticksToLate({ lastIndex, commitIndex }: Log): number {
    if (this.#nearest === null || commitIndex >= lastIndex) return Number.POSITIVE_INFINITY;
    return commitIndex < this.#tickIndex ? 1 : 2;
  }

  tick({ lastIndex, commitIndex }: Log): void {
    if (commitIndex < this.#tickIndex) this.forget();
    this.#tickIndex = lastIndex;
  }

  /** The next round goes to all peers. */
  forget(): void {
    this.#race.forget();
  }
}
