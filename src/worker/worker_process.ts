/**
 * A worker process: joins the block store, the RPC services and the links to the masters.
 *
 * At the start the worker opens its port, lists the blocks on disk, and then registers with the
 * masters. At a stop it tells the masters that it leaves, gives running calls a moment to finish,
 * and closes its files. It does not wait for masters that do not answer.
 * @module
 */

import { RockpoolError } from "../base/common/errors.ts";
import { type BlockId, isPartialId } from "../base/common/ids.ts";
import { invariant } from "../base/common/invariant.ts";
import { CHUNK_BYTES, CHUNK_BYTES_MAX } from "../base/common/limits.ts";
import type { ReportEntry } from "../base/conf/report.ts";
import type { World } from "../base/world/ports.ts";
import { dataPlane } from "../data_plane/current_plane.ts";
import type { MetricInit, WorkerNetAddress } from "../network/proto/gen/common.ts";
import { Routing } from "../network/proto/gen/rockpool_internal.ts";
import type { RpcServerEvent } from "../network/rpc/call_runner.ts";
import type { Credentials } from "../network/rpc/channel.ts";
import { openChannel } from "../network/rpc/channel.ts";
import { H2Server } from "../network/rpc/h2_server.ts";
import { MasterChannel, type MasterInquiry } from "../network/rpc/master_channel.ts";
import { SaslAuthentication, type SaslOptions } from "../network/rpc/sasl.ts";
import type { RpcServer } from "../network/rpc/service.ts";
import type { ServerTls } from "../network/tls/acceptor.ts";
import type { MountedUfs } from "../ufs/ufs_uri.ts";
import { EDGE, UsageMeter } from "./api/usage_meter.ts";
import type { BlockAddress, WorkerEvent } from "./api/worker_api.ts";
import { WorkerCounters } from "./api/worker_api.ts";
import { Fetcher } from "./fetch/fetcher.ts";
import type { FetchLimits } from "./fetch/range_scheduler.ts";
import { lockFolders } from "./folder_locks.ts";
import { LinkMeter } from "./health/link_meter.ts";
import { StalledReads } from "./health/stalled_reads.ts";
import { Committer } from "./masters/committer.ts";
import { FoundBlockCheck } from "./masters/found_block_check.ts";
import { HomeCluster } from "./masters/home_cluster.ts";
import { Leader } from "./masters/leader.ts";
import { MasterLink, type MasterLinkOptions } from "./masters/master_link.ts";
import {
  type MasterAddress,
  type MasterStatus,
  MasterSync,
  type OnTrees,
} from "./masters/master_sync.ts";
import { PlacementId } from "./masters/placement_id.ts";
import { ServiceState } from "./masters/service_state.ts";
import { KnownHolders, type TokenHolder } from "./masters/token_holders.ts";
import { workerMetrics } from "./masters/worker_metrics.ts";
import { Handover } from "./peers/handover.ts";
import { Members } from "./peers/members.ts";
import { workerPeersTable } from "./peers/peer_service.ts";
import { Peers } from "./peers/peers.ts";
import { Router } from "./peers/router.ts";
import { Sources } from "./peers/sources.ts";
import { BlockStore } from "./store/block_store.ts";
import type { BlockStoreOptions, TierOptions, TierStatus } from "./store/block_store_options.ts";
import { type Disk, nodeDisk } from "./store/disk.ts";
import { FileStates } from "./store/eviction/file_states.ts";
import { type MeteredBlock, openMetered } from "./store/metered_block.ts";
import { CacheJobs } from "./streams/cache_jobs.ts";
import { CheckedAccess } from "./streams/data_access.ts";
import {
  blockWorkerTable,
  canOpen,
  heldBlocksTable,
  workerControlTable,
} from "./streams/data_service.ts";
import { blockEditsTable } from "./streams/derive_block.ts";
import { Drain } from "./streams/drain.ts";
import { storedHeadersTable } from "./streams/header_service.ts";
import { LocalWrites } from "./streams/local_writes.ts";
import { Mounts } from "./streams/mounts.ts";
import { namingUsers } from "./streams/named_users.ts";
import { overflowStores } from "./streams/overflow_stores.ts";
import { Persister } from "./streams/persist_file.ts";
import { prefetchTable } from "./streams/prefetch_service.ts";
import { localReadsTable } from "./streams/read_in_place.ts";
import { StoreFiles } from "./streams/store_files.ts";
import { StreamedObjects } from "./streams/streamed_objects.ts";

export type WorkerOptions = {
  /** Host name under which clients and masters reach this worker. */
  readonly hostname: string;
  /**
   * Host name that clients connect to instead of `hostname` when the worker runs in a container; ""
   * for `hostname`.
   */
  readonly containerHostname: string;
  readonly bindHost: string;
  /** 0: any free port. */
  readonly rpcPort: number;
  /** Port of the web server, which is reported to the masters. This module does not serve it. */
  readonly webPort: number;
  /** From near to far, e.g. node, rack. A `node` tier is added in front when it is missing. */
  readonly localityTiers: readonly { readonly name: string; readonly value: string }[];
  /** Tiers and directories of the blocks, and the order in which they are evicted. */
  readonly storage: BlockStoreOptions;
  readonly fetch: FetchLimits & {
    /** Whether a read of a part of a block has the rest fetched, too. */
    readonly fillsBlocks: boolean;
    /** Whether clients may have small files prefetched. Default: true. */
    readonly prefetchesFiles?: boolean;
    /** Whether cold reads of Alluxio's clients are relayed to the owner of their block. */
    readonly isRelayed: boolean;
    /** Whether such reads leave an extra replica here. */
    readonly keepsRelayed: boolean;
    /** The rate at which blocks go to their new owners; 0: none does. */
    readonly handoverBytesPerSecond: number;
  };
  readonly masters: readonly MasterAddress[];
  /**
   * Finds the masters, also when `masters` is empty. Calls back with the whole list, and again when
   * a master joins or leaves.
   */
  readonly follow?: (onMasters: (masters: readonly MasterAddress[]) => void) => MasterFollower;
  /** Credentials with which the worker logs in to masters and other workers. */
  readonly credentials: Credentials;
  readonly authentication: Omit<SaslOptions, "nowMs">;
  /** At the end of an upgrade all logins end, since some were admitted without a proof. */
  readonly upgrade?: { onEnd(listener: () => void): void };
  /** `alluxio.worker.block.heartbeat.interval`, 1 s. */
  readonly heartbeatIntervalMs: number;
  /**
   * `alluxio.worker.block.heartbeat.timeout`, 1 h: how long all masters may be silent before that
   * is reported.
   */
  readonly blockHeartbeatTimeoutMs: number;
  /** How often the worker asks the leader for the list of pinned files: 1 s. */
  readonly pinIntervalMs: number;
  /** Left out: no connection is encrypted. */
  readonly tls?: ServerTls | undefined;
  /** HTTP/2 window for data that clients send. */
  readonly windowBytes: number;
  readonly buildVersion: string;
  readonly buildRevision: string;
  readonly vcpuCount: number;
  /** See MasterLinkOptions. */
  readonly configuration: readonly ReportEntry[];
};

export type MasterFollower = { close(): Promise<void> };

export type WorkerDeps = {
  /** Left out: the disks of this machine. */
  readonly disk?: Disk;
  readonly world: World;
  readonly ufs: MountedUfs;
  readonly onEvent: (event: WorkerEvent | RpcServerEvent) => void;
  /** Metrics of the under stores, for the masters. */
  readonly storeMetrics?: () => readonly MetricInit[];
  readonly onTrees?: OnTrees;
  /** Called after each RPC, for metrics. */
  readonly onCallEnd?: (path: string, status: number, tookMs: number) => void;
};

export type WorkerStatus = {
  /** Null before the first registration. */
  readonly workerId: bigint | null;
  readonly address: WorkerNetAddress;
  readonly startedMs: number;
  readonly tiers: readonly TierStatus[];
  readonly blockCount: number;
  readonly masters: readonly MasterStatus[];
  readonly counters: Readonly<WorkerCounters>;
  /** Whether it is decommissioned, and still hands its blocks over. */
  readonly isHandingOver: boolean;
};

export interface WorkerProcess {
  /** @throws RockpoolError UNAVAILABLE when the port is taken; errors of the tier's directories */
  start(): Promise<{ readonly rpcPort: number }>;
  status(): WorkerStatus;
  /** Blocks that are cached now. */
  blocks(): readonly { readonly id: BlockId; readonly lengthBytes: number }[];
  /** Null when the block is not here. */
  openBlock(blockId: BlockId): Promise<MeteredBlock | null>;
  /** Whose token has this SHA-256. @throws RockpoolError UNAVAILABLE when no master answers */
  holderOf(hash: Uint8Array): Promise<TokenHolder | null>;
  /** See `Drain.run`. */
  drain(signal: AbortSignal): Promise<void>;
  stop(): Promise<void>;
}

/**
 * Longest message: the longest chunk that any client sends, with its framing, and room for
 * commands.
 */
const MESSAGE_BYTES_MAX = 2 * CHUNK_BYTES_MAX;
const STOP_GRACE_MS = 2_000;
/**
 * Detects a master that vanished without closing the connection. The operating system would take a
 * quarter of an hour.
 */
const KEEPALIVE = { timeMs: 5_000, timeoutMs: 5_000 };
/**
 * Alluxio's `alluxio.worker.network.keepalive.time` and `.timeout`: detects clients that vanished,
 * so that their reserved room and locked blocks are released.
 */
const CLIENT_KEEPALIVE = { timeMs: 30_000, timeoutMs: 30_000 };

export function createWorker(options: WorkerOptions, deps: WorkerDeps): WorkerProcess {
  const counters = new WorkerCounters();
  const onEvent = (event: WorkerEvent) => {
    if (event.kind === "blocksEvicted") counters.blocksEvicted += event.blockIds.length;
    if (event.kind === "blockQuarantined") counters.blocksQuarantined++;
    if (event.kind === "blockCached") {
      counters.blocksCached++;
      counters.bytesCached += event.lengthBytes;
    }
    if (event.kind === "directoryRestored") running?.noteRestored(event.path);
    deps.onEvent(event);
  };
  let running: Running | null = null;
  const unlocks: (() => void)[] = [];
  const lock = (folder: string) => {
    unlocks.push(lockFolders([folder]));
  };
  const unlock = () => {
    for (const one of unlocks.splice(0)) one();
  };
  return {
    async start() {
      invariant(running === null, "a worker is started once");
      unlocks.push(lockFolders(foldersOf(options)));
      running = await open(options, { ...deps, lock }, counters, onEvent).catch(
        (error: unknown) => {
          unlock();
          throw error;
        },
      );
      return { rpcPort: running.rpcPort };
    },
    status() {
      invariant(running !== null, "a worker has a status once it is started");
      return running.status();
    },
    blocks: () => running?.blocks() ?? [],
    openBlock: async (blockId) => (await running?.openBlock(blockId)) ?? null,
    async holderOf(hash) {
      if (running !== null) return running.holderOf(hash);
      throw new RockpoolError("UNAVAILABLE", "This worker is starting", "Try again");
    },
    drain: async (signal) => running?.drain(signal),
    async stop() {
      await running?.stop();
      unlock();
    },
  };
}

type Running = {
  readonly rpcPort: number;
  /** Writes this worker's own files into a folder that may have been emptied. */
  noteRestored(folder: string): void;
  status(): WorkerStatus;
  blocks(): readonly { readonly id: BlockId; readonly lengthBytes: number }[];
  openBlock(blockId: BlockId): Promise<MeteredBlock | null>;
  holderOf(hash: Uint8Array): Promise<TokenHolder | null>;
  /** See `Drain.run`. */
  drain(signal: AbortSignal): Promise<void>;
  stop(): Promise<void>;
};

function addressOf(options: WorkerOptions, rpcPort: number): WorkerNetAddress {
  const { hostname, containerHostname, webPort, localityTiers } = options;
  const tiers = localityTiers.some(({ name }) => name === "node")
    ? localityTiers
    : [{ name: "node", value: hostname }, ...localityTiers];
  return {
    host: hostname,
    containerHost: containerHostname,
    rpcPort,
    dataPort: rpcPort,
    webPort,
    domainSocketPath: "",
    tieredIdentity: { tiers: tiers.map(({ name, value }) => ({ tierName: name, value })) },
  };
}

async function open(
  options: WorkerOptions,
  deps: WorkerDeps & { readonly lock: (folder: string) => void },
  counters: WorkerCounters,
  onEvent: (event: WorkerEvent) => void,
): Promise<Running> {
  const { world } = deps;
  const { clock, timers } = world;
  const startedMs = clock.wallMs();
  const masters = new FollowedMasters(options);
  const leaderCalls = new MasterChannel({
    addresses: options.masters,
    inquire: masters.inquire,
    auth: options.credentials,
  });
  const files = new FileStates({ calls: leaderCalls, clock, timers });
  const home = new HomeCluster({
    paths: foldersOf(options),
    folders: () => store.status().flatMap(({ directories }) => directories),
    hasBlocks: () => store.blockCount > 0 || store.found.hasOwn(),
    onEvent,
  });
  const ownFiles = home.only(files, leaderCalls, timers);
  const store: BlockStore = await BlockStore.open({
    options: checkedStorage(options),
    disk: deps.disk ?? nodeDisk(),
    overwrittenBy: (blockId) => files.overwrittenBy(blockId),
    reclaim(folder) {
      home.requireOwn(folder);
      deps.lock(folder);
    },
    ...{ files: ownFiles, clock, timers, onEvent },
  });
  let address = addressOf(options, options.rpcPort);
  let sync: MasterSync | null = null;
  const confirm = async () => sync?.confirm();
  const leader = new Leader({ calls: leaderCalls, store, confirm, address: () => address });
  const mounts = new Mounts(leader, deps.ufs, world);
  const peers = new Peers(options.credentials);
  const streamed = new StreamedObjects(clock);
  const drain = new Drain({
    blockCount: () => store.blockCount,
    ...{ calls: leaderCalls, world, counters, streamed, confirm, onEvent },
    workerId: () => sync?.workerId ?? null,
    mayHoldOnlyReplicas: () => store.mayHoldOnlyReplicas,
  });
  const committer = new Committer(store, leader, onEvent, {
    checkCommit: () => drain.checkCommit(),
    ledId: () => (sync?.isLed ? sync.workerId : null),
  });
  const storeFiles = new StoreFiles(mounts, leaderCalls);
  store.overflow.start(overflowStores({ mounts, storeFiles, leader }));
  const access = drain.guard(namingUsers(new CheckedAccess(leaderCalls, world)));
  const usage = new UsageMeter(counters, world);
  const shared = {
    ...{ access, store, mounts, storeFiles, peers, committer, counters, onEvent },
    leaderCalls,
    clock,
    usage,
    streamed,
    localWrites: new LocalWrites(timers),
  };
  const holders = new KnownHolders(leaderCalls, world);
  const self = () => ({
    host: options.containerHostname || options.hostname,
    port: address.dataPort ?? 0,
  });
  const isOwn = ({ host, port }: BlockAddress) =>
    port === address.dataPort && (host === address.host || host === address.containerHost);
  const members = new Members({ calls: leaderCalls, clock, timers, isOwn });
  const router = new Router({
    members,
    clock,
    alluxioRouting: alluxioRoutingOf(options),
    layoutOf: (id) => storeFiles.layoutOf(id),
  });
  const stalledReads = new StalledReads(clock);
  const { ejections } = members;
  const fetcher = new Fetcher({
    store,
    clock,
    timers,
    onEvent,
    limits: options.fetch,
    sources: new Sources({ ...shared, leader, timers, self, isOwn, ejections, stalledReads }),
    nextOf: (block) => router.next(block),
    commit: (blockId, lengthBytes) => committer.commitCached(blockId, lengthBytes),
  });
  const jobs = new CacheJobs({ ...shared, fetcher, fillsBlocks: options.fetch.fillsBlocks });
  const persister = new Persister({ ...shared, leader, fetcher, files });
  const server = openServer(options, deps);
  const workerId = () => leader.ownId();
  const reading = { ...shared, leader, timers, fetcher, router, jobs, isOwn };
  const isWorker = (address: BlockAddress) => members.has(address);
  server.addService(blockWorkerTable({ ...reading, persister, isWorker, workerId }));
  server.addService(localReadsTable(reading));
  server.addService(blockEditsTable({ ...shared, leader, fetcher }));
  server.addService(storedHeadersTable({ access, storeFiles, mounts, clock, timers }));
  server.addService(heldBlocksTable((id) => canOpen(store, id)));
  const takesHints = options.fetch.prefetchesFiles !== false;
  const report = async () => {
    await confirm();
    return sync?.status().every(({ state }) => state === "registered") === true;
  };
  server.addService(prefetchTable({ access, fetcher, router, leader, takesHints, report }));
  const standing = new ServiceState(foldersOf(options), timers, () =>
    confirm().then(() => handover.noteStanding()),
  );
  const isDecommissioned = () => standing.isDecommissioned || drain.hasBegun;
  const handover: Handover = new Handover({
    ...{ store, members, peers, clock, timers, self, onEvent },
    bytesPerSecond: options.fetch.handoverBytesPerSecond,
    isDecommissioned: () => standing.isDecommissioned,
  });
  server.addService(
    workerPeersTable({
      store,
      fetcher,
      members,
      peers,
      clock,
      timers,
      isLeaving: isDecommissioned,
    }),
  );
  const place = () => ({
    host: address.host ?? "",
    containerHost: address.containerHost ?? "",
    dataPort: address.dataPort ?? 0,
  });
  server.addService(
    workerControlTable({ persister, streamed, mounts, clock, timers }, standing, {
      store,
      peers,
      place,
    }),
  );
  const rpcPort = await server.listen(options.bindHost, options.rpcPort);
  address = addressOf(options, rpcPort);
  const metrics = () => [
    ...workerMetrics(address.host ?? options.hostname, counters),
    ...(deps.storeMetrics?.() ?? []),
  ];
  const link = new LinkMeter(clock);
  void link.findDevice(self().host);
  const condition = () => ({
    diskFaults: store.health.faults,
    canCache: store.health.canCache,
    stalledReads: stalledReads.places(),
    openReadCount: counters.readsActive,
    linkBytesPerSecond: link.bytesPerSecond(),
    saturatedThreads: dataPlane().saturatedThreads,
  });
  const placementId = new PlacementId(foldersOf(options));
  const isRelay = alluxioRoutingOf(options) === Routing.COPY;
  sync = syncWith(
    { ...options, metrics, usage, isDecommissioned, placementId, isRelay, condition },
    { leader, store, home, world, onEvent, onTrees: deps.onTrees },
    address,
  );
  // A registration replaces what the masters know, so it needs the whole list.
  void store.recovery.listed.then(() => {
    sync.start();
    return handover.run();
  });
  const foundBlocks = new FoundBlockCheck({
    ...{ store, calls: leaderCalls, files: ownFiles, timers, onEvent },
  });
  // A failure of the last directory ends the process, as it would have ended the start.
  void store.recovery.done.then(() => {
    foundBlocks.start();
    store.missing.start();
    store.health.start();
  });
  masters.listen(sync, leaderCalls);
  return {
    rpcPort,
    status: () => ({
      workerId: sync.workerId,
      address,
      startedMs,
      tiers: store.status(),
      blockCount: store.blockCount,
      masters: sync.status(),
      counters: { ...counters },
      isHandingOver: handover.isPending,
    }),
    drain: (signal) => drain.run(signal).then(() => handover.beforeStop(signal)),
    holderOf: (hash) => holders.find(hash),
    noteRestored(folder) {
      home.noteRestored();
      void Promise.allSettled([placementId.writeTo(folder), standing.noteRestored()]);
    },
    openBlock(blockId) {
      const onRead = (lengthBytes: number) => {
        counters.bytesReadLocal += lengthBytes;
        usage.countRead(
          usage.addRead(EDGE, blockId, "cache", lengthBytes, 0),
          "cache",
          lengthBytes,
        );
      };
      return openMetered(store, blockId, onRead);
    },
    blocks: () =>
      store
        .blockIds()
        .filter((id) => !isPartialId(id))
        .map((id) => ({ id, lengthBytes: store.lengthOf(id) ?? 0 })),
    async stop() {
      handover.stop();
      // The masters are told first, so that they send clients to other workers while running calls
      // finish here.
      await Promise.all([masters.close(), sync.leave()]);
      // Calls may need the leader to finish. If none leads, calls that wait for it fail now.
      if (!sync.isLed) leaderCalls.close();
      await foundBlocks.stop();
      await server.close(STOP_GRACE_MS);
      leaderCalls.close();
      peers.close();
      await Promise.all([jobs.stop(), fetcher.stop()]);
      await sync.stop();
      await store.close();
    },
  };
}

function alluxioRoutingOf({ fetch }: WorkerOptions): Routing {
  if (!fetch.isRelayed) return Routing.DIRECT;
  return fetch.keepsRelayed ? Routing.COPY : Routing.FORWARD;
}

function syncWith(
  options: WorkerOptions &
    Pick<
      MasterLinkOptions,
      "metrics" | "usage" | "isDecommissioned" | "placementId" | "isRelay" | "condition"
    >,
  deps: {
    readonly leader: Leader;
    readonly store: BlockStore;
    readonly home: HomeCluster;
    readonly world: World;
    readonly onEvent: (event: WorkerEvent) => void;
    readonly onTrees: OnTrees;
  },
  address: WorkerNetAddress,
): MasterSync {
  const { credentials: auth, pinIntervalMs, blockHeartbeatTimeoutMs: silenceMs } = options;
  return new MasterSync({
    ...deps,
    masters: options.masters,
    linkTo({ host, port }) {
      const channel = openChannel({ host, port, auth, keepalive: KEEPALIVE, isMaster: true });
      return new MasterLink({ ...deps, channel, options: { ...options, address } });
    },
    options: { pinIntervalMs, silenceMs },
  });
}

/**
 * Passes the list of masters from the follower to the links to all masters, and to the channel for
 * calls to the leader.
 */
class FollowedMasters {
  readonly #follower: MasterFollower | null;
  #known: readonly MasterAddress[] = [];
  #waiting: ((masters: readonly MasterAddress[]) => void)[] = [];
  #tell: (masters: readonly MasterAddress[]) => void = () => {};
  readonly #isConfigured: boolean;

  constructor({ follow, masters }: WorkerOptions) {
    this.#isConfigured = masters.length > 0;
    this.#follower = follow?.((masters) => this.#hear(masters)) ?? null;
  }

  /**
   * Resolves to the known masters; waits for the first list. Undefined when some are configured.
   */
  get inquire(): MasterInquiry | undefined {
    if (this.#follower === null || this.#isConfigured) return undefined;
    return () =>
      this.#known.length > 0
        ? Promise.resolve(this.#known)
        : new Promise((resolve) => this.#waiting.push(resolve));
  }

  listen(sync: MasterSync, leaderCalls: MasterChannel): void {
    this.#tell = (masters) => {
      sync.setMasters(masters);
      leaderCalls.addMasters(masters);
    };
    this.#tell(this.#known);
  }

  async close(): Promise<void> {
    await this.#follower?.close();
  }

  #hear(masters: readonly MasterAddress[]): void {
    if (masters.length === 0) return;
    this.#known = masters;
    for (const resolve of this.#waiting.splice(0)) resolve(masters);
    this.#tell(masters);
  }
}

/** The folders of blocks, those of the highest tier first. */
function foldersOf({ storage }: WorkerOptions): readonly string[] {
  return storage.tiers.flatMap(({ directories }) => directories.map(({ path }) => path));
}

/** @throws RockpoolError INVALID_ARGUMENT when a tier has no directory, or two have one name */
function checkedStorage({ storage }: WorkerOptions): BlockStoreOptions {
  const aliases = storage.tiers.map(({ alias }) => alias);
  const isEmpty = ({ directories }: TierOptions) => directories.length === 0;
  if (
    aliases.length > 0 &&
    !storage.tiers.some(isEmpty) &&
    new Set(aliases).size === aliases.length
  )
    return storage;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `This worker is given the tiers ${aliases.join(", ") || "(none)"}: each needs a name of its own and a directory`,
    "Set alluxio.worker.tieredstore.levelN.alias and .dirs.path for each tier",
  );
}

function openServer(options: WorkerOptions, deps: WorkerDeps): RpcServer {
  const { authentication, windowBytes, tls } = options;
  const { onEvent, onCallEnd } = deps;
  const shared = {
    messageBytesMax: MESSAGE_BYTES_MAX,
    windowBytes: Math.max(windowBytes, 2 * CHUNK_BYTES),
    keepalive: CLIENT_KEEPALIVE,
    threads: dataPlane().threadPool,
    tls,
    onEvent,
    ...(onCallEnd === undefined ? {} : { onCallEnd }),
  };
  const nowMs = () => deps.world.clock.monotonicMs();
  const sasl = new SaslAuthentication({ ...authentication, nowMs });
  options.upgrade?.onEnd(() => sasl.endLogins());
  const server = new H2Server({ ...shared, authenticator: sasl });
  server.addService(sasl.table());
  return server;
}
