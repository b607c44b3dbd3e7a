/**
 * Collects information about a master for administrators: the audit log, slow operations, durations
 * of changes of leader and checkpoints, the workers' traffic, and a census of the namespace.
 * @module
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { modeText } from "../../base/common/acl.ts";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { WorkerId } from "../../base/common/ids.ts";
import { parsePath } from "../../base/common/path.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { hasSharedJournal } from "../../base/conf/shared_journal.ts";
import { AuditLog, type AuditLogEvent } from "../../base/telemetry/audit_log.ts";
import type { HealthReport } from "../../base/telemetry/health_report.ts";
import type { MasterStatus } from "../../front_ends/web/api_types.ts";
import type { TtlExpired } from "../../master/leader/ttl_checker.ts";
import { targetOf } from "../../master/model/inode_tree.ts";
import { Census } from "../../master/namespace/census.ts";
import type { CallWatchOptions, WatchedCall } from "../../master/services/call_watch.ts";
import { RateLimiter } from "../../master/services/rate_limiter.ts";
import { WorkerMetrics } from "../../master/workers/worker_metrics.ts";
import { type DaemonContext, processUser } from "../daemon.ts";
import { MasterHealth } from "./health.ts";
import { OrphanedUploads } from "./orphaned_uploads.ts";
import type { MasterParts } from "./parts.ts";
import { readOr } from "./usage.ts";

/** Workers retry a master at least every 3 s. */
const REGISTRATION_MS = 10_000;
const AUDIT_FILE = "master_audit.log";

function openAudit({ configuration, telemetry }: DaemonContext): AuditLog | null {
  if (!configuration.get(MasterKeys.auditLogEnabled)) return null;
  const folder = configuration.get(CommonKeys.logsDir);
  mkdirSync(folder, { recursive: true });
  return new AuditLog({
    path: join(folder, AUDIT_FILE),
    capacity: configuration.get(MasterKeys.auditLogCapacity),
    onEvent: telemetry.listen<AuditLogEvent>("audit"),
  });
}

export class MasterObservers {
  readonly audit: AuditLog | null;
  readonly workerMetrics: WorkerMetrics;
  readonly census: Census;
  readonly health: MasterHealth;
  readonly limiter: RateLimiter;
  readonly #context: DaemonContext;
  readonly #parts: MasterParts;
  readonly #slowMs: number;
  #slowCount = 0;
  #liveCount = 0;

  constructor(context: DaemonContext, parts: MasterParts) {
    const { world, configuration } = context;
    this.#context = context;
    this.#parts = parts;
    this.audit = openAudit(context);
    this.#slowMs = configuration.get(CommonKeys.slowOperationThreshold);
    this.workerMetrics = new WorkerMetrics(world.clock);
    this.health = new MasterHealth(world, parts, !hasSharedJournal(configuration));
    this.limiter = new RateLimiter({
      world,
      perSecond: () => context.live.get(MasterKeys.userCallsPerSecond),
    });
    const { state, namespace, isServing } = parts;
    const { fileSystem } = namespace;
    const uploads = new OrphanedUploads({
      view: state.view,
      fileSystem,
      isServing,
      world,
      onFailure: (message) =>
        context.telemetry.logger.log("warn", "namespace", "backgroundFailed", {
          what: "expire an abandoned upload",
          message,
        }),
    });
    state.onChanges(({ inodes }) => {
      for (const [id, inode] of inodes) {
        uploads.notice(inode);
        this.health.cacheOnly.notice(id, inode);
      }
    });
    this.census = new Census({
      onInode: (inode) => {
        if (inode.kind === "file") this.health.cacheOnly.notice(inode.id, inode);
        else uploads.notice(inode);
      },
      rows: parts.store,
      hasPlace: (blockId) => parts.blocks.locationsOf(blockId).length > 0,
      version: () => this.#version(),
      isServing: parts.isServing,
      registrationMs: REGISTRATION_MS,
      ...world,
    });
    parts.namespace.ttl.onExpired((event) => this.#recordExpired(event));
    parts.journal.onLeadership((event) => {
      if (event.kind === "gained") parts.journalTimes.gains.record(event.tookMs);
    });
    context.levels.register("slow");
  }

  get slowCount(): number {
    return this.#slowCount;
  }

  /** Counts the backlog, probes the stores, and looks for lost blocks again, for a while. */
  async refreshHealth(waitMs: number): Promise<void> {
    const isInDoubt =
      this.census.result.lostFileCount > 0 ||
      readOr(false, () => this.health.cacheOnly.needsCensus());
    const recount = isInDoubt ? this.census.fresh(waitMs) : null;
    await Promise.all([this.health.refresh(waitMs), recount]);
  }

  healthReport(status: MasterStatus): HealthReport {
    return this.health.report(status, this.census.result.lostFileIds);
  }

  /** Follows the workers in the census, and removes the activity of lost ones from the metrics. */
  checkWorkers(): void {
    const workers = this.#parts.blocks.workers();
    const live = workers.filter(({ isLive }) => isLive);
    if (live.length > this.#liveCount) this.census.noteRegistration();
    this.#liveCount = live.length;
    this.workerMetrics.retain(
      new Set<WorkerId>(live.map(({ id }) => id)),
      new Set<WorkerId>(workers.map(({ id }) => id)),
    );
  }

  callWatch(): CallWatchOptions {
    const { world, configuration } = this.#context;
    const authentication = configuration.get(CommonKeys.authenticationType);
    return {
      nowMs: () => world.clock.monotonicMs(),
      isServing: this.#parts.isServing,
      permissionOf: (path) => (this.audit === null ? null : this.#permissionOf(path)),
      onCall: (call) => {
        this.health.usage.noteCall(call);
        if (this.audit !== null) this.#recordAudit(this.audit, call, authentication);
        if (this.#slowMs > 0 && call.tookMs >= this.#slowMs) this.#logSlow(call);
      },
    };
  }

  /** For calls that are accounted, and not logged. */
  usageWatch(): CallWatchOptions {
    const onCall = (call: WatchedCall) => this.health.usage.noteCall(call);
    return { ...this.callWatch(), permissionOf: () => null, onCall };
  }

  async close(): Promise<void> {
    this.census.stop();
    this.health.stop();
    await this.audit?.close();
  }

  #version(): string {
    const { journal, blocks, state } = this.#parts;
    if (state.view.restoring() !== null) return "restoring"; // counted when it is whole
    const workers = blocks.workers();
    const places = workers.map(({ isLive, blockCount }) => (isLive ? blockCount : -1)).join();
    return `${journal.status().appliedIndex} ${places}`;
  }

  #permissionOf(path: string): string | null {
    const { view } = this.#parts.state;
    try {
      if (!view.isInitialized()) return null;
      const inode = targetOf(view.walk(parsePath(path)));
      return inode === null ? null : `${inode.owner}:${inode.group}:${modeText(inode.mode)}`;
    } catch (error) {
      if (isRockpoolError(error)) return null; // no path, or the rows are being replaced
      throw error;
    }
  }

  #recordAudit(audit: AuditLog, call: WatchedCall, authentication: string): void {
    const { user, peer, tookMs, ...rest } = call;
    const groups = this.#parts.groups.knownGroupsOf(user);
    const entry = { ...rest, user, groups, authentication, ip: peer, executionMs: tookMs };
    audit.record(entry, this.#context.world.clock.wallMs());
  }

  /** As in Alluxio, the audit log shows the master's own user and no address for TTL actions. */
  #recordExpired({ action, path, owner, group, mode }: TtlExpired): void {
    if (this.audit === null) return;
    const { configuration, world } = this.#context;
    const user = processUser(configuration);
    const entry = {
      succeeded: true,
      allowed: true,
      user,
      groups: this.#parts.groups.knownGroupsOf(user),
      authentication: configuration.get(CommonKeys.authenticationType),
      ip: "null",
      command: action === "FREE" ? "free" : "delete",
      source: path,
      destination: null,
      permission: `${owner}:${group}:${modeText(mode)}`,
      executionMs: 0,
      via: null,
    };
    this.audit.record(entry, world.clock.wallMs());
  }

  #logSlow({ command, source, destination, user, peer, succeeded, tookMs, times }: WatchedCall) {
    this.#slowCount += 1;
    const { queueMs, journalMs, applyMs, underStoreMs } = times;
    const restMs = Math.max(0, tookMs - queueMs - journalMs - applyMs - underStoreMs);
    const rounded = Object.fromEntries(
      Object.entries({ tookMs, queueMs, journalMs, applyMs, underStoreMs, restMs }).map(
        ([name, ms]) => [name, Math.round(ms)],
      ),
    );
    this.#context.telemetry.logger.log("warn", "slow", "operation took long", {
      command,
      path: source ?? undefined,
      destination: destination ?? undefined,
      user,
      peer,
      succeeded,
      ...rounded,
    });
  }
}
