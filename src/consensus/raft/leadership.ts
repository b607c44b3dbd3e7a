/**
 * One node's leadership for one term: replication, the commit rule, heartbeats, check-quorum, reads
 * and the transfer of leadership. The object is created when an election is won, and dropped at the
 * first change of role or term, so that no state of one leadership can affect another (as in etcd's
 * stale read after a pause, #20418).
 *
 * Sources: thesis 3.5, 3.6.2 (commit only entries of the own term by counting), 3.10 (transfer),
 * 4.1 to 4.3 (membership), 5 (snapshots), 6.2 (a leader without a quorum steps down), 6.4 (reads),
 * 10.2.1 (own disk in parallel).
 * @module
 */
import type { LogIndex, MemberId, Term } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { ElectionTimeout } from "./election_timeout.ts";
import type { RaftLog } from "./log.ts";
import { changeMembership, encodeMembership } from "./membership.ts";
import type {
  Membership,
  MembershipChange,
  MembershipRefusal,
  Message,
  RaftConfig,
  RaftStatus,
  ReadState,
} from "./messages.ts";
import { NearestVoters } from "./nearest_voters.ts";
import type { MessageBody, Outbox } from "./outbox.ts";
import { Progress } from "./progress.ts";
import { majorityValue, quorumSize } from "./quorum.ts";
import { ReadQueue } from "./read_index.ts";
import { ThriftyAppends } from "./thrifty_appends.ts";

type Transfer = { readonly to: MemberId; elapsedTicks: number };
type Rejection = Extract<Message, { readonly kind: "appendRejected" }>;

export type LeadershipOptions = {
  readonly config: RaftConfig;
  readonly term: Term;
  readonly log: RaftLog;
  readonly outbox: Outbox;
  readonly electionTimeout: ElectionTimeout;
  /** Nodes that granted a vote, which count as just heard. */
  readonly supporters: ReadonlySet<MemberId>;
};

export class Leadership {
  readonly #config: RaftConfig;
  readonly #term: Term;
  readonly #log: RaftLog;
  readonly #outbox: Outbox;
  readonly #electionTimeout: ElectionTimeout;
  readonly #peers = new Map<MemberId, Progress>();
  readonly #reads = new ReadQueue();
  readonly #nearest: NearestVoters;
  readonly #thrift: ThriftyAppends;
  /** Whether a read waits for heartbeats that were not sent yet. */
  #isAskDue = false;
  #confirmedReads: ReadState[] = [];
  #transfer: Transfer | null = null;
  #isTimeoutNowDue = false;
  /** The tick at which this leader ceased to be a voter; null while it is one. */
  #retiredTick: number | null = null;
  /** Number of ticks since this leadership began. */
  #now = 0;
  /** Peers' silence is counted only from an election timeout after this tick. */
  #graceBegin = 0;
  /** Number of ticks for which fewer voters than a quorum have been heard. */
  #quorumSilenceTicks = 0;
  #heartbeatElapsedTicks = 0;
  #isHeartbeatDue = false;

  /** Appends the no-op entry of the term, which is needed to commit entries of earlier terms. */
  constructor(options: LeadershipOptions) {
    this.#config = options.config;
    this.#term = options.term;
    this.#log = options.log;
    this.#outbox = options.outbox;
    this.#electionTimeout = options.electionTimeout;
    this.#nearest = new NearestVoters(options.config.heartbeatTicks);
    this.#thrift = new ThriftyAppends(options.config.heartbeatTicks);
    const index = this.#log.lastIndex + 1;
    this.#meetPeers(index);
    for (const id of options.supporters) this.#heard(id);
    this.#log.append([{ index, term: this.#term, kind: "noop", payload: new Uint8Array(0) }]);
  }

  get #membership(): Membership {
    return this.#log.membershipAt.membership;
  }

  /** Whether leadership is being transferred; proposals are refused then. */
  get isTransferring(): boolean {
    return this.#transfer !== null || this.#retiredTick !== null;
  }

  /** Whether this leader was removed, and its time for a transfer has passed. */
  get isOver(): boolean {
    const { handOverTicksMax, electionTicksMax } = this.#config;
    const ticksMax = handOverTicksMax ?? electionTicksMax;
    return this.#retiredTick !== null && this.#now - this.#retiredTick >= ticksMax;
  }

  /**
   * @returns false when this leader must step down: it heard no quorum for too long, or is no
   * longer a member
   */
  tick(): boolean {
    this.#now += 1;
    this.#heartbeatElapsedTicks += 1;
    this.#thrift.tick(this.#log);
    if (this.#heartbeatElapsedTicks >= this.#config.heartbeatTicks) this.#isHeartbeatDue = true;
    if (this.#transfer !== null) {
      this.#transfer.elapsedTicks += 1;
      if (this.#transfer.elapsedTicks >= this.#config.electionTicksMax) this.#transfer = null;
    }
    if (this.isOver) return false;
    const { electionTicksMin, electionTicksMax } = this.#config;
    const timeoutTicks = this.#electionTimeout.ticks + electionTicksMax - electionTicksMin;
    if (this.#now - this.#graceBegin < timeoutTicks) return true;
    const heardQuorumAt = majorityValue(this.#membership.voters, (voter) =>
      voter === this.#config.id ? this.#now : this.#heardTick(voter),
    );
    const silenceTicks = this.#now - heardQuorumAt;
    if (silenceTicks < this.#quorumSilenceTicks)
      this.#electionTimeout.heardAfter(this.#quorumSilenceTicks);
    this.#quorumSilenceTicks = silenceTicks;
    return silenceTicks < timeoutTicks;
  }

  /**
   * Ticks until a message is due. All other limits are far longer, so a look at each heartbeat is
   * enough for them.
   */
  ticksToMessage(): number {
    const heartbeatTicks = Math.max(1, this.#config.heartbeatTicks - this.#heartbeatElapsedTicks);
    return Math.min(heartbeatTicks, this.#thrift.ticksToLate(this.#log));
  }

  /** This process was suspended, so the silence of its peers proves nothing. */
  resetTimers(): void {
    this.#graceBegin = this.#now;
    this.#isHeartbeatDue = true;
  }

  #heardTick(peer: MemberId): number {
    return this.#peers.get(peer)?.heardTick ?? Number.NEGATIVE_INFINITY;
  }

  // — answers of peers; those of other nodes are ignored —

  appendAccepted(from: MemberId, matchIndex: LogIndex): void {
    const peer = this.#heard(from);
    if (peer === undefined) return;
    invariant(matchIndex <= this.#log.lastIndex, "a peer matches no more than the leader's log");
    peer.accepted(matchIndex);
    if (this.#membership.voters.includes(from)) this.#thrift.accepted(from, matchIndex);
    this.advanceCommit();
    this.#finishTransfer(from);
  }

  appendRejected(from: MemberId, answer: Rejection): void {
    const peer = this.#heard(from);
    if (peer === undefined) return;
    const { rejectedIndex, hintIndex, hintTerm } = answer;
    // The peer's hint has skipped terms that cannot match; this skips the ones here that cannot
    // match the hint.
    const candidate = this.#log.lastIndexWithTermUpTo(hintTerm, hintIndex);
    const hasLost = answer.isRepairing || peer.hasForgotten(rejectedIndex);
    if (hasLost && peer.matchIndex > candidate) peer.damaged(candidate);
    else if (peer.isRejectionCurrent(rejectedIndex)) peer.rejected(rejectedIndex, candidate);
  }

  heartbeatAnswered(from: MemberId, readContext: number): void {
    const peer = this.#heard(from);
    if (peer === undefined) return;
    peer.heartbeatAnswered(this.#now);
    peer.readContext = Math.max(peer.readContext, readContext);
    if (this.#membership.voters.includes(from)) this.#nearest.answered(from, readContext);
    this.#releaseReads();
    this.#finishTransfer(from);
  }

  peerDied(id: MemberId): void {
    this.#peers.get(id)?.lost();
    this.#askAnew();
    if (this.#transfer?.to === id) this.#transfer = null;
  }

  #heard(from: MemberId): Progress | undefined {
    const peer = this.#peers.get(from);
    if (peer !== undefined) peer.heardTick = this.#now;
    return peer;
  }

  // — commit —

  /** Must be called when this node's durable index or a peer's match index has increased. */
  advanceCommit(): void {
    for (;;) {
      const index = majorityValue(this.#membership.voters, (voter) =>
        voter === this.#config.id
          ? this.#log.durableIndex
          : (this.#peers.get(voter)?.matchIndex ?? 0),
      );
      // Figure 3.7: an entry of an earlier term may be on a majority of nodes and still be
      // overwritten.
      if (index <= this.#log.commitIndex || !this.#log.has(index, this.#term)) return;
      const before = this.#log.membershipAt;
      this.#log.commitTo(index);
      if (this.#reads.termCommitted(index)) this.#askQuorum();
      if (this.#log.membershipAt === before) return;
      // The new membership may have fewer voters, so that a majority has more entries.
      this.#adoptMembership();
    }
  }

  #isTermCommitted(): boolean {
    return this.#log.has(this.#log.commitIndex, this.#term);
  }

  // — membership —

  /**
   * Appends the next membership.
   * @returns the reason of a refusal, or null
   */
  proposeMembership(change: MembershipChange): MembershipRefusal | null {
    if (!this.#isTermCommitted()) return "notReady";
    if (this.#log.isMembershipPending) return "pending";
    const next = changeMembership(this.#membership, change);
    if (typeof next === "string") return next;
    const index = this.#log.lastIndex + 1;
    const payload = encodeMembership(next);
    this.#log.append([{ index, term: this.#term, kind: "config", payload }]);
    return null;
  }

  #adoptMembership(): void {
    this.#askAnew();
    // A peer with all entries but the last, or with none, needs only one probe.
    this.#meetPeers(this.#log.lastIndex);
    // New voters had no time to answer yet.
    this.#graceBegin = this.#now;
    const { voters } = this.#membership;
    if (this.#transfer !== null && !voters.includes(this.#transfer.to)) this.#transfer = null;
    if (!voters.includes(this.#config.id)) this.#retiredTick ??= this.#now;
  }

  #meetPeers(nextIndex: LogIndex): void {
    const { voters, learners } = this.#membership;
    const ids = new Set([...voters, ...learners]);
    for (const id of this.#peers.keys()) if (!ids.has(id)) this.#peers.delete(id);
    for (const id of ids)
      if (id !== this.#config.id && !this.#peers.has(id))
        this.#peers.set(id, new Progress(id, nextIndex, this.#config));
  }

  // — reads —

  readIndex(context: number): void {
    this.#reads.ask(context, this.#isTermCommitted() ? this.#log.commitIndex : null);
    if (this.#isTermCommitted()) this.#askQuorum();
  }

  #askQuorum(): void {
    this.#isAskDue = true;
    this.#releaseReads();
  }

  /** The voters that were asked may not be enough any more. */
  #askAnew(): void {
    this.#nearest.forget();
    this.#thrift.forget();
    if (this.#reads.pendingContext > 0) this.#askQuorum();
  }

  #releaseReads(): void {
    if (this.#reads.pendingContext === 0) return;
    const context = majorityValue(this.#membership.voters, (voter) =>
      voter === this.#config.id
        ? Number.POSITIVE_INFINITY
        : (this.#peers.get(voter)?.readContext ?? 0),
    );
    this.#confirmedReads.push(...this.#reads.confirm(context));
  }

  takeConfirmedReads(): readonly ReadState[] {
    const taken = this.#confirmedReads;
    this.#confirmedReads = [];
    return taken;
  }

  abortReads(): readonly number[] {
    return this.#reads.abort();
  }

  // — transfer —

  /** Brings the target up to date, then tells it to campaign. Aborted after an election timeout. */
  transferTo(to: MemberId): boolean {
    if (to === this.#config.id || !this.#membership.voters.includes(to)) return false;
    if (this.#transfer?.to !== to) this.#transfer = { to, elapsedTicks: 0 };
    this.#finishTransfer(to);
    return true;
  }

  /** Repeated at each answer of the peer. A duplicate arrives in an old term and is ignored. */
  #finishTransfer(peer: MemberId): void {
    if (this.#transfer?.to === peer) this.#isTimeoutNowDue = true;
  }

  /** 4.2.2: a leader that was removed transfers leadership to a successor. */
  #handOverIfRetired(): void {
    if (this.#retiredTick === null || this.#transfer !== null) return;
    let best: Progress | null = null;
    for (const voter of this.#membership.voters) {
      const peer = this.#peers.get(voter);
      if (!peer?.isReplicating || !this.#isActive(peer)) continue;
      if (best === null || peer.matchIndex > best.matchIndex) best = peer;
    }
    if (best !== null) this.transferTo(best.id);
  }

  // — sending —

  /**
   * Puts all due messages into the outbox. Called once for each Ready, so that messages are
   * batched.
   */
  flush(): void {
    this.#handOverIfRetired();
    this.#sendHeartbeats();
    const isThrifty = this.#config.areAppendsThrifty === true && !this.isTransferring;
    if (isThrifty) this.#thrift.beginRound(this.#log, this.#neededCount, this.#now);
    for (const peer of this.#peers.values()) {
      if (peer.isOfferDue(this.#now)) this.#offerSnapshot(peer);
      const mayWait = isThrifty && this.#membership.voters.includes(peer.id);
      if (!(mayWait && this.#thrift.defers(peer))) this.#replicate(peer);
    }
    this.#sendTimeoutNow();
  }

  /** Sent last, so that the successor knows the commit index, which may bring a new membership. */
  #sendTimeoutNow(): void {
    if (!this.#isTimeoutNowDue) return;
    this.#isTimeoutNowDue = false;
    const to = this.#transfer?.to;
    if (to === undefined || this.#peers.get(to)?.matchIndex !== this.#log.lastIndex) return;
    this.#outbox.send(to, this.#term, { kind: "timeoutNow" });
  }

  #sendHeartbeats(): void {
    const nearest =
      this.#isAskDue && this.#config.areReadsAskedNearby === true
        ? this.#nearest.choose(this.#now)
        : null;
    const isForAll = this.#isHeartbeatDue || (this.#isAskDue && nearest === null);
    this.#isAskDue = false;
    if (isForAll) {
      this.#isHeartbeatDue = false;
      this.#heartbeatElapsedTicks = 0;
      this.#thrift.forget();
      const { pendingContext } = this.#reads;
      if (pendingContext > 0) this.#nearest.race(pendingContext, this.#neededCount, this.#now);
    }
    for (const peer of this.#peers.values())
      if (isForAll || nearest?.includes(peer.id) === true) this.#sendHeartbeat(peer);
  }

  /** How many peers make a quorum with this node. */
  get #neededCount(): number {
    const { voters } = this.#membership;
    return quorumSize(voters.length) - (voters.includes(this.#config.id) ? 1 : 0);
  }

  #sendHeartbeat(peer: Progress): void {
    this.#outbox.send(peer.id, this.#term, {
      kind: "heartbeat",
      // A peer may have other entries after its match, which must not count as committed.
      commitIndex: Math.min(peer.matchIndex, this.#log.commitIndex),
      readContext: this.#reads.pendingContext,
    });
  }

  #replicate(peer: Progress): void {
    // Each iteration sends at least one entry and reduces the free window, so the loop ends.
    for (;;) {
      const { entries: countMax, bytes } = peer.capacity();
      if (countMax === 0 || peer.nextIndex > this.#log.lastIndex) break;
      if (!this.#append(peer, countMax, Math.min(bytes, this.#config.appendBytesMax))) return;
    }
    // A peer with a full window learns the commit index with the next entries.
    const { membershipAt, commitIndex } = this.#log;
    const urgentIndex = this.#config.areCommitsToldLater ? membershipAt.index : commitIndex;
    const isCommitNews =
      peer.isReplicating && peer.toldCommitIndex < urgentIndex && peer.capacity().entries > 0;
    if (isCommitNews || peer.isEmptyAppendDue) this.#append(peer, 0, 0);
  }

  /** @returns false when the entries that the peer needs were trimmed */
  #append(peer: Progress, countMax: number, bytesMax: number): boolean {
    const prevLogIndex = peer.nextIndex - 1;
    const prevLogTerm = this.#log.termOf(prevLogIndex);
    if (prevLogTerm === undefined) {
      this.#offerSnapshot(peer);
      return false;
    }
    const entries = this.#log.entries(peer.nextIndex, { countMax, bytesMax });
    const leaderCommit = this.#log.commitIndex;
    const body = {
      kind: "appendEntries",
      prevLogIndex,
      prevLogTerm,
      entries,
      leaderCommit,
    } as const;
    this.#send(peer, body);
    peer.sent(entries, this.#now);
    peer.toldCommitIndex = leaderCommit;
    return true;
  }

  /** Without a finished snapshot, the peer gets only heartbeats. */
  #offerSnapshot(peer: Progress): void {
    const snapshot = this.#log.snapshot();
    if (snapshot === null) return;
    this.#send(peer, { kind: "snapshot", snapshot });
    peer.offered(this.#now);
    // A peer that installs the snapshot knows this commit index.
    peer.toldCommitIndex = snapshot.index;
  }

  /**
   * Votes of other nodes prove that our term is durable. A sole voter has none: if it crashed
   * before its disk answers, it could use the same term again for other entries, while learners
   * already have the first ones. So its messages wait for the disk.
   */
  #send(peer: Progress, body: MessageBody): void {
    if (this.#membership.voters.length === 1)
      this.#outbox.sendAfterPersist(peer.id, this.#term, body);
    else this.#outbox.send(peer.id, this.#term, body);
  }

  #isActive({ heardTick }: Progress): boolean {
    return this.#now - heardTick < this.#config.electionTicksMax;
  }

  status(): RaftStatus["progress"] {
    const self = {
      id: this.#config.id,
      matchIndex: this.#log.durableIndex,
      isActive: true,
      mode: "replicate" as const,
    };
    const peers = [...this.#peers.values()].map((peer) => ({
      id: peer.id,
      matchIndex: peer.matchIndex,
      isActive: this.#isActive(peer),
      mode: peer.mode,
    }));
    return [self, ...peers];
  }
}
