/**
 * Keeps the number of copies of each block within the limits of its file (`replicationMin`,
 * `replicationMax`, pins; see model/replication_index.ts), and each copy on the media that the pin
 * names. Runs on the leader.
 *
 * The limits are in the replicated namespace; the locations of copies come from the workers'
 * reports. This class keeps only state that may be lost: the survey of all files with limits, the
 * files to check (found by the survey, or just changed), and orders in progress. A check gives
 * orders to workers, and schedules the next check of the file, with growing pauses, until there is
 * nothing left to do. So failed orders are repeated, and reported success is always verified.
 *
 * - The survey delays the check of a file, since a restarted worker still has its blocks. It does
 *   not after the loss of a worker, which was silent for long.
 * - Late orders of a former leader do no harm: an extra copy is dropped later, and all masters drop
 *   copies in the same order (common/copy_order.ts), and only while the worker that keeps one
 *   answers.
 * @module
 */

import { backoffMs } from "../../../base/common/backoff.ts";
import { comparePlaces } from "../../../base/common/copy_order.ts";
import { messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../../base/common/file_facts.ts";
import type { BlockId, InodeId, WorkerId } from "../../../base/common/ids.ts";
import { InvariantError, invariant } from "../../../base/common/invariant.ts";
import { preferHealthy } from "../../../base/common/worker_faults.ts";
import type { Timer, World } from "../../../base/world/ports.ts";
import type { BlockLocation, BlockMaster, WorkerInfo } from "../../model/api.ts";
import { LEADS_NO_MORE } from "../leader_error.ts";
import { LeadershipSignal } from "../leadership_signal.ts";
import {
  type CacheControl,
  type CopyScheduler,
  type CopyTask,
  canHold,
  freeOf,
} from "./copy_scheduler.ts";

type Block = Omit<CopyTask, "source" | "ufs">;

/** The wanted copies of a complete file. */
export type ReplicationTarget = {
  readonly copiesMin: number;
  /** Infinity: no maximum. */
  readonly copiesMax: number;
  /** The storage media for the copies; empty for any. */
  readonly media: readonly string[];
  readonly blocks: readonly Block[];
  readonly ufs: CopyTask["ufs"];
};

/** Reads the targets from the namespace. */
export interface ReplicationTargets {
  /**
   * Continues to build the index that `fileIds` uses.
   * @returns whether the index is complete
   */
  prepare(): boolean;
  /**
   * Files with numbers of copies, in order, after the given one (null: from the first). Some may
   * have been removed since.
   */
  fileIds(afterFileId: InodeId | null, limit: number): readonly InodeId[];
  /** Null when the file was removed, is incomplete, or has no limits. */
  targetsOf(fileId: InodeId): ReplicationTarget | null;
}

/** All methods reject when the worker fails or is lost, and when `signal` aborts. */
export interface CopyControl extends CacheControl {
  /**
   * Resolves when the worker has deleted the block; it refuses while a client reads it.
   * @param keeper a worker that must still have the block; null: the under store has it
   */
  dropCopy(
    worker: WorkerNetAddress,
    block: Pick<Block, "blockId" | "lengthBytes">,
    keeper: WorkerNetAddress | null,
    signal: AbortSignal,
  ): Promise<void>;
  /** Resolves when the block lies on the medium. */
  moveBlock(
    worker: WorkerNetAddress,
    block: Pick<Block, "blockId" | "lengthBytes">,
    medium: string,
    signal: AbortSignal,
  ): Promise<void>;
}

export type CopyEvent =
  | {
      readonly kind: "copyMade" | "copyDropped" | "copyMoved";
      readonly blockId: BlockId;
      readonly host: string;
    }
  | {
      readonly kind: "copyFailed";
      readonly blockId: BlockId;
      readonly host: string;
      readonly reason: string;
    };

export type CopyKeeperOptions = {
  /** Maximum number of orders in progress: in total, and for one worker. */
  readonly concurrencyMax: number;
  readonly perWorkerMax: number;
  /** Time between the end of a survey and the next one. */
  readonly checkIntervalMs: number;
};

/** A restarted worker has reported its blocks within this time. */
const GRACE_MS = 30_000;
const RETRY = { minMs: 1000, maxMs: 10 * 60_000 };
/** Blocks checked without a pause, some ten microseconds each, and the length of the pause. */
const CHECKS_PER_SLICE = 200;
const PAUSE_MS = 20;
/** Pause when no worker can take an order; the end of an order triggers the next check at once. */
const BUSY_MS = 1000;
const PAGE = 100;
/** Maximum number of files to check; the survey waits while there are as many. */
const FILES_MAX = 10_000;
/** How long other workers are preferred to one that failed. */
const AVOIDED_MS = 60_000;

type Order = { readonly worker: WorkerInfo; readonly blockId: BlockId } & (
  | { readonly kind: "copy"; readonly from: WorkerId | null; readonly task: CopyTask }
  | {
      readonly kind: "drop";
      readonly lengthBytes: number;
      readonly keeper: WorkerNetAddress | null;
    }
  | { readonly kind: "move"; readonly lengthBytes: number; readonly medium: string }
);
const EVENTS = { copy: "copyMade", drop: "copyDropped", move: "copyMoved" } as const;
type Step = Order | "looked" | "busy";
type Running = { readonly order: Order; readonly fileId: InodeId; readonly abort: AbortController };
type Steps = Generator<Step, void, undefined>;

type Parts = {
  readonly targets: ReplicationTargets;
  readonly blocks: Pick<BlockMaster, "locationsOf" | "workers">;
  readonly control: CopyControl;
  readonly world: Pick<World, "clock" | "timers">;
  readonly scheduler: CopyScheduler;
  readonly options: CopyKeeperOptions;
  readonly onEvent: (event: CopyEvent) => void;
};

export class ReplicationKeeper {
  readonly #parts: Parts;
  readonly #leadership = new LeadershipSignal();
  /** Live workers that take new blocks, as of the start of this run. */
  #workers: ReadonlyMap<WorkerId, WorkerInfo> = new Map();
  readonly #running = new Set<Running>();
  /** Workers that failed recently, with the time until which others are preferred. */
  readonly #avoidedUntilMs = new Map<WorkerId, number>();
  /** Files to check. */
  readonly #files = new Map<InodeId, { looks: number; dueMs: number }>();
  /** The file that `#work` is checking. */
  #fileId = 0n as InodeId;
  #work: Steps | null = null;
  #survey: Steps | null = null;
  #surveyAtMs = 0;
  #isHurried = false;
  #isPrepared = false;
  #timer: Timer | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get #nowMs(): number {
    return this.#parts.world.clock.monotonicMs();
  }

  get runningCount(): number {
    return this.#running.size;
  }

  /** Called when this master becomes leader: starts with a survey. */
  start(): void {
    invariant(!this.#leadership.isHeld, "leadership is gained once before it is lost");
    this.#leadership.begin();
    this.#isPrepared = false;
    this.#surveyAtMs = this.#nowMs;
    this.#arm(PAUSE_MS);
  }

  /**
   * Called when leadership is lost or the master stops: aborts running orders. No effect on a
   * standby.
   */
  stop(): void {
    if (!this.#leadership.isHeld) return;
    this.#leadership.end();
    this.#timer?.cancel();
    this.#timer = null;
    const running = [...this.#running];
    this.#running.clear();
    this.#files.clear();
    this.#avoidedUntilMs.clear();
    this.#work = null;
    this.#survey = null;
    this.#isHurried = false;
    for (const { abort } of running) abort.abort(LEADS_NO_MORE);
  }

  /** Called when files with numbers of copies changed: checks them soon. No effect on a standby. */
  look(fileIds: readonly InodeId[]): void {
    if (!this.#leadership.isHeld) return;
    for (const fileId of fileIds) {
      if (!this.#files.has(fileId) && this.#files.size >= FILES_MAX) this.#surveyAtMs = this.#nowMs;
      else this.#files.set(fileId, { looks: 0, dueMs: this.#nowMs });
    }
    this.#arm(PAUSE_MS);
  }

  /**
   * Called when a worker was silent for too long, so that its blocks will not return soon. No
   * effect on a standby.
   */
  workerLost(): void {
    if (!this.#leadership.isHeld) return;
    this.#isHurried = true;
    this.#survey = null;
    this.#surveyAtMs = this.#nowMs;
    this.#arm(PAUSE_MS);
  }

  #arm(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#parts.world.timers.after(delayMs, () => this.#pump());
  }

  #pump(): void {
    if (!this.#leadership.isHeld) return;
    const live = this.#parts.blocks.workers().filter(({ isLive }) => isLive);
    this.#workers = new Map(
      live.flatMap((one) => (one.isDecommissioned ? [] : [[one.id, one] as const])),
    );
    this.#abortLost(new Set(live.map(({ id }) => id)));
    this.#isPrepared ||= this.#parts.targets.prepare();
    this.#work ??= this.#dueWork();
    let step: Step | null = "looked";
    for (let looks = 0; looks < CHECKS_PER_SLICE && step !== null && step !== "busy"; looks++) {
      step = this.#step();
      if (step !== null && typeof step === "object") this.#start(step);
    }
    if (step === null) this.#rest();
    else this.#arm(step === "busy" ? BUSY_MS : PAUSE_MS);
  }

  /** The next step of the current work or survey; null when there is nothing to do now. */
  #step(): Step | null {
    const worked = this.#work?.next();
    if (worked?.done === false) return worked.value;
    this.#work = null;
    if (this.#survey === null) {
      if (!this.#isPrepared || this.#surveyAtMs > this.#nowMs) return null;
      this.#survey = this.#surveyAll(this.#isHurried ? 0 : GRACE_MS);
      this.#isHurried = false;
    }
    const surveyed = this.#survey.next();
    if (surveyed.done === false) return surveyed.value;
    this.#survey = null;
    this.#surveyAtMs = this.#nowMs + this.#parts.options.checkIntervalMs;
    return "looked";
  }

  /** Sleeps until the next file or survey is due. */
  #rest(): void {
    let dueMs = this.#isPrepared ? this.#surveyAtMs : 0;
    for (const file of this.#files.values()) dueMs = Math.min(dueMs, file.dueMs);
    this.#arm(Math.max(PAUSE_MS, dueMs - this.#nowMs));
  }

  #abortLost(live: ReadonlySet<WorkerId>): void {
    for (const { order, abort } of this.#running)
      if (!live.has(order.worker.id))
        abort.abort(new RockpoolError("UNAVAILABLE", `Worker ${order.worker.id} was lost`));
  }

  /** Finds files with too few or too many copies, and schedules their checks. */
  *#surveyAll(graceMs: number): Steps {
    const dueIn = Math.min(graceMs, this.#parts.options.checkIntervalMs);
    let after: InodeId | null = null;
    for (;;) {
      const fileIds: readonly InodeId[] = this.#parts.targets.fileIds(after, PAGE);
      for (const fileId of fileIds) {
        while (this.#files.size >= FILES_MAX) yield "busy";
        yield* this.#surveyOne(fileId, dueIn);
        after = fileId;
      }
      if (fileIds.length < PAGE) return;
    }
  }

  *#surveyOne(fileId: InodeId, dueInMs: number): Steps {
    yield "looked";
    const known = this.#files.get(fileId);
    if (known !== undefined) {
      if (known.looks === 0 || dueInMs === 0)
        known.dueMs = Math.min(known.dueMs, this.#nowMs + dueInMs);
      return;
    }
    const target = this.#parts.targets.targetsOf(fileId);
    for (const block of target?.blocks ?? []) {
      if (target !== null && this.#orderFor(target, block) !== null) {
        this.#files.set(fileId, { looks: 0, dueMs: this.#nowMs + dueInMs });
        return;
      }
      yield "looked";
    }
  }

  #dueWork(): Steps | null {
    const nowMs = this.#nowMs;
    const due = [...this.#files].flatMap(([fileId, { dueMs }]) => (dueMs > nowMs ? [] : [fileId]));
    return due.length === 0 ? null : this.#lookAt(due);
  }

  /** Gives the orders that these files need, and forgets files that need none. */
  *#lookAt(fileIds: readonly InodeId[]): Steps {
    for (const fileId of fileIds) {
      yield "looked";
      const file = this.#files.get(fileId);
      if (file === undefined) continue;
      this.#fileId = fileId;
      const pauseMs = backoffMs(file.looks + 1, RETRY);
      file.looks++;
      file.dueMs = this.#nowMs + pauseMs;
      if (yield* this.#serve(fileId)) continue;
      // The file may have changed meanwhile, and must then be checked again.
      if (this.#files.get(fileId) === file) this.#files.delete(fileId);
    }
  }

  /** @returns whether the file needed an order or still does */
  *#serve(fileId: InodeId): Generator<Step, boolean, undefined> {
    const target = this.#parts.targets.targetsOf(fileId);
    let isServed = false;
    for (const block of target?.blocks ?? []) {
      yield "looked";
      // Limits the orders, since those that fail at once would be repeated endlessly.
      for (let given = 0; target !== null && given <= this.#workers.size;) {
        const order = this.#orderFor(target, block);
        if (order === null) break;
        isServed = true;
        if (order !== "busy") given++;
        yield order;
      }
    }
    return isServed || [...this.#running].some((run) => run.fileId === fileId);
  }

  /** The next order for a block; null when none is needed or possible. */
  #orderFor(target: ReplicationTarget, block: Block): Order | "busy" | null {
    const { blockId } = block;
    const places = this.#parts.blocks.locationsOf(blockId);
    const orders = [...this.#running].flatMap(({ order }) =>
      order.blockId === blockId ? [order] : [],
    );
    // Copies on decommissioned workers still serve readers, but do not count.
    const staying = places.filter(
      ({ workerId }) =>
        this.#workers.has(workerId) &&
        !orders.some(({ kind, worker }) => kind === "drop" && worker.id === workerId),
    );
    const holders = new Set(places.map(({ workerId }) => workerId));
    const coming = orders.filter(({ kind, worker }) => kind === "copy" && !holders.has(worker.id));
    if (staying.length + coming.length < target.copiesMin) {
      if (places.length === 0 && target.ufs === null) return null;
      const others = [...staying.map((one) => one.workerAddress), ...coming.map(addressOf)];
      for (const { worker } of orders) holders.add(worker.id);
      const able = [...this.#workers.values()].filter(
        (worker) => !holders.has(worker.id) && canHold(worker, block.lengthBytes),
      );
      if (able.length === 0) return null;
      const hosts = new Set(others.map(({ host }) => host));
      const worker = this.#pickWorker(preferHealthy(able), target, block, hosts);
      return worker === null ? "busy" : this.#copyOrder(worker, target, block, places);
    }
    if (coming.length > 0) return null;
    if (staying.length > target.copiesMax) return this.#dropOrder(target, block, staying);
    return orders.length > 0 ? null : this.#moveOrder(target, block, staying);
  }

  /** Moves a copy that lies on another medium than those of its file's pin. */
  #moveOrder(
    { media }: ReplicationTarget,
    { blockId, lengthBytes }: Block,
    staying: readonly BlockLocation[],
  ): Order | "busy" | null {
    if (media.length === 0) return null;
    const misplaced = staying.find(({ mediumType }) => !media.includes(mediumType));
    const worker = misplaced && this.#workers.get(misplaced.workerId);
    if (worker === undefined) return null;
    if (this.#running.size >= this.#parts.options.concurrencyMax) return "busy";
    const own = worker.tiers.map(({ alias }) => alias);
    const medium = media.find((one) => own.includes(one)) ?? media[0] ?? "";
    return { kind: "move", worker, blockId, lengthBytes, medium };
  }

  /**
   * @param hosts hosts of other copies, which are avoided, since a failure of the host would lose
   * both
   * @returns null when no worker can take an order now
   */
  #pickWorker(
    able: readonly WorkerInfo[],
    { ufs }: ReplicationTarget,
    { lengthBytes }: Block,
    hosts: ReadonlySet<string>,
  ): WorkerInfo | null {
    if (this.#running.size >= this.#parts.options.concurrencyMax) return null;
    const { scheduler, options } = this.#parts;
    const nowMs = this.#nowMs;
    // Each penalty outweighs the later ones. A worker without free space must evict first.
    const penaltyOf = (worker: WorkerInfo) =>
      ((this.#avoidedUntilMs.get(worker.id) ?? 0) > nowMs ? 4 : 0) +
      (hosts.has(worker.address.host) ? 2 : 0) +
      (freeOf(worker) < lengthBytes ? 1 : 0);
    const [best = null] = scheduler
      .available(able, { ufs }, "replication")
      .filter(({ id }) => this.#copiesTo(id) < options.perWorkerMax)
      .sort((one, other) => penaltyOf(one) - penaltyOf(other));
    return best;
  }

  #copyOrder(
    worker: WorkerInfo,
    { ufs }: ReplicationTarget,
    block: Block,
    places: readonly BlockLocation[],
  ): Order {
    const readsOf = ({ workerId }: BlockLocation) =>
      [...this.#running].filter(({ order }) => order.kind === "copy" && order.from === workerId)
        .length;
    const [source] = [...places].sort((a, b) => readsOf(a) - readsOf(b));
    const task = { ...block, source: source?.workerAddress ?? null, ufs };
    const { blockId } = block;
    return { kind: "copy", worker, blockId, from: source?.workerId ?? null, task };
  }

  #dropOrder(
    { ufs }: ReplicationTarget,
    { blockId, lengthBytes }: Block,
    staying: readonly BlockLocation[],
  ): Order | "busy" | null {
    const inOrder = [...staying].sort((a, b) =>
      comparePlaces(blockId, a.workerAddress, b.workerAddress),
    );
    const [first, last] = [inOrder[0], inOrder.at(-1)];
    const worker = last === undefined ? undefined : this.#workers.get(last.workerId);
    if (first === undefined || worker === undefined) return null;
    if (this.#running.size >= this.#parts.options.concurrencyMax) return "busy";
    const keeper = ufs === null ? first.workerAddress : null;
    return { kind: "drop", worker, blockId, lengthBytes, keeper };
  }

  #copiesTo(workerId: WorkerId): number {
    return [...this.#running].filter(
      ({ order }) => order.kind === "copy" && order.worker.id === workerId,
    ).length;
  }

  #start(order: Order): void {
    const run = { order, fileId: this.#fileId, abort: new AbortController() };
    this.#running.add(run);
    // Rejects only on a bug, which must end the process.
    void this.#run(run, this.#leadership.signal);
  }

  async #run(run: Running, leading: AbortSignal): Promise<void> {
    const { order, abort } = run;
    const { blockId, worker } = order;
    const { host } = worker.address;
    try {
      await this.#carryOut(order, abort.signal);
      if (leading.aborted) return;
      this.#parts.onEvent({ kind: EVENTS[order.kind], blockId, host });
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      if (leading.aborted) return;
      this.#avoidedUntilMs.set(worker.id, this.#nowMs + AVOIDED_MS);
      this.#parts.onEvent({ kind: "copyFailed", blockId, host, reason: messageOf(error) });
    }
    this.#running.delete(run);
    this.#pump();
  }

  #carryOut(order: Order, signal: AbortSignal): Promise<void> {
    const { scheduler, control } = this.#parts;
    const { address } = order.worker;
    if (order.kind === "copy") return scheduler.copy(order.worker, order.task, signal);
    if (order.kind === "drop") return control.dropCopy(address, order, order.keeper, signal);
    return control.moveBlock(address, order, order.medium, signal);
  }
}

function addressOf({ worker }: Order): WorkerNetAddress {
  return worker.address;
}
