/**
 * The journal as the masters see it: one interface, two implementations (Raft; ZooKeeper with a
 * journal on a shared under file system).
 *
 * A payload is opaque bytes here. Promises:
 * - `propose` resolves only after the entry is durable on a quorum AND applied here, with what the
 *   state machine returned for it. If leadership ends first it rejects with UNAVAILABLE: the entry
 *   may or may not survive, and the caller's retry carries the same operation id.
 * - Entries are applied in log order, each exactly once, on every master.
 * - After `readBarrier` resolves, local state holds every entry that any client was told of before
 *   the call was made (linearizable reads).
 * @module
 */

import type { LogIndex, MemberId, Term } from "../../../base/common/ids.ts";
import type { StatePosition } from "../../raft/messages.ts";

/**
 * A command that is durable on a quorum. Commands proposed at the same moment may share one log
 * entry: they have the same index, and are applied in one transaction, in order. No-ops and
 * membership entries do not appear here.
 */
export type CommittedEntry = {
  readonly index: LogIndex;
  readonly term: Term;
  readonly payload: Uint8Array;
};

/** The state that the journal replicates. Called on the main thread only, never re-entered. */
export interface StateMachine<R> {
  /** Position of the last entry in the stored state. */
  position(): StatePosition;
  /**
   * Applies entries in one transaction, which also stores `through` as the position. `through` is
   * at or after the last entry, since no-ops and memberships move it too. Its membership is null
   * when unchanged.
   * @returns one result for each entry, in order
   */
  apply(entries: readonly CommittedEntry[], through: StatePosition): readonly R[];
  /**
   * Writes an image of the whole state, as of one moment, to a new file, while entries go on being
   * applied.
   * @returns the position of the image
   */
  writeImage(path: string): Promise<StatePosition>;
  /**
   * Replaces the whole state by the image in the first `imageBytes` of a file. The caller has
   * checked every byte. After a crash the state is the old one, the new one, or empty with position
   * 0. Nothing is applied meanwhile.
   * @throws RockpoolError FAILED_PRECONDITION when this program cannot read the image's version
   */
  installImage(path: string, imageBytes: number): Promise<StatePosition>;
}

/** A command that a new leader commits and applies before it serves. */
export type OpeningCommand = { readonly payload: Uint8Array; readonly onApplied: () => void };

export type Role = "leader" | "candidate" | "follower";

/**
 * Why a master with a shared journal cannot take over: it has yet to catch up, it cannot read or
 * write the journal, or it has gone without a planned stop.
 */
export type MemberTrouble = "starting" | "behind" | "cutOff" | "readOnly" | "lost";

export type JournalMember = {
  readonly id: MemberId;
  /** host:port of the member's journal port. */
  readonly address: string;
  readonly isSelf: boolean;
  readonly isLeader: boolean;
  /** A learner receives the log but does not vote. It becomes a voter once it has caught up. */
  readonly standing: "voter" | "learner";
  /**
   * With Raft: heard from within one election time-out, or this master itself. With a shared
   * journal: neither lost nor cut off.
   */
  readonly isAvailable: boolean;
  readonly trouble?: MemberTrouble;
  /** On the leader: the last index that the member is known to hold. Else null. */
  readonly matchIndex: LogIndex | null;
};

/**
 * Durations of one change of leader, as this master saw them, in milliseconds. The phases follow
 * each other.
 */
export type Failover = {
  readonly term: Term;
  /** Journal addresses; null when unknown. */
  readonly fromAddress: string | null;
  readonly toAddress: string | null;
  /** Wall-clock time of its end. */
  readonly endedMs: number;
  /**
   * From the last message of the old leader until this master noticed. Null when that leader
   * resigned or was never heard.
   */
  readonly silenceMs: number | null;
  /** Until this master stood for election; null when another one did. */
  readonly campaignMs: number | null;
  /** Until this master had the votes, or heard of the new leader. */
  readonly votesMs: number;
  /**
   * Until the first entry of the new term was applied here and this master served; null on a
   * standby.
   */
  readonly applyMs: number | null;
  readonly totalMs: number;
};

/** Sums of where an operation's proposals spent their time. The journal fills them in. */
export type ProposalTimes = { queueMs: number; journalMs: number; applyMs: number };

/** Durations of the newest fsyncs of the log. */
export type FlushTimes = { readonly count: number; readonly samplesMs: readonly number[] };

/** A snapshot for status pages; may be some milliseconds old. */
export type JournalStatus = {
  /** True once this master leads and has applied the first entry of its own term: it may serve. */
  readonly isServing: boolean;
  readonly role: Role;
  readonly term: Term;
  readonly leader: MemberId | null;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly members: readonly JournalMember[];
  /** Wall-clock ms of the last time this master began to serve, and stopped; null for never. */
  readonly lastGainedMs: number | null;
  readonly lastLostMs: number | null;
  /** The last change of leader that this master saw; null when there was none since its start. */
  readonly lastFailover: Failover | null;
  readonly flushes: FlushTimes;
  /** Delays of the newest ticks of the journal thread. */
  readonly lags: FlushTimes;
};

/** `term` identifies a leadership. Work begun under one must not be finished under another. */
export type LeadershipEvent =
  | { readonly kind: "gained"; readonly term: Term; readonly tookMs: number }
  | { readonly kind: "lost"; readonly term: Term };

export interface JournalSystem<R> {
  /**
   * Opens the journal and connects to the peers. Resolves when the log is recovered; there may be
   * no leader yet.
   */
  start(): Promise<void>;
  /**
   * @throws RockpoolError UNAVAILABLE when this master is not the leader (any more);
   *   RESOURCE_EXHAUSTED when too many proposals wait or the disk is full
   */
  propose(payload: Uint8Array, times?: ProposalTimes): Promise<R>;
  /** @throws RockpoolError UNAVAILABLE when this master is not the leader (any more) */
  readBarrier(): Promise<void>;
  /** True while this master leads and has applied the first entry of its own term. */
  isServing(): boolean;
  status(): JournalStatus;
  /** Adds a listener for leadership changes. It is called on the main thread, in order. */
  onLeadership(listener: (event: LeadershipEvent) => void): void;
  /** Transfers leadership to a member. Resolves when that member leads. */
  transferLeadership(to: MemberId): Promise<void>;
  /**
   * Adds the master at `address`: it becomes a learner, catches up, and becomes a voter. Resolves
   * then. Another member with that address (one whose disk was lost) is removed first.
   * @throws RockpoolError UNAVAILABLE when this master is not the leader; ALREADY_EXISTS;
   * DEADLINE_EXCEEDED when no master from that address asks to join, or it does not catch up,
   * within `timeoutMs`
   */
  addMember(address: string, timeoutMs: number): Promise<void>;
  /**
   * Removes a member for good. Resolves when that is committed. A leader may remove itself.
   * @throws RockpoolError UNAVAILABLE when this master is not the leader; NOT_FOUND when no member
   * has that address; FAILED_PRECONDITION when the remaining members could not reach a quorum
   */
  removeMember(address: string): Promise<void>;
  /**
   * Writes a checkpoint of this master's state now, and trims the log up to the previous one.
   * @throws RockpoolError RESOURCE_EXHAUSTED when the disk has no space
   */
  checkpoint(): Promise<StatePosition>;
  /** Transfers leadership if this master leads and a member can take over, then closes. */
  close(): Promise<void>;
}
