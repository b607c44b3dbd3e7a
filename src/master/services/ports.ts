/**
 * Interfaces that a master provides to its services, and helpers that they share.
 * @module
 */

import type { StoreTree } from "../../base/common/directory_costs.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import type { InodeId, WorkerId } from "../../base/common/ids.ts";
import type { ActivityQuery, ActivityReport } from "../../base/telemetry/activity_report.ts";
import type { HealthReport } from "../../base/telemetry/health_report.ts";
import type { FileSystemMasterCommonPOptions } from "../../network/proto/gen/file_system_master.ts";
import type { FileUsage } from "../../network/proto/gen/file_usage.ts";
import type { RaftReportInit } from "../../network/proto/gen/rockpool_internal.ts";
import {
  type CallContext,
  type Caller,
  type Method,
  type MethodShape,
  type ServerStreamHandler,
  serverStream,
  type UnaryHandler,
  unary,
} from "../../network/rpc/service.ts";
import type { BackupJobs } from "../backup/backup_jobs.ts";
import type { Reported } from "../health/activity.ts";
import type { FileEdits } from "../leader/edits/file_edits.ts";
import type { LoginTokens } from "../leader/login_tokens.ts";
import type { CacheRoom } from "../leader/quotas/cache_room.ts";
import type { CacheShares } from "../leader/quotas/cache_shares.ts";
import type { Quotas } from "../leader/quotas/quotas.ts";
import type { LoadJobs } from "../leader/replication/load_jobs.ts";
import type { Sessions } from "../leader/sessions/sessions.ts";
import type { StoreChanges } from "../leader/store_ops/store_changes.ts";
import type { OpenUploads } from "../leader/writes/open_uploads.ts";
import type { BlockMaster, Call, FileSystemMaster, Principal } from "../model/api.ts";
import type { PinnedFiles } from "../namespace/pinned_files.ts";
import type { PosixMaster } from "../namespace/posix/posix_calls.ts";
import type { WorkerHealth } from "../workers/health/worker_health.ts";
import type { OnlyCopies } from "../workers/only_copies.ts";
import type { WorkerMetrics } from "../workers/worker_metrics.ts";
import { operationTimes } from "./call_watch.ts";
import type { ConfigurationPort } from "./configuration_port.ts";
import { explainedByGuard, guardFromWire } from "./guards.ts";
import { operationIdFromWire, seenFromWire } from "./wire_codec.ts";

export type QuorumMember = {
  /** host:port of the member's journal. */
  readonly address: string;
  readonly isSelf: boolean;
  readonly isLeader: boolean;
  readonly isVoter: boolean;
  readonly isAvailable: boolean;
  /** Why it cannot take over a shared journal. */
  readonly trouble?: string | undefined;
};

/** Operations on the journal for administrators. */
export interface JournalPort {
  members(): readonly QuorumMember[];
  report(): Promise<RaftReportInit>;
  /** Resolves when that member is seen to lead. */
  transferTo(address: string): Promise<void>;
  addMember(address: string, timeoutMs: number): Promise<void>;
  removeMember(address: string): Promise<void>;
  /**
   * Makes a checkpoint.
   * @returns the host that made it
   */
  checkpoint(): Promise<string>;
}

export type MasterAddress = {
  readonly host: string;
  readonly rpcPort: number;
  readonly isLeader: boolean;
  /** False when the leader has not heard from this master for a while. */
  readonly isLive: boolean;
  readonly version: string;
};

export type MasterFacts = {
  /** "host:rpcPort". */
  readonly leaderAddress: string;
  readonly masters: readonly MasterAddress[];
  readonly rpcPort: number;
  readonly webPort: number;
  readonly startedMs: number;
  readonly clusterId: string;
  /** "host:journalPort" of every member; empty without a Raft journal. */
  readonly raftAddresses: readonly string[];
  readonly zookeeperAddresses: readonly string[];
};

/** The masters as one of them knows them. Clients ask often, so this is cheap to compute. */
export type MasterGroup = {
  /** The clock of this master's host. */
  readonly timeMs: number;
  readonly term: number;
  readonly clusterId: string;
  readonly masters: readonly {
    readonly host: string;
    readonly port: number;
    readonly isSelf: boolean;
  }[];
};

export type MetricReading =
  | { readonly kind: "counter" | "gauge"; readonly value: number }
  | { readonly kind: "text"; readonly value: string };

export type MasterServicePorts = {
  readonly fileSystem: FileSystemMaster;
  readonly posix: PosixMaster;
  readonly blocks: BlockMaster;
  /** Left out: the master serves no client sessions. */
  readonly sessions?: Sessions;
  readonly storeChanges: Pick<StoreChanges, "list" | "pendingCount" | "settle">;
  /** See `Suspension.resume`. */
  readonly resume: () => Promise<boolean>;
  /** Files that could not be persisted yet, with the latest error. */
  readonly unpersisted: {
    readonly list: () => readonly { readonly path: string; readonly reason: string }[];
    /** Tries them again now. */
    readonly retry: () => void;
  };
  readonly uploads: Pick<OpenUploads, "begin">;
  readonly edits: Pick<FileEdits, keyof FileEdits>;
  readonly loadJobs: Pick<LoadJobs, "submit" | "stopJob" | "progress">;
  readonly tokens: Pick<LoginTokens, "find" | "add" | "list" | "remove">;
  readonly quotas: Pick<Quotas, "set" | "at" | "all">;
  readonly room: Pick<CacheRoom, "checkLoad" | "checkShare">;
  readonly storeTrees: () => readonly StoreTree[];
  readonly shares: Pick<CacheShares, "list" | "shareOf" | "cachedBytes" | "allowancesFor">;
  /** Whether this master leads and has applied the first entry of its term. */
  readonly isServing: () => boolean;
  readonly principalOf: (caller: Caller) => Principal | Promise<Principal>;
  /** Files that workers may not evict. */
  readonly pinnedFileIds: () => PinnedFiles | Promise<PinnedFiles>;
  readonly configuration: ConfigurationPort;
  readonly masterFacts: () => MasterFacts;
  readonly group: () => MasterGroup;
  readonly journal: JournalPort;
  readonly backups: Pick<BackupJobs, "begin" | "status" | "over">;
  /** Encrypts secret options of mounts, and decrypts them for workers. */
  readonly secrets: {
    readonly seal: (options: ReadonlyMap<string, string>) => ReadonlyMap<string, string>;
    readonly open: (options: ReadonlyMap<string, string>) => ReadonlyMap<string, string>;
  };
  /** Receives the workers' metrics; left out when they are not needed. */
  readonly workerMetrics?: Pick<WorkerMetrics, "report">;
  /** Left out: no worker is ejected. */
  readonly workerHealth?: Pick<WorkerHealth, "noteCondition" | "noteWaits">;
  /** Left out: the master makes no health report. */
  readonly health?: {
    noteWorker(workerId: WorkerId, metrics: readonly Reported[], usage: readonly FileUsage[]): void;
    noteClient(metrics: readonly Reported[], context: CallContext): void;
    activity(query: ActivityQuery, viewer: Principal): Promise<ActivityReport>;
    report(): Promise<HealthReport>;
  };
  readonly metrics: () => ReadonlyMap<string, MetricReading>;
  readonly clearMetrics: () => void;
  /**
   * Resolves when the worker has told all masters.
   * @throws RockpoolError UNAVAILABLE when it is unreachable
   */
  readonly setWorkerStanding: (
    worker: WorkerNetAddress,
    standing: { readonly isDecommissioned: boolean; readonly isKept: boolean },
  ) => Promise<void>;
  /** Called when a worker asks whether it may evict a file. */
  readonly noteEviction?: (fileId: InodeId) => void;
  /** Files that would be lost with a worker, which is about to leave. */
  readonly onlyCopiesAt: (workerId: WorkerId) => Promise<OnlyCopies>;
  /** See `PersistBarrier.hurry`. */
  readonly persistFirst: (fileIds: readonly InodeId[]) => Promise<number>;
  /** Wall clock. */
  readonly nowMs: () => number;
};

/** Principal of the masters' own calls, which has all permissions. */
const SYSTEM: Principal = { user: "rockpool", groups: [], isSuperuser: true };
export const SYSTEM_CALL: Call = { principal: SYSTEM, operationId: null, links: "kept" };

/** @throws RockpoolError UNAVAILABLE unless this master leads */
export function requireServing(ports: Pick<MasterServicePorts, "isServing">): void {
  if (!ports.isServing())
    throw new RockpoolError(
      "UNAVAILABLE",
      "This master is a standby and does not serve",
      "Ask the leading master; clients with the addresses of all masters find it themselves",
      { reason: "NO_LEADER" },
    );
}

/** Converts the caller and the common options of a request. */
export async function callOf(
  ports: MasterServicePorts,
  context: CallContext,
  common: Partial<FileSystemMasterCommonPOptions> = {},
): Promise<Call> {
  if (context.caller === null) throw new RockpoolError("UNAUTHENTICATED", "The call needs a login");
  const { syncIntervalMs, writtenFileId, seen, ageMs } = common;
  const times = operationTimes(context);
  const { presence } = context;
  const principal = await ports.principalOf(context.caller);
  // Assignments take a fraction of the time of spread objects.
  const call: { -readonly [name in keyof Call]: Call[name] } = {
    principal,
    operationId: operationIdFromWire(common.operationId),
  };
  if (call.operationId !== null) call.peer = context.peer;
  if (!context.isMember) call.needsGrants = true;
  if (context.caller.via === "mount") call.links = "kept";
  if (common.guard !== undefined)
    call.principal = { guard: guardFromWire(common.guard), ...call.principal };
  if (common.waitsForStore === true) call.held = context;
  if (common.isWriteBack === true) call.isWriteBack = true;
  if (ageMs !== undefined) call.ageMs = ageMs;
  // Alluxio's client sends -1 when nobody has chosen an interval.
  if (context.isJava === true && (syncIntervalMs ?? -1) < 0) call.listsCurrent = true;
  else if (syncIntervalMs !== undefined) call.syncIntervalMs = syncIntervalMs;
  if (presence !== undefined) call.client = presence;
  if (context.caller.instanceId !== undefined) call.instanceId = context.caller.instanceId;
  // Any number can be sent; one that is no file's is not found.
  if (writtenFileId !== undefined) call.writtenFileId = writtenFileId as InodeId;
  if (seen !== undefined) call.seen = seenFromWire(seen);
  if (times !== undefined) call.times = times;
  return call;
}

/**
 * @param what completes "may not …". @throws RockpoolError PERMISSION_DENIED unless a superuser
 * calls
 */
export async function requireSuperuser(
  ports: MasterServicePorts,
  context: CallContext,
  what: string,
): Promise<void> {
  const { principal } = await callOf(ports, context);
  if (!principal.isSuperuser)
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `User ${principal.user} may not ${what}`,
      "Only the user who runs the masters and members of the supergroup may",
    );
}

/** A method that only the leader serves. */
export function leaderUnary<Q, S, QInit, SInit>(
  ports: MasterServicePorts,
  shape: MethodShape<Q, S, QInit, SInit>,
  handle: UnaryHandler<Q, SInit>,
): Method {
  return unary(shape, (request, context) => {
    requireServing(ports);
    return explainedByGuard(ports.sessions, request, () => handle(request, context));
  });
}

/**
 * A change whose result is not stored. It is made only while its client waits for it: a try that
 * arrives after its repeat would undo later changes, or act on a newer file.
 */
export function leaderChange<Q, S, QInit, SInit>(
  ports: MasterServicePorts,
  shape: MethodShape<Q, S, QInit, SInit>,
  handle: UnaryHandler<Q, SInit>,
): Method {
  return leaderUnary(ports, shape, async (request, context) => {
    await context.requireAwaited();
    requireServing(ports);
    return handle(request, context);
  });
}

export function leaderStream<Q, S, QInit, SInit>(
  ports: MasterServicePorts,
  shape: MethodShape<Q, S, QInit, SInit>,
  handle: ServerStreamHandler<Q, SInit>,
): Method {
  return serverStream(shape, async (request, out, context) => {
    requireServing(ports);
    await handle(request, out, context);
  });
}

/** A method that this version does not support. `what` begins a sentence. */
export function unsupported<Q, S, QInit, SInit>(
  ports: MasterServicePorts,
  shape: MethodShape<Q, S, QInit, SInit>,
  what: string,
): Method {
  return leaderUnary(ports, shape, () => refuse(what));
}

export function refuse(what: string): never {
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `${what} is not supported by this version of Rockpool`,
  );
}
