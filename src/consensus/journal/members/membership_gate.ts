/**
 * Decides which masters may exchange messages with this one, from the greetings at the begin of
 * each connection. Pure.
 *
 * The memberships in the log form one sequence, and each master knows a first part of it. So:
 * - A peer that is named by a newer membership than ours knows more than this master: it is let in.
 * - A peer that is named by a membership as old as ours or older, but not by ours, was removed
 *   since. It is told so.
 * - A peer that knows no membership naming it cannot have been removed. It is let in if our
 *   membership names it (it is new and lags behind). It is also let in if we know no members and
 *   its journal has history (it is the leader that adds us). Otherwise it is no member; if its
 *   journal is fresh, the leader adds it.
 * - A joiner becomes a member long before it reads that in the log, and may be removed in between.
 *   So the first member that lets it in says which membership names it, and the joiner stores that
 *   before any message passes. From then on it presents at least that membership, and so learns of
 *   its removal.
 *
 * A founder's id is made from its address only, so a founder is also checked by its incarnation.
 * @module
 */
import type { LogIndex, MemberId } from "../../../base/common/ids.ts";
import type { Membership } from "../../raft/messages.ts";
import type { Answer, Greeting, RefusalReason } from "../api/peer_transport.ts";
import { isNoSpace } from "../log/wal_failure.ts";
import type { JournalIdentity, PeerPins } from "./journal_folder.ts";

/** The membership in force, and the index of the config entry that brought it. */
export type InForce = { readonly index: LogIndex; readonly membership: Membership };

export type GateOptions = {
  readonly identity: JournalIdentity;
  readonly pins: Pick<PeerPins, "acquaintance" | "keep" | "takenInAsOf" | "noteTakenIn">;
  /** The addresses from which the group's id is made; empty when unknown. */
  readonly founders: readonly string[];
  readonly hasHistory: () => boolean;
  readonly inForce: () => InForce;
};

type Refusal = NonNullable<Answer["refusal"]>;

export class MembershipGate {
  readonly #options: GateOptions;

  constructor(options: GateOptions) {
    this.#options = options;
  }

  /** @param to the receiver; null: any master at the address */
  greeting(to: MemberId | null): Greeting {
    const { identity, founders, hasHistory, inForce } = this.#options;
    const { standing, memberId, address, incarnation, groupId } = identity;
    const { index, membership } = inForce();
    return {
      standing,
      id: memberId,
      address,
      incarnation,
      groupId,
      hasHistory: hasHistory(),
      memberAsOf: this.#memberAsOf(),
      namesAsOf: to !== null && membership.addresses.has(to) ? index : null,
      founders,
    };
  }

  #memberAsOf(): LogIndex | null {
    const { identity, inForce, pins } = this.#options;
    if (identity.standing === "undecided") return null;
    const { index, membership } = inForce();
    if (membership.addresses.has(identity.memberId)) return index;
    return identity.standing === "joiner" ? pins.takenInAsOf : null;
  }

  /** Answers a master that calls. */
  answer(peer: Greeting): Answer {
    const { identity, pins, hasHistory } = this.#options;
    const isFresh = !hasHistory();
    // While this journal has no history, nobody has voted with it, so masters that are here now may
    // take part in the founding. A joiner came after the founding, and must not confirm a founder
    // whose disk was wiped since.
    const isFounding = isFresh && identity.standing !== "joiner";
    if (isFounding && peer.standing !== "joiner" && !peer.hasHistory)
      this.#keep(peer, identity.standing === "undecided");
    const knownAs = pins.acquaintance(peer.address, peer.incarnation);
    return { refusal: this.#refusal(peer), knownAs };
  }

  /** Whether messages may pass. Asked when the called master has not refused. */
  accepts(peer: Greeting): boolean {
    return this.#refusal(peer) === null;
  }

  #refusal(peer: Greeting): Refusal | null {
    const { identity } = this.#options;
    const self = identity.address;
    if (identity.standing === "undecided")
      return refusal("notMember", `${self} does not know yet whether it is a member itself`);
    if (peer.standing === "undecided")
      return refusal("notMember", `${peer.address} has a freshly formatted journal`);
    if (peer.groupId !== identity.groupId)
      return refusal(
        "otherGroup",
        `${self} belongs to another cluster${founderList(this.#options.founders)} than ${peer.address}${founderList(peer.founders)}`,
      );
    return (
      this.#foundedAnewRefusal(peer) ??
      this.#strangerRefusal(peer) ??
      this.#unnotedRefusal(peer) ??
      this.#takenInRefusal(peer.namesAsOf)
    );
  }

  /**
   * A founder of another incarnation belongs to a cluster that was founded anew. Whom this log
   * removed says nothing about it.
   */
  #foundedAnewRefusal(peer: Greeting): Refusal | null {
    const { pins, identity } = this.#options;
    const isOther =
      peer.standing === "founder" && pins.acquaintance(peer.address, peer.incarnation) === "other";
    if (!isOther) return null;
    return refusal(
      "wiped",
      `${identity.address} knew ${peer.address} with another journal, and keeps this one out`,
    );
  }

  #strangerRefusal(peer: Greeting): Refusal | null {
    const { index, membership } = this.#options.inForce();
    if (membership.addresses.has(peer.id)) return null;
    const self = this.#options.identity.address;
    if (peer.memberAsOf === null) {
      const isTakenIn = membership.addresses.size === 0 && peer.hasHistory;
      return isTakenIn ? null : refusal("notMember", `${peer.address} is no member yet`);
    }
    if (membership.addresses.size === 0 || peer.memberAsOf > index) return null;
    return refusal(
      "removed",
      `${peer.address} was a member and is none any more, as ${self} knows from entry ${index}`,
    );
  }

  /** @returns false when the disk is full, so that the incarnation could not be noted */
  #keep({ address, incarnation }: Greeting, mayReplace: boolean): boolean {
    return this.#hasSpaceTo((pins) => pins.keep(address, incarnation, mayReplace));
  }

  #hasSpaceTo(act: (pins: GateOptions["pins"]) => void): boolean {
    try {
      act(this.#options.pins);
      return true;
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      return false;
    }
  }

  /** Notes the incarnation of a founder at first sight. */
  #unnotedRefusal(peer: Greeting): Refusal | null {
    if (peer.standing !== "founder") return null;
    const { identity } = this.#options;
    if (!this.#keep(peer, false))
      return refusal("notMember", `${identity.address} has no room to note who ${peer.address} is`);
    return null;
  }

  /**
   * Stores the membership that names this joiner, as the first member that it lets in says.
   * @returns a refusal when the disk has no space for that
   */
  #takenInRefusal(namesAsOf: LogIndex | null): Refusal | null {
    const { identity } = this.#options;
    if (namesAsOf === null || identity.standing !== "joiner" || this.#memberAsOf() !== null)
      return null;
    if (this.#hasSpaceTo((pins) => pins.noteTakenIn(namesAsOf))) return null;
    return refusal("notMember", `${identity.address} has no room to note that it is a member`);
  }
}

function founderList(founders: readonly string[]): string {
  return founders.length === 0 ? "" : ` (founded by ${founders.join(", ")})`;
}

function refusal(reason: RefusalReason, explanation: string): Refusal {
  return { reason, explanation };
}
