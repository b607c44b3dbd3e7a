/**
 * Types of the Raft core: entries, persistent state, messages, and requests to its shell.
 *
 * The core is a pure state machine: it takes messages and ticks, and returns a {@link Ready}.
 * Sources: Ongaro's thesis (sections named beside each message); the separation of what may leave
 * at once from what must wait for the disk follows 10.2.1 (writing to the leader's disk in
 * parallel).
 * @module
 */
import type { LogIndex, MemberId, Term } from "../../base/common/ids.ts";

export type Entry = {
  readonly index: LogIndex;
  readonly term: Term;
  /**
   * noop: the first entry of a leader's term. config: a membership. command: the user's bytes.
   * commands: several commands in one payload, whose layout only the shell knows.
   */
  readonly kind: "noop" | "command" | "config" | "commands";
  readonly payload: Uint8Array;
};

/** State that must be durable before any message that depends on it is sent. */
export type HardState = {
  readonly term: Term;
  readonly vote: MemberId | null;
  readonly commitIndex: LogIndex;
};

/** Voters count for elections and commits; learners only receive. */
export type Membership = {
  readonly voters: readonly MemberId[];
  readonly learners: readonly MemberId[];
  /** host:port of each member. The core does not interpret it. */
  readonly addresses: ReadonlyMap<MemberId, string>;
};

/**
 * A membership, and the index of its config entry, whose payload is the whole membership (see
 * membership.ts).
 */
export type MembershipAt = { readonly index: LogIndex; readonly membership: Membership };

/**
 * A single-server change (thesis 4.1), so that quorums of consecutive memberships overlap.
 * `addVoter` adds a voter, or promotes a learner; `addLearner` adds a learner.
 */
export type MembershipChange =
  | {
      readonly kind: "addLearner" | "addVoter";
      readonly id: MemberId;
      readonly address: string;
    }
  | { readonly kind: "remove"; readonly id: MemberId };

export type Position = { readonly index: LogIndex; readonly term: Term };

/** Identifies a snapshot of the state machine, which includes all entries through `index`. */
export type Snapshot = Position & { readonly membership: Membership };

type Envelope = { readonly from: MemberId; readonly to: MemberId; readonly term: Term };

export type Message = Envelope &
  (
    | {
        /**
         * 3.4; pre-vote 9.6: `term` is the term that the candidate would have, and changes no
         * node's term.
         */
        readonly kind: "requestVote" | "requestPreVote";
        readonly lastLogIndex: LogIndex;
        readonly lastLogTerm: Term;
        /**
         * True when a leader asked for this election (transfer); then voters ignore that they still
         * hear from it.
         */
        readonly isTransfer: boolean;
      }
    | {
        readonly kind: "voteResponse" | "preVoteResponse";
        readonly isGranted: boolean;
        /**
         * The last position that the voter knows to be committed. Otherwise there could be a
         * deadlock: a candidate has the entry of a removal without knowing that it is committed,
         * and the nodes that know can neither vote for it nor campaign.
         */
        readonly committed: Position;
      }
    | {
        /** 3.5. Without entries, it probes whether the position matches. */
        readonly kind: "appendEntries";
        readonly prevLogIndex: LogIndex;
        readonly prevLogTerm: Term;
        readonly entries: readonly Entry[];
        readonly leaderCommit: LogIndex;
      }
    | { readonly kind: "appendAccepted"; readonly matchIndex: LogIndex }
    | {
        /**
         * The follower does not have `rejectedIndex`; the hint is the last position that may match.
         */
        readonly kind: "appendRejected";
        readonly rejectedIndex: LogIndex;
        readonly hintIndex: LogIndex;
        readonly hintTerm: Term;
        /**
         * The follower has lost entries that it had acknowledged (see {@link
         * RaftStorage.promised}), so the leader must forget its match index.
         */
        readonly isRepairing: boolean;
      }
    /**
     * 5.1: the follower needs entries that the leader has trimmed. The shells transfer the data.
     */
    | { readonly kind: "snapshot"; readonly snapshot: Snapshot }
    | {
        /** Prevents elections, distributes the commit index, and confirms reads (6.4). */
        readonly kind: "heartbeat";
        readonly commitIndex: LogIndex;
        /** Context of the newest read that waits for confirmation in this term; 0 for none. */
        readonly readContext: number;
      }
    | { readonly kind: "heartbeatResponse"; readonly readContext: number }
    /** 3.10: tells the target of a transfer to campaign at once. */
    | { readonly kind: "timeoutNow" }
  );

/** Whether the term is only the one that a candidate would have; it changes no node's term. */
export function isHypothetical(message: Message): boolean {
  const { kind } = message;
  return kind === "requestPreVote" || (kind === "preVoteResponse" && message.isGranted);
}

export type SoftState = {
  readonly role: "leader" | "candidate" | "preCandidate" | "follower";
  readonly term: Term;
  readonly leader: MemberId | null;
};

/** A read may be served once `index` is applied; `context` is the argument of `readIndex`. */
export type ReadState = { readonly context: number; readonly index: LogIndex };

/**
 * Requests to the shell. It must persist batches in the order in which it takes them, but may take
 * the next one before the previous is durable.
 */
export type Ready = {
  /** The new state; null when unchanged. */
  readonly softState: SoftState | null;
  /** The new state, to be persisted before `messagesAfterPersist`; null when unchanged. */
  readonly hardState: HardState | null;
  /**
   * Whether this batch must be fsynced to count as durable. False when it holds no entries, no
   * membership, and at most a higher `commitIndex`, which may be lost, since a restarted node
   * learns it again. Such a batch is durable as soon as all earlier ones are.
   */
  readonly mustSync: boolean;
  /**
   * Entries to append, after removing all existing ones from `entries[0].index` on. Persist them
   * before `messagesAfterPersist`, and call `persisted` once for each batch with entries.
   */
  readonly entries: readonly Entry[];
  /** Messages that may be sent at once, since they do not depend on this node's disk. */
  readonly messages: readonly Message[];
  /**
   * Votes, requests for votes (which imply the candidate's vote for itself) and acknowledgements.
   * Send them only when this batch and all earlier ones are durable.
   */
  readonly messagesAfterPersist: readonly Message[];
  /**
   * The last entry that is committed and durable here, or null when unchanged. Apply all entries
   * through it in order, each once, starting after `appliedIndex`. This is an index because the
   * entries are in the storage, and after a restart there may be gigabytes of them. It is null
   * between a request for a snapshot and its installation or failure.
   */
  readonly applyThrough: LogIndex | null;
  /**
   * The new current membership, after a config entry was committed or a snapshot installed; null
   * when unchanged (at the start, `status` has it). This batch contains the commit index that
   * proves it, and must be synced before a removed member is told.
   */
  readonly membership: MembershipAt | null;
  /**
   * A snapshot to install, or null. The shell must fetch it, or a newer one, from `from` or any
   * other member. It then persists all earlier batches, checks and installs the snapshot, makes the
   * storage begin after it with no entries, and calls `snapshotInstalled`; or on an error,
   * `snapshotFailed`. There is only one at a time; until it ends, this node accepts no entries and
   * does not campaign.
   */
  readonly snapshotWanted: { readonly from: MemberId; readonly snapshot: Snapshot } | null;
  readonly readStates: readonly ReadState[];
  /** Reads that this node can no longer answer, because it lost leadership. */
  readonly abortedReads: readonly number[];
};

/** The durable log, read by the core. Entries in a Ready must be readable here at once. */
export interface RaftStorage {
  readonly hardState: HardState;
  /**
   * The membership where the log begins (at `firstIndex() - 1`), then those of its config entries,
   * in order.
   */
  memberships(): readonly MembershipAt[];
  /**
   * The last position that this node had acknowledged before its log was damaged; null when it lost
   * nothing. Until the log has reached it again, the node does not campaign, and votes only for
   * candidates whose log is at least as up to date as this position.
   */
  promised(): Position | null;
  /** The newest snapshot for other members; at or after `firstIndex() - 1`. Null for none. */
  snapshot(): Snapshot | null;
  /** The first index in the log (1 when nothing was trimmed). */
  firstIndex(): LogIndex;
  lastIndex(): LogIndex;
  /**
   * The term of an entry in the log or at `firstIndex() - 1`; 0 for index 0. Undefined for all
   * others.
   */
  termOf(index: LogIndex): Term | undefined;
  /** Entries of [from, to), at least one, then as many as fit in `bytesMax`. */
  entries(from: LogIndex, to: LogIndex, bytesMax: number): readonly Entry[];
}

export type RaftConfig = {
  readonly id: MemberId;
  /** The last entry that the state machine has applied and kept; 0 for none. */
  readonly appliedIndex: LogIndex;
  /**
   * Without a leader, an election starts after a random number of ticks in [electionTicksMin,
   * electionTicksMax], which must be more than 3 heartbeats.
   */
  readonly electionTicksMin: number;
  readonly electionTicksMax: number;
  /**
   * Limits for the time that a leader, or a leader's quorum, may be silent before this counts as a
   * failure. The current value depends on earlier pauses (`election_timeout.ts`). By default
   * electionTicksMin.
   */
  readonly silenceTicksMin?: number;
  readonly silenceTicksMax?: number;
  /**
   * Time that a removed leader has to transfer leadership before it steps down; by default
   * electionTicksMax. With 0 it steps down as soon as its removal is committed.
   */
  readonly handOverTicksMax?: number;
  /**
   * The lowest number for the next term, which rises with time. Otherwise a majority whose disks
   * came back from old images could lead in the term of the entries that it has lost. Another
   * member that has them would take the new ones for the same. By default terms are counted.
   */
  readonly termMin?: () => Term;
  /** Ticks between a leader's heartbeats. */
  readonly heartbeatTicks: number;
  /** Limits for unacknowledged entries to one peer. */
  readonly inflightEntriesMax: number;
  readonly inflightBytesMax: number;
  /** Maximum size of the entries in one appendEntries. */
  readonly appendBytesMax: number;
  /**
   * Peers learn of commits with the next entries or heartbeat, which saves a message to
   * each and its answer. A new membership is still told at once. By default every commit is.
   */
  readonly areCommitsToldLater?: boolean;
  /**
   * Reads that follow one another closely ask the nearest quorum whether this node still leads. By
   * default every read asks all peers.
   */
  readonly areReadsAskedNearby?: boolean;
  /** See thrifty_appends.ts. By default every entry goes to all peers at once. */
  readonly areAppendsThrifty?: boolean;
};

/** `leader` is also null during a transfer of leadership, when no node accepts proposals. */
export type ProposeResult =
  | { readonly kind: "accepted"; readonly firstIndex: LogIndex; readonly term: Term }
  | { readonly kind: "notLeader"; readonly leader: MemberId | null };

/**
 * Why a change of membership is refused. pending: an earlier one is not committed yet. notReady: no
 * entry of this leader's own term is committed, without which single-server changes are unsafe.
 * unknown: there is no such member. already: nothing would change. lastVoter: no voter would be
 * left. full: there would be more than `MEMBERS_MAX` members (membership.ts).
 */
export type MembershipRefusal =
  "pending" | "notReady" | "unknown" | "already" | "lastVoter" | "full";

export type ProposeMembershipResult =
  | ({ readonly kind: "accepted" } & Position)
  | { readonly kind: "notLeader"; readonly leader: MemberId | null }
  | { readonly kind: "refused"; readonly reason: MembershipRefusal };

/** The pure core, implemented by `core.ts`. It never waits, reads a clock or does I/O. */
export interface Raft {
  /** One unit of time has passed; the shell decides how long a tick is. */
  tick(): void;
  /**
   * Number of the next tick that may have an effect; the ones before it only count time. At least
   * 1. Any other call may change it.
   */
  ticksToEffect(): number;
  /**
   * Must be called after this process was suspended: its timers start again, since the silence of
   * others proves nothing.
   */
  resetTimers(): void;
  step(message: Message): void;
  /**
   * Appends entries to the leader's log, in order, as one batch.
   * @param kind "command" by default
   */
  propose(payloads: readonly Uint8Array[], kind?: "command" | "commands"): ProposeResult;
  /**
   * Proposes a change of membership, which takes effect when it is committed. A leader that removes
   * itself continues until then, transfers leadership if possible, and steps down.
   */
  proposeMembership(change: MembershipChange): ProposeMembershipResult;
  /**
   * Called when the storage begins after this snapshot, and the state machine has it. It may be
   * newer than the requested one. Must only be called after a request.
   */
  snapshotInstalled(snapshot: Snapshot): void;
  /** The requested snapshot is not available now; the leader will offer one again. */
  snapshotFailed(): void;
  /**
   * Requests a linearizable read; `context` is positive, and increases with every call of a
   * process.
   */
  readIndex(context: number): "accepted" | "notLeader";
  /** Thesis 3.10. Returns false unless this node leads and `to` is another voter. */
  transferLeadership(to: MemberId): boolean;
  /**
   * Called when the process of `peer` has ended: its connection closed, and a new one was refused.
   * If it was the leader, this node campaigns (with pre-vote) within a few ticks instead of waiting
   * for a timeout.
   */
  peerDied(peer: MemberId): void;
  /**
   * Called when a node is heard again after so long a silence, whatever its role is by then. Silent
   * leaders are given more time from now on.
   */
  pauseSeen(ticks: number): void;
  /**
   * Reports that the batch with this last entry is durable. Must be called once for each batch with
   * entries, in order; for several that were fsynced together, one call for the last is sufficient.
   * Reports for overwritten batches are recognized by their order and term.
   */
  persisted(through: { readonly index: LogIndex; readonly term: Term }): void;
  /** Null when there is nothing to do. */
  takeReady(): Ready | null;
  status(): RaftStatus;
}

export type RaftStatus = SoftState & {
  readonly commitIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly membership: Membership;
  /**
   * On the leader: the match index of each member, and whether it answered within an election
   * timeout.
   */
  readonly progress: readonly {
    readonly id: MemberId;
    readonly matchIndex: LogIndex;
    readonly isActive: boolean;
    readonly mode: "probe" | "replicate" | "snapshot";
  }[];
};

/** Position of a state in the log. */
export type StatePosition = {
  /** The last entry that the state includes, and its term; 0 and 0 for none. */
  readonly index: LogIndex;
  readonly term: Term;
  /**
   * The payload of the newest config entry up to there; null before the first. The state machine
   * does not interpret it.
   */
  readonly membership: Uint8Array | null;
};
