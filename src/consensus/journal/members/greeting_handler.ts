/**
 * Handles greetings and answers for a member. The gate judges them; this reports refusals, notes
 * masters that ask to join, and notices when this master was removed.
 * @module
 */
import type { JournalEvent } from "../api/journal_protocol.ts";
import type { Answer, Greeting, RefusalReason } from "../api/peer_transport.ts";
import type { MembershipGate } from "./membership_gate.ts";
import { IF_FOUNDED_ANEW } from "./quorum_watch.ts";

export type GreetingHandlerOptions = {
  readonly onEvent: (event: JournalEvent) => void;
  /** A master with a fresh journal asks to become a member. */
  readonly onJoiner: (joiner: Greeting) => void;
  /** A master with a fresh journal answered at a member's address. */
  readonly onOther: (peer: Greeting) => void;
  /** A member does not know this master yet, and names masters of the cluster. */
  readonly onUnknown: (addresses: readonly string[]) => void;
  /** A master was refused. */
  readonly onKeptOut: (peer: Greeting, reason: RefusalReason) => void;
  /** A member says that this master was removed. */
  readonly onRemoved: (explanation: string) => void;
};

/** Whether a peer with a fresh journal may become a member. */
function isJoiner({ standing, hasHistory, memberAsOf }: Greeting, { refusal }: Answer): boolean {
  const isFresh = standing === "joiner" && !hasHistory && memberAsOf === null;
  return isFresh && refusal?.reason === "notMember";
}

export class GreetingHandler {
  readonly #options: GreetingHandlerOptions;
  /**
   * The last reported problem, by address. Refused peers call again and again, but each problem is
   * reported once.
   */
  readonly #told = new Map<string, string>();

  constructor(options: GreetingHandlerOptions) {
    this.#options = options;
  }

  greeted(gate: MembershipGate, peer: Greeting): Answer {
    const answer = gate.answer(peer);
    this.#complain(peer, answer);
    if (isJoiner(peer, answer)) this.#options.onJoiner(peer);
    return answer;
  }

  /** @returns whether messages may pass */
  answered(gate: MembershipGate, peer: Greeting, { refusal }: Answer): boolean {
    const { address } = peer;
    if (refusal === null) {
      if (gate.accepts(peer)) {
        this.#told.delete(address);
        return true;
      }
      this.#complain(peer, gate.answer(peer));
      return false;
    }
    const { reason, explanation } = refusal;
    if (reason === "otherTarget" && isJoiner(peer, gate.answer(peer))) this.#options.onOther(peer);
    // The leader may have become a member after the list of this master was written.
    if (reason === "notMember" && peer.hasHistory) this.#options.onUnknown(peer.founders);
    // It is normal that new masters are refused until a leader takes them in, so that is not
    // reported.
    const isPassing = reason === "notMember" || reason === "otherTarget";
    if (!isPassing && this.#isNews(address, `refused ${reason}`))
      this.#options.onEvent({ kind: "refusedByPeer", address, reason, explanation });
    if (reason === "removed" && peer.groupId === gate.greeting(null).groupId)
      this.#options.onRemoved(explanation);
    return false;
  }

  #complain(peer: Greeting, { refusal }: Answer): void {
    const { address, incarnation, hasHistory } = peer;
    if (refusal !== null) this.#options.onKeptOut(peer, refusal.reason);
    if (refusal?.reason !== "wiped" || !this.#isNews(address, `wiped ${incarnation}`)) return;
    this.#options.onEvent({
      kind: "peerWiped",
      address,
      message: `The journal of ${address} is not the one that this master knows: it was wiped or replaced, and has forgotten its votes and what it acknowledged. It is kept out`,
      remedy: `${hasHistory ? IF_FOUNDED_ANEW : ""}Restore the journal folder of ${address}. If it is lost, move what is there away, run \`bin/rockpool journal format\` on that master, and start it while a quorum of the others is up: it joins them as a new member`,
    });
  }

  #isNews(address: string, complaint: string): boolean {
    if (this.#told.get(address) === complaint) return false;
    this.#told.set(address, complaint);
    return true;
  }
}
