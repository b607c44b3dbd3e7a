/**
 * The Raft core: one node's role, term and vote, and how it reacts to ticks, messages and
 * proposals. Pure: results wait in {@link RaftCore.takeReady}.
 *
 * The caller must follow these rules:
 * 1. Call `takeReady` after any other call, until it returns null. Before the next call, make the
 *    entries readable in the storage.
 * 2. Persist batches in order; then send their `messagesAfterPersist` and call `persisted`.
 * 3. Pass only messages of this cluster to `step`. They may be reordered, lost or duplicated.
 * 4. While a snapshot is being installed, apply nothing; this node accepts no entries then.
 *
 * Every node may vote, also a learner, or a node that does not know yet that it is a member. The
 * candidate's membership decides whose votes count, and it may be newer than the voter's (thesis
 * 4.2.2). This is safe: a vote depends only on the term and log of the voter, which are durable.
 * Each id belongs to one disk, so no vote is ever forgotten. Only voters of the current membership
 * with an undamaged log may campaign.
 *
 * Sources: Ongaro's thesis, chapters 3, 4 (4.2.3: stickiness), 5, 6, 9.6 (pre-vote), 10.2.1.
 * Promises (checked here while running, and by `random.test.ts`): one leader a term; term and vote
 * never go back; what is committed stays; no read is released that another leader's write could
 * precede.
 * @module
 */
import type { LogIndex, MemberId, Term } from "../../base/common/ids.ts";
import { invariant, unreachable } from "../../base/common/invariant.ts";
import type { Random } from "../../base/world/ports.ts";
import { ElectionTimeout } from "./election_timeout.ts";
import { Leadership } from "./leadership.ts";
import { RaftLog } from "./log.ts";
import { checkHistory } from "./lost_commits.ts";
import {
  isHypothetical,
  type Membership,
  type MembershipChange,
  type Message,
  type ProposeMembershipResult,
  type ProposeResult,
  type Raft,
  type RaftConfig,
  type RaftStatus,
  type RaftStorage,
  type ReadState,
  type Ready,
  type Snapshot,
  type SoftState,
} from "./messages.ts";
import { Outbox } from "./outbox.ts";
import { voteResult } from "./quorum.ts";
import { isEmpty, ReadyDelta } from "./ready_delta.ts";
import { checkConfig } from "./settings.ts";

/** Limit for the delay of a pre-vote after a leader's death; enough that two seldom collide. */
const FAST_CAMPAIGN_TICKS_MAX = 4;
/** Quick attempts, since others may notice the death later. Then the usual timeouts apply. */
const FAST_CAMPAIGNS_MAX = 5;

type Role =
  | { readonly kind: "follower" }
  | { readonly kind: "preCandidate" | "candidate"; readonly votes: Map<MemberId, boolean> }
  | { readonly kind: "leader"; readonly leadership: Leadership };

type VoteRequest = Extract<Message, { readonly isTransfer: boolean }>;
type VoteResponse = Extract<Message, { readonly isGranted: boolean }>;
type AppendEntries = Extract<Message, { readonly kind: "appendEntries" }>;
type Heartbeat = Extract<Message, { readonly kind: "heartbeat" }>;
type SnapshotOffer = Extract<Message, { readonly kind: "snapshot" }>;

export class RaftCore implements Raft {
  readonly #config: RaftConfig;
  readonly #random: Random;
  readonly #log: RaftLog;
  readonly #outbox: Outbox;
  readonly #electionTimeout: ElectionTimeout;

  #role: Role = { kind: "follower" };
  #term: Term;
  #vote: MemberId | null;
  #leader: MemberId | null = null;
  /** The leader of this term, even after contact was lost: there is never a second one. */
  #leaderOfTerm: MemberId | null = null;

  /** Ticks since the leader was heard, a vote was given, or a campaign began. */
  #electionElapsedTicks = 0;
  /** Applies to a node without a leader; one with a leader waits longer. */
  #electionTimeoutTicks: number;
  /** Number of pre-votes that may still follow quickly after the leader's death. */
  #fastCampaignsLeft = 0;

  #readStates: ReadState[] = [];
  #abortedReads: number[] = [];
  /** A snapshot request for the next Ready. */
  #snapshotWanted: Ready["snapshotWanted"] = null;
  /** True while the shell installs a snapshot, during which the log must not change. */
  #isInstalling = false;
  readonly #readyDelta: ReadyDelta;

  constructor(config: RaftConfig, storage: RaftStorage, random: Random) {
    checkConfig(config);
    this.#config = config;
    this.#random = random;
    this.#log = new RaftLog(storage, config.appliedIndex);
    this.#outbox = new Outbox(config.id);
    this.#electionTimeout = new ElectionTimeout(config);
    this.#term = storage.hardState.term;
    this.#vote = storage.hardState.vote;
    invariant(this.#log.lastTerm <= this.#term, "no entry is newer than the term on disk");
    // A sole voter needs no other votes, so it campaigns at once.
    const isSole = this.#isVoter() && this.#membership.voters.length === 1;
    this.#electionTimeoutTicks = isSole ? 1 : this.#randomTimeoutTicks();
    this.#readyDelta = new ReadyDelta({
      soft: this.#softState(),
      // A damaged log may end before the known commit index.
      hard: {
        ...storage.hardState,
        commitIndex: Math.min(storage.hardState.commitIndex, this.#log.commitIndex),
      },
      membership: this.#log.membershipAt,
    });
  }

  // — time —

  tick(): void {
    this.#electionTimeout.tick();
    if (this.#role.kind === "leader") {
      if (!this.#role.leadership.tick()) this.#becomeFollower(this.#term, null);
      return;
    }
    this.#electionElapsedTicks += 1;
    if (this.#electionElapsedTicks >= this.#campaignTicks() && this.#mayCampaign())
      this.#campaign("preVote");
  }

  ticksToEffect(): number {
    if (this.#role.kind === "leader") return this.#role.leadership.ticksToMessage();
    if (!this.#mayCampaign()) return Number.POSITIVE_INFINITY;
    return Math.max(1, this.#campaignTicks() - this.#electionElapsedTicks);
  }

  /** Silence after which this node campaigns, if it may. */
  #campaignTicks(): number {
    const grace =
      this.#leader === null ? 0 : this.#electionTimeout.ticks - this.#config.electionTicksMin;
    return this.#electionTimeoutTicks + grace;
  }

  resetTimers(): void {
    this.#resetElectionTimer();
    if (this.#role.kind === "leader") this.#role.leadership.resetTimers();
  }

  #resetElectionTimer(): void {
    this.#electionElapsedTicks = 0;
    this.#electionTimeoutTicks = this.#randomTimeoutTicks();
  }

  #randomTimeoutTicks(): number {
    const { electionTicksMin, electionTicksMax } = this.#config;
    return electionTicksMin + (this.#random.uint32() % (electionTicksMax - electionTicksMin + 1));
  }

  // — roles —

  get #membership(): Membership {
    return this.#log.membershipAt.membership;
  }

  #isVoter(): boolean {
    return this.#membership.voters.includes(this.#config.id);
  }

  /** Not with a damaged log, which must not be replicated, nor while a snapshot is installed. */
  #mayCampaign(): boolean {
    return this.#isVoter() && !this.#log.isRepairing && !this.#isInstalling;
  }

  #setTerm(term: Term): void {
    invariant(term > this.#term, "terms only rise");
    this.#term = term;
    this.#vote = null;
    this.#leaderOfTerm = null;
    this.#fastCampaignsLeft = 0;
  }

  #setRole(role: Role): void {
    if (this.#role.kind === "leader") {
      this.#readStates.push(...this.#role.leadership.takeConfirmedReads());
      this.#abortedReads.push(...this.#role.leadership.abortReads());
    }
    this.#role = role;
  }

  #becomeFollower(term: Term, leader: MemberId | null): void {
    const wasFollower = this.#role.kind === "follower";
    const isNewLeader = leader !== null && leader !== this.#leader;
    this.#setRole({ kind: "follower" });
    if (term !== this.#term) this.#setTerm(term);
    this.#leader = leader;
    // A higher term alone does not reset the follower's timer, since the candidate may be unable to
    // win.
    if (!wasFollower || isNewLeader) this.#resetElectionTimer();
  }

  #campaign(how: "preVote" | "vote" | "transfer"): void {
    invariant(this.#mayCampaign(), "only voters with a whole log campaign");
    invariant(this.#role.kind !== "leader", "a leader never campaigns");
    const votes = new Map([[this.#config.id, true]]);
    this.#setRole({ kind: how === "preVote" ? "preCandidate" : "candidate", votes });
    this.#leader = null;
    this.#resetElectionTimer();
    if (how === "preVote" && this.#fastCampaignsLeft > 0) this.#campaignSoon(1);
    if (how !== "preVote") {
      this.#setTerm(Math.max(this.#term + 1, this.#config.termMin?.() ?? 0));
      this.#vote = this.#config.id;
    }
    if (this.#finishVote()) return;
    const lastLogIndex = this.#log.lastIndex;
    const lastLogTerm = this.#log.lastTerm;
    const isTransfer = how === "transfer";
    for (const to of this.#membership.voters) {
      if (to === this.#config.id) continue;
      const position = { lastLogIndex, lastLogTerm, isTransfer };
      // The request is sent only when our own vote is durable. So any answer proves that it is, and
      // we can count our own vote without waiting for the disk.
      if (how === "preVote")
        this.#outbox.send(to, this.#term + 1, { kind: "requestPreVote", ...position });
      else this.#outbox.sendAfterPersist(to, this.#term, { kind: "requestVote", ...position });
    }
  }

  /** Changes the role if the votes are decisive. */
  #finishVote(): boolean {
    const role = this.#role;
    if (role.kind !== "candidate" && role.kind !== "preCandidate") return false;
    const result = voteResult(this.#membership.voters, role.votes);
    if (result === "pending") return false;
    if (result === "lost") this.#becomeFollower(this.#term, null);
    else if (role.kind === "preCandidate") this.#campaign("vote");
    else this.#becomeLeader(role.votes);
    return true;
  }

  #becomeLeader(votes: ReadonlyMap<MemberId, boolean>): void {
    invariant(this.#vote === this.#config.id, "a leader voted for itself");
    this.#seeLeader(this.#config.id);
    const granted = [...votes].filter(([, isGranted]) => isGranted).map(([id]) => id);
    const leadership = new Leadership({
      config: this.#config,
      term: this.#term,
      log: this.#log,
      outbox: this.#outbox,
      electionTimeout: this.#electionTimeout,
      supporters: new Set(granted),
    });
    this.#setRole({ kind: "leader", leadership });
    this.#leader = this.#config.id;
  }

  #seeLeader(leader: MemberId): void {
    invariant(
      this.#leaderOfTerm === null || this.#leaderOfTerm === leader,
      "a term has at most one leader",
    );
    this.#leaderOfTerm = leader;
  }

  // — messages —

  step(message: Message): void {
    if (message.to !== this.#config.id || message.from === this.#config.id) return;
    if (message.term < this.#term) {
      this.#answerPast(message);
      return;
    }
    if (message.term > this.#term && !isHypothetical(message)) {
      if (message.kind === "requestVote" && this.#isLoyal(message)) return;
      this.#becomeFollower(message.term, null);
    }
    this.#stepPresent(message);
  }

  /** Tells a sender about our newer term, above all a leader that was replaced. */
  #answerPast(message: Message): void {
    const { from, kind } = message;
    if (kind === "appendEntries" || kind === "heartbeat" || kind === "snapshot")
      this.#outbox.send(from, this.#term, { kind: "heartbeatResponse", readContext: 0 });
    else if (kind === "requestPreVote") this.#answerPreVote(from, this.#term, false);
    else if (kind === "requestVote") this.#answerVote(from, false);
  }

  #stepPresent(message: Message): void {
    const { from } = message;
    const role = this.#role;
    switch (message.kind) {
      case "requestPreVote":
        this.#onRequestPreVote(message);
        break;
      case "requestVote":
        this.#onRequestVote(message);
        break;
      case "preVoteResponse":
      case "voteResponse":
        this.#onVoteResponse(message);
        break;
      case "appendEntries":
        this.#onAppendEntries(message);
        break;
      case "heartbeat":
        this.#onHeartbeat(message);
        break;
      case "timeoutNow":
        if (role.kind !== "leader" && this.#mayCampaign()) this.#campaign("transfer");
        break;
      case "snapshot":
        this.#onSnapshot(message);
        break;
      case "appendAccepted":
        if (role.kind === "leader") role.leadership.appendAccepted(from, message.matchIndex);
        break;
      case "appendRejected":
        if (role.kind === "leader") role.leadership.appendRejected(from, message);
        break;
      case "heartbeatResponse":
        if (role.kind === "leader") role.leadership.heartbeatAnswered(from, message.readContext);
        break;
      default:
        unreachable(message);
    }
  }

  /** 4.2.3: a node that hears a leader helps to replace it only if the leader asked for that. */
  #isLoyal(request: VoteRequest): boolean {
    if (request.isTransfer || request.term === this.#term || this.#leader === null) return false;
    if (request.from === this.#leader) return false; // it campaigns, so it leads no more
    return this.#role.kind === "leader" || this.#electionElapsedTicks < this.#electionTimeout.ticks;
  }

  /** Changes no state, since a pre-vote promises nothing; so nothing needs to be persisted. */
  #onRequestPreVote(request: VoteRequest): void {
    const isGranted =
      !this.#isLoyal(request) &&
      (request.term > this.#term || this.#mayVoteFor(request.from)) &&
      this.#log.isUpToDate(request.lastLogIndex, request.lastLogTerm);
    const term = isGranted ? request.term : this.#term;
    this.#answerPreVote(request.from, term, isGranted);
  }

  #answerPreVote(candidate: MemberId, term: Term, isGranted: boolean): void {
    const { committed } = this.#log;
    this.#outbox.send(candidate, term, { kind: "preVoteResponse", isGranted, committed });
  }

  #mayVoteFor(candidate: MemberId): boolean {
    return this.#vote === candidate || (this.#vote === null && this.#leaderOfTerm === null);
  }

  #onRequestVote(request: VoteRequest): void {
    const isGranted =
      this.#mayVoteFor(request.from) &&
      this.#log.isUpToDate(request.lastLogIndex, request.lastLogTerm);
    if (isGranted && this.#vote === null) {
      // Stops a campaign of its own, which would compete with the candidate that it votes for.
      this.#becomeFollower(this.#term, null);
      this.#vote = request.from;
      this.#resetElectionTimer();
    }
    this.#answerVote(request.from, isGranted);
  }

  #answerVote(candidate: MemberId, isGranted: boolean): void {
    const body = { kind: "voteResponse", isGranted, committed: this.#log.committed } as const;
    this.#outbox.sendAfterPersist(candidate, this.#term, body);
  }

  #onVoteResponse({ kind, from, term, isGranted, committed }: VoteResponse): void {
    if (this.#role.kind === "leader") return;
    const before = this.#log.membershipAt;
    if (this.#log.has(committed.index, committed.term)) this.#log.commitTo(committed.index);
    // All votes of a campaign must be counted by the same membership.
    if (this.#log.membershipAt !== before) this.#becomeFollower(this.#term, null);
    // Only after a majority lost these entries could this node win. The voter has them.
    if (!isGranted && this.#role.kind !== "follower" && this.#log.isBehind(committed))
      this.#becomeFollower(this.#term, null);
    const role = this.#role.kind;
    // A grant has the term that was asked for; grants of another round do not count.
    const isOfRound = !isGranted || term === this.#term + 1;
    if (kind === "voteResponse" ? role === "candidate" : role === "preCandidate" && isOfRound)
      this.#countVote(from, isGranted);
  }

  #countVote(from: MemberId, isGranted: boolean): void {
    const role = this.#role;
    if (role.kind !== "candidate" && role.kind !== "preCandidate") return;
    // Only the first answer counts.
    if (!role.votes.has(from)) role.votes.set(from, isGranted);
    this.#finishVote();
  }

  #hearLeader(leader: MemberId): void {
    this.#seeLeader(leader);
    invariant(this.#role.kind !== "leader", "a leader hears no other leader in its term");
    if (this.#leader === leader) this.#electionTimeout.heardAfter(this.#electionElapsedTicks);
    this.#becomeFollower(this.#term, leader);
    this.#electionElapsedTicks = 0;
    this.#fastCampaignsLeft = 0;
  }

  #onAppendEntries(message: AppendEntries): void {
    this.#hearLeader(message.from);
    // An entry that is acknowledged now would be lost when the snapshot replaces the log.
    if (this.#isInstalling) return;
    const { from, prevLogIndex, prevLogTerm, entries } = message;
    const log = this.#log;
    invariant(
      entries.length === 0 || entries[0]?.index === prevLogIndex + 1,
      "an append begins behind its previous entry",
    );
    checkHistory(log, from, { index: prevLogIndex, term: prevLogTerm }, entries);
    // Committed entries match the leader's, even if they were trimmed here.
    const known = Math.max(0, log.commitIndex - prevLogIndex);
    if (known === 0 && !log.has(prevLogIndex, prevLogTerm)) {
      const hintIndex = log.lastIndexWithTermUpTo(prevLogTerm, prevLogIndex);
      this.#reject(from, prevLogIndex, hintIndex);
      return;
    }
    log.append(known === 0 ? entries : entries.slice(known));
    const matchIndex = prevLogIndex + entries.length;
    // Entries after the match may come from other leaders, so the commit index must not include
    // them.
    log.commitTo(Math.min(message.leaderCommit, matchIndex));
    this.#acknowledge(from, matchIndex);
  }

  #reject(leader: MemberId, rejectedIndex: LogIndex, hintIndex: LogIndex): void {
    this.#outbox.send(leader, this.#term, {
      kind: "appendRejected",
      rejectedIndex,
      hintIndex,
      hintTerm: this.#log.termOf(hintIndex) ?? 0,
      isRepairing: this.#log.isRepairing,
    });
  }

  #onHeartbeat(message: Heartbeat): void {
    this.#hearLeader(message.from);
    const { from, commitIndex, readContext } = message;
    const log = this.#log;
    // A log that is damaged, or shorter than its match, may end with entries that were replaced.
    if (!log.isRepairing && commitIndex <= log.lastIndex) log.commitTo(commitIndex);
    this.#outbox.send(from, this.#term, { kind: "heartbeatResponse", readContext });
    // The leader believes that this node has these entries. When it has nothing to send, only this
    // answer corrects that.
    if (commitIndex > log.commitIndex && log.isRepairing && !this.#isInstalling)
      this.#reject(from, commitIndex, log.lastIndex);
  }

  /** 5.1. A log with the snapshot's position needs none, whatever the leader believes. */
  #onSnapshot({ from, snapshot }: SnapshotOffer): void {
    this.#hearLeader(from);
    const log = this.#log;
    const { index, term } = snapshot;
    checkHistory(log, from, snapshot);
    if (log.commitIndex >= index || log.has(index, term)) {
      log.commitTo(index);
      this.#acknowledge(from, index);
    } else if (!this.#isInstalling) {
      this.#isInstalling = true;
      this.#snapshotWanted = { from, snapshot };
    }
  }

  #acknowledge(leader: MemberId, matchIndex: LogIndex): void {
    this.#outbox.sendAfterPersist(leader, this.#term, { kind: "appendAccepted", matchIndex });
  }

  // — requests of the shell —

  propose(
    payloads: readonly Uint8Array[],
    kind: "command" | "commands" = "command",
  ): ProposeResult {
    invariant(payloads.length > 0, "a proposal holds at least one command");
    if (this.#role.kind !== "leader") return { kind: "notLeader", leader: this.#leader };
    // During a transfer the log must not grow, so that the target can catch up.
    if (this.#role.leadership.isTransferring) return { kind: "notLeader", leader: null };
    const firstIndex = this.#log.lastIndex + 1;
    const term = this.#term;
    this.#log.append(
      payloads.map((payload, at) => ({ index: firstIndex + at, term, kind, payload })),
    );
    return { kind: "accepted", firstIndex, term };
  }

  proposeMembership(change: MembershipChange): ProposeMembershipResult {
    if (this.#role.kind !== "leader") return { kind: "notLeader", leader: this.#leader };
    if (this.#role.leadership.isTransferring) return { kind: "notLeader", leader: null };
    const reason = this.#role.leadership.proposeMembership(change);
    if (reason !== null) return { kind: "refused", reason };
    return { kind: "accepted", index: this.#log.lastIndex, term: this.#term };
  }

  snapshotInstalled(snapshot: Snapshot): void {
    invariant(this.#isInstalling, "a snapshot is installed when one was wanted");
    invariant(this.#role.kind !== "leader", "a leader needs no snapshot");
    this.#isInstalling = false;
    this.#log.reset(snapshot);
    if (this.#leader !== null) this.#acknowledge(this.#leader, snapshot.index);
  }

  snapshotFailed(): void {
    invariant(this.#isInstalling, "a snapshot fails when one was wanted");
    this.#isInstalling = false;
  }

  readIndex(context: number): "accepted" | "notLeader" {
    if (this.#role.kind !== "leader") return "notLeader";
    this.#role.leadership.readIndex(context);
    return "accepted";
  }

  transferLeadership(to: MemberId): boolean {
    return this.#role.kind === "leader" && this.#role.leadership.transferTo(to);
  }

  peerDied(peer: MemberId): void {
    if (this.#role.kind === "leader") this.#role.leadership.peerDied(peer);
    if (this.#role.kind !== "follower" || this.#leader !== peer) return;
    // From now on this node may vote for others. If the leader is alive after all, its next
    // heartbeat restores it.
    this.#leader = null;
    if (!this.#mayCampaign()) return;
    this.#fastCampaignsLeft = FAST_CAMPAIGNS_MAX;
    this.#campaignSoon(0);
    if (this.#electionElapsedTicks >= this.#electionTimeoutTicks) this.#campaign("preVote");
  }

  pauseSeen(ticks: number): void {
    this.#electionTimeout.heardAfter(ticks);
  }

  #campaignSoon(ticksMin: number): void {
    this.#fastCampaignsLeft -= 1;
    const waitTicks = ticksMin + (this.#random.uint32() % (FAST_CAMPAIGN_TICKS_MAX + 1));
    this.#electionTimeoutTicks = this.#electionElapsedTicks + waitTicks;
  }

  persisted(through: Parameters<Raft["persisted"]>[0]): void {
    this.#log.persisted(through);
    if (this.#role.kind === "leader") this.#role.leadership.advanceCommit();
  }

  // — results —

  takeReady(): Ready | null {
    if (this.#role.kind === "leader") {
      this.#role.leadership.flush();
      this.#readStates.push(...this.#role.leadership.takeConfirmedReads());
      // The followers now know that this leader was removed.
      if (this.#role.leadership.isOver) this.#becomeFollower(this.#term, null);
    }
    const { messages, messagesAfterPersist } = this.#outbox.take();
    const entries = this.#log.takeTail();
    const news = this.#readyDelta.take({
      soft: this.#softState(),
      hard: { term: this.#term, vote: this.#vote, commitIndex: this.#log.commitIndex },
      membership: this.#log.membershipAt,
    });
    const ready: Ready = {
      softState: news.softState,
      hardState: news.hardState,
      membership: news.membership,
      mustSync: news.mustSync || entries.length > 0,
      entries,
      messages,
      messagesAfterPersist,
      applyThrough: this.#isInstalling ? null : this.#log.takeCommitted(),
      snapshotWanted: this.#snapshotWanted,
      readStates: this.#readStates,
      abortedReads: this.#abortedReads,
    };
    this.#snapshotWanted = null;
    this.#readStates = [];
    this.#abortedReads = [];
    return isEmpty(ready) ? null : ready;
  }

  #softState(): SoftState {
    return { role: this.#role.kind, term: this.#term, leader: this.#leader };
  }

  status(): RaftStatus {
    return {
      ...this.#softState(),
      commitIndex: this.#log.commitIndex,
      lastIndex: this.#log.lastIndex,
      membership: this.#membership,
      progress: this.#role.kind === "leader" ? this.#role.leadership.status() : [],
    };
  }
}
