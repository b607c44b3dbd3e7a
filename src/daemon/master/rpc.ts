/**
 * Creates a master's RPC server, and connects its services to the other parts.
 * @module
 */

import { zookeeperServers } from "../../base/conf/cluster.ts";
import { formatHostPort, parseHostPort } from "../../base/conf/key_spec.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { memberTls } from "../../base/conf/security_keys.ts";
import { hasSharedJournal } from "../../base/conf/shared_journal.ts";
import type { Reading } from "../../base/telemetry/metrics.ts";
import { pinnedFileIds } from "../../master/namespace/pinned_files.ts";
import { watched } from "../../master/services/call_watch.ts";
import { PROTOCOL_VERSION } from "../../master/services/meta.ts";
import type { MasterFacts, MasterServicePorts } from "../../master/services/ports.ts";
import { rateLimited } from "../../master/services/rate_limiter.ts";
import { masterServices } from "../../master/services/services.ts";
import { findOnlyCopies } from "../../master/workers/only_copies.ts";
import { FileEdits } from "../../network/proto/gen/edits.ts";
import { FileSystemMasterClientService } from "../../network/proto/gen/file_system_master.ts";
import { Posix } from "../../network/proto/gen/posix.ts";
import { ClusterActivity } from "../../network/proto/gen/rockpool_internal.ts";
import { ClientSessions } from "../../network/proto/gen/sessions.ts";
import type { RpcServerOptions } from "../../network/rpc/call_runner.ts";
import { H2Server } from "../../network/rpc/h2_server.ts";
import { SaslAuthentication } from "../../network/rpc/sasl.ts";
import type { RpcServer, ServiceTable } from "../../network/rpc/service.ts";
import { mountSecrets } from "../../ufs/configured/mount_secrets.ts";
import { loginOptions } from "../admission.ts";
import { type DaemonContext, endOnBug } from "../daemon.ts";
import { holderIn } from "../token_users.ts";
import { metricReading } from "./metrics.ts";
import type { MasterObservers } from "./observers.ts";
import type { MasterParts } from "./parts.ts";
import type { MasterStatusPage } from "./status.ts";

/** Pings detect clients that vanished without closing their connection. */
const KEEPALIVE = { timeMs: 30_000, timeoutMs: 10_000 };

function masterFacts(
  context: DaemonContext,
  parts: MasterParts,
  page: MasterStatusPage,
): MasterFacts {
  const { configuration } = context;
  const status = page.status();
  return {
    leaderAddress: status.leader?.rpc ?? "",
    masters: status.members.map(({ rpc, isLeader, isAvailable }) => ({
      host: parseHostPort(rpc)?.host ?? rpc,
      rpcPort: parseHostPort(rpc)?.port ?? 0,
      isLeader,
      isLive: isAvailable,
      version: PROTOCOL_VERSION,
    })),
    rpcPort: configuration.get(MasterKeys.rpcPort),
    webPort: configuration.get(MasterKeys.webPort),
    startedMs: page.startedMs,
    clusterId: parts.state.view.state().clusterId,
    raftAddresses: hasSharedJournal(configuration)
      ? []
      : status.members.map(({ journal }) => journal),
    zookeeperAddresses: zookeeperServers(configuration).map(formatHostPort),
  };
}

/** Files that `fsadmin report changes` lists at most. */
const UNPERSISTED_MAX = 1000;
/** How long a health report waits for stores; well within the time limit of `info report`. */
const HEALTH_WAIT_MS = 2000;

function servicePorts(
  context: DaemonContext,
  parts: MasterParts,
  page: MasterStatusPage,
  readings: readonly Reading[],
  watch: MasterObservers,
): MasterServicePorts {
  const { world } = context;
  const { namespace, blocks, principals, state } = parts;
  // Prometheus requires counters that never decrease, so clearing affects only `report metrics`.
  const cleared = new Map<string, number>();
  const since = (reading: Reading) => {
    const now = metricReading(reading);
    if (now.kind !== "counter") return now;
    return { ...now, value: now.value - (cleared.get(reading.name) ?? 0) };
  };
  return {
    fileSystem: namespace.fileSystem,
    sessions: namespace.sessions,
    posix: namespace.posix,
    blocks,
    edits: namespace.edits,
    uploads: namespace.openUploads,
    storeChanges: namespace.storeChanges,
    resume: () => namespace.suspension.resume(),
    unpersisted: {
      list: () =>
        parts.persists.failures(UNPERSISTED_MAX).flatMap(({ fileId, reason }) => {
          const path = state.view.pathOf(fileId);
          return path === null ? [] : [{ path, reason }];
        }),
      retry: () => parts.persists.retryAll(),
    },
    loadJobs: parts.loadJobs,
    tokens: parts.tokens,
    quotas: parts.quotas,
    room: namespace.room,
    shares: namespace.shares,
    storeTrees: () => namespace.shares.directories.storeTrees(),
    isServing: parts.isServing,
    principalOf: ({ user, groups }) => principals.principalOf(user, groups),
    pinnedFileIds: () => pinnedFileIds(state.view),
    configuration: parts.configuration,
    masterFacts: () => masterFacts(context, parts, page),
    group: () => page.group(),
    journal: parts.admin,
    backups: parts.backups.jobs,
    metrics: () => new Map(readings.map((reading) => [reading.name, since(reading)])),
    secrets: mountSecrets(context.configuration),
    workerMetrics: watch.workerMetrics,
    workerHealth: parts.workerHealth,
    health: {
      noteWorker: (...report) => watch.health.noteWorker(...report),
      noteClient: (...report) => watch.health.noteClient(...report),
      activity: async (query, viewer) =>
        watch.health.activityReport(query, await watch.health.usage.viewerOf(viewer, query)),
      async report() {
        await watch.refreshHealth(HEALTH_WAIT_MS);
        return watch.healthReport(page.status());
      },
    },
    clearMetrics: () => {
      for (const reading of readings) {
        const { kind, value } = metricReading(reading);
        if (kind === "counter") cleared.set(reading.name, value);
      }
    },
    setWorkerStanding: (worker, standing) => parts.control.setStanding(worker, standing),
    persistFirst: (fileIds) => parts.namespace.barrier.hurry(fileIds),
    noteEviction: (fileId) => parts.namespace.staging.noteEviction(fileId),
    async onlyCopiesAt(workerId) {
      await parts.namespace.lazyLeases.revokeAll();
      const found = await findOnlyCopies(workerId, { blocks, view: state.view, world });
      parts.namespace.staging.release(found.waitingIds);
      return found;
    },
    nowMs: () => world.clock.wallMs(),
  };
}

function observed(table: ServiceTable, watch: MasterObservers): ServiceTable {
  if (table.name === FileSystemMasterClientService.name || table.name === Posix.name)
    return rateLimited(watched(table, watch.callWatch()), watch.limiter);
  if (table.name === ClusterActivity.name) return rateLimited(table, watch.limiter);
  if (table.name !== ClientSessions.name && table.name !== FileEdits.name) return table;
  // No program waits for a renewal, and the leader holds the other two back on purpose.
  const { RenewDirectories, Heartbeat, TestLock } = ClientSessions.methods;
  return watched(table, watch.usageWatch(), [RenewDirectories.path, Heartbeat.path, TestLock.path]);
}

/** The server, not listening yet. */
export function masterRpcServer(
  context: DaemonContext,
  parts: MasterParts,
  page: MasterStatusPage,
  readings: readonly Reading[],
  watch: MasterObservers,
): RpcServer {
  const { configuration, telemetry, world, upgrade } = context;
  const log = telemetry.listen<Parameters<NonNullable<RpcServerOptions["onEvent"]>>[0]>("rpc", {
    malformedMessage: "warn",
    peerRefused: "warn",
    handlerFailed: "error",
  });
  const options = {
    messageBytesMax: configuration.get(MasterKeys.maxInboundMessageSize),
    keepalive: KEEPALIVE,
    tls: memberTls(configuration),
    onUnprovedMember: (peer: string) => upgrade.noteUnprovedMember(peer),
    onCallEnd: (path: string, status: number, tookMs: number) =>
      telemetry.metrics.countCall(path, status, tookMs),
    onEvent: (event: Parameters<typeof log>[0]) => {
      log(event);
      endOnBug(context, event);
    },
  };
  const sasl = new SaslAuthentication({
    ...loginOptions(context, holderIn(parts.tokens)),
    tellUpgrade: () => upgrade.known(),
    groupsOf: (user) => parts.groups.groupsOf(user),
    nowMs: () => world.clock.monotonicMs(),
  });
  upgrade.onEnd(() => sasl.endLogins());
  // Clients of earlier logins may have gone on with another leader. A try that a stalled connection
  // delivers now would undo that.
  parts.journal.onLeadership(({ kind }) => {
    if (kind === "gained") sasl.endLogins();
  });
  const server = new H2Server({ ...options, authenticator: sasl });
  server.addService(sasl.table());
  for (const table of masterServices(servicePorts(context, parts, page, readings, watch)))
    server.addService(observed(table, watch));
  return server;
}
