/**
 * Makes the changes in the under stores that are journaled as intents. Runs on the leader.
 *
 * An intent is journaled before it is executed, and its result before anything that depends on it:
 * - intents on overlapping paths are executed in log order, each only after the result of the
 *   previous one was committed; so repeating one (after a change of leaders) never undoes a later
 *   one;
 * - others run concurrently, up to a limit;
 * - the client that caused an intent gets its answer after the result was committed, with one
 *   exception: see {@link AnsweredWhen};
 * - temporary failures are retried while this master leads; an intent that the store permanently
 *   refuses stays in the journal with the reason, is reported, and does not block others.
 *
 * A leader that lost leadership may still finish a call that it had started; `stop` prevents new
 * ones. A suspended master does not notice that it was deposed. So it makes sure that it still
 * leads before each change of a store (leadership_proof.ts).
 * @module
 */
import { backoffMs } from "../../../common/backoff.ts";
import { messageOf, RockpoolError, type StatusName } from "../../../common/errors.ts";
import type { UfsRegistry } from "../../../ufs/ufs_uri.ts";
import type { Timer, World } from "../../../world/ports.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { Call } from "../../model/api.ts";
import type { IntentOutcome } from "../../model/command.ts";
import { type IntentAction, type IntentRow, isMove, ufsPathsOf } from "../../model/inode.ts";
import { isUfsWithin } from "../../model/mount_table.ts";
import { LEADS_NO_MORE } from "../leader_error.ts";
import { LeadershipSignal } from "../leadership_signal.ts";
import type { NamespaceEvent } from "../master_event.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import { type Proposer, SYSTEM } from "../proposer.ts";
import { noteAt, type PlaceChanges } from "../sync/place_changes.ts";
import type { StorePatience } from "../sync/store_patience.ts";
import { type AnsweredWhen, answerLate, describe, GIVEN_UP, isRefusal } from "./intent_answers.ts";
import type { Pending, PendingMove, Waiter, WaitingIntent } from "./pending_intent.ts";
import { StoreCalls } from "./store_calls.ts";

/** Concurrent calls to one mounted store; more would only queue in the thread pool or the store. */
const RUNNING_MAX = 16;
/** Waiting intents of a store that are searched for one to start; retries must not block all. */
const SEARCH_MAX = 256;
/** Delay before an unresponsive store is asked again, doubling to the maximum. */
const RETRY = { minMs: 100, maxMs: 10_000 };
/** Timeout for waiting calls; shorter than the two minutes for which a client retries. */
export const INTENT_WAIT_MS = 5000;
/** After so many attempts, some 15 s, calls no longer wait for intents of others. */
const ATTEMPTS_LONG = 8;
/**
 * A store counts as silent when it has not answered so often in a row, in more than half a minute.
 * The change itself may use all connections for a while.
 */
const SILENCES_MAX = 4;
/** Maximum number of results in one journal entry. */
const OUTCOMES_MAX = 1000;
/** Rows read at once when this master becomes leader. */
const ROWS_PAGE = 1000;

function overlap(left: readonly string[], right: readonly string[]): boolean {
  return left.some((a) => right.some((b) => isUfsWithin(a, b) || isUfsWithin(b, a)));
}

export class UfsIntents {
  readonly #state: MasterState;
  readonly #proposer: Proposer;
  readonly #changes: StoreCalls;
  readonly #ufs: UfsRegistry;
  readonly #patience: Pick<StorePatience, "answers">;
  readonly #world: World;
  readonly #onEvent: (event: NamespaceEvent) => void;
  readonly #onJournaled: () => void;
  /** Pending intents, in log order. */
  readonly #pending = new Map<number, Pending>();
  /** The same by mount, since no location is in two mounts, and stores do not wait for others. */
  readonly #stores = new Map<number | null, Set<Pending>>();
  /** Those whose result is not committed yet. */
  readonly #ended = new Set<Pending>();
  /** Number of running calls by mount. */
  readonly #running = new Map<number | null, number>();
  #isJournaling = false;
  readonly #leadership = new LeadershipSignal();
  readonly #retries = new Set<Timer>();
  #changeListeners: (() => void)[] = [];
  readonly #watches = new Set<PlaceChanges>();

  constructor(parts: {
    readonly state: MasterState;
    readonly proposer: Proposer;
    readonly ufs: UfsRegistry;
    readonly patience: Pick<StorePatience, "answers">;
    readonly world: World;
    readonly onEvent: (event: NamespaceEvent) => void;
    /** Called when results were journaled, after which removed trees may be deleted. */
    readonly onJournaled: () => void;
  }) {
    this.#state = parts.state;
    this.#proposer = parts.proposer;
    this.#changes = new StoreCalls(parts.ufs, parts.state.view);
    this.#ufs = parts.ufs;
    this.#patience = parts.patience;
    this.#world = parts.world;
    this.#onEvent = parts.onEvent;
    this.#onJournaled = parts.onJournaled;
    parts.state.onIntents((ids) => {
      if (this.#leadership.isHeld) this.#take(ids);
    });
  }

  get pendingCount(): number {
    return this.#pending.size;
  }

  pendingActions(): readonly IntentAction[] {
    return Array.from(this.#pending.values(), ({ action }) => action);
  }

  /** The renames that wait for the store of a location, in log order. */
  pendingMoves(ufsPath: string): readonly PendingMove[] {
    const moves: PendingMove[] = [];
    for (const { id, action, outcome } of this.#besides([ufsPath]))
      if (isMove(action)) moves.push({ id, action, isRefused: outcome?.refusal != null });
    return moves;
  }

  /** Whether a refusal is on its way to the journal. */
  get isRefusing(): boolean {
    for (const { outcome } of this.#ended) if (outcome?.refusal != null) return true;
    return false;
  }

  /** Number of pending intents for the store of a mount. */
  pendingAt(mountId: number): number {
    return this.#stores.get(mountId)?.size ?? 0;
  }

  /** Called when this master becomes leader: starts the intents that are not done. */
  start(): void {
    this.#leadership.begin();
    let after = 0;
    for (;;) {
      const rows = this.#state.view.intents(after, ROWS_PAGE);
      for (const { id, row } of rows) if (row.refusal === null) this.#add(id, row, true);
      const last = rows[rows.length - 1];
      if (last === undefined) break;
      after = last.id;
    }
    this.#pump();
  }

  /** Called when leadership is lost: starts no more intents, and fails waiting calls. */
  stop(): void {
    this.#leadership.end();
    this.#running.clear();
    this.#isJournaling = false;
    for (const timer of this.#retries) timer.cancel();
    this.#retries.clear();
    const waiters = [...this.#pending.values()].flatMap((pending) => [...pending.waiters]);
    this.#pending.clear();
    this.#stores.clear();
    this.#ended.clear();
    // Changes by the next leader are not recorded here.
    for (const watch of this.#watches) watch.isMoved = true;
    for (const waiter of waiters) waiter.failed(LEADS_NO_MORE);
    this.#changed();
  }

  /** Waits for intents in turn, until the first one that fails; see `waitFor`. */
  async wait(ids: readonly number[]): Promise<void> {
    for (const id of ids) await this.waitFor(id, "journaled");
  }

  /**
   * Waits until an intent is done.
   * @param isPatient whether to wait on while an intent does not keep failing and its store
   * answers: a large directory of objects takes many minutes to rename, and Alluxio's clients
   * repeat a call for two
   * @param held until its signal fires, the wait has no limit
   * @throws RockpoolError the refusal of the under store; UNAVAILABLE when it takes too long; the
   * call may be retried
   */
  waitFor(id: number, when: AnsweredWhen, isPatient = false, held?: Call["held"]): Promise<void> {
    const pending = this.#pending.get(id);
    if (pending?.isVisible === true && when === "visible") return Promise.resolve();
    if (pending === undefined) return answerLate(this.#state, id);
    return new Promise((resolve, reject) => {
      let isOver = false;
      const end = () => {
        isOver = true;
        timer.cancel();
      };
      const waiter = {
        when,
        done: () => {
          end();
          resolve();
        },
        failed: (error: Error) => {
          end();
          reject(error);
        },
      };
      const goesOn = this.#progressLook();
      const look = async () => {
        const isWaiting = held?.signal.aborted === false || (isPatient && (await goesOn(pending)));
        if (isOver) return;
        if (isWaiting) {
          timer = this.#world.timers.after(INTENT_WAIT_MS, look);
          return;
        }
        pending.waiters.delete(waiter);
        reject(this.#late(pending));
      };
      let timer = this.#world.timers.after(INTENT_WAIT_MS, look);
      pending.waiters.add(waiter);
    });
  }

  /** Tells at each look whether an intent is under way, in a store that answers now and then. */
  #progressLook(): (pending: Pending) => Promise<boolean> {
    let silences = 0;
    return async (pending) => {
      if (!this.#isUnderWay(pending)) return false;
      silences = (await this.#isThere(pending)) ? 0 : silences + 1;
      return silences < SILENCES_MAX;
    };
  }

  /** Whether an intent is being executed, or waits only for others that are. */
  #isUnderWay({ isRunning, retry, attempts, mountId }: Pending): boolean {
    if (retry !== null || attempts >= ATTEMPTS_LONG) return false;
    return isRunning || this.#failureAt(mountId) === null;
  }

  /** Whether the store of an intent answers. */
  async #isThere({ ufsPaths: [place = ""] }: Pending): Promise<boolean> {
    const ufsUri = this.#state.view.mounts().holding(place)?.ufsUri;
    if (ufsUri === undefined) return false;
    const store = storeIfUsable(this.#ufs, ufsUri);
    return store === null || this.#patience.answers(store, ufsUri);
  }

  #failureAt(mountId: number | null): string | null {
    for (const { failure } of this.#stores.get(mountId) ?? []) if (failure !== null) return failure;
    return null;
  }

  /** @param status UNAVAILABLE, after which clients retry, or another one */
  #late({ action, mountId }: Pending, status: StatusName = "UNAVAILABLE"): RockpoolError {
    // The intent may wait for another one that fails.
    const failure = this.#failureAt(mountId);
    const why = failure === null ? "" : ` (${failure})`;
    return new RockpoolError(
      status,
      `The under store has not done this for ${INTENT_WAIT_MS} ms: ${describe(action)}${why}`,
      "It is tried again; check the under store",
    );
  }

  /**
   * Waits until no intent is pending for these paths, or above or below them. The first one may
   * take as long as it is being executed, and later ones only for a while: a busy tree always has
   * some.
   * @param minds "above": ignores intents below them
   * @throws RockpoolError UNAVAILABLE after a timeout, or DEADLINE_EXCEEDED when the intent has
   * failed many times; UNAVAILABLE also when this master is no longer the leader
   */
  async whenClear(ufsPaths: readonly string[], minds: "above" | "all" = "all"): Promise<void> {
    const isBlocking = (pending: Pending) =>
      minds === "all"
        ? overlap(pending.ufsPaths, ufsPaths)
        : pending.ufsPaths.some((above) => ufsPaths.some((path) => isUfsWithin(above, path)));
    const { signal } = this.#leadership;
    const goesOn = this.#progressLook();
    let first: Pending | null = null;
    let isLate = false;
    let timer: Timer | null = null;
    for (;;) {
      if (signal.aborted) {
        timer?.cancel();
        throw LEADS_NO_MORE;
      }
      const blocking = this.#besides(ufsPaths).find(isBlocking);
      if (blocking === undefined) break;
      first ??= blocking;
      const isHopeless = blocking.attempts >= ATTEMPTS_LONG;
      if (isLate) {
        if (blocking !== first || !(await goesOn(blocking)))
          throw this.#late(blocking, isHopeless ? "DEADLINE_EXCEEDED" : "UNAVAILABLE");
        isLate = false;
        timer = null;
        continue;
      }
      const changed = new Promise<void>((resolve) => this.#changeListeners.push(resolve));
      timer ??= this.#world.timers.after(INTENT_WAIT_MS, () => {
        isLate = true;
        this.#changed();
      });
      await changed;
    }
    timer?.cancel();
  }

  /** Pending intents for the stores that hold these paths. */
  #besides(ufsPaths: readonly string[]): Pending[] {
    if (this.#pending.size === 0) return [];
    const mounts = this.#state.view.mounts();
    const mountIds = new Set(ufsPaths.map((path) => mounts.holding(path)?.mountId ?? null));
    return [...mountIds].flatMap((mountId) => [...(this.#stores.get(mountId) ?? [])]);
  }

  /** Records pending and new intents for a location until `unwatch`. */
  watch(ufsPath: string, depth: "children" | "tree" = "children"): PlaceChanges {
    const below = depth === "tree" ? new Set<string>() : null;
    const watch = { ufsPath, isMoved: !this.#leadership.isHeld, names: new Set<string>(), below };
    for (const { ufsPaths } of this.#pending.values()) noteAt(watch, ufsPaths);
    this.#watches.add(watch);
    return watch;
  }

  unwatch(watch: PlaceChanges): void {
    this.#watches.delete(watch);
  }

  #changed(): void {
    const listeners = this.#changeListeners;
    this.#changeListeners = [];
    for (const listener of listeners) listener();
  }

  /** Called in the turn in which their entry was applied. */
  #take(ids: readonly number[]): void {
    this.#proposer.proof.noteCommit();
    for (const id of ids) {
      const row = this.#state.view.intent(id);
      if (row !== null && row.refusal === null) this.#add(id, row, false);
    }
    this.#pump(true);
  }

  #add(id: number, { action, madeMs }: IntentRow, mayBeDone: boolean): void {
    if (this.#pending.has(id)) return;
    const ufsPaths = ufsPathsOf(action);
    for (const watch of this.#watches) noteAt(watch, ufsPaths);
    const waiters = new Set<Waiter>();
    const [place = ""] = ufsPaths;
    const mountId = this.#state.view.mounts().holding(place)?.mountId ?? null;
    const pending: Pending = {
      takenMs: this.#world.clock.monotonicMs(),
      ...{ id, action, madeMs, ufsPaths, waiters, isRunning: false, outcome: null, attempts: 0 },
      ...{ mountId, failure: null, retry: null, isGivenUp: false, isVisible: false, mayBeDone },
    };
    this.#pending.set(id, pending);
    const store = this.#stores.get(mountId) ?? new Set();
    this.#stores.set(mountId, store.add(pending));
  }

  /** Called after a refused rename, which changes the places of later intents. */
  #redirect(mountId: number | null): void {
    for (const pending of this.#stores.get(mountId) ?? []) {
      const row = this.#state.view.intent(pending.id);
      if (row === null || pending.isRunning) continue;
      pending.action = row.action;
      pending.ufsPaths = ufsPathsOf(row.action);
      for (const watch of this.#watches) noteAt(watch, pending.ufsPaths);
    }
  }

  #forget(pending: Pending): void {
    this.#pending.delete(pending.id);
    this.#ended.delete(pending);
    const store = this.#stores.get(pending.mountId);
    store?.delete(pending);
    if (store?.size === 0) this.#stores.delete(pending.mountId);
  }

  #seen(pending: Pending): void {
    pending.isVisible = true;
    for (const waiter of pending.waiters) {
      if (waiter.when !== "visible") continue;
      pending.waiters.delete(waiter);
      waiter.done();
    }
  }

  /**
   * Starts all intents that can start: in log order, none that overlaps with an earlier one.
   * @param isNew whether an entry has just been committed, which proves that this master leads
   */
  #pump(isNew = false): void {
    if (!this.#leadership.isHeld) return;
    for (const [mountId, store] of this.#stores) {
      const before: Pending[] = [];
      let running = this.#running.get(mountId) ?? 0;
      for (const pending of store) {
        // Searching further would cost more than the additional concurrency gains.
        if (running >= RUNNING_MAX || before.length > SEARCH_MAX) break;
        const isFree =
          !pending.isRunning &&
          pending.outcome === null &&
          !before.some((earlier) => overlap(earlier.ufsPaths, pending.ufsPaths));
        if (isFree) {
          running += 1;
          void this.#run(pending, isNew); // reports to `#pending`, never rejects
        }
        before.push(pending);
      }
    }
  }

  #count(mountId: number | null, change: 1 | -1): void {
    this.#running.set(mountId, (this.#running.get(mountId) ?? 0) + change);
  }

  async #run(pending: Pending, isNew: boolean): Promise<void> {
    const { signal } = this.#leadership;
    pending.isRunning = true;
    this.#count(pending.mountId, 1);
    let outcome: Pending["outcome"] = null;
    let failure: unknown = null;
    const { action, madeMs, mayBeDone } = pending;
    try {
      const { proof } = this.#proposer;
      if (!isNew) await proof.ask();
      const confirm = async () => {
        await proof.confirm();
        signal.throwIfAborted();
      };
      pending.mayBeDone = true;
      const onVisible = () => this.#seen(pending);
      const waitedMs = () => this.#world.clock.monotonicMs() - pending.takenMs;
      const attempt = { intentId: pending.id, confirm, mayBeDone, madeMs, waitedMs, onVisible };
      const fingerprint = await this.#changes.carryOut(action, attempt);
      outcome = { fingerprint, refusal: null };
    } catch (error) {
      failure = error;
      // Once its client may have heard that all is well, the change is tried until it is made.
      const isRefused = !pending.isVisible && isRefusal(error, action);
      const refusal = isRefused ? error : pending.isGivenUp ? GIVEN_UP : null;
      if (refusal !== null)
        outcome = { fingerprint: await this.#changes.leftBy(action, refusal, mayBeDone), refusal };
    }
    if (signal.aborted) return;
    this.#count(pending.mountId, -1);
    if (outcome === null) {
      this.#retryLater(pending, failure);
    } else {
      pending.outcome = outcome;
      this.#ended.add(pending);
      pending.isRunning = false;
      if (outcome.refusal !== null)
        this.#onEvent({
          kind: "intentRefused",
          intentId: pending.id,
          what: describe(pending.action),
          message: outcome.refusal.message,
        });
      void this.#journalOutcomes(); // reports its own failures
    }
    this.#pump();
  }

  /** Intents that failed at least once, oldest first. */
  waiting(limit: number): readonly WaitingIntent[] {
    const found: WaitingIntent[] = [];
    for (const { id, action, failure, outcome } of this.#pending.values()) {
      if (failure === null || outcome !== null) continue;
      found.push({ id, action, failure });
      if (found.length === limit) break;
    }
    return found;
  }

  /** Retries a failed intent at once. @returns false when it is not waiting for a retry */
  hurry(id: number): boolean {
    const pending = this.#pending.get(id);
    if (pending?.retry == null) return false;
    this.#begin(pending);
    return true;
  }

  /** Counts a failing intent as refused unless its next attempt succeeds. @returns false if done */
  giveUp(id: number): boolean {
    const pending = this.#pending.get(id);
    if (pending === undefined) return false;
    pending.isGivenUp = true;
    if (pending.retry !== null) this.#begin(pending);
    return true;
  }

  #begin(pending: Pending): void {
    if (pending.retry !== null) this.#retries.delete(pending.retry);
    pending.retry?.cancel();
    pending.retry = null;
    pending.isRunning = false;
    this.#pump();
  }

  #retryLater(pending: Pending, failure: unknown): void {
    pending.attempts += 1;
    pending.failure = messageOf(failure);
    const retryInMs = backoffMs(pending.attempts, RETRY);
    this.#onEvent({
      kind: "intentDelayed",
      intentId: pending.id,
      what: describe(pending.action),
      message: messageOf(failure),
      retryInMs,
    });
    pending.retry = this.#after(retryInMs, () => this.#begin(pending));
  }

  #after(delayMs: number, callback: () => void): Timer {
    const timer = this.#world.timers.after(delayMs, () => {
      this.#retries.delete(timer);
      callback();
    });
    this.#retries.add(timer);
    return timer;
  }

  /** Journals results, one entry at a time; later results go into the next entry. */
  async #journalOutcomes(): Promise<void> {
    if (this.#isJournaling) return;
    const { signal } = this.#leadership;
    this.#isJournaling = true;
    while (!signal.aborted) {
      const ended = [...this.#ended].slice(0, OUTCOMES_MAX);
      if (ended.length === 0 || !(await this.#journalBatch(ended))) break;
    }
    if (!signal.aborted) this.#isJournaling = false;
  }

  /** @returns false on failure; the results are then journaled later, here or by the next leader */
  async #journalBatch(batch: readonly Pending[]): Promise<boolean> {
    const { signal } = this.#leadership;
    const outcomes = batch.map(
      ({ id, outcome }): IntentOutcome => ({
        id,
        refusal: outcome?.refusal?.message ?? null,
        ufsFingerprint: outcome?.fingerprint ?? "",
      }),
    );
    try {
      await this.#proposer.propose(SYSTEM, { kind: "intentsDone", outcomes });
    } catch (error) {
      if (signal.aborted) return false; // the next leader does them again
      this.#onEvent({
        kind: "backgroundFailed",
        what: "journal the ends of under store changes",
        message: messageOf(error),
      });
      this.#after(RETRY.minMs, () => void this.#journalOutcomes());
      return false;
    }
    if (signal.aborted) return false;
    for (const pending of batch) {
      this.#forget(pending);
      const refusal = pending.outcome?.refusal ?? null;
      if (refusal !== null && isMove(pending.action)) this.#redirect(pending.mountId);
      for (const waiter of pending.waiters)
        if (refusal === null) waiter.done();
        else waiter.failed(refusal);
    }
    this.#onJournaled();
    this.#changed();
    this.#pump();
    return true;
  }
}
