/**
 * The journal of masters that share a store, in place of the journal thread. Time, store, files and
 * election are arguments, so the simulator runs the same code.
 *
 * One loop does one thing at a time. A master that is not chosen reads what others append. The
 * chosen one reads to the end, makes a fence, and then appends all waiting proposals at once.
 * ufs_log.ts explains why this is safe. In addition:
 * - An append with an unknown result (a time-out) is looked up and tried again as the same object.
 * - A master whose append collides stops leading at once, whatever ZooKeeper says.
 * - Reads are answered once the elector has confirmed this master. In doubt it asks the store for
 *   the next object, since no other master can lead without making it.
 * - A chosen master that cannot lead soon yields to one that can (readiness.ts).
 * - The loop reports every failure of the store, and tries again.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { LogIndex, MemberId, Term } from "../../base/common/ids.ts";
import { unreachable } from "../../base/common/invariant.ts";
import { Idle, orTimeout, Pauses } from "../../base/world/waiting.ts";
import {
  ENTRY_KINDS,
  type FromThread,
  type JournalEvent,
  pack,
  plainError,
  type ToThread,
  unpack,
} from "../journal/api/journal_protocol.ts";
import type { StatePosition } from "../raft/messages.ts";
import { Appender, fatalEvent, isBug, RETRY_MS_MAX, RETRY_MS_MIN } from "./appender.ts";
import type { Readiness } from "./elector.ts";
import { Lineage } from "./lineage.ts";
import {
  endOf,
  isFence,
  type LogEnd,
  type LogEntry,
  type LogObject,
  placeEntry,
  randomWriter,
} from "./log_object.ts";
import { ReadinessTracker } from "./readiness.ts";
import { RoleReporter } from "./role_reporter.ts";
import type { SharedJournalOptions } from "./shared_journal_options.ts";
import type { Leadership } from "./ufs_log.ts";
import { Unapplied } from "./unapplied.ts";

/** Maximum size of one object, unless a single entry is larger. */
const APPEND_BYTES_MAX = 4 * 1024 * 1024;
/**
 * How long without news until a standby looks for merged and trimmed objects; at first, and later.
 */
const THOROUGH_MS_MIN = 1000;
const THOROUGH_MS_MAX = 10_000;
/** A leader that could not use the store for this long resigns, if there is another candidate. */
const STEP_ASIDE_MS = 10_000;
/** How long a read waits for the elector before the store is asked. */
const CONFIRM_MS = 200;
/** How long a close waits for running calls to the store. */
const CLOSE_MS = 2000;

type Request = Extract<ToThread, { kind: "propose" }>;

/** A time in which this master is chosen. Each one is a different object. */
type Choice = { readonly [unique: string]: never };

export class SharedJournalLoop {
  readonly #options: SharedJournalOptions;
  readonly #role: RoleReporter;
  readonly #appender: Appender;
  readonly #lineage: Lineage;
  readonly #tracker: ReadinessTracker;
  /** Wakes the loop when there is something to do. */
  readonly #news: Idle;
  /** Pauses after failures, so that requests do not cause calls to a failing store. */
  readonly #pauses: Pauses;
  #end: LogEnd = { index: 0, epoch: 0, seal: null };
  #leadership: Leadership | null = null;
  /** Set while this master is chosen. Work begun under one choice is not finished under another. */
  #choice: Choice | null = null;
  #isClosed = false;
  #proposals: Request[] = [];
  #reads: number[] = [];
  readonly #unapplied = new Unapplied();
  /** Index of the fence, until it is applied and clients are told of the new leader. */
  #announceAt: LogIndex | null = null;
  /** The state's position, until it is found in the log. */
  #unresumed: StatePosition | null = null;
  #thoroughMs = Number.NEGATIVE_INFINITY;
  #thoroughWaitMs = 0;
  /** The last time at which certainly no other master appended. */
  #lastMs = Number.NEGATIVE_INFINITY;
  #loop: Promise<void> = Promise.resolve();

  constructor(options: SharedJournalOptions) {
    this.#options = options;
    this.#news = new Idle(options.world.timers);
    this.#pauses = new Pauses(options.world.timers);
    this.#tracker = new ReadinessTracker(options.tailMs);
    this.#role = new RoleReporter(options, {
      lastIndex: () => this.#end.index,
      readiness: () => this.#readiness(),
      onTick: () => this.#checkReadiness(),
    });
    this.#lineage = new Lineage(options.log);
    this.#appender = new Appender({
      log: options.log,
      event: (event) => {
        if (event.kind === "storeWorksAgain") options.checkpoints.outageEnded();
        this.#event(event);
      },
      pause: (ms) => this.#pauses.wait(ms),
    });
  }

  receive(message: ToThread): void {
    switch (message.kind) {
      case "start":
        void this.#start(message); // it answers with its own failure
        break;
      case "propose":
        this.#propose(message);
        break;
      case "read":
        void this.#read(message.context, message.term); // it never rejects
        break;
      case "transfer":
        this.#transfer(message.requestId, message.to);
        break;
      case "remove":
        void this.#remove(message.requestId, message.address); // it answers with its own failure
        break;
      case "checkpoint":
        void this.#checkpoint(message.requestId); // it answers with its own failure
        break;
      case "applied":
        this.#applied(message.index, message.commandCount);
        break;
      case "imageWritten":
        this.#options.checkpoints.written(message.outcome);
        break;
      case "imageInstalled":
        this.#options.checkpoints.installed(message.outcome);
        break;
      case "close":
        void this.#close(); // it only answers "closed"
        break;
      default:
        unreachable(message);
    }
  }

  #post(message: FromThread): void {
    this.#options.post(message);
  }

  #event(event: JournalEvent): void {
    this.#post({ kind: "event", event });
  }

  // — start and end —

  async #start({ position }: Extract<ToThread, { kind: "start" }>): Promise<void> {
    const { elector, checkpoints, world } = this.#options;
    const beganMs = world.clock.monotonicMs();
    try {
      checkpoints.begin();
      // If the store does not answer, this master does not stand for election.
      await this.#resume(position);
      await elector.start({
        onChosen: () => this.#onChosen(),
        onDeposed: (reason) => this.#onDeposed(reason),
        onCandidates: () => this.#role.candidatesChanged(),
      });
    } catch (error) {
      this.#isClosed = true;
      this.#post({ kind: "startFailed", error: plainError(error), exitCode: 1 });
      return;
    }
    const tookMs = world.clock.monotonicMs() - beganMs;
    this.#tracker.started(beganMs + tookMs);
    const { index, epoch } = this.#end;
    this.#event({ kind: "sharedJournalOpened", index, epoch, tookMs });
    this.#post({ kind: "started", status: this.#role.status(), softState: this.#role.softState });
    this.#loop = this.#run();
    this.#role.begin();
  }

  async #close(): Promise<void> {
    const { elector, world } = this.#options;
    this.#isClosed = true;
    this.#news.end();
    this.#pauses.end();
    // First, so that another master is chosen even if the store does not answer.
    await elector.close();
    await orTimeout(this.#loop, CLOSE_MS, world);
    this.#role.end();
    this.#post({ kind: "closed" });
  }

  /** Stops at once, as a crash would: nothing is answered. */
  abandon(): void {
    this.#isClosed = true;
    this.#news.end();
    this.#pauses.end();
    this.#role.end();
  }

  // — the loop —

  async #run(): Promise<void> {
    const { clock } = this.#options.world;
    let waitMs = RETRY_MS_MIN;
    let failingSinceMs: number | null = null;
    while (!this.#isClosed) {
      const beganMs = clock.monotonicMs();
      try {
        const choice = this.#choice;
        if (choice !== null) await this.#lead(choice);
        else if (!(await this.#follow())) await this.#news.wait(this.#options.tailMs);
        waitMs = RETRY_MS_MIN;
        failingSinceMs = null;
        this.#appender.troubleIsOver();
      } catch (error) {
        if (this.#leadership !== null) {
          this.#endLeadership();
          waitMs = RETRY_MS_MIN;
          // Outages add up while the leaderships between them are short.
          const ledMs = clock.monotonicMs() - beganMs;
          if (ledMs > STEP_ASIDE_MS) failingSinceMs = null;
          else if (failingSinceMs !== null) failingSinceMs += ledMs;
        }
        if (isBug(error)) {
          this.#fail(error);
          return;
        }
        this.#appender.tell(error);
        this.#tracker.setFailing(true);
        failingSinceMs ??= clock.monotonicMs();
        const isInTime = clock.monotonicMs() - failingSinceMs <= STEP_ASIDE_MS;
        if (this.#choice !== null && !isInTime && this.#hasOthers())
          this.#giveUp("it could not use the store");
        await this.#pauses.wait(waitMs);
        waitMs = Math.min(2 * waitMs, RETRY_MS_MAX);
      }
    }
    this.#endLeadership();
  }

  #readiness(): Readiness {
    if (this.#leadership !== null) return "current";
    return this.#tracker.at(this.#options.world.clock.monotonicMs());
  }

  /** Publishes the readiness, and yields if it is time. The loop may be waiting for the store. */
  #checkReadiness(): void {
    const { elector, log, world } = this.#options;
    if (this.#isClosed) return;
    elector.publish(this.#readiness());
    if (this.#choice === null) return;
    const hasHeir = elector
      .candidates()
      .some(({ isSelf, readiness }) => !isSelf && this.#tracker.mayYieldTo(readiness));
    const reason = this.#tracker.reasonToYield(world.clock.monotonicMs(), log.answerCount, hasHeir);
    if (reason !== null) this.#giveUp(reason);
  }

  /** True when another candidate could take over. */
  #hasOthers(): boolean {
    return this.#options.elector.candidates().some(({ isSelf }) => !isSelf);
  }

  #fail(error: unknown): void {
    this.#isClosed = true;
    this.#endLeadership();
    this.#event(fatalEvent(error));
  }

  // — following —

  /** Reads new objects. @returns whether there were any */
  async #follow(): Promise<boolean> {
    const { world, log } = this.#options;
    await this.#whenApplierReady();
    this.#options.requirePresent?.();
    if (this.#unresumed !== null) {
      await this.#resume(this.#unresumed);
      return true;
    }
    const nowMs = world.clock.monotonicMs();
    const isThorough = this.#choice !== null || nowMs - this.#thoroughMs >= this.#thoroughWaitMs;
    const found = await log.after(this.#end, isThorough, nowMs);
    this.#tracker.setFailing(false);
    if (isThorough || found.kind !== "end") this.#thoroughMs = nowMs;
    switch (found.kind) {
      case "objects":
        // After one merged file there may be more.
        this.#thoroughWaitMs = isThorough ? 0 : THOROUGH_MS_MIN;
        for (const object of found.objects) this.#take(object);
        if (found.allAsOfMs !== undefined)
          this.#tracker.reachedEnd(found.allAsOfMs, this.#unapplied.lastIndex);
        return found.objects.length > 0;
      case "behind":
        await this.#install();
        return true;
      case "end":
        this.#tracker.reachedEnd(nowMs, this.#unapplied.lastIndex);
        if (!isThorough) this.#tracker.polled(world.clock.monotonicMs() - nowMs);
        else
          this.#thoroughWaitMs = Math.min(
            THOROUGH_MS_MAX,
            Math.max(THOROUGH_MS_MIN, 2 * this.#thoroughWaitMs),
          );
        return false;
      default:
        return unreachable(found);
    }
  }

  #take(object: LogObject): void {
    const { firstIndex, entries, epoch, madeMs } = object;
    this.#end = endOf(object);
    this.#lineage.add(firstIndex, object);
    this.#appender.writable();
    if (!isFence(object)) this.#tracker.anotherLed();
    this.#role.lags.record(Math.max(0, this.#options.world.clock.wallMs() - madeMs));
    this.#deliver(firstIndex, epoch, entries);
    if (this.#role.softState.term !== epoch) this.#role.setRole(this.#standbyRole, epoch);
  }

  #deliver(firstIndex: LogIndex, epoch: Term, entries: readonly LogEntry[]): void {
    const payloads = entries.map(({ payload }) => payload);
    const sizeBytes = payloads.reduce((sum, { length }) => sum + length, 0);
    this.#unapplied.given(firstIndex + entries.length - 1, sizeBytes);
    this.#post({
      kind: "committed",
      entries: {
        ...pack(payloads),
        firstIndex,
        terms: new Float64Array(entries.length).fill(epoch),
        kinds: Uint8Array.from(entries, ({ kind }) => kind),
      },
    });
  }

  async #whenApplierReady(): Promise<void> {
    while (this.#unapplied.isFull && !this.#isClosed) await this.#news.wait(this.#options.tailMs);
  }

  async #install(): Promise<void> {
    const { position, failure } = await this.#options.checkpoints.install(this.#end.index);
    if (position !== null) {
      // Entries that were sent and not applied are void, even if the image could not be installed.
      this.#unapplied.clear();
      if (failure === null) await this.#resume(position);
      else this.#unresumed = position;
    }
    if (failure !== null) throw failure;
    if (position === null) return;
    this.#role.setRole(this.#standbyRole, position.term);
  }

  get #standbyRole(): "candidate" | "follower" {
    return this.#choice === null ? "follower" : "candidate";
  }

  /** Finds a state's position in the log, perhaps inside an object, and continues from there. */
  async #resume(position: StatePosition): Promise<void> {
    this.#unresumed = position;
    const resumed = await this.#options.log.resume(position);
    if (resumed.kind === "behind") {
      this.#end = { index: position.index, epoch: position.term, seal: null };
      await this.#install();
      return;
    }
    this.#unresumed = null;
    this.#end = resumed.end;
    this.#lineage.clear();
    if (resumed.object !== null) this.#lineage.add(resumed.object.firstIndex, resumed.object);
    if (resumed.rest.length > 0) this.#deliver(resumed.restIndex, resumed.end.epoch, resumed.rest);
  }

  #applied(index: LogIndex, commandCount: number): void {
    this.#unapplied.appliedThrough(index);
    this.#tracker.applied(index);
    this.#options.checkpoints.applied(index, commandCount);
    if (!this.#unapplied.isFull) this.#news.wake();
    if (this.#announceAt === null || index < this.#announceAt) return;
    this.#announceAt = null;
    this.#options.elector.announce().catch((error: unknown) => this.#appender.tell(error));
  }

  // — leading —

  #onChosen(): void {
    this.#choice = {};
    this.#tracker.chosen();
    this.#checkReadiness();
    this.#news.wake();
  }

  #onDeposed(reason: string): void {
    const wasLeader = this.#leadership !== null;
    this.#choice = null;
    this.#endLeadership();
    if (wasLeader) this.#event({ kind: "deposed", reason });
    this.#news.wake();
    this.#pauses.wake();
  }

  async #lead(choice: Choice): Promise<void> {
    const leadership = await this.#takeOver(choice);
    if (leadership === null) return;
    this.#begin(leadership, choice);
    while (this.#leadership === leadership && !this.#isClosed) {
      await this.#answerReads();
      const batch = this.#nextBatch();
      if (batch.length > 0) await this.#appendBatch(leadership, batch);
      else if (this.#reads.length === 0) await this.#idle(leadership);
    }
  }

  /** Called while nothing is proposed. Keeps the log small, and notices another leader. */
  async #idle(leadership: Leadership): Promise<void> {
    const { tailMs, checkpoints, log, world } = this.#options;
    await this.#news.wait(tailMs);
    if (this.#leadership !== leadership || this.#isClosed || this.#proposals.length > 0) return;
    checkpoints.tend(this.#end.index);
    if (world.clock.monotonicMs() - this.#lastMs < tailMs) return;
    const isLast = await log.isLast(this.#end);
    this.#lastMs = world.clock.monotonicMs();
    this.#appender.troubleIsOver();
    if (!isLast && this.#leadership === leadership) this.#giveUp("another master has appended");
  }

  /**
   * Makes the fence that begins a leadership. If this master is deposed meanwhile, the fence is an
   * entry like any other, even if it is chosen again: another master may have led in between.
   * @returns null when this choice is over
   */
  async #takeOver(choice: Choice): Promise<Leadership | null> {
    const { log, world, elector } = this.#options;
    const beganMs = world.clock.monotonicMs();
    this.#role.setRole("candidate", this.#role.softState.term);
    const writer = randomWriter(world.random);
    const isWanted = () => this.#choice === choice && !this.#isClosed;
    let lostAt: LogIndex | null = null;
    while (isWanted()) {
      if (await this.#follow()) continue;
      await this.#lineage.requireUnforked(this.#end);
      // Whoever is chosen later makes its fence after this one, or collides with it. So its reads
      // need not look for a fence of this master.
      if (!(await elector.confirm()) || !isWanted()) {
        await this.#news.wait(this.#options.tailMs);
        continue;
      }
      const fence = log.composeFence(this.#end, writer, world.clock.wallMs());
      const outcome = await this.#appender.append(fence, isWanted);
      // Another master has appended. Its object is read first, and the fence follows after it.
      if (outcome.kind === "lost") {
        if (lostAt === this.#end.index && isWanted()) throw log.unreadable(fence);
        lostAt = this.#end.index;
        continue;
      }
      if (outcome.kind === "refused") {
        this.#tracker.fenceRefused(world.clock.monotonicMs());
        this.#checkReadiness();
        throw outcome.error;
      }
      const isBuried = await log.isBuried(fence.end.index);
      if (!isWanted()) break;
      if (isBuried) {
        await this.#pauses.wait(RETRY_MS_MIN);
        continue;
      }
      const { index, epoch } = fence.end;
      const tookMs = world.clock.monotonicMs() - beganMs;
      this.#end = fence.end;
      this.#lineage.add(index, { epoch, writer });
      this.#options.checkpoints.leaderships(epoch, index);
      this.#event({ kind: "fenced", index, epoch, tookMs });
      return { epoch, writer };
    }
    if (!this.#isClosed && this.#choice === null)
      this.#role.setRole("follower", this.#role.softState.term);
    return null;
  }

  #begin(leadership: Leadership, choice: Choice): void {
    const { index, epoch } = this.#end;
    // If this master was deposed meanwhile, its fence is an entry like any other.
    if (this.#choice === choice && !this.#isClosed) {
      this.#leadership = leadership;
      this.#announceAt = index;
      this.#tracker.led();
      this.#lastMs = this.#options.world.clock.monotonicMs();
      this.#role.setRole("leader", epoch);
    } else this.#role.setRole(this.#standbyRole, epoch);
    this.#deliver(index, epoch, [placeEntry(index)]);
  }

  #endLeadership(): void {
    if (this.#leadership !== null) this.#tracker.reachedEnd(this.#lastMs, null);
    this.#leadership = null;
    this.#announceAt = null;
    const proposals = this.#proposals;
    this.#proposals = [];
    for (const { requestId } of proposals) this.#post({ kind: "refused", requestId });
    this.#abortReads();
    const { role, term } = this.#role.softState;
    if (role !== "follower") this.#role.setRole("follower", term);
  }

  /** Resigns although this master is chosen, so that the next candidate can lead. */
  #giveUp(why: string): void {
    this.#endLeadership();
    this.#choice = null;
    this.#pauses.wake();
    this.#event({ kind: "deposed", reason: why });
    this.#options.elector.resign().catch((error: unknown) => this.#appender.tell(error));
  }

  // — proposals —

  #propose(request: Request): void {
    const isOfTerm = this.#leadership?.epoch === request.term;
    if (!isOfTerm) this.#post({ kind: "refused", requestId: request.requestId });
    else {
      this.#proposals.push(request);
      this.#news.wake();
    }
  }

  #nextBatch(): readonly Request[] {
    let sizeBytes = 0;
    let count = 0;
    for (const { payloads } of this.#proposals) {
      sizeBytes += payloads.bytes.length;
      if (count > 0 && sizeBytes > APPEND_BYTES_MAX) break;
      count += 1;
    }
    return this.#proposals.splice(0, count);
  }

  async #appendBatch(leadership: Leadership, batch: readonly Request[]): Promise<void> {
    const { log, world } = this.#options;
    const entries = batch.flatMap(({ entryKind, payloads }) =>
      unpack(payloads).map((payload) => ({ kind: ENTRY_KINDS[entryKind], payload })),
    );
    const begin = this.#end.index + 1;
    const beganMs = world.clock.monotonicMs();
    const draft = log.compose(this.#end, leadership, entries, world.clock.wallMs());
    const isInTime = () =>
      world.clock.monotonicMs() - beganMs <= STEP_ASIDE_MS || !this.#hasOthers();
    const isWanted = () => this.#leadership === leadership && !this.#isClosed && isInTime();
    const outcome = await this.#appender.append(draft, isWanted);
    if (outcome.kind === "refused" || this.#leadership !== leadership) {
      // Deposed meanwhile. This master will read in the log whether the batch is there.
      for (const { requestId } of batch) this.#post({ kind: "refused", requestId });
      return;
    }
    if (outcome.kind === "lost") {
      for (const { requestId } of batch) this.#post({ kind: "refused", requestId });
      this.#giveUp(outcome.why);
      return;
    }
    this.#role.appends.record(world.clock.monotonicMs() - beganMs);
    this.#end = outcome.end;
    this.#lineage.add(begin, leadership);
    this.#lastMs = world.clock.monotonicMs();
    const term = leadership.epoch;
    this.#deliver(begin, term, [placeEntry(begin)]);
    let firstIndex = begin + 1;
    for (const { requestId, payloads } of batch) {
      this.#post({ kind: "accepted", requestId, firstIndex, term });
      firstIndex += payloads.lengths.length;
    }
    this.#post({ kind: "committedOwn", firstIndex: begin + 1, count: entries.length, term });
    this.#options.checkpoints.appended(begin, this.#end.index);
  }

  // — reads —

  async #read(context: number, term: number): Promise<void> {
    const { elector, areReadsStrict, world } = this.#options;
    const isConfirmed = !areReadsStrict && (await orTimeout(elector.confirm(), CONFIRM_MS, world));
    if (this.#leadership?.epoch !== term) this.#post({ kind: "readsAborted", contexts: [context] });
    else if (isConfirmed === true)
      this.#post({ kind: "readReady", context, index: this.#end.index });
    else {
      this.#reads.push(context);
      this.#news.wake();
    }
  }

  /** Answers waiting reads if no next object exists: no other master can lead without making it. */
  async #answerReads(): Promise<void> {
    if (this.#reads.length === 0) return;
    const leadership = this.#leadership;
    const contexts = this.#reads;
    this.#reads = [];
    let isLast: boolean | null = null;
    try {
      isLast = await this.#options.log.isLast(this.#end);
    } catch (error) {
      this.#appender.tell(error);
    }
    if (isLast !== true || this.#leadership !== leadership)
      this.#post({ kind: "readsAborted", contexts });
    else
      for (const context of contexts)
        this.#post({ kind: "readReady", context, index: this.#end.index });
    if (isLast === false && this.#leadership === leadership)
      this.#giveUp("another master has appended");
  }

  #abortReads(): void {
    if (this.#reads.length > 0) this.#post({ kind: "readsAborted", contexts: this.#reads });
    this.#reads = [];
  }

  // — administration —

  #transfer(requestId: number, to: MemberId): void {
    // The elector determines the next leader; the leader cannot choose another one.
    const next = this.#role
      .members()
      .find(({ isSelf, trouble }) => !isSelf && trouble === undefined);
    const isBegun = this.#leadership !== null && next?.id === to;
    this.#post({ kind: "transferAnswer", requestId, isBegun });
    if (isBegun) this.#giveUp("it hands over");
  }

  async #remove(requestId: number, address: string): Promise<void> {
    const { elector } = this.#options;
    try {
      if (!elector.lost().includes(address))
        throw new RockpoolError(
          "FAILED_PRECONDITION",
          "Masters that share a journal have no quorum: whoever runs with the same ZooKeeper takes part",
          "Stop the master itself; only a lost one needs to be removed",
        );
      await elector.forget(address);
      this.#role.candidatesChanged();
      this.#post({ kind: "done", requestId, outcome: null });
    } catch (error) {
      this.#post({ kind: "done", requestId, outcome: plainError(error) });
    }
  }

  async #checkpoint(requestId: number): Promise<void> {
    try {
      const outcome = await this.#options.checkpoints.make();
      this.#post({ kind: "done", requestId, outcome });
    } catch (error) {
      this.#post({ kind: "done", requestId, outcome: plainError(error) });
    }
  }
}
