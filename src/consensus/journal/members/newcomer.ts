/**
 * A master with a freshly formatted journal, until it is decided whether it founds a cluster or
 * joins one. It exchanges greetings with the configured masters and does nothing else. It reports
 * another fresh master that was formatted with another list of masters, since the two would wait
 * for each other for ever.
 * @module
 */

import type { Timer, Timers } from "../../../base/world/ports.ts";
import { NOBODY } from "../../raft/membership.ts";
import type { MembershipEvent } from "../api/journal_protocol.ts";
import type {
  CreateTransport,
  Greeting,
  PeerTransport,
  TransportEvent,
} from "../api/peer_transport.ts";
import { type Decision, Founding } from "./founding.ts";
import type { JournalIdentity, PeerPins } from "./journal_folder.ts";
import { MembershipGate } from "./membership_gate.ts";

/** Masters that are started together have found each other by then. */
const SOON_MS = 3000;
const TELL_EVERY_MS = 60_000;
/** Limits the memory that unknown masters can take. */
const TOLD_MAX = 64;

export type NewcomerOptions = {
  readonly identity: JournalIdentity;
  /** Addresses of all masters, including this one. */
  readonly addresses: readonly string[];
  readonly bindHost: string;
  readonly bindPort: number;
  readonly pins: PeerPins;
  readonly timers: Timers;
  readonly createTransport: CreateTransport;
  readonly onEvent: (event: TransportEvent | MembershipEvent) => void;
  /** Called once, in a later turn of the event loop. */
  readonly onDecision: (decision: Decision) => void;
};

export class Newcomer {
  readonly #founding: Founding;
  readonly #transport: PeerTransport;
  readonly #options: NewcomerOptions;
  #reminder: Timer | null = null;

  constructor(options: NewcomerOptions) {
    const { identity, addresses, pins, createTransport, onEvent } = options;
    const { address } = identity;
    const gate = new MembershipGate({
      identity,
      pins,
      founders: addresses,
      hasHistory: () => false,
      inForce: () => ({ index: 0, membership: NOBODY }),
    });
    const lists = new AddressLists(identity.groupId, addresses, onEvent);
    const founding = new Founding(gate.greeting(null), addresses);
    this.#founding = founding;
    this.#options = options;
    let isTold = false;
    const tell = () => {
      const { decision } = founding;
      if (decision === null || isTold) return;
      isTold = true;
      options.onDecision(decision);
    };
    this.#transport = createTransport(
      {
        address,
        bindHost: options.bindHost,
        bindPort: options.bindPort,
        seeds: addresses.filter((each) => each !== address),
        greeting: (to) => gate.greeting(to),
      },
      {
        onMessage: () => {}, // no message arrives: nobody is let in
        onPeerDied: () => {},
        onPauseEnded: () => {},
        isWelcome: () => false,
        onGreeting(peer) {
          const answer = gate.answer(peer);
          lists.compare(peer);
          founding.heard(peer, null);
          tell();
          return answer;
        },
        onAnswer(peer, answer) {
          // Notes the peer's incarnation, as for a call: a peer that counts now must not count
          // again with another journal.
          gate.answer(peer);
          lists.compare(peer);
          founding.heard(peer, answer.knownAs);
          tell();
          return false;
        },
        readCheckpoint: () => Promise.resolve(null),
        onEvent,
      },
    );
  }

  /** Known at once when this master is the only configured one. */
  get decision(): Decision | null {
    return this.#founding.decision;
  }

  /** @throws RockpoolError UNAVAILABLE when the port is taken */
  start(): Promise<void> {
    this.#reminder = this.#options.timers.after(SOON_MS, () => this.#remind());
    return this.#transport.start().catch((error: unknown) => {
      this.#reminder?.cancel();
      throw error;
    });
  }

  #remind(): void {
    if (this.#founding.decision !== null) return;
    const missing = this.#founding.missing.join();
    this.#options.onEvent({
      ...{ kind: "waitsForMasters", missing },
      message: `No new cluster is founded until ${missing} answers, which may have the files of an earlier one`,
      remedy:
        "Start that master. To begin without it, take it out of alluxio.master.embedded.journal.addresses, and format the others again",
    });
    this.#reminder = this.#options.timers.after(TELL_EVERY_MS, () => this.#remind());
  }

  close(): Promise<void> {
    this.#reminder?.cancel();
    return this.#transport.close();
  }
}

class AddressLists {
  readonly #groupId: bigint;
  readonly #addresses: readonly string[];
  readonly #onEvent: (event: MembershipEvent) => void;
  /** The reported lists, by address; each is reported once. */
  readonly #told = new Map<string, string>();

  constructor(
    groupId: bigint,
    addresses: readonly string[],
    onEvent: (event: MembershipEvent) => void,
  ) {
    this.#groupId = groupId;
    this.#addresses = addresses;
    this.#onEvent = onEvent;
  }

  compare({ address, standing, hasHistory, groupId, founders }: Greeting): void {
    // This master joins an existing cluster, whatever its own list says.
    if (hasHistory || standing === "joiner" || groupId === this.#groupId) return;
    const list = founders.join();
    if (this.#told.get(address) === list || this.#told.size >= TOLD_MAX) return;
    this.#told.set(address, list);
    const onlyHere = this.#addresses.filter((each) => !founders.includes(each));
    const onlyThere = founders.filter((each) => !this.#addresses.includes(each));
    const named = (only: readonly string[]) => (only.length === 0 ? "nothing more" : only.join());
    this.#onEvent({
      kind: "addressListsDiffer",
      address,
      onlyHere,
      onlyThere,
      message: `This master was formatted for the masters ${this.#addresses.join()}, and ${address} for ${list}: they do not found a cluster together. Only here: ${named(onlyHere)}; only there: ${named(onlyThere)}`,
      remedy:
        "Set alluxio.master.embedded.journal.addresses to the same list on every master, run `bin/rockpool journal format` on those that had another one (nothing is in their journals yet), and start them",
    });
  }
}
