/**
 * Persists files in the background (ASYNC_THROUGH, `fs persist`): the leader's loop over the
 * journaled queue. The worker that holds most of a file stages it for the under store, with the
 * blocks that it lacks from other workers (clients spread blocks); the leader then publishes it.
 *
 * The queue is part of the namespace, so a new leader continues it. This class keeps only state
 * that may be lost: which worker does which task, and when a failed task is retried (1 s after the
 * first failure, doubling up to 1 h, or as soon as its store answers again). A task with a block
 * that no live worker holds waits in the queue. A worker that could not be reached gets no tasks
 * until its next heartbeat; another worker with the blocks is used meanwhile. Files of stores that
 * may be away have slots of their own, so that they never hold up files of other stores.
 *
 * Results are never reported in a later term of leadership: `stop` aborts running tasks and ignores
 * their answers. So two workers may write the same file to the same temporary path at once: one
 * that did not notice the abort, and one that the new leader asked. Workers must handle that.
 * @module
 */

import { backoffMs } from "../../../base/common/backoff.ts";
import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../../base/common/file_facts.ts";
import type { InodeId, WorkerId } from "../../../base/common/ids.ts";
import { InvariantError, invariant } from "../../../base/common/invariant.ts";
import { mark } from "../../../base/common/marks.ts";
import type { Timer, World } from "../../../base/world/ports.ts";
import type { BlockMaster } from "../../model/api.ts";
import { LEADS_NO_MORE } from "../leader_error.ts";
import { LeadershipSignal } from "../leadership_signal.ts";
import { Batches } from "./batches.ts";
import { heldBytesOf, NO_HOLDER } from "./holders.ts";
import {
  mayBeAway,
  type PersistResult,
  type PersistTask,
  type Put,
  type WorkerControl,
} from "./persist_task.ts";
import { type StoreHealth, StoreReach } from "./store_reach.ts";

/** A file in the queue. */
export type WaitingFile = {
  readonly fileId: InodeId;
  /** Null when its store was unmounted. */
  readonly mountId: bigint | null;
  /** It starts only when it is expedited. */
  readonly isDeferred?: boolean;
  /** Reads its task, which costs much more than finding the file; null when it was removed. */
  readonly read: () => PersistTask | null;
};

/** The journaled queue of files to persist. Used on the leader only. */
export interface PersistQueue {
  /** The files in order of their ids, those after `afterFileId` (null: from the first). */
  waiting(afterFileId: InodeId | null): Iterable<WaitingFile>;
  /**
   * Called when the data is staged: publishes it, and journals the end of the task.
   * @throws RockpoolError NOT_FOUND when the file was removed; its task and the temporary file are
   * then removed too
   */
  persisted(
    fileId: InodeId,
    result: PersistResult & { readonly tempUfsPath: string },
  ): Promise<void>;
  /** Called when a worker could not write the file, which may then get another temporary path. */
  notWritten?(task: PersistTask, error: unknown): void;
  /** Called when a file is no longer in the queue although its last attempt failed. */
  gone?(fileId: InodeId): void;
  /** Whether a file has left the path that it had when its task was read. */
  hasMoved?(task: PersistTask): boolean;
  /** Called once, by the scheduler that works through this queue. */
  attach?(scheduler: AttachedScheduler): void;
}

export type AttachedScheduler = Pick<PersistScheduler, "expedite" | "endObsolete" | "strandedMs">;

export type FailedAttempt = { readonly fileId: InodeId; readonly error: unknown };

/** A file that could not be persisted, and is retried. */
export type PersistFailure = { readonly fileId: InodeId; readonly reason: string };

export type PersistEvent =
  | { readonly kind: "filePersisted"; readonly fileId: InodeId; readonly lengthBytes: number }
  /** The file was removed while it was being written. */
  | { readonly kind: "persistObsolete"; readonly fileId: InodeId }
  | {
      readonly kind: "persistFailed";
      readonly fileId: InodeId;
      readonly attempts: number;
      readonly retryInMs: number;
      readonly reason: string;
    };

export type PersistSchedulerOptions = {
  /**
   * Maximum number of files that are written at the same time. Stores that may be away have as many
   * again together, and as many slots.
   */
  readonly concurrencyMax: number;
  /** The slots of one worker. Each takes a file, or a few small objects. */
  readonly perWorkerMax: number;
  /** How often the queue is read when nothing else triggers it. */
  readonly pollMs: number;
};

/** With eight slots, these take half of a worker's connections to a bucket. */
const SMALL_OBJECTS_PER_SLOT = 4;

const RETRY = { minMs: 1000, maxMs: 3_600_000 };
/** Files examined in one scan; limits how long the event loop is blocked. */
const SCAN_MAX = 1024;
/** The same for skipped files, most of which may still be unable to start. */
const RESCAN_MAX = 128;
/** Reading a task costs as much as passing over so many files. */
const READ_COST = 4;
/** Pause between two scans while the queue has more. */
const SCAN_PAUSE_MS = 50;
/** Failed tasks whose retry time is remembered; others are retried in each round of the queue. */
const RETRIES_MAX = 100_000;
/** Length to which the reason of a failure is cut. */
const REASON_MAX = 1000;

/** A store counts as away when it has not taken a file for so long, although it was given some. */
const SILENCE_MAX_MS = 10_000;

const NOT_RENAMED = new RockpoolError(
  "UNAVAILABLE",
  "The under store has yet to move it into place",
);

type Running = {
  readonly workerId: WorkerId;
  readonly task: PersistTask;
  /** The part of a slot that it takes. */
  readonly share: number;
  readonly startedMs: number;
  readonly abort: AbortController;
  readonly obsolete: AbortController;
  /** Whether the worker has yet to send bytes. */
  isWriting: boolean;
};
/** A call of `expedite` that has not returned. */
type Waiter = {
  readonly fileIds: readonly InodeId[];
  readonly resolve: (failed: FailedAttempt | null) => void;
  readonly reject: (error: Error) => void;
};
type FreeSlots = { there: number; away: number };
/** The last file that a scan has examined; null before the first. */
type Cursor = { fileId: InodeId | null };
type Retry = {
  readonly attempts: number;
  dueMs: number;
  seenInRound: number;
  /** The worker that failed last. */
  readonly workerId: WorkerId | undefined;
  /** The mount whose store may have been away; null when the reason was another one. */
  readonly awaitedMountId: bigint | null;
  readonly reason: string;
};

type Parts = {
  readonly queue: PersistQueue;
  readonly blocks: Pick<BlockMaster, "locationsOf" | "workers">;
  readonly control: WorkerControl;
  readonly health: StoreHealth;
  readonly world: Pick<World, "clock" | "timers">;
  readonly options: PersistSchedulerOptions;
  readonly onEvent: (event: PersistEvent) => void;
};

export class PersistScheduler {
  readonly #parts: Parts;
  readonly #leadership = new LeadershipSignal();
  readonly #reach: StoreReach;
  readonly #stagings: Batches;
  readonly #puts: Batches;
  readonly #running = new Map<InodeId, Running>();
  readonly #retries = new Map<InodeId, Retry>();
  readonly #waiters = new Set<Waiter>();
  /**
   * Mounts whose store may be away: a file could not be written, or takes long, and none was
   * written since.
   */
  readonly #awaitedMounts = new Set<bigint>();
  /** When the last file was persisted, by mount. */
  readonly #persistedMs = new Map<bigint, number>();
  /** Workers that could not be reached, with their state at that time. */
  readonly #unreached = new Map<
    WorkerId,
    { readonly lastContactMs: number; readonly startedMs: number }
  >();
  /**
   * Position in the queue, which is read in rounds, so that tasks that cannot start do not block
   * later ones.
   */
  readonly #cursor: Cursor = { fileId: null };
  /** Position among the files before `#cursor`. It advances only while none of them can start. */
  readonly #rescanCursor: Cursor = { fileId: null };
  #liveCount = 0;
  /** When the last worker has left, or this leadership has begun. */
  #departedMs = 0;
  #scanCount = 0;
  #round = 0;
  #refill: Promise<void> | null = null;
  #timer: Timer | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#reach = new StoreReach(parts.health, parts.world.timers);
    this.#stagings = new Batches(parts.world.timers);
    this.#puts = new Batches(parts.world.timers);
    parts.queue.attach?.(this);
  }

  get runningCount(): number {
    return this.#running.size;
  }

  /** Files whose last attempt failed, up to `limit`. */
  failures(limit: number): readonly PersistFailure[] {
    const found: PersistFailure[] = [];
    for (const [fileId, { reason }] of this.#retries) {
      if (found.length >= limit) break;
      found.push({ fileId, reason });
    }
    return found;
  }

  /** Tries all files again now whose last attempt failed. */
  retryAll(): void {
    this.#retryNow(() => true);
    this.poke();
  }

  #retryNow(isMeant: (retry: Retry) => boolean): void {
    const nowMs = this.#parts.world.clock.monotonicMs();
    for (const retry of this.#retries.values()) if (isMeant(retry)) retry.dueMs = nowMs;
  }

  /** Called when this master becomes leader: reads the queue from its beginning. */
  start(): void {
    invariant(!this.#leadership.isHeld, "leadership is gained once before it is lost");
    this.#leadership.begin();
    this.#departedMs = this.#parts.world.clock.monotonicMs();
    this.#cursor.fileId = null;
    this.#pump();
  }

  /**
   * Called when leadership is lost or the master stops: aborts running tasks. No effect on a
   * standby.
   */
  stop(): void {
    if (!this.#leadership.isHeld) return;
    this.#leadership.end();
    this.#timer?.cancel();
    this.#timer = null;
    const running = [...this.#running.values()];
    this.#running.clear();
    this.#retries.clear();
    this.#awaitedMounts.clear();
    this.#persistedMs.clear();
    this.#unreached.clear();
    for (const { abort } of running) abort.abort(LEADS_NO_MORE);
    for (const { reject } of this.#waiters) reject(LEADS_NO_MORE);
    this.#waiters.clear();
  }

  /**
   * Starts queued files ahead of all others and despite their backoff, and waits for one step: the
   * end of any task, or the next scan. Callers repeat it while files are left.
   * @returns the failure of one of them; null does not mean that they are persisted
   */
  async expedite(fileIds: readonly InodeId[]): Promise<FailedAttempt | null> {
    if (!this.#leadership.isHeld) throw LEADS_NO_MORE;
    const live = this.#askableWorkers();
    const failed = this.#startEarly(fileIds, live, this.#freeSlots(live));
    return (
      failed ?? new Promise((resolve, reject) => this.#waiters.add({ fileIds, resolve, reject }))
    );
  }

  /** For how long no worker with one of a queued file's blocks has been heard. */
  strandedMs(fileId: InodeId): number {
    if (!this.#leadership.isHeld) return 0;
    const { blocks, world } = this.#parts;
    const nowMs = world.clock.monotonicMs();
    this.#noteDepartures();
    const heardMs = new Map(blocks.workers().map(({ id, heardAtMs = nowMs }) => [id, heardAtMs]));
    let sinceMs = nowMs;
    for (const { blockId, isStored } of this.#find(fileId)?.read()?.blocks ?? []) {
      if (isStored === true) continue;
      const times = blocks.locationsOf(blockId).flatMap((at) => heardMs.get(at.workerId) ?? []);
      sinceMs = Math.min(sinceMs, times.length === 0 ? this.#departedMs : Math.max(...times));
    }
    return nowMs - sinceMs;
  }

  /** @returns a file that lacks more than a free slot */
  #startEarly(
    fileIds: readonly InodeId[],
    live: ReadonlyMap<WorkerId, WorkerNetAddress>,
    free: FreeSlots,
  ): FailedAttempt | null {
    let failed: FailedAttempt | null = null;
    for (const fileId of fileIds) {
      if (this.#running.has(fileId)) continue;
      const task = this.#find(fileId)?.read() ?? null;
      if (task === null || heldBytesOf(task, this.#parts.blocks, live) === null) {
        failed ??= { fileId, error: task === null ? NOT_RENAMED : NO_HOLDER };
        continue;
      }
      const state = this.#stateOf(task.mountId);
      if (free[state] > 0) free[state] -= this.#start(task, live);
    }
    return failed;
  }

  /**
   * Called when a task was journaled: reads the queue soon. Cheap, and without effect on a standby.
   */
  poke(): void {
    if (this.#leadership.isHeld) this.#arm(SCAN_PAUSE_MS);
  }

  /** Called when paths have changed: ends the uploads that could no longer be published. */
  endObsolete(): void {
    for (const { task, obsolete } of this.#running.values())
      if (this.#parts.queue.hasMoved?.(task)) obsolete.abort();
  }

  #arm(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#parts.world.timers.after(delayMs, () => this.#pump());
  }

  /** Starts those of the next tasks in the queue that can start. */
  #pump(): void {
    if (!this.#leadership.isHeld) return;
    this.#abortLost();
    this.#noteDepartures();
    this.#noteSilentStores();
    const live = this.#askableWorkers();
    const free = this.#freeSlots(live);
    for (const { fileIds, resolve } of this.#waiters)
      resolve(this.#startEarly(fileIds, live, free));
    this.#waiters.clear();
    // The cursors take turns at free slots, so that neither starves the other.
    if (free.there > 0 && this.#scanCount++ % 2 === 1) this.#rescan(live, free);
    const hasEnded = this.#scan(live, free, this.#cursor, { count: SCAN_MAX });
    if (hasEnded) this.#endRound();
    // Without a free slot, the next task that ends calls #pump().
    const hasMore = !hasEnded && free.there > 0;
    this.#arm(hasMore ? SCAN_PAUSE_MS : this.#parts.options.pollMs);
  }

  /** Starts the oldest files that this round has passed. A round lasts as long as a backlog. */
  #rescan(live: ReadonlyMap<WorkerId, WorkerNetAddress>, free: FreeSlots): void {
    const lastId = this.#cursor.fileId;
    if (lastId === null) return;
    const countBefore = this.#running.size;
    const hasEnded = this.#scan(live, free, this.#rescanCursor, { count: RESCAN_MAX, lastId });
    if (hasEnded || this.#running.size > countBefore) this.#rescanCursor.fileId = null;
  }

  /**
   * Starts tasks among those after a cursor, and advances it.
   * @param free is reduced by those that were started
   * @returns whether the end of the queue, or `limit.lastId`, was reached
   */
  #scan(
    live: ReadonlyMap<WorkerId, WorkerNetAddress>,
    free: FreeSlots,
    cursor: Cursor,
    limit: { readonly count: number; readonly lastId?: InodeId },
  ): boolean {
    if (free.there <= 0) return false;
    let left = limit.count;
    for (const { fileId, mountId, isDeferred, read } of this.#parts.queue.waiting(cursor.fileId)) {
      if (limit.lastId !== undefined && fileId > limit.lastId) break;
      if (free.there <= 0 || left <= 0) return false;
      cursor.fileId = fileId;
      left -= 1;
      const state = this.#stateOf(mountId);
      if (!this.#isDue(fileId) || isDeferred || free[state] <= 0) continue;
      left -= READ_COST;
      const task = read();
      if (task !== null) free[state] -= this.#start(task, live);
    }
    return true;
  }

  #stateOf(mountId: bigint | null): keyof FreeSlots {
    return mountId !== null && this.#awaitedMounts.has(mountId) ? "away" : "there";
  }

  #freeSlots(live: ReadonlyMap<WorkerId, WorkerNetAddress>): FreeSlots {
    const { concurrencyMax, perWorkerMax } = this.#parts.options;
    const max = Math.min(concurrencyMax, perWorkerMax * live.size);
    const free = { there: max, away: max };
    for (const { task, share } of this.#running.values())
      free[this.#stateOf(task.mountId)] -= share;
    return free;
  }

  /** A store that may be away is not given more files, since each reserves its path. */
  #shareOf({ isSmallObject, mountId }: PersistTask, workerCount: number): number {
    if (isSmallObject !== true || this.#stateOf(mountId) === "away") return 1;
    const { concurrencyMax, perWorkerMax } = this.#parts.options;
    const filesPerSlot = concurrencyMax / (perWorkerMax * workerCount);
    return 1 / Math.max(1, Math.min(SMALL_OBJECTS_PER_SLOT, filesPerSlot));
  }

  #noteSilentStores(): void {
    const nowMs = this.#parts.world.clock.monotonicMs();
    for (const { task, startedMs } of this.#running.values()) {
      const { mountId } = task;
      const sinceMs = Math.max(startedMs, this.#persistedMs.get(mountId) ?? startedMs);
      if (nowMs - sinceMs > SILENCE_MAX_MS) this.#awaitedMounts.add(mountId);
    }
  }

  #liveWorkers() {
    return this.#parts.blocks.workers().filter(({ isLive }) => isLive);
  }

  /** Live workers, except those without a heartbeat since they could not be reached. */
  #askableWorkers(): ReadonlyMap<WorkerId, WorkerNetAddress> {
    const live = new Map(this.#liveWorkers().map((worker) => [worker.id, worker]));
    for (const [id, before] of this.#unreached) {
      const now = live.get(id);
      if (now?.lastContactMs === before.lastContactMs) {
        live.delete(id);
        continue;
      }
      this.#unreached.delete(id);
      // After a restart of the worker.
      if (now !== undefined && now.startedMs !== before.startedMs)
        this.#retryNow(({ workerId }) => workerId === id);
    }
    return new Map([...live.values()].map(({ id, address }) => [id, address]));
  }

  #noteDepartures(): void {
    const count = this.#liveWorkers().length;
    if (count < this.#liveCount) this.#departedMs = this.#parts.world.clock.monotonicMs();
    this.#liveCount = count;
  }

  #abortLost(): void {
    if (this.#running.size === 0) return;
    const live = new Set(this.#liveWorkers().map(({ id }) => id));
    for (const { workerId, abort } of this.#running.values()) {
      if (live.has(workerId)) continue;
      abort.abort(new RockpoolError("UNAVAILABLE", `Worker ${workerId} was lost`));
    }
  }

  /** Notes a failure. A worker that did not answer gets no tasks until its next heartbeat. */
  #noteFailure(fileId: InodeId, error: unknown): void {
    const workerId = this.#running.get(fileId)?.workerId;
    if (!isRockpoolError(error, "UNAVAILABLE")) return;
    const worker = this.#liveWorkers().find(({ id }) => id === workerId);
    if (worker !== undefined) this.#unreached.set(worker.id, worker);
  }

  /** Ends a round of the queue, and forgets failures of tasks that were not in it. */
  #endRound(): void {
    for (const [fileId, { seenInRound }] of this.#retries) {
      // The queue leaves a file out while it gets its name, which the store may refuse again.
      if (seenInRound < this.#round && !this.#running.has(fileId)) this.#forget(fileId);
    }
    this.#round++;
    this.#cursor.fileId = null;
  }

  #forget(fileId: InodeId): void {
    this.#retries.delete(fileId);
    this.#parts.queue.gone?.(fileId);
  }

  #isDue(fileId: InodeId): boolean {
    const retry = this.#retries.get(fileId);
    if (retry !== undefined) retry.seenInRound = this.#round;
    if (this.#running.has(fileId)) return false;
    return retry === undefined || retry.dueMs <= this.#parts.world.clock.monotonicMs();
  }

  /** @returns the part of a slot that it takes; 0 when no worker can write the file now */
  #start(task: PersistTask, live: ReadonlyMap<WorkerId, WorkerNetAddress>): number {
    const workerId = this.#pickWorker(task, live);
    const address = workerId === null ? undefined : live.get(workerId);
    if (workerId === null || address === undefined) return 0;
    const running: Running = {
      workerId,
      task,
      share: this.#shareOf(task, live.size),
      obsolete: new AbortController(),
      startedMs: this.#parts.world.clock.monotonicMs(),
      abort: new AbortController(),
      isWriting: true,
    };
    this.#running.set(task.fileId, running);
    // Rejects only on a bug, which must end the process.
    void this.#run(address, running, this.#leadership.signal);
    return running.share;
  }

  /**
   * Of the live workers with a free slot, the one with most of the file; if several, the one with
   * the fewest tasks.
   */
  #pickWorker(task: PersistTask, live: ReadonlyMap<WorkerId, WorkerNetAddress>): WorkerId | null {
    const held = heldBytesOf(task, this.#parts.blocks, live);
    if (held === null) return null;
    const taken = this.#takenSlots(this.#stateOf(task.mountId));
    let best: { readonly id: WorkerId; readonly bytes: number; readonly count: number } | null =
      null;
    for (const [id, bytes] of this.#reach.candidates(task, held, live)) {
      const count = taken.get(id) ?? 0;
      if (count >= this.#parts.options.perWorkerMax) continue;
      const isBetter =
        best === null || bytes > best.bytes || (bytes === best.bytes && count < best.count);
      if (isBetter) best = { id, bytes, count };
    }
    return best === null ? null : best.id;
  }

  /** Slots in which each worker writes to stores in this state. */
  #takenSlots(state: keyof FreeSlots): ReadonlyMap<WorkerId, number> {
    const taken = new Map<WorkerId, number>();
    for (const { workerId, task, share, isWriting } of this.#running.values())
      if (isWriting && this.#stateOf(task.mountId) === state)
        taken.set(workerId, (taken.get(workerId) ?? 0) + share);
    return taken;
  }

  /** Has a worker stage a file. One that holds it keeps its slot until the task ends. */
  async #stage(worker: WorkerNetAddress, running: Running): Promise<PersistResult> {
    const { task, abort, obsolete } = running;
    const mayWait = () => ![...this.#waiters].some(({ fileIds }) => fileIds.includes(task.fileId));
    const staging = this.#parts.control.persistFile(worker, task, abort.signal, obsolete.signal);
    const result = await this.#stagings.join(
      this.#reach.watch(running, untilAborted(staging, abort.signal)),
      ({ staged }) => staged?.kind === "held" && mayWait(),
    );
    const held = result.staged?.kind === "held" ? result.staged : null;
    running.isWriting = held !== null;
    if (held === null) return result;
    const put: Put = async (...order) => {
      const etag = await this.#puts.join(this.#reach.watch(running, held.put(...order)), mayWait);
      held.release(); // so the worker has forgotten it before it gets the next file of this slot
      return etag;
    };
    return { ...result, staged: { ...held, put } };
  }

  async #run(worker: WorkerNetAddress, running: Running, leading: AbortSignal): Promise<void> {
    const { task } = running;
    const { fileId, tempUfsPath } = task;
    try {
      const written = await this.#stage(worker, running).catch((error: unknown) => {
        if (!leading.aborted) {
          this.#noteFailure(fileId, error);
          this.#parts.queue.notWritten?.(task, error);
        }
        throw error;
      });
      if (leading.aborted) return;
      checkLength(task, written.lengthBytes);
      await this.#parts.queue.persisted(fileId, { tempUfsPath, ...written });
      if (leading.aborted) return;
      this.#retries.delete(fileId);
      this.#persistedMs.set(task.mountId, this.#parts.world.clock.monotonicMs());
      if (this.#awaitedMounts.delete(task.mountId))
        this.#retryNow(({ awaitedMountId }) => awaitedMountId === task.mountId);
      this.#parts.onEvent({ kind: "filePersisted", fileId, lengthBytes: written.lengthBytes });
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      if (leading.aborted) return;
      this.#failed(task, error);
    }
    this.#running.delete(fileId);
    // Files that one journal entry has ended are replaced by one scan.
    this.#refill ??= Promise.resolve().then(() => {
      this.#refill = null;
      this.#pump();
    });
  }

  #failed(task: PersistTask, error: unknown): void {
    const { fileId, mountId } = task;
    if (isRockpoolError(error, "ABORTED") && this.#parts.queue.hasMoved?.(task)) {
      mark("persist.restartedUnderNewName");
      this.#retryNow((retry) => retry === this.#retries.get(fileId));
      return;
    }
    // NOT_FOUND of the worker may also mean that it lost a block.
    if (isRockpoolError(error, "NOT_FOUND") && this.#find(fileId) === null) {
      this.#forget(fileId);
      this.#parts.onEvent({ kind: "persistObsolete", fileId });
      return;
    }
    for (const waiter of this.#waiters) {
      if (!waiter.fileIds.includes(fileId)) continue;
      this.#waiters.delete(waiter);
      waiter.resolve({ fileId, error });
    }
    const last = this.#retries.get(fileId);
    const wasEarly = last !== undefined && last.dueMs > this.#parts.world.clock.monotonicMs();
    const attempts = (last?.attempts ?? 0) + (wasEarly ? 0 : 1);
    const retryInMs = backoffMs(attempts, RETRY);
    const reason = messageOf(error).slice(0, REASON_MAX);
    if (this.#retries.has(fileId) || this.#retries.size < RETRIES_MAX) {
      const dueMs = this.#parts.world.clock.monotonicMs() + retryInMs;
      const workerId = this.#running.get(fileId)?.workerId;
      const awaitedMountId = mayBeAway(error) ? mountId : null;
      if (awaitedMountId !== null) this.#awaitedMounts.add(awaitedMountId);
      this.#retries.set(fileId, {
        attempts,
        dueMs,
        seenInRound: this.#round,
        workerId,
        awaitedMountId,
        reason,
      });
    }
    this.#parts.onEvent({ kind: "persistFailed", fileId, attempts, retryInMs, reason });
  }

  #find(fileId: InodeId): WaitingFile | null {
    const before = (fileId - 1n) as InodeId; // need not be the id of a file
    for (const next of this.#parts.queue.waiting(before))
      return next.fileId === fileId ? next : null;
    return null;
  }
}

/** Prevents a truncated file from replacing the whole one in the under store. */
function checkLength(task: PersistTask, lengthBytes: number): void {
  const expected =
    task.content?.length ?? task.blocks.reduce((sum, block) => sum + block.lengthBytes, 0);
  if (lengthBytes === expected) return;
  throw new RockpoolError(
    "DATA_LOSS",
    `The worker wrote ${lengthBytes} of the ${expected} bytes of file ${task.fileId} to ${task.tempUfsPath}`,
    "Nothing was moved into place; look at the worker's log if it happens again",
  );
}

/** Settles like `work`, or rejects with the signal's reason as soon as it aborts. */
function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const aborted = new Promise<never>((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
  });
  return Promise.race([work, aborted]);
}
