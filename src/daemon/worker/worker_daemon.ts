/**
 * The worker daemon: creates and connects the parts of a worker.
 * @module
 */

import { accessSync, chmodSync, constants } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { EXIT, isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { TIMER_MS_MAX } from "../../base/common/limits.ts";
import { masterRpcAddresses, zookeeperServers } from "../../base/conf/cluster.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { reportOf } from "../../base/conf/report.ts";
import { serverTls } from "../../base/conf/security_keys.ts";
import { storageTiers } from "../../base/conf/storage_tiers.ts";
import { UserKeys } from "../../base/conf/user_keys.ts";
import { TIER_KEYS, WorkerKeys } from "../../base/conf/worker_keys.ts";
import { makeFolder } from "../../base/world/folders.ts";
import { memoryFor } from "../../data_plane/sizing.ts";
import type { WebServer } from "../../front_ends/web/server.ts";
import type { RpcServerEvent } from "../../network/rpc/call_runner.ts";
import { WORKER_REVISION } from "../../network/rpc/peer_version.ts";
import { UnderStores } from "../../ufs/configured/under_stores.ts";
import { KnownDisks } from "../../ufs/local/known_disks.ts";
import { loadSdk } from "../../ufs/s3/s3_loading.ts";
import { StoreMeters } from "../../ufs/store_meter.ts";
import {
  TEMPORARIES_FOLDER,
  TemporaryFiles,
  type TemporaryNotes,
} from "../../ufs/temporary_files.ts";
import type { WorkerEvent } from "../../worker/api/worker_api.ts";
import type { BlockStoreOptions } from "../../worker/store/block_store_options.ts";
import type { Disk } from "../../worker/store/disk.ts";
import {
  createWorker,
  type WorkerOptions,
  type WorkerProcess,
} from "../../worker/worker_process.ts";
import { loginOptions, requireClusterKey } from "../admission.ts";
import {
  type Daemon,
  type DaemonContext,
  endOnBug,
  machineName,
  processCredentials,
  warnOfLoopback,
} from "../daemon.ts";
import { DISKS_FILE } from "../journal/metastore_files.ts";
import { requireOwnPorts } from "../own_ports.ts";
import { type S3Service, startWorkerS3, workerS3Ports } from "../s3_service.ts";
import { removeLeftovers } from "../stores/leftovers.ts";
import type { HolderOf } from "../token_users.ts";
import { groupMapping } from "../users.ts";
import { BlockDisks } from "./block_disks.ts";
import { masterFollower } from "./master_follower.ts";
import { capacityOf, workerReadings } from "./worker_metrics.ts";
import { startWorkerWeb } from "./worker_web.ts";

const STREAM_WINDOW_BYTES = 4 * 1024 * 1024;
const PIN_INTERVAL_MS = 1000;

function evictionOrder(configuration: Configuration): NonNullable<BlockStoreOptions["eviction"]> {
  const annotator = configuration.get(WorkerKeys.annotator);
  if (annotator !== "LRFUAnnotator") return annotator === "LRUAnnotator" ? "lru" : "lirs";
  return {
    step: configuration.get(WorkerKeys.lrfuStep),
    attenuation: configuration.get(WorkerKeys.lrfuAttenuation),
  };
}

function storageOptions(configuration: Configuration): BlockStoreOptions {
  const folder = configuration.get(WorkerKeys.dataFolder);
  return {
    tiers: storageTiers(configuration).map((tier) => ({
      ...tier,
      directories: tier.directories.map((directory) => ({
        ...directory,
        path: join(directory.path, folder),
      })),
    })),
    isSynced: configuration.get(WorkerKeys.isSynced),
    eviction: evictionOrder(configuration),
    promotion: {
      isPromoted: configuration.get(WorkerKeys.isPromoted),
      promoteRatio: configuration.get(WorkerKeys.promotePercent) / 100,
      isAligned: configuration.get(WorkerKeys.isAligned),
    },
  };
}

function workerOptions(context: DaemonContext, holderOf: HolderOf): WorkerOptions {
  const { configuration } = context;
  const groups = groupMapping(context);
  return {
    hostname: configuration.get(WorkerKeys.hostname) ?? machineName(configuration),
    containerHostname: configuration.text("alluxio.worker.container.hostname") ?? "",
    bindHost: configuration.get(WorkerKeys.bindHost),
    rpcPort: configuration.get(WorkerKeys.rpcPort),
    webPort: configuration.get(WorkerKeys.webPort),
    localityTiers: [configuration.get(CommonKeys.localityNode) ?? []]
      .flat()
      .map((value) => ({ name: "node", value })),
    storage: storageOptions(configuration),
    fetch: {
      memoryBytes: memoryFor("fetch", configuration),
      concurrency: configuration.get(WorkerKeys.fetchConcurrency),
      fillsBlocks: configuration.get(WorkerKeys.fillsBlocks),
      prefetchesFiles: configuration.get(WorkerKeys.prefetchesFiles),
      isRelayed: configuration.get(WorkerKeys.isRelayed),
      keepsRelayed: configuration.get(UserKeys.passiveCacheEnabled),
      handoverBytesPerSecond: configuration.get(WorkerKeys.handoverRate),
    },
    masters: masterRpcAddresses(configuration),
    follow: (onMasters) => masterFollower(context, onMasters),
    credentials: processCredentials(context),
    authentication: {
      ...loginOptions(context, holderOf),
      groupsOf: (name) => groups.groupsOf(name),
    },
    upgrade: context.upgrade,
    heartbeatIntervalMs: configuration.get(WorkerKeys.heartbeatInterval),
    blockHeartbeatTimeoutMs: configuration.get(WorkerKeys.heartbeatTimeout),
    pinIntervalMs: PIN_INTERVAL_MS,
    tls: serverTls(configuration),
    windowBytes: STREAM_WINDOW_BYTES,
    buildVersion: configuration.get(CommonKeys.version),
    buildRevision: WORKER_REVISION,
    vcpuCount: availableParallelism(),
    configuration: reportOf(configuration),
  };
}

/** Keeps the block store from opening its folders to other accounts, unless that is configured. */
function withModeLimit(disk: Disk, configuration: Configuration): Disk {
  const limit = configuration.get(WorkerKeys.dataFolderMode) ?? 0o700;
  return { ...disk, makeDirectory: (path, mode) => disk.makeDirectory(path, mode & limit) };
}

/** @throws RockpoolError FAILED_PRECONDITION when another user owns the folder */
function setMode(folder: string, configuration: Configuration): void {
  const { dataFolderMode } = WorkerKeys;
  const mode = configuration.get(dataFolderMode);
  if (mode === null) return;
  try {
    chmodSync(folder, mode);
  } catch (error) {
    throw new RockpoolError(
      "UNAVAILABLE",
      `Cannot change the permissions of ${folder}: ${messageOf(error)}`,
      `Take ${dataFolderMode.key} out of the configuration, or give the folder to this user`,
    );
  }
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

class WorkerDaemon implements Daemon {
  readonly #context: DaemonContext;
  readonly #worker: WorkerProcess;
  readonly #options: WorkerOptions;
  readonly #disks: BlockDisks;
  /** Null until the start has found a folder for them. */
  #temporaries: TemporaryFiles | null = null;
  #web: WebServer | null = null;
  #s3: S3Service | null = null;

  constructor(context: DaemonContext) {
    this.#context = context;
    const { configuration, telemetry, world } = context;
    this.#options = workerOptions(context, (hash) => this.#worker.holderOf(hash));
    const log = telemetry.listen<WorkerEvent | RpcServerEvent>("worker", {
      blockCached: "debug",
      blockNotCached: "debug", // one for each cold read while there is no room
      blockOverflowed: "debug",
      blocksEvicted: "debug",
      filePersisted: "debug",
      drainIncomplete: "warn",
      malformedMessage: "warn",
      handlerFailed: "error",
      blockQuarantined: "error",
      blockFilesGone: "error",
      masterOfOtherCluster: "error",
      masterVersionMismatch: "error",
      peerRefused: "warn",
    });
    // The first tier may be a RAM disk, which is empty after a reboot.
    const logs = configuration.get(CommonKeys.logsDir);
    const disks = new KnownDisks(join(logs, `worker.${DISKS_FILE}`));
    this.#disks = new BlockDisks(join(logs, `worker.block.${DISKS_FILE}`), this.#folders());
    const notes: TemporaryNotes = {
      note: async (key, path) => this.#temporaries?.note(key, path),
      forget: (key) => this.#temporaries?.forget(key),
    };
    const stores = UnderStores.of(configuration, notes, "worker", disks);
    stores.onModeChange = (change) => telemetry.logger.log("info", "ufs", "modeChanged", change);
    const meters = new StoreMeters(
      world.clock,
      (uri, properties) => stores.at(uri, properties),
      stores.sentCountOf,
    );
    this.#worker = createWorker(this.#options, {
      world,
      disk: withModeLimit(this.#disks.disk, configuration),
      ufs: meters.open,
      storeMetrics: () => meters.metrics(),
      onTrees: (trees) => meters.costs.setTrees(trees),
      onCallEnd: (path, status, tookMs) => telemetry.metrics.countCall(path, status, tookMs),
      onEvent: (event) => {
        if (event.kind === "noUsableMaster")
          return context.fatal(EXIT.cannotStart, event.kind, { reason: event.reason });
        log(event);
        endOnBug(context, event);
      },
    });
  }

  /** The folders of blocks, those of the highest tier first. */
  #folders(): readonly string[] {
    return this.#options.storage.tiers.flatMap(({ directories }) =>
      directories.map(({ path }) => path),
    );
  }

  async start() {
    const { configuration, telemetry } = this.#context;
    requireClusterKey(configuration, "worker");
    await this.#prepare();
    // Loaded by the first read, it could make this worker miss the pings of its peers.
    if (/^s3a?:/.test(configuration.get(MasterKeys.rootUfs))) await loadSdk();
    const existing = this.#folders().filter(isWritable);
    const usable = await this.#makeFolders();
    // A disk that fails or is not mounted must not keep the worker from starting.
    const home = usable.find((folder) => existing.includes(folder)) ?? usable.find(isWritable);
    const temporaries = new TemporaryFiles(join(home ?? usable[0] ?? "", TEMPORARIES_FOLDER));
    this.#temporaries = temporaries;
    if (!(await temporaries.open()))
      throw new RockpoolError(
        "UNAVAILABLE",
        `Another worker uses the same folders: ${this.#folders().join(", ")}`,
        `Stop it, or give each worker folders of its own (${TIER_KEYS[0]?.path.key})`,
      );
    void removeLeftovers(this.#context, "worker", temporaries);
    const { rpcPort } = await this.#worker.start();
    await this.#disks.note(this.#folders());
    const { metrics } = telemetry;
    const registrations = () => metrics.eventCount("worker", "masterRegistered");
    for (const reading of workerReadings(this.#worker, registrations)) metrics.serve(reading);
    this.#web = await startWorkerWeb(this.#context, this.#worker, this.#options.hostname);
    this.#s3 = await startWorkerS3(this.#context, this.#options.hostname);
    const s3 = this.#s3 === null ? {} : { s3Port: this.#s3.port };
    return { rpcPort, webPort: this.#web.port, ...s3, ...this.#capacity() };
  }

  /** @throws RockpoolError when a port is taken */
  async #prepare(): Promise<void> {
    const { configuration } = this.#context;
    const peers = [...masterRpcAddresses(configuration), ...zookeeperServers(configuration)];
    const masters = peers.map(({ host }) => host);
    const { hostname } = this.#options;
    // Runs in the background, since name resolution may be slow.
    void warnOfLoopback(this.#context, hostname, masters, WorkerKeys.hostname.key);
    const { rpcPort, webPort, bindHost, webBindHost } = WorkerKeys;
    const bound = [
      ["RPC", bindHost, rpcPort],
      ["web", webBindHost, webPort],
    ] as const;
    await requireOwnPorts([
      ...bound.map(([use, host, port]) => ({
        use,
        key: port.key,
        host: configuration.get(host),
        port: configuration.get(port),
      })),
      ...workerS3Ports(configuration),
    ]);
  }

  /**
   * @returns those that could be made; the worker goes on without the others
   * @throws RockpoolError when there is none
   */
  async #makeFolders(): Promise<readonly string[]> {
    const { configuration, telemetry } = this.#context;
    const key = TIER_KEYS[0]?.path.key ?? "";
    const made: string[] = [];
    const failures: RockpoolError[] = [];
    for (const path of this.#folders())
      try {
        await this.#disks.require(path);
        makeFolder(path, `cached blocks (${key})`, `Set ${key} to folders that this user may make`);
        setMode(path, configuration);
        made.push(path);
      } catch (error) {
        if (!isRockpoolError(error)) throw error;
        failures.push(error);
      }
    if (made.length === 0) throw failures[0];
    for (const { message, remedy } of failures)
      telemetry.logger.log("warn", "worker", "goes on without a folder", { message, remedy });
    return made;
  }

  async drain(cut: AbortController): Promise<void> {
    const { configuration, world } = this.#context;
    const timeoutMs = Math.min(configuration.get(WorkerKeys.drainTimeout), TIMER_MS_MAX);
    if (timeoutMs <= 0) return;
    const deadline = world.timers.after(timeoutMs, () => cut.abort());
    await this.#worker.drain(cut.signal).finally(() => deadline.cancel());
  }

  async stop(): Promise<void> {
    await this.#s3?.close(); // its requests need the worker
    await this.#worker.stop();
    await this.#temporaries?.close();
    await this.#web?.close();
  }

  #capacity() {
    const status = this.#worker.status();
    return { capacityBytes: capacityOf(status), blockCount: status.blockCount };
  }
}

export function createWorkerDaemon(context: DaemonContext): Daemon {
  return new WorkerDaemon(context);
}
