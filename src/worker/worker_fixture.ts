/**
 * Helpers for the tests of the worker: masters that answer over real gRPC and record the calls, a
 * worker in a temporary folder, and a client's channel to it.
 * @module
 */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { GrpcServer } from "../../test/rpc/grpc_server.ts";
import { RockpoolError } from "../base/common/errors.ts";
import { invariant } from "../base/common/invariant.ts";
import { CHUNK_BYTES } from "../base/common/limits.ts";
import { nodeWorld } from "../base/world/node_world.ts";
import { dataPlane } from "../data_plane/current_plane.ts";
import type { BlockHeartbeatPRequest } from "../network/proto/gen/block_master.ts";
import {
  BlockMasterClientService,
  BlockMasterWorkerService,
} from "../network/proto/gen/block_master.ts";
import type { CommandInit, WorkerNetAddress } from "../network/proto/gen/common.ts";
import {
  type FileInfoInit,
  FileSystemMasterWorkerService,
} from "../network/proto/gen/file_system_master.ts";
import { MasterRole } from "../network/proto/gen/master_role.ts";
import {
  ClusterIdentity,
  FoundBlocks,
  type PersistFileRequestInit,
  type PersistFileResponse,
  UserRights,
  WorkerControl,
  WorkerFarewell,
} from "../network/proto/gen/rockpool_internal.ts";
import { admitAs } from "../network/rpc/admission_fixture.ts";
import type { RpcServerEvent } from "../network/rpc/call_runner.ts";
import type { RpcChannel } from "../network/rpc/channel.ts";
import { openChannel } from "../network/rpc/channel.ts";
import { SaslAuthentication } from "../network/rpc/sasl.ts";
import type { ServiceTable } from "../network/rpc/service.ts";
import { bidi, unary } from "../network/rpc/service.ts";
import { LocalUnderFileSystem } from "../ufs/local/local_ufs.ts";
import { type MountedUfs, pathWithinStore } from "../ufs/ufs_uri.ts";
import type { WorkerEvent } from "./api/worker_api.ts";
import type { WorkerOptions, WorkerProcess } from "./worker_process.ts";
import { createWorker } from "./worker_process.ts";

function sasl(): SaslAuthentication {
  return new SaslAuthentication({
    admission: admitAs("owner"),
    impersonation: new Map(),
    groupsOf: async () => [],
    staleMs: 1e9,
    nowMs: () => performance.now(),
  });
}

/**
 * Timeout for connecting. Long, because one process runs client and worker here, beside many other
 * tests.
 */
const PATIENT_MS = 30_000;

/** A master without a namespace, whose answers the tests set. */
export class FakeMaster {
  readonly commits: { readonly blockId: bigint; readonly lengthBytes: number }[] = [];
  readonly heartbeats: BlockHeartbeatPRequest[] = [];
  /** Heartbeats that failed because of `isDeaf`; their changes were not recorded. */
  readonly lost: BlockHeartbeatPRequest[] = [];
  isDeaf = false;
  registrations = 0;
  /** Ids of workers that said that they leave. */
  readonly departures: bigint[] = [];
  /** Blocks of the worker, by its registrations and heartbeats. */
  readonly blocks = new Set<bigint>();
  isKnown = false;
  isLeader = true;
  /** Null while the master does not know it. */
  clusterId: string | null = "cluster";
  pinned: bigint[] = [];
  pinPolls = 0;
  /** The workers that this master lists. */
  workerPorts: number[] = [];
  command: CommandInit | null = null;
  /**
   * Called before a commit is accepted. A test can let it throw an error for the worker, or delay
   * the answer.
   */
  onCommit: (blockId: bigint) => void | Promise<void> = () => {};
  /** Called with each message of a registration. */
  onRegistration: () => void = () => {};
  readonly mounts = new Map<bigint, { readonly uri: string; readonly isReadOnly: boolean }>();
  readonly places = new Map<bigint, readonly { readonly host: string; readonly port: number }[]>();
  /** The persistence state that the master reports for a file; null for a deleted file. */
  persistenceOf: (fileId: bigint) => string | null = () => "NOT_PERSISTED";
  /** The fingerprint that the master reports for a file; undefined if it knows none. */
  fingerprintOf: (fileId: bigint) => string | undefined = () => undefined;
  /** Where the master says that a file is in the under store; undefined if it does not say it. */
  placeOf: (fileId: bigint) => FileInfoInit | undefined = () => undefined;
  /** Called when a worker asks to compare a file with the under store. */
  onCompare: (fileId: bigint) => void = () => {};
  /** Lengths of the blocks that came with a backup; null when there was none. */
  fromBackup: ReadonlyMap<bigint, number> | null = null;
  /** Called before a question about a file is answered. */
  beforeFileInfo: () => Promise<void> = async () => {};
  /** Files that workers have asked about. */
  readonly questions: bigint[] = [];
  #server: GrpcServer | null = null;
  port = 0;

  async start(): Promise<void> {
    const authentication = sasl();
    const server = new GrpcServer({
      authenticator: authentication,
      messageBytesMax: 100 * CHUNK_BYTES,
      onEvent: (event) => {
        if (event.kind === "handlerFailed") throw event.error;
      },
    });
    server.addService(authentication.table());
    const methods = [unary(UserRights.methods.Check, () => ({}))];
    server.addService({ name: UserRights.name, isAuthenticated: true, methods });
    for (const table of this.#tables()) server.addService(table);
    this.port = await server.listen("127.0.0.1", this.port);
    this.#server = server;
  }

  async stop(): Promise<void> {
    await this.#server?.close(0);
    this.#server = null;
  }

  #tables(): ServiceTable[] {
    return [
      {
        name: MasterRole.name,
        isAuthenticated: false,
        methods: [
          unary(MasterRole.methods.GetRole, () => {
            this.#mustLead();
            return { isServing: true };
          }),
        ],
      },
      this.#blockTable(),
      this.#fileTable(),
      this.#clientTable(),
      this.#farewellTable(),
      this.#foundTable(),
      this.#identityTable(),
    ];
  }

  #identityTable(): ServiceTable {
    const answer = () => (this.clusterId === null ? {} : { clusterId: this.clusterId });
    return {
      name: ClusterIdentity.name,
      isAuthenticated: true,
      methods: [unary(ClusterIdentity.methods.GetCluster, answer)],
    };
  }

  #foundTable(): ServiceTable {
    return {
      name: FoundBlocks.name,
      isAuthenticated: true,
      methods: [
        unary(FoundBlocks.methods.Check, ({ blockIds }) => {
          this.#mustLead();
          const lengths = blockIds.map((id) => this.fromBackup?.get(id) ?? -1);
          return { hasBackup: this.fromBackup !== null, lengths };
        }),
      ],
    };
  }

  #farewellTable(): ServiceTable {
    return {
      name: WorkerFarewell.name,
      isAuthenticated: true,
      methods: [
        unary(WorkerFarewell.methods.Leave, ({ workerId }) => {
          this.departures.push(workerId);
          this.isKnown = false;
          return {};
        }),
      ],
    };
  }

  #blockTable(): ServiceTable {
    const blocks = BlockMasterWorkerService.methods;
    return {
      name: BlockMasterWorkerService.name,
      isAuthenticated: true,
      methods: [
        unary(blocks.GetWorkerId, () => ({ workerId: 77n })),
        bidi(blocks.RegisterWorkerStream, async (requests, out) => {
          let isFirst = true;
          for await (const request of requests) {
            if (isFirst) this.blocks.clear();
            isFirst = false;
            this.onRegistration();
            for (const { value } of request.currentBlocks)
              for (const id of value?.blockId ?? []) this.blocks.add(id);
            out.send({});
          }
          this.isKnown = true;
          this.registrations++;
        }),
        unary(blocks.BlockHeartbeat, (request) => {
          if (!this.isKnown) return { command: { commandType: 2 as const } };
          if (this.isDeaf) {
            this.lost.push(request);
            throw new RockpoolError("UNAVAILABLE", "Nothing was heard");
          }
          this.heartbeats.push(request);
          for (const id of request.removedBlockIds) this.blocks.delete(id);
          for (const { value } of request.addedBlocks)
            for (const id of value?.blockId ?? []) this.blocks.add(id);
          const command = this.command ?? { commandType: 1 as const };
          this.command = null;
          return { command };
        }),
        unary(blocks.CommitBlock, async ({ blockId = 0n, length = 0 }) => {
          this.#mustLead();
          if (!this.isKnown) throw new RockpoolError("NOT_FOUND", "No such worker");
          await this.onCommit(blockId);
          this.commits.push({ blockId, lengthBytes: length });
          return {};
        }),
      ],
    };
  }

  #fileTable(): ServiceTable {
    const files = FileSystemMasterWorkerService.methods;
    return {
      name: FileSystemMasterWorkerService.name,
      isAuthenticated: true,
      methods: [
        unary(files.GetPinnedFileIds, () => {
          this.#mustLead();
          this.pinPolls++;
          return { pinnedFileIds: this.pinned };
        }),
        unary(files.GetFileInfo, async ({ fileId = 0n, options }) => {
          this.#mustLead();
          this.questions.push(fileId);
          await this.beforeFileInfo();
          if (options?.isCompared === true) this.onCompare(fileId);
          const persistenceState = this.persistenceOf(fileId);
          if (persistenceState === null) throw new RockpoolError("NOT_FOUND", `No file ${fileId}`);
          const ufsFingerprint = this.fingerprintOf(fileId);
          return {
            fileInfo: { fileId, persistenceState, ufsFingerprint, ...this.placeOf(fileId) },
          };
        }),
        unary(files.GetUfsInfo, ({ mountId = 0n }) => {
          this.#mustLead();
          const mount = this.mounts.get(mountId);
          if (mount === undefined) throw new RockpoolError("NOT_FOUND", `No mount ${mountId}`);
          return { ufsInfo: { uri: mount.uri, properties: { readOnly: mount.isReadOnly } } };
        }),
      ],
    };
  }

  #clientTable(): ServiceTable {
    return {
      name: BlockMasterClientService.name,
      isAuthenticated: true,
      methods: [
        unary(BlockMasterClientService.methods.GetWorkerInfoList, () => ({
          workerInfos: this.workerPorts.map((dataPort) => ({
            id: BigInt(dataPort),
            address: { host: "127.0.0.1", dataPort },
          })),
        })),
        unary(BlockMasterClientService.methods.GetBlockInfo, ({ blockId = 0n }) => ({
          blockInfo: {
            blockId,
            length: this.commits.findLast((commit) => commit.blockId === blockId)?.lengthBytes ?? 0,
            locations: (this.places.get(blockId) ?? []).map(({ host, port }) => ({
              workerAddress: { host, dataPort: port, rpcPort: port } satisfies WorkerNetAddress,
            })),
          },
        })),
      ],
    };
  }

  #mustLead(): void {
    if (!this.isLeader) throw new RockpoolError("UNAVAILABLE", "This master is a standby");
  }
}

const FETCH = {
  memoryBytes: 256 * CHUNK_BYTES,
  concurrency: 48,
  fillsBlocks: false,
  isRelayed: true,
  keepsRelayed: false,
  handoverBytesPerSecond: 0,
};

export type Fixture = {
  /** Buffers of the process that were taken since the fixture began, and are not released. */
  heldBytes(): number;
  readonly folder: string;
  readonly ufsFolder: string;
  readonly blocksFolder: string;
  /** Folder of the second tier, which is there with `hasSsd`. */
  readonly ssdFolder: string;
  readonly masters: readonly FakeMaster[];
  readonly master: FakeMaster;
  readonly events: (WorkerEvent | RpcServerEvent)[];
  worker: WorkerProcess;
  channel: RpcChannel;
  port: number;
  /** Starts the worker again, on the same folder. */
  startWorker(): Promise<void>;
  /** Starts another worker with the same masters. */
  startPeer(): Promise<{
    readonly worker: WorkerProcess;
    readonly port: number;
    readonly channel: RpcChannel;
  }>;
};

/**
 * A test that waits longer has failed. Far longer than any condition takes, even on a busy machine.
 */
const UNTIL_MS_MAX = 60_000;

/** Resolves when the condition holds. */
export async function until(condition: () => boolean): Promise<void> {
  const startedMs = performance.now();
  while (!condition()) {
    if (performance.now() - startedMs > UNTIL_MS_MAX)
      throw new RangeError(`What was waited for did not happen: ${condition}`);
    await setTimeout(1);
  }
}

export async function withWorker(
  work: (fixture: Fixture) => Promise<void>,
  settings: {
    readonly quotaBytes?: number;
    readonly hasSsd?: boolean;
    readonly masterCount?: number;
    readonly heartbeatIntervalMs?: number;
    /** Finds the masters, instead of a fixed list. */
    readonly follow?: NonNullable<WorkerOptions["follow"]>;
    readonly tls?: WorkerOptions["tls"];
    readonly ufs?: MountedUfs;
    readonly fetch?: Partial<WorkerOptions["fetch"]>;
  } = {},
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), "rockpool-worker-"));
  const masters = Array.from({ length: settings.masterCount ?? 1 }, () => new FakeMaster());
  for (const [index, master] of masters.entries()) {
    master.isLeader = index === 0;
    master.mounts.set(1n, { uri: `file://${folder}/ufs`, isReadOnly: false });
    await master.start();
  }
  const [master] = masters;
  if (master === undefined) throw new RangeError("A fixture has a master");
  const events: Fixture["events"] = [];
  const { freeBytes } = dataPlane().pool;
  const opened: { readonly worker: WorkerProcess; readonly channel: RpcChannel }[] = [];
  const launch = async (name: string) => {
    const worker = createWorker(
      {
        ...optionsFor(join(folder, name), masters, settings),
        tls: settings.tls,
        fetch: { ...FETCH, ...settings.fetch },
        heartbeatIntervalMs: settings.heartbeatIntervalMs ?? 10,
        ...(settings.follow === undefined ? {} : { masters: [], follow: settings.follow }),
      },
      {
        world: nodeWorld(),
        ufs: settings.ufs ?? ((uri) => new LocalUnderFileSystem(pathWithinStore(uri))),
        onEvent: (event) => events.push(event),
      },
    );
    const { rpcPort: port } = await worker.start();
    const channel = openChannel({
      connectTimeoutMs: PATIENT_MS,
      host: "127.0.0.1",
      port,
      auth: { kind: "simple", user: "tester", tls: settings.tls?.folder },
    });
    opened.push({ worker, channel });
    return { worker, port, channel };
  };
  const fixture: Fixture = {
    folder,
    ufsFolder: join(folder, "ufs"),
    blocksFolder: join(folder, "worker", "alluxioworker"),
    ssdFolder: join(folder, "worker", "ssd"),
    masters,
    master,
    events,
    heldBytes: () => freeBytes - dataPlane().pool.freeBytes,
    ...(await launch("worker")),
    async startWorker() {
      Object.assign(fixture, await launch("worker"));
    },
    startPeer: () => launch("peer"),
  };
  try {
    await work(fixture);
    for (const event of events) if (event.kind === "handlerFailed") throw event.error;
  } finally {
    for (const { channel } of opened) channel.close();
    for (const { worker } of opened) await worker.stop();
    for (const each of masters) await each.stop();
    await rm(folder, { recursive: true, force: true });
  }
  await until(() => fixture.heldBytes() <= 0);
}

function optionsFor(
  folder: string,
  masters: readonly FakeMaster[],
  settings: { readonly quotaBytes?: number; readonly hasSsd?: boolean },
): Omit<WorkerOptions, "fetch"> {
  const { quotaBytes = 64 * CHUNK_BYTES, hasSsd = false } = settings;
  const tier = (alias: string, name: string) => ({
    alias,
    directories: [{ path: join(folder, name), quotaBytes, mediumType: alias }],
  });
  return {
    hostname: "127.0.0.1",
    containerHostname: "",
    bindHost: "127.0.0.1",
    rpcPort: 0,
    webPort: 0,
    localityTiers: [],
    storage: {
      tiers: [tier("MEM", "alluxioworker"), ...(hasSsd ? [tier("SSD", "ssd")] : [])],
      isSynced: false,
    },
    masters: masters.map(({ port }) => ({ host: "127.0.0.1", port })),
    credentials: { kind: "simple", user: "worker" },
    authentication: {
      admission: {
        ...admitAs("owner"),
        verify: async ({ from }) => ({ proof: from.trust === "encrypted" ? "user" : "owner" }),
      },
      impersonation: new Map(),
      groupsOf: async () => [],
      staleMs: 1e9,
    },
    heartbeatIntervalMs: 10,
    blockHeartbeatTimeoutMs: 3_600_000,
    pinIntervalMs: 10,
    windowBytes: 4 * CHUNK_BYTES,
    buildVersion: "2.9.4",
    buildRevision: "test",
    vcpuCount: 2,
    configuration: [],
  };
}

/** Has the worker stage a file that is no small object, as the leader does. */
export async function stageFile(
  channel: RpcChannel,
  file: PersistFileRequestInit,
): Promise<PersistFileResponse> {
  const call = await channel.bidi(WorkerControl.methods.StageFile);
  call.send({ file });
  const { value } = await call.responses.next();
  call.end();
  await call.responses.next();
  invariant(value?.staged !== undefined, "the first answer has the staged file");
  return value.staged;
}
