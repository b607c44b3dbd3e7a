/**
 * Remembers the last {@link Ready}, so that the next one contains only changes. Checks that term
 * and commit index never decrease, and that a vote never changes within a term.
 * @module
 */
import { invariant } from "../../base/common/invariant.ts";
import type { HardState, MembershipAt, Ready, SoftState } from "./messages.ts";

type State = {
  readonly soft: SoftState;
  readonly hard: HardState;
  readonly membership: MembershipAt;
};
type News = Pick<Ready, "softState" | "hardState" | "membership"> & { readonly mustSync: boolean };

export class ReadyDelta {
  #told: State;

  constructor(told: State) {
    this.#told = told;
  }

  /** The differences from the last call. */
  take(now: State): News {
    const told = this.#told;
    this.#told = now;
    const isMembershipNew = now.membership !== told.membership;
    const { hard } = now;
    const isPromiseNew = hard.term !== told.hard.term || hard.vote !== told.hard.vote;
    const isHardNew = isPromiseNew || hard.commitIndex !== told.hard.commitIndex;
    if (isHardNew) checkHardState(told.hard, hard);
    return {
      softState: isSame(told.soft, now.soft) ? null : now.soft,
      hardState: isHardNew ? hard : null,
      membership: isMembershipNew ? now.membership : null,
      // A restarted node that forgot the commit of a removal would wait for the removed member.
      mustSync: isPromiseNew || (isHardNew && isMembershipNew),
    };
  }
}

function isSame(one: SoftState, other: SoftState): boolean {
  return one.role === other.role && one.term === other.term && one.leader === other.leader;
}

function checkHardState(before: HardState, now: HardState): void {
  invariant(now.term >= before.term, "the term never goes back");
  invariant(now.commitIndex >= before.commitIndex, "the commit index never goes back");
  invariant(
    now.term > before.term || before.vote === null || now.vote === before.vote,
    "a vote is never changed within a term",
  );
}

export function isEmpty(ready: Ready): boolean {
  return (
    ready.softState === null &&
    ready.hardState === null &&
    ready.applyThrough === null &&
    ready.membership === null &&
    ready.snapshotWanted === null &&
    ready.entries.length === 0 &&
    ready.messages.length === 0 &&
    ready.messagesAfterPersist.length === 0 &&
    ready.readStates.length === 0 &&
    ready.abortedReads.length === 0
  );
}
