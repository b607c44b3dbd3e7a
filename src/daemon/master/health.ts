/**
 * Gathers the health report from the parts of a master.
 *
 * Stores are judged by the requests that they get anyway, since buckets bill each one. The leader
 * probes a store only while it is down or persists fail, and while somebody asks for the report.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import type { DirectoryCosts } from "../../base/common/directory_costs.ts";
import { ignoring } from "../../base/common/errors.ts";
import type { InodeId, WorkerId } from "../../base/common/ids.ts";
import { isWithin, parsePath } from "../../base/common/path.ts";
import type { DegradedWorker } from "../../base/common/worker_faults.ts";
import {
  type ActivityQuery,
  type ActivityReport,
  SATURATED_THREADS,
} from "../../base/telemetry/activity_report.ts";
import type { Backlog, HealthReport, StoreHealth } from "../../base/telemetry/health_report.ts";
import { clusterMs } from "../../base/world/cluster_time.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import { backgroundTimers } from "../../base/world/node_world.ts";
import type { Timer, World } from "../../base/world/ports.ts";
import { orTimeout, sleep } from "../../base/world/waiting.ts";
import type { MasterStatus } from "../../front_ends/web/api_types.ts";
import { Activity, INTERVAL_MS, type Reported } from "../../master/health/activity.ts";
import { BacklogCount, countBacklog } from "../../master/health/backlog.ts";
import { CacheOnlyFiles } from "../../master/health/cache_only_files.ts";
import { type ClusterCondition, NAMED_MAX, problemsOf } from "../../master/health/problems.ts";
import { queryUsage, type Viewer } from "../../master/health/usage_query.ts";
import type { MountRow } from "../../master/model/inode.ts";
import { propertiesOf } from "../../master/model/mount_table.ts";
import type { RoomUse } from "../../master/model/room_use.ts";
import type { FileUsage } from "../../network/proto/gen/file_usage.ts";
import type { CallContext } from "../../network/rpc/service.ts";
import type { MasterParts } from "./parts.ts";
import { MasterUsage, readOr } from "./usage.ts";

const PROBE_EVERY_MS = 4000;
const PROBES_MAX = 1024;
const COUNT_PAUSE_MS = 20;
/** Workers that started this shortly before a master belong to the same start of the cluster. */
const SAME_START_MS = 60_000;

/** A store is not down because one worker cannot reach it. */
function withoutFailure(metric: Reported): Reported {
  return { ...metric, tags: new Map([...metric.tags].filter(([name]) => name !== "failure")) };
}

type Probe = { readonly begunMs: number; endedMs: number | null };

export class MasterHealth {
  readonly activity: Activity;
  readonly usage: MasterUsage;
  readonly cacheOnly: CacheOnlyFiles;
  readonly #votes: boolean;
  readonly #world: World;
  readonly #parts: MasterParts;
  readonly #startedMs: number;
  /** The latest probe of each store. */
  readonly #probes = new BoundedMap<string, Probe>(PROBES_MAX);
  #roomUse: RoomUse | null = null;
  #backlog = new BacklogCount();
  readonly #counting = new SingleFlight();
  #clientBytes = 0;
  /** Null unless started. */
  #timer: Timer | null = null;

  /** @param votes whether the masters elect their leader among themselves */
  constructor(world: World, parts: MasterParts, votes: boolean) {
    this.#votes = votes;
    this.cacheOnly = new CacheOnlyFiles(parts.state.view);
    this.#world = world;
    this.#parts = parts;
    this.#startedMs = world.clock.wallMs();
    this.activity = new Activity(world.clock, (...cost) => this.usage.noteCost(...cost));
    this.usage = new MasterUsage(world, parts);
    this.usage.followQuotas();
  }

  start(): void {
    this.#timer = this.#world.timers.after(INTERVAL_MS, () => {
      this.#noteOwnRequests();
      this.activity.endInterval(this.#backlog.fileCount);
      this.usage.endPeriod();
      void this.#countBacklog();
      for (const mount of this.mounts()) if (this.#isInDoubt(mount)) void this.#probe(mount);
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  noteWorker(workerId: WorkerId, metrics: readonly Reported[], usage: readonly FileUsage[]): void {
    this.usage.noteWorker(workerId, usage);
    const hasPast = () =>
      this.#parts.blocks
        .workers()
        .some(
          ({ id, startedMs }) => id === workerId && startedMs < this.#startedMs - SAME_START_MS,
        );
    const isCutOff = this.#parts.workerHealth.isCutOff(workerId);
    this.activity.report(
      String(workerId),
      isCutOff ? metrics.map(withoutFailure) : metrics,
      hasPast,
    );
  }

  /** Alluxio's clients report to the leader how their counters grew since their last report. */
  noteClient(metrics: readonly Reported[], context: CallContext): void {
    for (const { name, value = 0, tags } of metrics) {
      if (name === SATURATED_THREADS) this.usage.noteSaturated(context, tags.get("threads") ?? "");
      if (name !== "BytesReadLocal" || !Number.isSafeInteger(value) || value < 0) continue;
      this.#clientBytes += value;
      this.activity.addShortCircuit(value);
      this.usage.noteShortCircuit(context, value);
    }
  }

  /** Bytes of short-circuit reads that Alluxio's clients have reported to this master. */
  get clientBytes(): number {
    return this.#clientBytes;
  }

  mounts(): readonly MountRow[] {
    const { view } = this.#parts.state;
    return readOr([], () => (view.isInitialized() ? view.mounts().rows : []));
  }

  degradedWorkers(): readonly DegradedWorker[] {
    return this.#parts.workerHealth.degraded();
  }

  backlog(): Backlog {
    const { fileCount, bytes, oldestMs } = this.#backlog;
    return { fileCount, bytes, oldestAgeMs: Math.max(0, clusterMs(this.#world.clock) - oldestMs) };
  }

  /** @throws RockpoolError INVALID_ARGUMENT */
  activityReport(query: ActivityQuery, viewer: Viewer): ActivityReport {
    this.#noteOwnRequests();
    const tables = queryUsage(this.usage.history, query, viewer);
    const stores = this.mounts()
      .map(({ path, ufsUri }) => ({
        path,
        requests: this.activity.requestsWithin(ufsUri, tables.durationMs),
      }))
      .filter(({ path, requests }) => requests > 0 && viewer.maySee(path));
    const saturated = this.#parts.workerHealth.saturated();
    const saturatedClients = this.usage.saturated.of(viewer.user);
    const top = parsePath(query.path ?? "/");
    const costs = this.costs().filter(
      ({ path }) => viewer.maySee(path) && isWithin(top, parsePath(path)),
    );
    const atMs = this.#world.clock.wallMs();
    return { atMs, ...tables, stores, saturated, saturatedClients, costs };
  }

  costs(): readonly DirectoryCosts[] {
    this.#noteOwnRequests();
    return this.usage.costs();
  }

  /** Counts the backlog and probes the stores. Work that takes longer goes on in the background. */
  async refresh(waitMs: number): Promise<void> {
    const probes = this.mounts().map((mount) => this.#probe(mount));
    const work = [this.#countBacklog(), this.#countPins(), ...probes];
    await orTimeout(Promise.all(work), waitMs, { timers: backgroundTimers });
    this.#noteOwnRequests();
  }

  report(status: MasterStatus, lostFileIds: readonly InodeId[]): HealthReport {
    const { workers, members, census, journalWarnings, isServing, leader } = status;
    const { persists, namespace } = this.#parts;
    const stores = this.mounts().map((mount) => this.#healthOf(mount));
    const backlog = this.backlog();
    const degradedWorkers = this.degradedWorkers();
    const problems = problemsOf({
      degradedWorkers,
      stores: stores.map((store) => ({ ...store, silentMs: this.#silenceMsOf(store.ufsUri) })),
      backlog,
      journalWarnings,
      skewedMasters: this.#parts.clock.skewed(this.#parts.configuration.address),
      hasFailedPersists: persists.failures(1).length > 0,
      held: isServing ? namespace.suspension.held : null,
      conflicts: isServing ? namespace.storeChanges.conflicts() : [],
      blockersOfDeletes: isServing ? namespace.barrier.blockersOfDeletes() : [],
      failedChangeCount: isServing ? namespace.storeChanges.list().length : 0,
      lostFiles: { count: census.lostFileCount, paths: this.#pathsOf(lostFileIds) },
      cacheOnlyFiles: readOr({ count: 0, paths: [] }, () => this.cacheOnly.list()),
      room: isServing ? this.#room() : null,
      silentWorkers: workers.filter(({ isSilent }) => isSilent).map(({ rpc }) => rpc),
      ...(leader === null && { leaderless: { masters: members, votes: this.#votes } }),
      liveWorkerCount: workers.filter(({ state }) => state === "live").length,
      lostWorkers: workers.filter(({ state }) => state === "lost").map(({ rpc }) => rpc),
      journalFailure: this.#parts.condition.storeFailure,
      // Only the leader hears from all masters.
      masters: isServing ? members : [],
    });
    return {
      problems,
      ...(!isServing && { isPartial: true }),
      degradedWorkers,
      cache: this.activity.cacheUse(),
      addedRequests: this.activity.addedRequests(),
      backlog,
      stores,
      hotDirectories: this.usage.hotDirectories(),
    };
  }

  #pathsOf(fileIds: readonly InodeId[]): readonly string[] {
    return readOr([], () => fileIds.flatMap((id) => this.#parts.state.view.pathOf(id) ?? []));
  }

  #room(): Required<ClusterCondition>["room"] {
    if (this.#roomUse === null) return null;
    const fileIds = readOr([], () => this.#parts.state.view.pinnedFiles(null, NAMED_MAX));
    return { ...this.#roomUse, paths: this.#pathsOf(fileIds) };
  }

  async #countPins(): Promise<void> {
    if (!this.#parts.isServing()) return;
    // The count fails when leadership is lost.
    this.#roomUse = await this.#parts.namespace.room.use().catch(ignoring());
  }

  #silenceMsOf(ufsUri: string): number {
    const probe = this.#probes.get(ufsUri);
    return probe?.endedMs === null ? this.#world.clock.monotonicMs() - probe.begunMs : 0;
  }

  #isInDoubt({ path, ufsUri }: MountRow): boolean {
    const hasFailedPersists =
      this.#backlog.byMount.has(path) && this.#parts.persists.failures(1).length > 0;
    return hasFailedPersists || this.activity.stateOf(ufsUri).state === "down";
  }

  #healthOf({ path, ufsUri }: MountRow): StoreHealth {
    const backlogFileCount = this.#backlog.byMount.get(path) ?? 0;
    return {
      path,
      ufsUri,
      ...this.activity.stateOf(ufsUri),
      ...this.activity.trafficOf(ufsUri),
      backlogFileCount,
    };
  }

  #noteOwnRequests(): void {
    this.activity.report("this master", this.#parts.storeMeters.metrics(), () => false);
  }

  async #probe(mount: MountRow): Promise<void> {
    const { clock } = this.#world;
    const { ufsUri } = mount;
    const last = this.#probes.get(ufsUri);
    const dueMs = last === undefined ? 0 : (last.endedMs ?? Infinity) + PROBE_EVERY_MS;
    if (!this.#parts.isServing() || clock.monotonicMs() < dueMs) return;
    const probe: Probe = { begunMs: clock.monotonicMs(), endedMs: null };
    this.#probes.set(ufsUri, probe);
    await this.#parts.storeMeters.probe(ufsUri, propertiesOf(mount));
    probe.endedMs = clock.monotonicMs();
  }

  #countBacklog(): Promise<void> {
    const pause = () => sleep(COUNT_PAUSE_MS).then(() => this.#timer !== null);
    const { state, namespace } = this.#parts;
    return this.#counting.run(async () => {
      const counted = countBacklog(state.view, pause, (id) => namespace.staging.isDeferred(id));
      // The count fails while the rows are being replaced.
      this.#backlog = (await counted.catch(ignoring())) ?? this.#backlog;
    });
  }
}
