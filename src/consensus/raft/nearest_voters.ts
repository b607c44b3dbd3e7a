/**
 * Chooses whom a leader asks whether it still leads, when reads follow one another closely.
 * thrifty_appends.ts does the same for entries, with their index as the context.
 *
 * A round that asks all peers is a race: the voters that answer first and make a quorum with the
 * leader are the nearest. Until the next race they alone are asked, which spares the leader and the
 * other peers a message each. Races are a heartbeat apart, so that rare reads ask all peers, and a
 * voter that hangs holds up reads until the next heartbeat at most.
 *
 * Pure. It only saves messages: who is asked does not change which answers release a read.
 * @module
 */
import type { MemberId } from "../../base/common/ids.ts";

export class NearestVoters {
  readonly #raceTicks: number;
  /** Those that have answered in the last race, up to `#neededCount`. */
  #winners: MemberId[] = [];
  /** Number of voters that make a quorum with the leader; 0: nobody is known to be near. */
  #neededCount = 0;
  /** Answers to this read and later ones belong to the last race. */
  #context = 0;
  #racedTick = Number.NEGATIVE_INFINITY;

  /** @param raceTicks time between two races */
  constructor(raceTicks: number) {
    this.#raceTicks = raceTicks;
  }

  /** Whom to ask now; null: all peers. */
  choose(tick: number): readonly MemberId[] | null {
    const isKnown = this.#neededCount > 0 && this.#winners.length === this.#neededCount;
    return isKnown && tick - this.#racedTick < this.#raceTicks ? this.#winners : null;
  }

  /**
   * All peers are asked about a read.
   * @param neededCount how many voters make a quorum with the leader
   */
  race(context: number, neededCount: number, tick: number): void {
    this.#winners = [];
    this.#neededCount = neededCount;
    this.#context = context;
    this.#racedTick = tick;
  }

  answered(voter: MemberId, context: number): void {
    if (context < this.#context || this.#winners.length >= this.#neededCount) return;
    if (!this.#winners.includes(voter)) this.#winners.push(voter);
  }

  /** The next reads ask all peers. */
  forget(): void {
    this.#neededCount = 0;
  }
}
