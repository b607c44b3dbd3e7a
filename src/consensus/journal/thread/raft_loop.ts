/**
 * The loop of one session. It gives Raft's core time, messages and requests, and carries out what
 * the core asks for.
 *
 * For safety, each Ready of the core is handled in this order: messages that promise nothing are
 * sent at once; entries, term and vote are written to the log; votes and acknowledgements are sent
 * when that and everything before it is durable. Entries go to the main thread when they are
 * committed and durable here, as fast as it applies them.
 *
 * A leader whose disk or main thread hangs steps aside: its heartbeats alone would keep the others
 * from taking over.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import type { LogIndex, MemberId } from "../../../base/common/ids.ts";
import { Timer as Stopwatch } from "../../../base/telemetry/timer.ts";
import type { Timer, World } from "../../../base/world/ports.ts";
import type {
  Entry,
  MembershipAt,
  Ready,
  Snapshot,
  SoftState,
  StatePosition,
} from "../../raft/messages.ts";
import {
  type FromThread,
  type JournalEvent,
  lostAfterMs,
  type PlainError,
  plainError,
  type ThreadOptions,
  type ToThread,
  unpack,
} from "../api/journal_protocol.ts";
import type { Greeting, PeerHandlers, RefusalReason } from "../api/peer_transport.ts";
import type { CheckpointStore } from "../checkpoints/checkpoint_store.ts";
import type { StateKeeper } from "../checkpoints/state_keeper.ts";
import { isNoSpace, WalError } from "../log/wal_failure.ts";
import { GreetingHandler } from "../members/greeting_handler.ts";
import type { JournalIdentity } from "../members/journal_folder.ts";
import { MemberSteps } from "../members/member_steps.ts";
import { QuorumWatch } from "../members/quorum_watch.ts";
import type { Delivery } from "./delivery.ts";
import { type Session, statusOf, wasRemoved } from "./journal_session.ts";
import { type Ailment, LeaderHealth } from "./leader_health.ts";
import { RepairWatch } from "./repair_watch.ts";
import { Ticker } from "./ticker.ts";

/** Number of delays for the statistics; some seconds. */
const LAG_SAMPLES = 256;
const STATUS_INTERVAL_MS = 100;
/**
 * A standby applies entries this often, and after each so many bytes, since a transaction
 * costs as much as several entries. When it loses its leader, it applies the rest at once.
 */
const STANDBY_DELIVERY_MS = 250;
const STANDBY_BACKLOG_BYTES = 32 * 1024;
/** Time that a removed master has to tell its callers; a removed leader also hands over in it. */
const EXPELLED_AFTER_MS = 500;
/** Delay after a failed fetch of a checkpoint. The next one continues from the same place. */
const FETCH_RETRY_MS = 500;
/** Delay when an operator must act first. */
const FETCH_RETRY_MS_MAX = 5000;

export type RaftLoopOptions = {
  readonly thread: ThreadOptions;
  readonly identity: JournalIdentity;
  readonly session: Session;
  readonly checkpoints: CheckpointStore;
  readonly keeper: StateKeeper;
  readonly delivery: Delivery;
  readonly world: World;
  readonly post: (message: FromThread) => void;
  /** This master was removed from the membership. */
  readonly onExpelled: (explanation: string) => void;
  /** Called for errors that the session cannot handle. */
  readonly onFatal: (error: unknown) => void;
};

export class RaftLoop {
  readonly #options: RaftLoopOptions;
  readonly #session: Session;
  readonly #world: World;
  readonly #post: RaftLoopOptions["post"];
  readonly #greetings: GreetingHandler;
  readonly #members: MemberSteps;
  readonly #repair: RepairWatch;
  readonly #quorum: QuorumWatch;
  readonly #health = new LeaderHealth();
  readonly #ticker: Ticker;
  #softState: SoftState;
  #committed: LogIndex = 0;
  #isOver = false;
  #isPumping = false;
  #isResetting = false;
  #removedMs: number | null = null;
  /** The removed leader, while it still leads; else null. */
  #parting: MemberId | null = null;
  #alarm: { readonly dueMs: number; readonly timer: Timer } | null = null;
  /** Delays of the newest alarms: how long this thread was blocked. */
  readonly #lags = new Stopwatch(LAG_SAMPLES);
  #isDeliveryDue = false;
  /** A standby does not let entries up to here wait. */
  #urgentIndex: LogIndex = 0;
  /** Payloads of the entries after that one. */
  #backlogBytes = 0;
  #statusMs = 0;
  #statusKey = "";

  constructor(options: RaftLoopOptions) {
    this.#options = options;
    this.#session = options.session;
    this.#world = options.world;
    this.#post = options.post;
    const onEvent = (event: JournalEvent) => this.#event(event);
    this.#members = new MemberSteps(onEvent);
    this.#repair = new RepairWatch(onEvent);
    const { address, addresses } = options.thread;
    const others = addresses.filter((each) => each !== address);
    this.#quorum = new QuorumWatch(others, onEvent);
    this.#greetings = new GreetingHandler({
      onEvent,
      onJoiner: (peer) => {
        if (this.#softState.role === "leader") this.#members.joinerSeen(peer, this.#nowMs());
      },
      onOther: (peer) => {
        if (this.#softState.role === "leader") this.#members.answeredInstead(peer, this.#nowMs());
      },
      onUnknown: (addresses) => this.#session.transport.addSeeds(addresses),
      onKeptOut: (peer, reason) => this.#onKeptOut(peer, reason),
      onRemoved: (explanation) => {
        // A master of an earlier cluster may say so, too. Who was removed loses its leader.
        if (!this.#hasLeader()) options.onExpelled(explanation);
      },
    });
    this.#ticker = new Ticker(options.thread.timings, this.#nowMs(), (gapMs) =>
      this.#event({ kind: "stalled", gapMs }),
    );
    const { role, term, leader } = options.session.raft.status();
    this.#softState = { role, term, leader };
    if (wasRemoved(options.session, options.identity)) this.#removedMs = this.#nowMs();
  }

  get softState(): SoftState {
    return this.#softState;
  }

  #nowMs(): number {
    return this.#world.clock.monotonicMs();
  }

  #event(event: JournalEvent): void {
    this.#post({ kind: "event", event });
  }

  start(): void {
    this.#schedule();
    this.postStatus();
    this.#guarded(() => this.#pump());
  }

  /**
   * Stops taking part. The peers see their connections close, and the main thread loses its
   * leadership.
   */
  async leave(): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#session.awaitDisk(true);
    this.#alarm?.timer.cancel();
    this.#onSoftState({ role: "follower", term: this.#softState.term, leader: null });
    await this.#session.transport.close();
  }

  /** The handlers for the session's transport. */
  handlers(): Omit<PeerHandlers, "readCheckpoint"> {
    const { raft, gate } = this.#session;
    const { tickMs } = this.#options.thread.timings;
    return {
      onMessage: (message) => this.#act(() => raft.step(message)),
      onPeerDied: (peer) => this.#act(() => raft.peerDied(peer)),
      onPauseEnded: (silenceMs) => this.#act(() => raft.pauseSeen(Math.ceil(silenceMs / tickMs))),
      onGreeting: (peer) => this.#greetings.greeted(gate, peer),
      isWelcome: (peer) => gate.accepts(peer),
      onAnswer: (peer, answer) => this.#greetings.answered(gate, peer, answer),
      onEvent: (event) => {
        this.#event(event);
        if (event.kind === "peerConnected" || event.kind === "peerDisconnected") this.postStatus();
      },
    };
  }

  // — the loop —

  /**
   * Runs an action. A WalError ends only that action; the log's failure handler ends the session.
   * DATA_LOSS comes from the core, which must not go on.
   */
  #guarded(act: () => void): void {
    this.#session.awaitDisk(true);
    try {
      act();
    } catch (error) {
      if (isRockpoolError(error, "DATA_LOSS")) this.#options.onFatal(error);
      else if (!(error instanceof WalError)) throw error;
    }
  }

  #act(act: () => void): void {
    if (this.#isOver || this.#isResetting) return;
    this.#guarded(() => {
      this.#catchUp();
      act();
      this.#pump();
    });
  }

  /**
   * Handles Readys until the core has none. Never re-entered: the loop also handles those that
   * arise meanwhile.
   */
  #pump(): void {
    if (this.#isOver || this.#isPumping || this.#isResetting) return;
    const { raft } = this.#session;
    this.#isPumping = true;
    try {
      for (let ready = raft.takeReady(); ready !== null; ready = raft.takeReady()) {
        this.#handleReady(ready);
        if (this.#isOver) return;
      }
      this.#schedule();
      this.#deliver();
    } finally {
      this.#isPumping = false;
    }
  }

  #handleReady(ready: Ready): void {
    const { wal, raft, transport } = this.#session;
    if (ready.softState !== null) this.#onSoftState(ready.softState);
    if (ready.membership !== null) this.#onMembership(ready.membership);
    for (const message of ready.messages) transport.send(message);
    const { hardState, entries, messagesAfterPersist } = ready;
    // A leader's own write matters only once another voter has answered, which wakes this thread.
    const isSent =
      entries.length > 0 && ready.messages.some(({ kind }) => kind === "appendEntries");
    if (isSent && this.#session.inForce.membership.voters.length > 1)
      this.#session.awaitDisk(false);
    if (ready.mustSync || messagesAfterPersist.length > 0)
      wal.append(hardState, entries, () => {
        if (this.#isOver) return;
        for (const message of messagesAfterPersist) transport.send(message);
        const last = entries.at(-1);
        if (last !== undefined) raft.persisted({ index: last.index, term: last.term });
        this.#guarded(() => this.#pump());
      });
    else if (hardState !== null) wal.noteCommit(hardState.commitIndex);
    for (const entry of entries) this.#countBacklog(entry);
    // The commit of a membership is written at once. A removed master may be needed to learn of it
    // after a restart.
    if (ready.mustSync && ready.membership !== null) void wal.writeState();
    this.#committed = ready.applyThrough ?? this.#committed;
    for (const { context, index } of ready.readStates)
      this.#post({ kind: "readReady", context, index });
    if (ready.abortedReads.length > 0)
      this.#post({ kind: "readsAborted", contexts: ready.abortedReads });
    const wanted = ready.snapshotWanted;
    if (wanted !== null) void this.#fetch(wanted); // it handles its own failures
  }

  #onSoftState(softState: SoftState): void {
    const { role: roleBefore, leader: leaderBefore } = this.#softState;
    const wasLeader = roleBefore === "leader";
    const wasHeard = leaderBefore !== null && !wasLeader && leaderBefore !== softState.leader;
    const leaderSilenceMs = wasHeard ? this.#silenceMs(leaderBefore) : null;
    this.#softState = softState;
    if (wasLeader && softState.role !== "leader") this.#members.leadershipEnded(notLeader);
    this.#post({ kind: "softState", softState, leaderSilenceMs });
    const { role, term, leader } = softState;
    this.#event({ kind: "roleChanged", role, term, leaderAddress: this.#addressOf(leader) });
    // Connections change only when there is a new leader. If the old one were cut off during the
    // election, it would take the candidate for dead, tell another member to campaign, and so split
    // the votes.
    const isSucceeded = leader !== null && leader !== this.#parting;
    if (this.#parting !== null && isSucceeded && !this.#isOver) {
      this.#parting = null;
      this.#session.transport.setMembership(this.#session.inForce.membership);
    }
    if (!this.#isOver) this.postStatus();
  }

  #silenceMs(member: MemberId): number | null {
    const silenceMs = this.#session.transport.silenceMs(member);
    return Number.isFinite(silenceMs) ? silenceMs : null;
  }

  #addressOf(member: MemberId | null): string | null {
    const { addresses } = this.#session.inForce.membership;
    return member === null ? null : (addresses.get(member) ?? null);
  }

  // — requests —

  propose({ requestId, term, entryKind, payloads }: Extract<ToThread, { kind: "propose" }>): void {
    this.#guarded(() => {
      this.#catchUp();
      const isOfTerm = this.#softState.term === term && this.#softState.role === "leader";
      const result = isOfTerm ? this.#session.raft.propose(unpack(payloads), entryKind) : null;
      if (result?.kind === "accepted") {
        this.#options.delivery.proposed(result.firstIndex, payloads.lengths.length, term);
        this.#post({ kind: "accepted", requestId, firstIndex: result.firstIndex, term });
        this.#pump();
      } else this.#post({ kind: "refused", requestId });
    });
  }

  read({ context, term }: Extract<ToThread, { kind: "read" }>): void {
    const isOfTerm = this.#softState.term === term;
    if (!isOfTerm || this.#session.raft.readIndex(context) === "notLeader")
      this.#post({ kind: "readsAborted", contexts: [context] });
    else this.#guarded(() => this.#pump());
  }

  transfer({ requestId, to }: Extract<ToThread, { kind: "transfer" }>): void {
    const isBegun = this.#session.raft.transferLeadership(to);
    this.#post({ kind: "transferAnswer", requestId, isBegun });
    this.#guarded(() => this.#pump());
  }

  remove({ requestId, address }: Extract<ToThread, { kind: "remove" }>): void {
    const answer = (outcome: PlainError | null) => this.#post({ kind: "done", requestId, outcome });
    if (this.#softState.role !== "leader") answer(plainError(notLeader()));
    else
      this.#members.remove(address, (error) => answer(error === null ? null : plainError(error)));
  }

  async checkpoint({ requestId }: Extract<ToThread, { kind: "checkpoint" }>): Promise<void> {
    let outcome: StatePosition | PlainError;
    try {
      outcome = await this.#options.keeper.make();
    } catch (error) {
      outcome = plainError(error);
    }
    this.#post({ kind: "done", requestId, outcome });
  }

  // — members —

  #onMembership({ index, membership }: MembershipAt): void {
    const session = this.#session;
    const { leader } = this.#softState;
    const leaderAddress = this.#addressOf(leader);
    session.inForce = { index, membership };
    session.tellDisk(membership);
    // A removed leader hands over to a successor, so it stays connected until then.
    const isParting =
      leader !== null && leaderAddress !== null && !membership.addresses.has(leader);
    this.#parting = isParting ? leader : null;
    session.transport.setMembership(
      isParting
        ? { ...membership, addresses: new Map([...membership.addresses, [leader, leaderAddress]]) }
        : membership,
    );
    const { voters, learners, addresses } = membership;
    const named = (ids: readonly MemberId[]) => ids.map((id) => addresses.get(id) ?? "");
    const names = { voters: named(voters), learners: named(learners) };
    this.#event({ kind: "membershipChanged", index, ...names });
    this.#members.changed(membership);
    if (wasRemoved(session, this.#options.identity)) this.#removedMs ??= this.#nowMs();
    this.postStatus();
  }

  /** A refused master at a member's address shows that the member has lost its journal. */
  #onKeptOut({ id, address, standing, hasHistory }: Greeting, reason: RefusalReason): void {
    const { addresses } = this.#session.inForce.membership;
    const isFresh = standing === "undecided" || !addresses.has(id);
    const isReplaced = reason === "notMember" && isFresh;
    const isOfMember = [...addresses.values()].includes(address);
    if (isOfMember && (isReplaced || reason === "wiped"))
      this.#quorum.wipedSeen(address, this.#nowMs(), hasHistory);
  }

  // — time —

  /** Wakes this loop when time next matters. What has happened may bring that moment closer. */
  #schedule(): void {
    const dueMs = this.#ticker.dueMs(this.#session.raft);
    if (this.#isOver || (this.#alarm !== null && this.#alarm.dueMs <= dueMs)) return;
    this.#alarm?.timer.cancel();
    // Timers count whole milliseconds and may be one early.
    const delayMs = Math.max(0, Math.ceil(dueMs - this.#nowMs())) + 1;
    const timer = this.#world.timers.after(delayMs, () => this.#guarded(() => this.#onAlarm()));
    this.#alarm = { dueMs, timer };
  }

  /** Time up to now, unless it has an effect: what has arrived meanwhile comes first. */
  #catchUp(): void {
    const nowMs = this.#nowMs();
    if (this.#alarm !== null && nowMs < this.#alarm.dueMs)
      this.#ticker.pass(this.#session.raft, nowMs);
  }

  #onAlarm(): void {
    if (this.#isOver || this.#alarm === null) return;
    const nowMs = this.#nowMs();
    const lateMs = Math.max(0, nowMs - this.#alarm.dueMs);
    this.#lags.record(lateMs);
    this.#alarm = null;
    try {
      if (this.#isResetting) this.#ticker.skip(nowMs);
      else this.#look(nowMs, lateMs);
      if (nowMs - this.#statusMs >= STATUS_INTERVAL_MS) this.postStatus();
    } finally {
      // After an error, too, since the session may go on.
      this.#schedule();
    }
  }

  #look(nowMs: number, lateMs: number): void {
    const { raft, inForce } = this.#session;
    if (this.#ticker.advance(raft, nowMs, lateMs)) this.#health.forgive(nowMs);
    this.#checkHealth(nowMs);
    this.#options.keeper.tick(nowMs);
    if (this.#softState.role === "leader")
      this.#members.tick(raft, nowMs, (id) => this.#isAvailable(id));
    else if (this.#removedMs !== null && nowMs - this.#removedMs >= EXPELLED_AFTER_MS) {
      this.#options.onExpelled(`entry ${inForce.index} of its log says so`);
      return;
    }
    this.#pump();
  }

  #hasLeader(): boolean {
    const { leader } = this.#softState;
    return leader !== null && this.#isAvailable(leader);
  }

  #isAvailable(id: MemberId): boolean {
    const { identity, thread } = this.#options;
    if (id === identity.memberId) return true;
    const { transport } = this.#session;
    return transport.isConnected(id) && transport.silenceMs(id) <= lostAfterMs(thread.timings);
  }

  #checkHealth(nowMs: number): void {
    const { raft, wal, transport, inForce } = this.#session;
    const mainThread = Atomics.load(this.#options.thread.mainTurns, 0);
    const isLeader = this.#softState.role === "leader";
    const ailment = this.#health.ailment({ disk: wal.progress, mainThread }, isLeader, nowMs);
    if (ailment === null) return;
    const { voters } = inForce.membership;
    const [heir] = raft
      .status()
      .progress.filter(({ id, isActive }) => isActive && transport.isConnected(id))
      .filter(({ id }) => voters.includes(id))
      .sort((a, b) => b.matchIndex - a.matchIndex);
    // Without a quorum this leadership ends soon anyway.
    if (heir === undefined || !raft.transferLeadership(heir.id)) return;
    this.#health.handingOver(nowMs);
    this.#tellAilment(ailment, heir.id);
  }

  #tellAilment({ part, stillMs }: Ailment, heir: MemberId): void {
    const heirAddress = this.#addressOf(heir) ?? "";
    this.#event({ kind: "steppingAside", part, stillMs: Math.round(stillMs), heirAddress });
  }

  postStatus(): void {
    if (this.#isOver) return;
    const { wal } = this.#session;
    const nowMs = this.#nowMs();
    this.#statusMs = nowMs;
    const leaderAddress = this.#addressOf(this.#softState.leader);
    this.#repair.look(wal.promised(), wal.lastIndex(), leaderAddress, nowMs);
    const status = this.status();
    this.#quorum.look(this.#softState.leader !== null, status.members, nowMs);
    const key = `${status.lastIndex} ${status.commitIndex} ${status.members
      .map(({ id, standing, isAvailable, matchIndex }) => [id, standing, isAvailable, matchIndex])
      .join()}`;
    if (key === this.#statusKey) return;
    this.#statusKey = key;
    const times = { flushes: wal.flushTimes.read(), lags: this.#lags.read() };
    this.#post({ kind: "status", status: { ...status, ...times } });
  }

  status() {
    const { identity, thread } = this.#options;
    return statusOf(this.#session, identity.memberId, lostAfterMs(thread.timings));
  }

  // — the state —

  #countBacklog({ index, payload }: Entry): void {
    this.#backlogBytes += payload.length;
    if (this.#backlogBytes < STANDBY_BACKLOG_BYTES) return;
    this.#backlogBytes = 0;
    this.#urgentIndex = index;
  }

  #deliver(): void {
    const { deliveredIndex } = this.#options.delivery;
    if (this.#committed <= deliveredIndex) return;
    const { role, leader } = this.#softState;
    const isStandingBy = role === "follower" && leader !== null;
    if (!isStandingBy || deliveredIndex < this.#urgentIndex) this.#deliverNow();
    else if (!this.#isDeliveryDue) {
      this.#isDeliveryDue = true;
      this.#world.timers.after(STANDBY_DELIVERY_MS, () => {
        this.#isDeliveryDue = false;
        if (!this.#isOver && !this.#isResetting) this.#guarded(() => this.#deliverNow());
      });
    }
  }

  #deliverNow(): void {
    const { keeper, delivery } = this.#options;
    if (!keeper.isInstalling) delivery.send(this.#session.wal, this.#committed);
  }

  /** The main thread has applied entries, so more may be sent. */
  applied(): void {
    this.#guarded(() => this.#deliver());
  }

  /** The set of checkpoints on the disk has changed. */
  onCheckpoint(): void {
    if (this.#isOver) return;
    const { wal } = this.#session;
    const { checkpoints } = this.#options;
    wal.setSnapshot(checkpoints.newest()?.snapshot ?? null);
    const older = checkpoints.trimmable();
    // It handles its own failures.
    if (older !== null) void wal.trimBefore(older.snapshot.index);
  }

  /**
   * Fetches a checkpoint, because the leader's log no longer has the entries that this member
   * needs.
   */
  async #fetch({ from, snapshot }: NonNullable<Ready["snapshotWanted"]>): Promise<void> {
    const { raft, transport } = this.#session;
    const { checkpoints, keeper, delivery } = this.#options;
    try {
      const address = this.#addressOf(from) ?? snapshot.membership.addresses.get(from) ?? "";
      const source = { id: from, address };
      const isWanted = () => !this.#isOver;
      const checkpoint = await checkpoints.fetch(transport, source, snapshot, isWanted);
      if (this.#isOver) return;
      // The log may have got there by itself meanwhile.
      const isNews = checkpoint.snapshot.index > delivery.deliveredIndex;
      if (isNews) {
        await keeper.install(checkpoint);
        await this.#reset(checkpoint.snapshot);
      }
      this.onCheckpoint();
      this.#act(() => {
        if (isNews) raft.snapshotInstalled(checkpoint.snapshot);
        else raft.snapshotFailed();
      });
    } catch (error) {
      if (error instanceof WalError || this.#isOver) return;
      this.#onFetchFailed(error, snapshot.index);
    }
  }

  /**
   * Replaces the log. Meanwhile the core gets no messages and its output is not handled, since its
   * writes would go to the old log.
   */
  async #reset(snapshot: Snapshot): Promise<void> {
    if (this.#isOver) return;
    this.#isResetting = true;
    try {
      await this.#session.wal.resetTo(snapshot);
    } finally {
      this.#isResetting = false;
    }
  }

  #onFetchFailed(error: unknown, index: LogIndex): void {
    if (!isPassing(error)) {
      this.#options.onFatal(error);
      return;
    }
    const { message, remedy: told } = plainError(error);
    const remedy = isNoSpace(error) ? "Free space on the disk of the journal" : told;
    this.#event({ kind: "fetchFailed", index, message, remedy });
    const { raft } = this.#session;
    const retryMs = isForPeople(error) ? FETCH_RETRY_MS_MAX : FETCH_RETRY_MS;
    this.#world.timers.after(retryMs, () => this.#act(() => raft.snapshotFailed()));
    // Entries that were sent and not applied may have been dropped, so they are sent again.
    this.applied();
  }
}

export function notLeader(): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    "This master does not lead (any more)",
    "Try again; clients with the list of all masters find the leader by themselves",
  );
}

/**
 * True for errors that an operator must resolve: no space, or a checkpoint of an incompatible
 * build.
 */
function isForPeople(error: unknown): boolean {
  return (
    isRockpoolError(error, "RESOURCE_EXHAUSTED") ||
    isRockpoolError(error, "FAILED_PRECONDITION") ||
    isNoSpace(error)
  );
}

/** True for errors that may pass with time, free space or another peer. */
function isPassing(error: unknown): boolean {
  return (
    isRockpoolError(error, "NOT_FOUND") ||
    isRockpoolError(error, "UNAVAILABLE") ||
    isRockpoolError(error, "CANCELLED") ||
    isRockpoolError(error, "DATA_LOSS") ||
    isForPeople(error)
  );
}
