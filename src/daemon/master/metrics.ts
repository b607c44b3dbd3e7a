/**
 * Metrics of a master, with Alluxio's names where they exist.
 * @module
 */

import { hitRateOf } from "../../base/telemetry/health_report.ts";
import type { Reading } from "../../base/telemetry/metrics.ts";
import type { TimerReading } from "../../base/telemetry/timer.ts";
import type { Space } from "../../front_ends/web/api_types.ts";
import type { WorkerInfo } from "../../master/model/api.ts";
import type { MetricReading } from "../../master/services/ports.ts";
import type { SummedCounter } from "../../master/workers/worker_metrics.ts";
import type { DaemonContext } from "../daemon.ts";
import { healthReadings } from "./health_metrics.ts";
import type { MasterObservers } from "./observers.ts";
import type { MasterParts } from "./parts.ts";

/** Alluxio's pairs of counters: calls of these methods, and successful ones. */
const OPERATIONS: readonly (readonly [
  ops: string | null,
  succeeded: string | null,
  methods: readonly string[],
])[] = [
  ["CompleteFileOps", "FilesCompleted", ["CompleteFile"]],
  ["CreateDirectoryOps", "DirectoriesCreated", ["CreateDirectory"]],
  ["CreateFileOps", "FilesCreated", ["CreateFile"]],
  ["DeletePathOps", "PathsDeleted", ["Remove"]],
  ["FreeFileOps", "FilesFreed", ["Free"]],
  ["GetFileInfoOps", "FileInfosGot", ["GetStatus", "ListStatus", "ListStatusPartial"]],
  ["GetNewBlockOps", "NewBlocksGot", ["GetNewBlockIdForFile"]],
  ["MountOps", "PathsMounted", ["Mount"]],
  ["UnmountOps", "PathsUnmounted", ["Unmount"]],
  ["RenamePathOps", "PathsRenamed", ["Rename"]],
  ["SetAclOps", null, ["SetAcl"]],
  ["SetAttributeOps", null, ["SetAttribute"]],
];

/**
 * Counters of workers, with Alluxio's names for the whole cluster; the second is the throughput.
 */
const TRAFFIC: readonly (readonly [SummedCounter, string | null, string])[] = [
  ["BytesReadCache", null, "Bytes that workers read from their caches for others"],
  ["BytesReadRemote", "BytesReadRemoteThroughput", "Bytes that workers sent over the network"],
  ["BytesReadUfsAll", "BytesReadUfsThroughput", "Bytes that workers read from under stores"],
  ["BytesWrittenLocal", "BytesWrittenLocalThroughput", "Bytes written beside a worker, by itself"],
  [
    "BytesWrittenRemote",
    "BytesWrittenRemoteThroughput",
    "Bytes that workers received over the network",
  ],
  ["BytesWrittenUfsAll", "BytesWrittenUfsThroughput", "Bytes that workers wrote to under stores"],
];

type Value = readonly [name: string, help: string, read: () => number];
type Parts = {
  readonly context: DaemonContext;
  readonly parts: MasterParts;
  readonly watch: MasterObservers;
  readonly rootSpace: () => Space | null;
  readonly startedMs: number;
};

const shortCircuitBytes = ({ workerMetrics, health }: MasterObservers) =>
  workerMetrics.total("BytesReadLocal") + health.clientBytes;
const savedBytes = (watch: MasterObservers) =>
  watch.workerMetrics.total("BytesReadCache") + shortCircuitBytes(watch);

function clusterGauges({ parts, watch, rootSpace }: Parts): readonly Value[] {
  const { blocks, journal } = parts;
  const live = () => blocks.workers().filter(({ isLive }) => isLive);
  const total = (read: (worker: WorkerInfo) => number) =>
    live().reduce((sum, worker) => sum + read(worker), 0);
  const capacity = ({ tiers }: WorkerInfo) =>
    tiers.reduce((sum, tier) => sum + tier.capacityBytes, 0);
  const used = ({ tiers }: WorkerInfo) => tiers.reduce((sum, tier) => sum + tier.usedBytes, 0);
  const sums = watch.workerMetrics;
  const hitRate = () =>
    hitRateOf({ hitBytes: savedBytes(watch), missBytes: sums.total("BytesReadUfsAll") }) ?? 0;
  const space = (read: (space: { capacityBytes: number; usedBytes: number }) => number) => () => {
    const known = rootSpace();
    return known === null ? -1 : read(known);
  };
  return [
    ["Cluster.CapacityTotal", "Bytes that live workers may cache", () => total(capacity)],
    ["Cluster.CapacityUsed", "Bytes that live workers cache", () => total(used)],
    ["Cluster.CapacityFree", "Free bytes on live workers", () => total(capacity) - total(used)],
    ["Cluster.Workers", "Live workers", () => live().length],
    [
      "Cluster.LostWorkers",
      "Workers that were lost",
      () => blocks.workers().length - live().length,
    ],
    [
      "Rockpool.LostMasters",
      "Masters that are down, or cut off from the leader or the journal; 0 on a standby",
      () =>
        parts.isServing()
          ? journal.status().members.filter(({ isAvailable }) => !isAvailable).length
          : 0,
    ],
    [
      "Rockpool.LaggingMasters",
      "Masters that are behind a shared journal; 0 on a standby",
      () =>
        parts.isServing()
          ? journal.status().members.filter(({ trouble }) => trouble === "behind").length
          : 0,
    ],
    ["Cluster.CacheHitRate", "Share of the bytes read that was cached", hitRate],
    ["Cluster.ActiveRpcReadCount", "Reads open on workers", () => sums.total("ActiveRpcReadCount")],
    [
      "Cluster.ActiveRpcWriteCount",
      "Writes open on workers",
      () => sums.total("ActiveRpcWriteCount"),
    ],
    [
      "Cluster.LeaderIndex",
      "Place of the leader among the members, from 0; -1 for none",
      () => journal.status().members.findIndex(({ isLeader }) => isLeader),
    ],
    [
      "Cluster.RootUfsCapacityTotal",
      "Bytes of the root's under store; -1 when it does not say",
      space(({ capacityBytes }) => capacityBytes),
    ],
    [
      "Cluster.RootUfsCapacityUsed",
      "Bytes used in the root's under store; -1 when it does not say",
      space(({ usedBytes }) => usedBytes),
    ],
    [
      "Cluster.RootUfsCapacityFree",
      "Bytes free in the root's under store; -1 when it does not say",
      space(({ capacityBytes, usedBytes }) => capacityBytes - usedBytes),
    ],
    [
      "Master.BlockReplicaCount",
      "Copies of blocks on live workers",
      () => total((worker) => worker.blockCount),
    ],
    ...TRAFFIC.flatMap(([name, throughput, help]): Value[] =>
      throughput === null
        ? []
        : [[`Cluster.${throughput}`, `${help}, in the last minute`, () => sums.perMinute(name)]],
    ),
  ];
}

function journalGauges({ parts }: Parts): readonly Value[] {
  const { journal, admin, condition, journalTimes: times } = parts;
  const status = () => journal.status();
  return [
    ["Master.RoleId", "1 while this master leads and serves", () => Number(journal.isServing())],
    [
      "Master.LastGainPrimacyTime",
      "When this master last began to serve, in ms since 1970; 0 for never",
      () => status().lastGainedMs ?? 0,
    ],
    [
      "Master.LastLosePrimacyTime",
      "When it last stopped leading, in ms since 1970; 0 for never",
      () => status().lastLostMs ?? 0,
    ],
    ["Master.JournalSequenceNumber", "Last entry of the journal", () => status().lastIndex],
    ["Master.JournalLastAppliedCommitIndex", "Last entry applied", () => status().appliedIndex],
    ["Master.EmbeddedJournalCommitIndex", "Last entry committed", () => status().commitIndex],
    ["Master.EmbeddedJournalLastAppliedIndex", "Last entry applied", () => status().appliedIndex],
    ["Master.EmbeddedJournalTerm", "Number of the election", () => status().term],
    [
      "Master.EmbeddedJournalSnapshotLastIndex",
      "Last entry in the newest checkpoint",
      () => admin.checkpointSeen?.index ?? 0,
    ],
    [
      "Master.EmbeddedJournalLastSnapshotDurationMs",
      "Duration of the last checkpoint since the start",
      () => times.lastCheckpoint?.tookMs ?? 0,
    ],
    [
      "Master.EmbeddedJournalLastSnapshotReplayDurationMs",
      "Duration of the last installation of a checkpoint since the start",
      () => times.lastInstallMs,
    ],
    [
      "Master.EmbeddedJournalLastSnapshotDownloadDurationMs",
      "Duration of the last download of a checkpoint since the start",
      () => times.lastFetch?.tookMs ?? 0,
    ],
    [
      "Master.EmbeddedJournalLastSnapshotDownloadSize",
      "Its bytes",
      () => times.lastFetch?.sizeBytes ?? 0,
    ],
    [
      "Master.JournalLastCheckPointTime",
      "When the newest checkpoint was made, in ms since 1970",
      () => admin.checkpointSeen?.timeMs ?? 0,
    ],
    [
      "Master.JournalEntriesSinceCheckPoint",
      "Entries applied since the newest checkpoint",
      () => Math.max(0, status().appliedIndex - (admin.checkpointSeen?.index ?? 0)),
    ],
    ["Master.JournalFreeBytes", "Room on the journal's disk", () => admin.diskSpace.freeBytes],
    ["Master.JournalFreePercent", "The same of all of it, in per cent", () => admin.freePercent],
    [
      "Rockpool.JournalApplyLag",
      "Committed entries that are not applied yet",
      () => Math.max(0, status().commitIndex - status().appliedIndex),
    ],
    [
      "Rockpool.JournalRepairs",
      "Damaged parts of the journal that were restored from peers since the start",
      () => condition.repairCount,
    ],
    [
      "Rockpool.JournalDamaged",
      "1 while part of the journal is damaged and not restored yet",
      () => Number(condition.promisedIndex !== null || condition.storeFailure?.isDamage === true),
    ],
  ];
}

function namespaceGauges({ parts, watch, startedMs }: Parts): readonly Value[] {
  const { census, audit } = watch;
  const counted = "as of the last census";
  return [
    ["Master.TotalPaths", `Files and directories, ${counted}`, () => census.result.pathCount],
    ["Master.UniqueBlocks", `Blocks of complete files, ${counted}`, () => census.result.blockCount],
    [
      "Master.LostBlockCount",
      `Blocks that neither a worker nor an under store has, ${counted}`,
      () => census.result.lostBlockCount,
    ],
    [
      "Master.LostFileCount",
      `Files with such blocks, ${counted}`,
      () => census.result.lostFileCount,
    ],
    [
      "Master.ReplicaMgmtActiveJobSize",
      "Copies that workers are making or dropping for this leader",
      () => parts.copies.runningCount,
    ],
    ["Master.FilesPinned", `Pinned paths, ${counted}`, () => census.result.pinnedCount],
    ["Master.TTLInodes", `Paths with a time to live, ${counted}`, () => census.result.ttlCount],
    ["Master.FileSize", `Bytes of all complete files, ${counted}`, () => census.result.fileBytes],
    [
      "Rockpool.CensusTime",
      "When the last census ended, in ms since 1970; 0 for none yet",
      () => census.result.atMs ?? 0,
    ],
    [
      "Master.AsyncPersistsRunning",
      "Files on their way to the under store",
      () => parts.persists.runningCount,
    ],
    ["Master.StartTime", "When this master started, in ms since 1970", () => startedMs],
    [
      "Master.AuditLogEntriesSize",
      "Lines of the audit log that wait",
      () => audit?.waitingCount ?? 0,
    ],
  ];
}

function counters({ context, parts, watch }: Parts): readonly Value[] {
  const { metrics } = context.telemetry;
  const sum = (methods: readonly string[], read: (method: string) => number) => () =>
    methods.reduce((total, method) => total + read(method), 0);
  const operations = OPERATIONS.flatMap(([ops, succeeded, methods]): Value[] => [
    ...(ops === null
      ? []
      : [
          [
            `Master.${ops}`,
            `Calls of ${methods.join(", ")}`,
            sum(methods, (method) => metrics.callTotal(method)),
          ] as const,
        ]),
    ...(succeeded === null
      ? []
      : [
          [
            `Master.${succeeded}`,
            `Calls of ${methods.join(", ")} that ended well`,
            sum(methods, (method) => metrics.callCount(method)),
          ] as const,
        ]),
  ]);
  const persisted = () => metrics.eventCount("persist", "filePersisted");
  return [
    ...operations,
    ...TRAFFIC.map(
      ([name, , help]): Value => [`Cluster.${name}`, help, () => watch.workerMetrics.total(name)],
    ),
    [
      "Cluster.BytesReadLocal",
      "Bytes that clients read by short circuit",
      () => shortCircuitBytes(watch),
    ],
    ["Rockpool.BytesSaved", "Bytes read from the cache, in any way", () => savedBytes(watch)],
    [
      "Rockpool.RequestsSaved",
      "Reads of blocks that needed no under store",
      () => watch.workerMetrics.total("ReadsCached"),
    ],
    ["Master.FilesPersisted", "Files brought to the under store in the background", persisted],
    ["Master.AsyncPersistSuccess", "The same", persisted],
    [
      "Master.AsyncPersistFail",
      "Failed attempts to persist a file, which are retried",
      () => metrics.eventCount("persist", "persistFailed"),
    ],
    [
      "Rockpool.PersistConflicts",
      "Files that have got a conflict name",
      () => metrics.eventCount("namespace", "persistConflict"),
    ],
    [
      "Rockpool.TtlExpired",
      "Paths that this master removed or freed at the end of their TTL",
      () => metrics.eventCount("namespace", "ttlExpired"),
    ],
    [
      "Master.JournalFlushFailure",
      "Times that this master's journal could not be written",
      () => metrics.eventCount("journal", "readOnly") + metrics.eventCount("journal", "fatal"),
    ],
    [
      "Rockpool.AuditLogDropped",
      "Lines of the audit log that were lost",
      () => watch.audit?.droppedCount ?? 0,
    ],
    [
      "Rockpool.SlowOperations",
      "Operations that took longer than the threshold",
      () => watch.slowCount,
    ],
    [
      "Rockpool.CallsHeld",
      "Calls that waited or were refused, because their user made too many",
      () => watch.limiter.heldCount,
    ],
    [
      "Rockpool.LeaderChanges",
      "Times that this master began to serve",
      () => parts.journalTimes.gains.read().count,
    ],
  ];
}

function timers({
  context,
  parts,
}: Parts): readonly (readonly [string, string, () => TimerReading])[] {
  const { journal, journalTimes: times } = parts;
  return [
    ["Master.TotalRpcs", "Calls of all methods", () => context.telemetry.metrics.callTimes()],
    ["Master.JournalFlushTimer", "Syncs of the journal's file", () => journal.status().flushes],
    [
      "Master.JournalGainPrimacyTimer",
      "From the loss of a leader until this master served",
      () => times.gains.read(),
    ],
    [
      "Master.EmbeddedJournalSnapshotGenerateTimer",
      "Checkpoints made",
      () => times.checkpoints.read(),
    ],
    [
      "Master.EmbeddedJournalSnapshotInstallTimer",
      "Installations of checkpoints",
      () => times.installs.read(),
    ],
    [
      "Master.EmbeddedJournalSnapshotDownloadGenerate",
      "Downloads of checkpoints from a peer",
      () => times.fetches.read(),
    ],
  ];
}

export function masterReadings(given: Parts): readonly Reading[] {
  const gauges = [...clusterGauges(given), ...journalGauges(given), ...namespaceGauges(given)];
  const { journal } = given.parts;
  const leaderId = () =>
    journal
      .status()
      .members.find(({ isLeader }) => isLeader)
      ?.address.replace(":", "_") ?? "";
  return [
    ...gauges.map(([name, help, read]) => ({ name, help, kind: "gauge" as const, read })),
    ...counters(given).map(([name, help, read]) => ({
      name,
      help,
      kind: "counter" as const,
      read,
    })),
    ...healthReadings(given.watch.health),
    ...timers(given).map(([name, help, read]) => ({ name, help, kind: "timer" as const, read })),
    {
      name: "Cluster.LeaderId",
      help: "The leader among the masters",
      kind: "text",
      read: leaderId,
    },
  ];
}

/** Converts a metric for the method that Alluxio's shell calls; a timer is shown as its count. */
export function metricReading(reading: Reading): MetricReading {
  switch (reading.kind) {
    case "text":
      return { kind: "text", value: reading.read() };
    case "timer":
      return { kind: "counter", value: reading.read().count };
    default:
      return { kind: reading.kind, value: reading.read() };
  }
}
