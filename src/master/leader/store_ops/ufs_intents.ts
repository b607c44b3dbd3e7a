/**
 * Executes the journaled intents on the leader (commands/store_ops/reserve.ts).
 *
 * Intents on overlapping paths run in log order, each only after the outcome of the previous one
 * was committed, so a retry never undoes a later intent. Others run concurrently. An attempt whose
 * outcome is unknown is retried, by this leader or the next, and keeps its reservation. A delete or
 * rename that has not reached its store when its caller times out is withdrawn.
 *
 * A stalled tree delays no other: a directory's new attributes that wait for it hold up nothing
 * below, and a pool that it has filled has as many slots again for the rest of the store.
 *
 * A suspended master does not notice that it was deposed, so it confirms its leadership before each
 * request (leadership_proof.ts).
 * @module
 */

import { backoffMs } from "../../../base/common/backoff.ts";
import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { PUT_LEASE_MS } from "../../../base/common/staging.ts";
import { skewMsOf } from "../../../base/world/cluster_time.ts";
import type { Timer } from "../../../base/world/ports.ts";
import { deferred, orTimeout } from "../../../base/world/waiting.ts";
import { isFinal, isUnsent } from "../../../ufs/store_error.ts";
import type { Call } from "../../model/api.ts";
import type { ApplyValue } from "../../model/inode.ts";
import {
  type ActionOf,
  type IntentAction,
  type IntentRow,
  isMove,
  ufsPathsOf,
} from "../../model/intent.ts";
import { isUfsWithin, ufsParentOf } from "../../model/mount_table.ts";
import { pastRefusal } from "../../model/past_refusals.ts";
import { inodeAt } from "../../model/store_paths.ts";
import { LEADS_NO_MORE } from "../leader_error.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { LeadershipSignal } from "../leadership_signal.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import { SYSTEM } from "../proposer.ts";
import { identityOf } from "./publisher.ts";
import { type Attempt, GIVEN_UP } from "./store_attempt.ts";
import { execute, olderAt, type StoreOutcome } from "./store_calls.ts";

/** Concurrent calls in one pool; more would only queue in the thread pool or the store. */
const RUNNING_MAX = 16;
/** A bucket with more connections gets more. Two lookups precede the PUT of a new object. */
const REQUESTS_PER_CHANGE = 3;
/** Waiting intents of a store that are searched for one to start; retries must not block all. */
const SEARCH_MAX = 256;
/** The effort for an intent that is not compared with the earlier ones. */
const GLANCE = 1 / 8;
const RETRY = { minMs: 100, maxMs: 10_000 };
/** Timeout for waiting calls; shorter than the two minutes for which a client retries. */
export const INTENT_WAIT_MS = 5000;
/** An intent that takes longer counts as stalled. A slow store answers sooner. */
const OVERDUE_MS = 3000;
/** After so many attempts, some 15 s, calls no longer wait for intents of others. */
const ATTEMPTS_LONG = 8;
/** Unanswered probes in a row after which a store is silent. An intent may use all connections. */
const SILENCES_MAX = 4;
/** Maximum number of outcomes in one journal entry. */
const OUTCOMES_MAX = 1000;
/** A worker's lease, and time for the store to finish a request whose last byte it has. */
const PUT_ENDED_MS = PUT_LEASE_MS + 1000;

type Parts = LeaderParts & {
  readonly stagedOf: NonNullable<Attempt["stagedOf"]>;
  /** Called when outcomes were journaled, after which removed trees may be deleted. */
  readonly onJournaled: () => void;
};

type Confirmed = (fileId: InodeId, sinceMs: number) => void;

/** An intent whose outcome is not committed yet. */
type Pending = {
  readonly id: number;
  readonly action: IntentAction;
  readonly ufsPaths: readonly string[];
  /** Null when its store was unmounted. */
  readonly mountId: number | null;
  /** Each store has one for persists and one for other changes. Null: a worker sends the bytes. */
  readonly pool: string | null;
  /** The size of that pool. */
  readonly runningMax: number;
  /** On the monotonic clock. */
  readonly addedMs: number;
  /** Called when it stops being pending. */
  readonly waiters: Set<() => void>;
  state: "queued" | "running" | "backoff" | "ended";
  outcome: StoreOutcome | null;
  /** The result of its held entry, once that is applied. */
  value: ApplyValue | null;
  attempts: number;
  /** Error of the last attempt. */
  failure: string | null;
  retry: Timer | null;
  /** How often an administrator has dropped it. */
  drops: number;
  mayBeDone: boolean;
  /** Until then a worker may be sending a PUT whose answer this leader will not get. */
  leasedUntilMs: number;
  /** It holds a command, and no request that changes the store has been sent for it. */
  isWithdrawable: boolean;
};

/**
 * How long a call waits beyond {@link INTENT_WAIT_MS}. "progress": while the intent runs and its
 * store responds, since a large directory of objects takes minutes to rename. A held call also
 * waits until its signal fires.
 */
type Extension = "none" | "progress" | NonNullable<Call["held"]>;

export function describe(action: IntentAction): string {
  const { kind } = action;
  const isFile = kind === "removeFile" || kind === "removeVersions";
  const what = isFile ? "remove" : "toUfsPath" in action ? "rename" : kind;
  return `${what} ${ufsPathsOf(action).join(" ")}`;
}

/** Whether a worker may be the one that sends the request of an action. */
function mayBeHeld(action: IntentAction): action is ActionOf<"commitFile" | "publish"> {
  if (action.kind === "publish") return action.staged.kind === "inline" && action.lengthBytes > 0;
  return action.kind === "commitFile" && action.tempUfsPath !== null;
}

function covers(above: readonly string[], below: readonly string[]): boolean {
  for (const a of above) for (const b of below) if (isUfsWithin(a, b)) return true;
  return false;
}

const overlap = (left: readonly string[], right: readonly string[]) =>
  covers(left, right) || covers(right, left);

/** @param waiting earlier intents that only set attributes, and cannot start yet */
function overlapsEarlier(
  pending: Pending,
  inLogOrder: Iterable<Pending>,
  waiting: ReadonlySet<Pending>,
): boolean {
  for (const earlier of inLogOrder) {
    if (earlier === pending) break;
    if (covers(pending.ufsPaths, earlier.ufsPaths)) return true;
    if (!waiting.has(earlier) && covers(earlier.ufsPaths, pending.ufsPaths)) return true;
  }
  return false;
}

/** Whether an intent waits to set attributes at or above a directory. Its entries need not. */
function isPassedBy({ state, action }: Pending, directory: string): boolean {
  return (
    state === "queued" && action.kind === "setAttributes" && isUfsWithin(action.ufsPath, directory)
  );
}

/** The deepest location that holds the paths of all these intents. */
function commonTreeOf(intents: Iterable<Pending>): string {
  let tree: string | null = null;
  for (const { ufsPaths } of intents)
    for (const path of ufsPaths) {
      tree ??= path;
      while (!isUfsWithin(tree, path) && tree.includes("/"))
        tree = tree.slice(0, tree.lastIndexOf("/"));
    }
  return tree ?? "";
}

export class UfsIntents {
  readonly #parts: Parts;
  /** In log order. */
  readonly #pending = new Map<number, Pending>();
  /** The same by mount, since stores do not wait for each other. */
  readonly #stores = new Map<number | null, Set<Pending>>();
  readonly #ended = new Map<Pending, StoreOutcome>();
  /** Running attempts by pool. */
  readonly #running = new Map<string | null, Set<Pending>>();
  readonly #confirmed: Confirmed[] = [];
  #isJournaling = false;
  readonly #leadership = new LeadershipSignal();

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.state.onChanges(({ newIntents, committed }) => {
      if (newIntents.length > 0 && this.#leadership.isHeld) this.#take(newIntents);
      for (const [id, value] of committed) {
        const pending = this.#pending.get(id);
        if (pending !== undefined) pending.value = value;
      }
    });
  }

  get pendingCount(): number {
    return this.#pending.size;
  }

  pendingAt(mountId: number): number {
    return this.#stores.get(mountId)?.size ?? 0;
  }

  /** Called when this master becomes leader: resumes the intents that have no outcome. */
  start(): void {
    this.#leadership.begin();
    for (const { id, row } of this.#parts.state.view.intents(0, Infinity)) this.#add(id, row, true);
    this.#pump();
  }

  /** Called when leadership is lost: starts no more intents, and fails waiting calls. */
  stop(): void {
    this.#leadership.end();
    this.#running.clear();
    this.#isJournaling = false;
    for (const pending of this.#pending.values()) this.#forget(pending);
  }

  /**
   * Waits for the intents of one entry. Directories that come before another intent count only if
   * that fails, too: some stores take a file but no directory.
   * @returns the result of a held entry; null if there is none, or it was committed earlier
   * @throws RockpoolError the store's refusal; UNAVAILABLE after a timeout
   */
  async wait(ids: readonly number[], extension: Extension = "none"): Promise<ApplyValue | null> {
    const intents = ids.map((id) => ({ id, pending: this.#pending.get(id) }));
    try {
      for (const { pending } of intents) if (pending) await this.#whenEnded(pending, extension);
    } catch (error) {
      if (isRockpoolError(error)) await this.#withdraw(ids.at(-1) ?? 0, error);
      throw error;
    }
    const { view } = this.#parts.state;
    const refusals = intents.map(({ id, pending }) => this.#refusalOf(id, pending));
    const counts = (id: number) =>
      refusals.at(-1) !== null || view.intent(id)?.action.kind !== "makeDirectory";
    const refusal = refusals.find((one, at) => one !== null && counts(ids[at] ?? 0));
    if (refusal !== undefined) throw refusal;
    return intents.at(-1)?.pending?.value ?? null;
  }

  async #withdraw(id: number, refusal: RockpoolError): Promise<void> {
    const pending = this.#pending.get(id);
    if (pending?.isWithdrawable !== true || pending.outcome !== null) return;
    this.#end(pending, { refusal, conflict: "withdrawn", ufsFingerprint: "" });
    await this.ended(id);
  }

  #refusalOf(id: number, pending: Pending | undefined): RockpoolError | null {
    if (pending?.value != null) return null;
    const { view, store } = this.#parts.state;
    const row = view.intent(id);
    if (row?.refusal === null) throw LEADS_NO_MORE;
    const { refusal = null, conflict = null } = pending?.outcome ?? {};
    if (refusal !== null && conflict === "stale") {
      const { status, message, remedy } = refusal;
      return new RockpoolError(status, message, remedy, {
        cause: refusal,
        reason: "STALE_VERSION",
      });
    }
    const journaled = row?.refusal ?? pastRefusal(store, id);
    if (refusal !== null || journaled === null) return refusal;
    return new RockpoolError("PERMISSION_DENIED", journaled, "Check the under store");
  }

  /**
   * Waits for the intent of another call, whatever its outcome.
   * @throws RockpoolError UNAVAILABLE after a timeout; DEADLINE_EXCEEDED if it keeps failing
   */
  async whenResolved(id: number, held?: Call["held"]): Promise<void> {
    const pending = this.#pending.get(id);
    if (pending !== undefined) await this.#whenEnded(pending, held ?? "progress", true);
    else if (this.#parts.state.view.intent(id)?.refusal === null) throw LEADS_NO_MORE;
  }

  /** Resolves once an intent is no longer pending here, without a timeout. */
  ended(id: number): Promise<void> {
    const pending = this.#pending.get(id);
    return new Promise((resolve) => (pending ? pending.waiters.add(resolve) : resolve()));
  }

  isPending(id: number): boolean {
    return this.#pending.has(id);
  }

  get hasOverdue(): boolean {
    const [oldest] = this.#pending.keys();
    return oldest !== undefined && this.isOverdue(oldest);
  }

  isOverdue(id: number): boolean {
    return this.#msUntilOverdue(id) <= 0;
  }

  /** Resolves when an intent is overdue, or no longer pending. */
  async whenOverdue(id: number): Promise<void> {
    if (this.isPending(id))
      await orTimeout(this.ended(id), Math.ceil(this.#msUntilOverdue(id)), this.#parts.world);
  }

  /** An overdue intent strictly below a location; null for none. */
  overdueBelow(ufsPath: string): number | null {
    for (const { id, ufsPaths } of this.#pending.values()) {
      if (!this.isOverdue(id)) break;
      if (ufsPaths.some((path) => path !== ufsPath && isUfsWithin(ufsPath, path))) return id;
    }
    return null;
  }

  #msUntilOverdue(id: number): number {
    const { addedMs = Infinity } = this.#pending.get(id) ?? {};
    return addedMs + OVERDUE_MS - this.#parts.world.clock.monotonicMs();
  }

  /** Resolves once no intent publishes a write-through file, without a timeout. */
  async publicationEnded(fileId: InodeId): Promise<void> {
    for (const { id, action } of this.#pending.values())
      if (action.kind === "publish" && action.fileId === fileId) await this.ended(id);
  }

  /** Like `ended`. @returns false also when its outcome is unknown */
  async succeeds(id: number): Promise<boolean> {
    const pending = this.#pending.get(id);
    await this.ended(id);
    return pending?.outcome?.refusal === null;
  }

  /** Whether the oldest intent of a store has failed, or is overdue. */
  isTroubled(mountId: number | null): boolean {
    const [oldest] = this.#stores.get(mountId) ?? [];
    if (oldest === undefined) return false;
    // A directory's rename may take minutes.
    const ageMs =
      oldest.action.kind === "commitFile"
        ? this.#parts.world.clock.monotonicMs() - oldest.addedMs
        : 0;
    return oldest.failure !== null || ageMs >= INTENT_WAIT_MS;
  }

  /** Tells of each file whose version a bucket's reply has confirmed, no earlier than `sinceMs`. */
  onConfirmed(listener: Confirmed): void {
    this.#confirmed.push(listener);
  }

  #tellConfirmed({ action, attempts, addedMs, ufsPaths }: Pending, outcome: StoreOutcome): void {
    const id = "fileId" in action ? action.fileId : isMove(action) ? action.inodeId : null;
    if (id === null || attempts > 0 || outcome.refusal !== null || outcome.ufsFingerprint === "")
      return;
    if (storeIfUsable(this.#parts.ufs, ufsPaths[0] ?? "")?.capabilities.objects === undefined)
      return;
    for (const listener of this.#confirmed) listener(id, addedMs);
  }

  /**
   * Waits for the intents that are pending now at, above or below some paths; see `whenResolved`.
   * @param minds "above": ignores intents below them
   */
  async whenClear(ufsPaths: readonly string[], minds: "above" | "all" = "all"): Promise<void> {
    if (!this.#leadership.isHeld) throw LEADS_NO_MORE;
    const blocks = minds === "all" ? overlap : covers;
    const ids: number[] = [];
    for (const one of this.#pending.values()) {
      const concerned = (path: string) =>
        blocks(one.ufsPaths, [path]) && (path === one.ufsPaths[0] || !isPassedBy(one, path));
      if (ufsPaths.some(concerned)) ids.push(one.id);
    }
    for (const id of ids) await this.whenResolved(id);
  }

  async #whenEnded(pending: Pending, extension: Extension, isOfOthers = false): Promise<void> {
    const { signal } = this.#leadership;
    const isPending = () => this.#pending.get(pending.id) === pending;
    for (let silences = 0; isPending();) {
      await this.#sleepOn(pending);
      if (!isPending() || (typeof extension === "object" && !extension.signal.aborted)) continue;
      if (extension === "none" || !this.#isUnderWay(pending)) silences = SILENCES_MAX;
      else if (await Promise.race([this.#responds(pending), this.ended(pending.id)])) silences = 0;
      else silences += 1;
      if (silences >= SILENCES_MAX && isPending()) throw this.#timeout(pending, isOfOthers);
    }
    if (signal.aborted) throw LEADS_NO_MORE;
  }

  async #sleepOn({ waiters }: Pending): Promise<void> {
    const { promise, resolve } = deferred();
    waiters.add(resolve);
    await orTimeout(promise, INTENT_WAIT_MS, this.#parts.world);
    waiters.delete(resolve);
  }

  /** Whether an intent is being executed, or waits only for others that are. */
  #isUnderWay({ state, attempts, mountId }: Pending): boolean {
    if (state === "backoff" || attempts >= ATTEMPTS_LONG) return false;
    return state === "running" || this.#failureAt(mountId) === null;
  }

  async #responds({ ufsPaths: [ufsPath = ""] }: Pending): Promise<boolean> {
    const { state, breakerOf } = this.#parts;
    const ufsUri = state.view.mounts().holding(ufsPath)?.ufsUri;
    return ufsUri !== undefined && breakerOf(ufsUri).responds();
  }

  #failureAt(mountId: number | null): string | null {
    for (const { failure } of this.#stores.get(mountId) ?? []) if (failure !== null) return failure;
    return null;
  }

  #timeout({ action, mountId, attempts }: Pending, isOfOthers: boolean): RockpoolError {
    // The intent may wait for another one that fails.
    const failure = this.#failureAt(mountId);
    const why = failure === null ? "" : ` (${failure})`;
    return new RockpoolError(
      isOfOthers && attempts >= ATTEMPTS_LONG ? "DEADLINE_EXCEEDED" : "UNAVAILABLE",
      `The under store has not done this for ${INTENT_WAIT_MS} ms: ${describe(action)}${why}`,
      "Check the under store, and the path before you try again",
    );
  }

  /** The locations that pending intents change or reserve, as a directory's entries see them. */
  *pendingPaths(directory: string): Iterable<string> {
    for (const one of this.#pending.values()) if (!isPassedBy(one, directory)) yield* one.ufsPaths;
  }

  /** Intents that failed at least once, oldest first. */
  failing(): readonly Readonly<Pick<Pending, "id" | "action" | "failure">>[] {
    return [...this.#pending.values()].filter((one) => one.failure && one.state !== "ended");
  }

  /** Retries a failed intent at once. @returns false when it is not waiting for a retry */
  hurry(id: number): boolean {
    const pending = this.#pending.get(id);
    if (pending?.state !== "backoff") return false;
    pending.retry?.cancel();
    pending.state = "queued";
    this.#pump();
    return true;
  }

  /**
   * Counts a failing intent as refused unless its next attempt succeeds. A rename that may have
   * reached the store ends only once that shows where the files are (moves.ts), or when it is
   * dropped again.
   * @returns false if it is done
   */
  giveUp(id: number): boolean {
    const pending = this.#pending.get(id);
    if (pending === undefined) return false;
    pending.drops += 1;
    this.hurry(id);
    return true;
  }

  /** Called in the turn in which their entry was applied. */
  #take(ids: readonly number[]): void {
    const { proposer, state } = this.#parts;
    proposer.proof.noteCommit();
    for (const id of ids) this.#add(id, state.view.intent(id), false);
    this.#pump(true);
  }

  #add(id: number, row: IntentRow | null, mayBeDone: boolean): void {
    if (row === null || row.refusal !== null || this.#pending.has(id)) return;
    const ufsPaths = [...new Set([...ufsPathsOf(row.action), ...(row.held?.ufsPaths ?? [])])];
    const mountId = this.#parts.state.view.mounts().holding(ufsPaths[0] ?? "")?.mountId ?? null;
    const pending: Pending = {
      id,
      action: row.action,
      ufsPaths,
      mountId,
      pool: this.#poolOf(row.action, mountId),
      runningMax: this.#runningMaxAt(ufsPaths[0] ?? ""),
      addedMs: this.#parts.world.clock.monotonicMs(),
      waiters: new Set(),
      state: "queued",
      outcome: null,
      value: null,
      attempts: 0,
      failure: null,
      retry: null,
      drops: 0,
      mayBeDone,
      leasedUntilMs: mayBeDone ? this.#leaseEndOf(row.action) : -Infinity,
      isWithdrawable: row.held !== undefined && !mayBeDone,
    };
    this.#pending.set(id, pending);
    this.#stores.set(mountId, (this.#stores.get(mountId) ?? new Set<Pending>()).add(pending));
  }

  #poolOf(action: IntentAction, mountId: number | null): string | null {
    if (action.kind !== "commitFile" && action.kind !== "publish") return `${mountId}`;
    if (this.#parts.stagedOf(action)?.kind === "held") return null;
    return action.kind === "publish" ? `${mountId}` : `${mountId} persists`;
  }

  #runningMaxAt(ufsPath: string): number {
    const { requestsMax = 0 } = storeIfUsable(this.#parts.ufs, ufsPath)?.capabilities.objects ?? {};
    return Math.max(RUNNING_MAX, Math.floor(requestsMax / REQUESTS_PER_CHANGE));
  }

  #leaseEndOf(action: IntentAction): number {
    const { ufs, world } = this.#parts;
    if (!mayBeHeld(action)) return -Infinity;
    const isBucket = storeIfUsable(ufs, action.ufsPath)?.capabilities.objects !== undefined;
    return isBucket ? world.clock.monotonicMs() + PUT_ENDED_MS : -Infinity;
  }

  #forget(pending: Pending): void {
    pending.retry?.cancel();
    this.#pending.delete(pending.id);
    this.#ended.delete(pending);
    const store = this.#stores.get(pending.mountId);
    if (store?.delete(pending) === true && store.size === 0) this.#stores.delete(pending.mountId);
    for (const wake of pending.waiters) wake();
  }

  /**
   * Starts all intents that overlap with no earlier one.
   * @param isNew whether an entry has just been committed, which proves that this master leads
   */
  #pump(isNew = false): void {
    if (!this.#leadership.isHeld) return;
    for (const store of this.#stores.values()) {
      const waiting = new Set<Pending>();
      const crowded = new Map<string, string>();
      let effort = 0;
      for (const pending of store) {
        if (pending.pool !== null && effort > SEARCH_MAX) break;
        const pool = pending.state === "queued" ? this.#poolWithSlot(pending, crowded) : undefined;
        if (pending.pool !== null) effort += pool === undefined ? GLANCE : 1;
        if (pool !== undefined && !overlapsEarlier(pending, store, waiting))
          void this.#run(pending, pool, isNew);
        else if (pending.state === "queued" && pending.action.kind === "setAttributes")
          waiting.add(pending);
      }
    }
  }

  /**
   * @param crowded for each full pool, the tree in which all its attempts are
   * @returns undefined when the intent has to wait for a slot
   */
  #poolWithSlot(
    { pool, runningMax, ufsPaths }: Pending,
    crowded: Map<string, string>,
  ): string | null | undefined {
    const running = this.#running.get(pool);
    if (pool === null || running === undefined || running.size < runningMax) return pool;
    const tree = crowded.getOrInsertComputed(pool, () => commonTreeOf(running));
    if (covers([tree], ufsPaths)) return undefined;
    const spare = `${pool} beside`;
    return (this.#running.get(spare)?.size ?? 0) < runningMax ? spare : undefined;
  }

  /** Never rejects. */
  async #run(pending: Pending, pool: string | null, isNew: boolean): Promise<void> {
    const { signal } = this.#leadership;
    const { drops } = pending;
    invariant(pending.outcome === null, "an intent with an outcome is not executed again");
    pending.state = "running";
    this.#running.getOrInsert(pool, new Set()).add(pending);
    const result = await this.#outcomeOf(pending, isNew).catch((failure: unknown) => ({ failure }));
    if (signal.aborted) return;
    const wasCounted = this.#running.get(pool)?.delete(pending) === true;
    invariant(wasCounted, "an attempt is counted while it runs");
    if (pending.outcome === null) {
      if ("failure" in result) this.#failed(pending, result.failure);
      else this.#end(pending, result);
    }
    // Only an attempt that knows of a drop can settle it.
    if (pending.drops > drops) this.hurry(pending.id);
    this.#pump();
  }

  /** A refusal frees the path, so it counts only if no worker could still store the object. */
  async #outcomeOf(pending: Pending, isNew: boolean): Promise<StoreOutcome> {
    const { clock } = this.#parts.world;
    const { signal } = this.#leadership;
    const isLeased = clock.monotonicMs() < pending.leasedUntilMs;
    const outcome = await this.#attempt(pending, isNew);
    if (!isLeased || outcome.refusal === null || signal.aborted) return outcome;
    await new Promise<void>((resolve) => this.#afterLease(pending, resolve));
    return this.#attempt(pending, false);
  }

  #afterLease(pending: Pending, then: () => void): void {
    const { clock, timers } = this.#parts.world;
    const leftMs = pending.leasedUntilMs - clock.monotonicMs();
    if (leftMs > 0) pending.retry = timers.after(leftMs, then);
    else then();
  }

  async #attempt(pending: Pending, isNew: boolean): Promise<StoreOutcome> {
    const { proposer, state, ufs, stagedOf, world } = this.#parts;
    const { signal } = this.#leadership;
    const { id, mayBeDone, isWithdrawable } = pending;
    let changeCount = 0;
    const row = state.view.intent(id);
    invariant(row !== null, "a pending intent has a row");
    if (!isNew) await proposer.proof.ask();
    const retract = () => {
      if (--changeCount === 0) pending.isWithdrawable = isWithdrawable;
    };
    const confirm = async () => {
      await proposer.proof.confirm();
      signal.throwIfAborted();
      if (pending.outcome !== null) throw pending.outcome.refusal;
      pending.isWithdrawable = false;
      changeCount += 1;
      return retract;
    };
    pending.mayBeDone = true;
    const store = ufs(pending.ufsPaths[0] ?? "");
    const attempt = {
      store,
      view: state.view,
      confirm,
      mayBeDone,
      madeMs: row.madeMs,
      skewMs: skewMsOf(world.clock),
      isInDoubt: row.held !== undefined && !pending.isWithdrawable,
      isByUser: row.held?.isExpiry === false,
      isExpiry: row.held?.isExpiry === true,
      isPlaceKnown: this.#isPlaceKnown(pending),
      isDropped: pending.drops > 0,
      stagedOf,
    };
    try {
      const older = (ufsPath: string) => olderAt(attempt, ufsPath);
      const action = await state.migration.currentAction(state.view, { ...row, id }, older);
      return await execute(attempt, { ...row, action }, (command) =>
        proposer.propose(SYSTEM, command),
      );
    } catch (error) {
      // A conditional delete is a single request.
      if (row.action.kind === "removeVersions" && changeCount === 1 && isUnsent(error))
        pending.isWithdrawable = isWithdrawable;
      throw error;
    }
  }

  /** During an outage changes look first, so that they can be withdrawn. */
  #isPlaceKnown({ action, mountId }: Pending): boolean {
    if (this.isTroubled(mountId)) return false;
    const parent = ufsParentOf(isMove(action) ? action.toUfsPath : action.ufsPath);
    return inodeAt(this.#parts.state.view, parent)?.persistence === "PERSISTED";
  }

  #failed(pending: Pending, failure: unknown): void {
    const { state, world, onEvent } = this.#parts;
    const { id, action } = pending;
    invariant(pending.state === "running", "only a running intent fails");
    if (pending.pool === null && !isFinal(failure))
      pending.leasedUntilMs = this.#leaseEndOf(action);
    const mayBeMoved = action.kind === "move" && !pending.isWithdrawable;
    const mayDrop = pending.drops >= (mayBeMoved ? 2 : 1);
    const refusal = isFinal(failure) ? failure : mayDrop ? GIVEN_UP : null;
    if (refusal !== null) {
      const ufsFingerprint = action.kind === "commitFile" ? identityOf(state.view, action) : "";
      this.#afterLease(pending, () =>
        this.#end(pending, { refusal, conflict: null, ufsFingerprint }),
      );
      return;
    }
    const message = messageOf(failure);
    pending.state = "backoff";
    pending.attempts += 1;
    pending.failure = message;
    const retryInMs = backoffMs(pending.attempts, RETRY);
    onEvent({ kind: "intentDelayed", intentId: id, what: describe(action), message, retryInMs });
    pending.retry = world.timers.after(retryInMs, () => this.hurry(id));
  }

  #end(pending: Pending, outcome: StoreOutcome): void {
    invariant(pending.outcome === null, "an intent has one outcome");
    invariant(this.#pending.get(pending.id) === pending, "an intent ends in the term that took it");
    pending.state = "ended";
    pending.outcome = outcome;
    this.#ended.set(pending, outcome);
    this.#tellConfirmed(pending, outcome);
    if (outcome.refusal !== null && outcome.conflict !== "withdrawn") {
      const { message } = outcome.refusal;
      const what = describe(pending.action);
      this.#parts.onEvent({ kind: "intentRefused", intentId: pending.id, what, message });
    }
    // After the other attempts of its batch.
    queueMicrotask(() => void this.#journalOutcomes());
  }

  /** Journals outcomes, one entry at a time; later ones go into the next entry. Never rejects. */
  async #journalOutcomes(): Promise<void> {
    if (this.#isJournaling || this.#ended.size === 0) return;
    const { proposer, world, onEvent, onJournaled } = this.#parts;
    const { signal } = this.#leadership;
    const batch = [...this.#ended].slice(0, OUTCOMES_MAX);
    const outcomes = batch.map(([{ id }, { refusal, conflict, ufsFingerprint, ctimeUs }]) => ({
      id,
      refusal: refusal?.message ?? null,
      ufsFingerprint,
      conflict,
      ...(ctimeUs !== undefined && { ctimeUs }),
    }));
    this.#isJournaling = true;
    try {
      await proposer.propose(SYSTEM, { kind: "intentsResolved", outcomes });
    } catch (error) {
      if (signal.aborted) return; // the next leader executes them again
      const what = "journal the ends of under store changes";
      onEvent({ kind: "backgroundFailed", what, message: messageOf(error) });
      this.#isJournaling = false;
      world.timers.after(RETRY.minMs, () => void this.#journalOutcomes());
      return;
    }
    if (signal.aborted) return;
    this.#isJournaling = false;
    for (const [pending] of batch) this.#forget(pending);
    onJournaled();
    this.#pump();
    void this.#journalOutcomes();
  }
}
