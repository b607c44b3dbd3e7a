/**
 * The memberships in the log: the current one, and those of config entries that are not known to be
 * committed yet.
 *
 * A membership takes effect when its entry is known to be committed, not when it is appended (as in
 * thesis 4.1). This is safe for the following reason. Let A, B, C be consecutive memberships. C is
 * proposed only after B was committed by a majority of A, and every node with C in its log knows
 * that (the append with C has a commit index at or after B; after a restart the presence of C
 * proves it, see the constructor). So a candidate that still counts by A does not have C; but C,
 * once committed, is on a majority of B, which shares a member with every majority of A, and that
 * member does not vote for a log without C. So at any time, the memberships that elect leaders and
 * commit entries are at most one change apart, and their majorities share a member.
 *
 * In addition, a leader proposes a change only after an entry of its own term is committed, and
 * never while another change is pending. Otherwise uncommitted changes of two leaders might both
 * follow the same membership.
 *
 * Invariant: at most one config entry is not known to be committed.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import type { LogIndex } from "../../base/common/ids.ts";
import { InvariantError, invariant } from "../../base/common/invariant.ts";
import { decodeMembership } from "./membership.ts";
import type { Entry, Membership, MembershipAt } from "./messages.ts";

export class Memberships {
  #inForce: MembershipAt;
  /** Memberships of config entries after the commit index, in order. */
  #later: MembershipAt[];

  /** @param known the result of `RaftStorage.memberships()` */
  constructor(known: readonly MembershipAt[]) {
    const [first, ...later] = known;
    invariant(first !== undefined, "the storage knows the membership where its log begins");
    this.#inForce = first;
    this.#later = later;
    invariant(
      known.every(({ index }, at) => at === 0 || index > (known[at - 1]?.index ?? 0)),
      "memberships come in the order of their entries",
    );
  }

  /**
   * A lower bound of the commit index, independent of the one on disk: every config entry except
   * the last is committed, since the next one is proposed only after that.
   */
  get provenCommitIndex(): LogIndex {
    return this.#later.at(-2)?.index ?? 0;
  }

  get inForce(): MembershipAt {
    return this.#inForce;
  }

  /** Whether a change is proposed and not known to be committed. */
  get isPending(): boolean {
    return this.#later.length > 0;
  }

  appended(entry: Entry): void {
    this.#later.push({ index: entry.index, membership: readMembership(entry) });
  }

  truncatedFrom(index: LogIndex): void {
    while ((this.#later.at(-1)?.index ?? 0) >= index) this.#later.pop();
  }

  committed(commitIndex: LogIndex): void {
    for (let [next] = this.#later; next && next.index <= commitIndex; [next] = this.#later) {
      this.#inForce = next;
      this.#later.shift();
    }
  }

  /** Must be called after an append and the commit index that came with it were processed. */
  check(): void {
    invariant(
      this.#later.length <= 1,
      "a membership is proposed after the one before is committed",
    );
  }
}

/** Entries from leaders and disks have checksums, so an invalid membership is a bug. */
function readMembership(entry: Entry): Membership {
  try {
    return decodeMembership(entry.payload);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw new InvariantError(
      `Invariant broken: a config entry holds a membership: ${error.message}`,
    );
  }
}
