/**
 * A leader's changes of the membership: it adds masters that ask to join, makes learners voters
 * once they have caught up, and removes members that an operator names. Pure. Each tick takes one
 * step and starts from the membership in force, so a new leader goes on where the old one stopped.
 *
 * If a master with a fresh journal has the address of a member, that member's disk is gone, and the
 * member is removed first. But the fresh master's greeting may be old, and the member may have come
 * after it. So the leader also calls the member, and removes it only if the fresh master answers.
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { MemberId } from "../../../base/common/ids.ts";
import type { Membership, MembershipChange, Raft, RaftStatus } from "../../raft/messages.ts";
import type { MemberStatus, MembershipEvent } from "../api/journal_protocol.ts";
import type { Greeting } from "../api/peer_transport.ts";

/**
 * A joiner that has been silent for this long is forgotten. It sends greetings some times a second.
 */
const JOINER_SEEN_MS = 3000;
/**
 * A learner that lacks at most this many entries becomes a voter. It gets the rest within moments.
 */
const CAUGHT_UP_ENTRIES = 1000;
/** Limits the memory that unknown masters can take. */
const JOINERS_MAX = 64;

type Joiner = {
  readonly id: MemberId;
  readonly address: string;
  readonly seenMs: number;
  /** When it last answered a call to the member at its address. */
  answeredMs: number;
};

type Removal = {
  readonly address: string;
  readonly answer: (error: RockpoolError | null) => void;
  /** Null until the removal is proposed. */
  id: MemberId | null;
};

/** Whether other machines take the address for their own. */
const isOfOneMachine = (address: string) => /^(localhost|127\.|\[::1\])/i.test(address);

/** @throws RockpoolError when no master with this address can join these members */
export function checkNewcomer(members: readonly MemberStatus[], address: string): void {
  const before = members.find((member) => member.address === address);
  if (before?.standing === "voter" && before.isAvailable)
    throw new RockpoolError(
      "ALREADY_EXISTS",
      `${address} is a member of the journal already`,
      "`bin/rockpool fsadmin journal quorum info` lists the members",
    );
  const hidden = members.find((member) => isOfOneMachine(member.address));
  if (hidden !== undefined && !isOfOneMachine(address))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${address} cannot join: the member ${hidden.address} is reached under this name on its own machine only`,
      'docs/runbook/members.md, "One master becomes three", has the steps',
    );
}

export class MemberSteps {
  readonly #onEvent: (event: MembershipEvent) => void;
  readonly #joiners = new Map<string, Joiner>();
  #removals: Removal[] = [];

  constructor(onEvent: (event: MembershipEvent) => void) {
    this.#onEvent = onEvent;
  }

  /** A master with a fresh journal sent a greeting. */
  joinerSeen({ id, address }: Greeting, nowMs: number): void {
    if (!this.#joiners.has(address) && this.#joiners.size >= JOINERS_MAX) return;
    const known = this.#joiners.get(address);
    const answeredMs = known?.id === id ? known.answeredMs : Number.NEGATIVE_INFINITY;
    this.#joiners.set(address, { id, address, seenMs: nowMs, answeredMs });
  }

  /**
   * A master with a fresh journal answered a call to a member. It may know no address of this
   * master, which became a member after that list was written.
   */
  answeredInstead(peer: Greeting, nowMs: number): void {
    this.joinerSeen(peer, nowMs);
    const joiner = this.#joiners.get(peer.address);
    if (joiner !== undefined) joiner.answeredMs = nowMs;
  }

  /** @param answer called with null once the removal is committed */
  remove(address: string, answer: (error: RockpoolError | null) => void): void {
    this.#removals.push({ address, answer, id: null });
  }

  /**
   * This master is not the leader any more. The next leader may still commit the proposed removals.
   */
  leadershipEnded(error: () => RockpoolError): void {
    const removals = this.#removals;
    this.#removals = [];
    for (const { answer } of removals) answer(error());
  }

  /** Another membership is in force. */
  changed({ addresses }: Membership): void {
    const done = this.#removals.filter(({ id }) => id !== null && !addresses.has(id));
    this.#removals = this.#removals.filter((removal) => !done.includes(removal));
    for (const { answer } of done) answer(null);
  }

  /** Called on the leader. @param isAvailable whether a member was heard from recently */
  tick(raft: Raft, nowMs: number, isAvailable: (id: MemberId) => boolean): void {
    for (const [address, { seenMs }] of this.#joiners)
      if (nowMs - seenMs > JOINER_SEEN_MS) this.#joiners.delete(address);
    const { membership } = raft.status();
    // The usual case: there is nothing to do.
    const isQuiet = this.#joiners.size === 0 && this.#removals.length === 0;
    if (isQuiet && membership.learners.length === 0) return;
    this.#removeNext(raft, isAvailable);
    this.#takeInNext(raft, nowMs, isAvailable);
    this.#promoteNext(raft);
  }

  #propose(raft: Raft, change: MembershipChange): boolean {
    return raft.proposeMembership(change).kind === "accepted";
  }

  #removeNext(raft: Raft, isAvailable: (id: MemberId) => boolean): void {
    const { membership } = raft.status();
    for (const removal of this.#removals) {
      if (removal.id !== null) continue;
      const problem = removalProblem(membership, removal.address, isAvailable);
      if (problem instanceof RockpoolError) {
        this.#removals = this.#removals.filter((each) => each !== removal);
        removal.answer(problem);
      } else if (this.#propose(raft, { kind: "remove", id: problem })) removal.id = problem;
    }
  }

  #takeInNext(raft: Raft, nowMs: number, isAvailable: (id: MemberId) => boolean): void {
    const { membership } = raft.status();
    const isHidden = [...membership.addresses.values()].some(isOfOneMachine);
    for (const { id, address, answeredMs } of this.#joiners.values()) {
      // On another machine it would take that member's name for itself, and never answer it.
      if (isHidden && !isOfOneMachine(address)) continue;
      // Forgotten once it is a member. Otherwise its old greeting would add it again right after a
      // removal.
      if (membership.addresses.has(id)) {
        this.#joiners.delete(address);
        continue;
      }
      const old = [...membership.addresses].find(([, each]) => each === address)?.[0];
      // An address has one master. If the member there is heard from, the joiner is gone.
      if (old !== undefined && isAvailable(old)) this.#joiners.delete(address);
      else if (old === undefined) {
        if (this.#propose(raft, { kind: "addLearner", id, address }))
          this.#onEvent({ kind: "joining", address, step: "addLearner" });
      } else if (nowMs - answeredMs > JOINER_SEEN_MS) continue;
      else if (this.#propose(raft, { kind: "remove", id: old }))
        this.#onEvent({ kind: "joining", address, step: "removeOld" });
    }
  }

  #promoteNext(raft: Raft): void {
    const { membership, progress, lastIndex }: RaftStatus = raft.status();
    for (const id of membership.learners) {
      const known = progress.find((peer) => peer.id === id);
      const isCaughtUp =
        known?.isActive === true &&
        known.matchIndex > 0 &&
        known.matchIndex + CAUGHT_UP_ENTRIES >= lastIndex;
      const address = membership.addresses.get(id) ?? "";
      if (isCaughtUp && this.#propose(raft, { kind: "addVoter", id, address }))
        this.#onEvent({ kind: "joining", address, step: "addVoter" });
    }
  }
}

/** @returns the id of the member to remove, or the reason why it cannot be removed */
function removalProblem(
  { voters, addresses }: Membership,
  address: string,
  isAvailable: (id: MemberId) => boolean,
): MemberId | RockpoolError {
  const id = [...addresses].find(([, each]) => each === address)?.[0];
  if (id === undefined)
    return new RockpoolError(
      "NOT_FOUND",
      `No member of the journal has the address ${address}`,
      "`bin/rockpool fsadmin journal quorum info` lists the members",
    );
  if (!voters.includes(id)) return id;
  const left = voters.filter((each) => each !== id);
  const available = left.filter(isAvailable);
  if (available.length >= Math.floor(left.length / 2) + 1) return id;
  return new RockpoolError(
    "FAILED_PRECONDITION",
    left.length === 0
      ? `${address} is the only member that votes: it can't be removed`
      : `Without ${address} the journal would stand still: of the ${left.length} others only ${available.length} are up`,
    left.length === 0
      ? "Add another master first"
      : `Start the others first: ${left.map((each) => addresses.get(each) ?? "").join(", ")}`,
  );
}
