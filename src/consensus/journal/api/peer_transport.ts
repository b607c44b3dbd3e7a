/**
 * The journal's network port: TCP in the product (raft_transport.ts), a virtual network in the
 * simulator.
 *
 * A master keeps one connection to each address that it sends to: those of the members, those of
 * its newer members, and those of its seeds while it knows no member. First both sides exchange
 * greetings, and both must agree that messages may pass. The transport carries the greetings;
 * membership_gate.ts judges them.
 *
 * A **newer member** called and was let in, though no membership known here names it: it knows a
 * newer membership. This master dials it under the id that it gave, instead of the member that the
 * current membership names at its address. Otherwise a leader that joined while this master was
 * away would never get an answer. It stays until a new membership comes under which the gate
 * refuses it, or until another master is let in from its address. Older memberships that arrive
 * meanwhile, entry by entry, do not end it.
 *
 * A caller that meets an unexpected id at an address does not learn that id from the answer. The
 * other side calls by itself if it knows more.
 *
 * Messages may be lost, and never arrive twice or out of order within one connection; a connection
 * may be replaced at any time. Callbacks come in turns of their own, never from within a call.
 * @module
 */
import type { LogIndex, MemberId } from "../../../base/common/ids.ts";
import type { Membership, Message, Position } from "../../raft/messages.ts";

/** Identity of a master, sent when a connection begins. */
export type Greeting = {
  /**
   * undecided: freshly formatted; it does not know yet whether it founds a cluster or joins one.
   */
  readonly standing: "undecided" | "founder" | "joiner";
  /** While undecided: the id that it would have as a founder. */
  readonly id: MemberId;
  readonly address: string;
  /** Random, new with each format. */
  readonly incarnation: bigint;
  /** Hash of `founders`. */
  readonly groupId: bigint;
  /** True when its journal has held a term, a vote, an entry or a checkpoint. */
  readonly hasHistory: boolean;
  /**
   * Index of the newest config entry in force that it knows and that names it; 0 for the founders'
   * membership. Null when none names it, so it cannot have been removed either. A joiner that has
   * not read that far in the log relies on what a member told it.
   */
  readonly memberAsOf: LogIndex | null;
  /**
   * Index of the config entry in force here, if it names the receiver of this greeting. The
   * transport drops it when another master answers.
   */
  readonly namesAsOf: LogIndex | null;
  /** The founders' addresses; while undecided: the configured ones. Empty for a joiner. */
  readonly founders: readonly string[];
};

/**
 * Reasons to refuse a connection.
 * - protocolVersion: the other side speaks another version.
 * - otherGroup: it belongs to another cluster.
 * - otherTarget: this is not the master that it called.
 * - notMember: it is no member. If its journal is fresh, the leader lets it join.
 * - removed: it was a member and is none any more.
 * - wiped: the member of that name was known with another journal.
 */
export const REFUSAL_REASONS = [
  "protocolVersion",
  "otherGroup",
  "otherTarget",
  "notMember",
  "removed",
  "wiped",
] as const;
export type RefusalReason = (typeof REFUSAL_REASONS)[number];

/** The answer to a greeting. */
export type Answer = {
  /** Null: messages may pass. */
  readonly refusal: { readonly reason: RefusalReason; readonly explanation: string } | null;
  /**
   * How this master knows the other one. same: under this incarnation, since before its own journal
   * was made (both took part in the founding). other: under another incarnation. nobody: not at
   * all.
   */
  readonly knownAs: "same" | "other" | "nobody";
};

/** A part of a peer's checkpoint file. */
export type CheckpointChunk = {
  /** Position of the checkpoint that was asked for. */
  readonly position: Position;
  readonly totalBytes: number;
  readonly offsetBytes: number;
  /** Already checked against its CRC. Empty at the end of the file. */
  readonly bytes: Uint8Array;
};

export type TransportEvent =
  | { readonly kind: "peerConnected"; readonly address: string }
  | { readonly kind: "peerDisconnected"; readonly address: string; readonly reason: string }
  | { readonly kind: "peerDied"; readonly address: string }
  /** A connection was closed because of invalid data. `count` counts these connections. */
  | {
      readonly kind: "badConnection";
      readonly remote: string;
      readonly reason: string;
      readonly count: number;
    };

export type TransportOptions = {
  /** host:port of this master, as the others dial it. */
  readonly address: string;
  /** Where to listen. */
  readonly bindHost: string;
  readonly bindPort: number;
  /** Other masters, dialled while the membership is empty. */
  readonly seeds: readonly string[];
  /** Makes the greeting for each new connection. @param to null: any master at that address */
  readonly greeting: (to: MemberId | null) => Greeting;
};

export type PeerHandlers = {
  readonly onMessage: (message: Message) => void;
  /** The connection closed and a redial was refused: the peer's process is gone. */
  readonly onPeerDied: (peer: MemberId) => void;
  /**
   * A peer goes on sending on a connection that was silent for a second or more. So its process
   * lives, and it had stood still, or this one.
   */
  readonly onPauseEnded: (silenceMs: number) => void;
  /** Another master calls. If it is welcome, this one dials it too, unless connected. */
  readonly onGreeting: (greeting: Greeting) => Answer;
  /**
   * Whether a master with this greeting would still be let in. Asked when the membership has
   * changed.
   */
  readonly isWelcome: (greeting: Greeting) => boolean;
  /**
   * A master that was called answers. A refused call is repeated after a while, as long as this
   * master wants the connection.
   * @returns whether this side lets messages pass; only asked when the other side did not refuse
   */
  readonly onAnswer: (greeting: Greeting, answer: Answer) => boolean;
  /** @returns null when there is no such checkpoint here (any more) */
  readonly readCheckpoint: (
    position: Position,
    offsetBytes: number,
    lengthBytes: number,
  ) => Promise<{ readonly totalBytes: number; readonly bytes: Uint8Array } | null>;
  readonly onEvent: (event: TransportEvent) => void;
};

export interface PeerTransport {
  /** Starts to listen and to dial. @throws RockpoolError UNAVAILABLE when the port is taken */
  start(): Promise<void>;
  /**
   * Dials the members of this membership from now on. Closes other connections, except those to
   * newer members that are still welcome.
   */
  setMembership(membership: Membership): void;
  /** Dials these addresses, too, as long as it knows no members. */
  addSeeds(addresses: readonly string[]): void;
  /** Sends to `message.to`, or drops the message when there is no connection. */
  send(message: Message): void;
  /** True while messages can be sent to a member. */
  isConnected(peer: MemberId): boolean;
  /** Milliseconds since the last data from a member; Infinity for never. */
  silenceMs(peer: MemberId): number;
  /**
   * Reads part of a peer's checkpoint, on a connection of its own, so that bulk data never delays a
   * heartbeat.
   * @throws RockpoolError NOT_FOUND when the peer has no checkpoint of that position; UNAVAILABLE
   * when it can't be reached
   */
  fetchCheckpoint(
    peer: MemberId,
    position: Position,
    offsetBytes: number,
    lengthBytes: number,
  ): Promise<CheckpointChunk>;
  close(): Promise<void>;
}

/** Creates the transport of a journal. */
export type CreateTransport = (options: TransportOptions, handlers: PeerHandlers) => PeerTransport;
