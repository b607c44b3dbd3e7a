/**
 * Services of the masters for workers, and the few methods that Alluxio's job service needs.
 *
 * Every master accepts registrations and heartbeats, so that a new leader knows at once where all
 * blocks are. Commits are journaled, so only the leader takes them.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import { serialOf } from "../../base/common/revisions.ts";
import { parseDurationMs } from "../../base/common/units.ts";
import { hostOfPeer } from "../../base/telemetry/client_names.ts";
import {
  type BlockHeartbeatPRequest,
  BlockMasterWorkerService,
  type RegisterWorkerPRequest,
} from "../../network/proto/gen/block_master.ts";
import { CommandType } from "../../network/proto/gen/common.ts";
import {
  FileSystemMasterJobService,
  FileSystemMasterWorkerService,
  type GetFileInfoPRequest,
  type GetUfsInfoPRequest,
} from "../../network/proto/gen/file_system_master.ts";
import {
  ClusterIdentity,
  FoundBlocks,
  WorkerFarewell,
} from "../../network/proto/gen/rockpool_internal.ts";
import { requireSupportedWorker } from "../../network/rpc/peer_version.ts";
import { bidi, ENCODED, type ServiceTable, unary } from "../../network/rpc/service.ts";
import { SharedAnswer } from "../../network/rpc/shared_answer.ts";
import type { BlockMaster, FileInfo, HeartbeatReply, WorkerRegistration } from "../model/api.ts";
import { SetAsideError } from "../model/set_aside_error.ts";
import { RegistrationQueue } from "../workers/registration_queue.ts";
import { leaderUnary, type MasterServicePorts, requireServing, SYSTEM_CALL } from "./ports.ts";
import {
  addressFromWire,
  blockIdFromWire,
  blockLengthFromWire,
  blocksOnTiersFromWire,
  fileInfoToWire,
  mountOptionsToWire,
  workerIdFromWire,
} from "./wire_codec.ts";

const HEARTBEAT_INTERVAL = "alluxio.worker.block.heartbeat.interval";

/**
 * Number of attempts, since a file can be renamed between the lookups of its path and its status.
 */
const LOOKUPS_MAX = 5;
/** Duration of a lease. Registrations are cheap here, so every worker gets one at once. */
const LEASE_MS = 60_000;

/** Null when the path does not exist. */
async function infoAt(
  ports: Pick<MasterServicePorts, "fileSystem">,
  path: Path,
  isCompared: boolean,
): Promise<FileInfo | null> {
  try {
    // "always" fails when the store does not answer: the worker relies on the comparison.
    const options = {
      loadMetadata: isCompared ? "always" : "never",
      accessBits: 0,
      awaitsStore: isCompared,
    } as const;
    return await ports.fileSystem.getStatus(SYSTEM_CALL, path, options);
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return null;
    throw error;
  }
}

/**
 * The status of a file by its id. Workers delete data of removed files, so the file may count as
 * removed only when its id is unknown, not when an old path is.
 */
async function fileInfoOf(ports: MasterServicePorts, { fileId, options }: GetFileInfoPRequest) {
  if (fileId === undefined)
    throw new RockpoolError("INVALID_ARGUMENT", "The request has no file id");
  const isCompared = options?.isCompared === true;
  try {
    const info = await infoOfId(ports, fileId, isCompared);
    ports.edits.watch(info.id); // the blocks of an abandoned edit may be what fills the worker
    // Only the question of an eviction has no options.
    if (options === undefined) ports.noteEviction?.(info.id);
    const blockId = options?.blockId;
    if (blockId === undefined || (info.revision === 0 && serialOf(blockId) === 0))
      return { fileInfo: fileInfoToWire(info) };
    const editedBlock = editedBlockOf(ports, blockIdFromWire(blockId));
    return { fileInfo: fileInfoToWire({ ...info, blocks: [] }), editedBlock };
  } catch (error) {
    // Eviction sends no options and needs no path. It takes an error for an absent leader, and
    // then evicts nothing.
    if (!(error instanceof SetAsideError) || options !== undefined) throw error;
    return { fileInfo: { fileId, persistenceState: "NOT_PERSISTED" } };
  }
}

function editedBlockOf({ edits }: MasterServicePorts, blockId: BlockId) {
  const { id: currentId, index, lengthBytes, versions } = edits.locate(blockId);
  const stored = versions.map((one) => ({ fingerprint: one.ufsFingerprint, ...one }));
  return { currentId, index, lengthBytes, versions: stored };
}

export async function infoOfId(
  ports: Pick<MasterServicePorts, "fileSystem">,
  fileId: bigint,
  isCompared = false,
): Promise<FileInfo> {
  const leased = await ports.fileSystem.leasedFile(fileId as InodeId);
  if (leased !== null) return leased.info;
  for (let tries = 0; tries < LOOKUPS_MAX; tries++) {
    // Any number is accepted; unknown ids are not found.
    const path = await ports.fileSystem.getFilePath(SYSTEM_CALL, fileId as InodeId);
    const info = await infoAt(ports, path, isCompared);
    if (info?.id === fileId) return info;
  }
  throw new RockpoolError(
    "UNAVAILABLE",
    `File ${fileId} is renamed faster than it can be looked up`,
    "Ask again",
  );
}

async function ufsInfoOf(ports: MasterServicePorts, { mountId }: GetUfsInfoPRequest) {
  const { ufsUri, disk, ...options } = await ports.fileSystem.mountedStore(mountId ?? 0n);
  const properties = ports.secrets.open(options.properties);
  const mount = { uri: ufsUri, properties: mountOptionsToWire({ ...options, properties }) };
  return { ufsInfo: { ...mount, ...(disk === null ? {} : { disk }) } };
}

export function fileSystemWorkerService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = FileSystemMasterWorkerService;
  const { GetPinnedFileIds: pinnedShape } = methods;
  // All workers ask every second. The list may be long, so it is read and encoded once for all
  // waiting requests.
  const pinned = new SharedAnswer(async () =>
    pinnedShape.response.encode({
      ...(await ports.pinnedFileIds()),
      ...(ports.shares.list().length > 0 && { hasShares: true }),
      trees: ports.storeTrees(),
    }),
  );
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      leaderUnary(ports, { ...pinnedShape, response: ENCODED }, async () => {
        const bytes = await pinned.get();
        // A master that lost leadership meanwhile does not know the files of the next leader.
        requireServing(ports);
        return bytes;
      }),
      leaderUnary(ports, methods.GetFileInfo, (request) => fileInfoOf(ports, request)),
      leaderUnary(ports, methods.GetUfsInfo, (request) => ufsInfoOf(ports, request)),
      // Files are persisted through another service, but Alluxio's workers still call this.
      leaderUnary(ports, methods.FileSystemHeartbeat, () => ({
        command: { commandType: CommandType.Nothing, commandOptions: { persistOptions: {} } },
      })),
    ],
  };
}

export function fileSystemJobService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = FileSystemMasterJobService;
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      leaderUnary(ports, methods.GetFileInfo, (request) => fileInfoOf(ports, request)),
      leaderUnary(ports, methods.GetUfsInfo, (request) => ufsInfoOf(ports, request)),
    ],
  };
}

export function blockWorkerService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = BlockMasterWorkerService;
  const { blocks } = ports;
  const registrations = new RegistrationQueue();
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      unary(methods.GetWorkerId, ({ workerNetAddress }) => ({
        workerId: blocks.workerIdOf(addressFromWire(workerNetAddress)),
      })),
      // Ids are computed from addresses, so every master knows them already.
      unary(methods.NotifyWorkerId, ({ workerNetAddress }) => {
        blocks.workerIdOf(addressFromWire(workerNetAddress));
        return {};
      }),
      unary(methods.RequestRegisterLease, ({ workerId }) => ({
        workerId,
        allowed: true,
        expiryMs: ports.nowMs() + LEASE_MS,
      })),
      unary(methods.RegisterWorker, (request, { peer }) => {
        const registration = begin(blocks, request, peer);
        addBlocks(registration, request);
        registration.finish();
        noteStanding(ports, request);
        noteConfiguration(ports, request);
        return {};
      }),
      bidi(
        { ...methods.RegisterWorkerStream, request: ENCODED },
        async (requests, out, { peer }) => {
          const inTurn = registrations.join();
          let begun: Begun | null = null;
          for await (const bytes of requests) {
            const before: Begun | null = begun;
            // Batches wait undecoded, which takes a fraction of the memory.
            begun = await inTurn(() =>
              addBatch(blocks, before, methods.RegisterWorkerStream.request.decode(bytes), peer),
            );
            if (!out.send({})) await out.drained();
          }
          // If the stream was interrupted, the loop above has thrown: a partial registration is
          // never used.
          if (begun === null) return;
          begun.registration.finish();
          noteStanding(ports, begun.head);
          noteConfiguration(ports, begun.head);
        },
      ),
      unary(methods.BlockHeartbeat, (request) => {
        const command = commandOf(heartbeat(blocks, request));
        noteStanding(ports, request);
        noteMetrics(ports, request);
        const workerId = workerIdFromWire(request.workerId);
        const condition = request.options?.condition;
        if (condition !== undefined) ports.workerHealth?.noteCondition(workerId, condition);
        const isAll = condition !== undefined;
        ports.configuration.reports.noteLostStorage(workerId, request.lostStorage, isAll);
        return { command };
      }),
      leaderUnary(ports, methods.CommitBlock, async (request) => {
        const blockId = blockIdFromWire(request.blockId);
        await blocks.commitBlock(workerIdFromWire(request.workerId), {
          blockId,
          lengthBytes: blockLengthFromWire(blockId, request.length ?? 0),
          tierAlias: request.tierAlias ?? "",
          mediumType: request.mediumType ?? request.tierAlias ?? "",
          usedBytesOnTier: request.usedBytesOnTier ?? 0,
          ...(request.options?.isWithFile === true ? { isWithFile: true } : {}),
        });
        return {};
      }),
      leaderUnary(ports, methods.CommitBlockInUfs, async ({ blockId: id, length }) => {
        const blockId = blockIdFromWire(id);
        await blocks.commitBlockInUfs(blockId, blockLengthFromWire(blockId, length ?? 0));
        return {};
      }),
    ],
  };
}

/** Workers call this on every master, since each has its own registry. */
export function workerFarewellService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = WorkerFarewell;
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      leaderUnary(ports, methods.Drain, async ({ workerId, persists }) => {
        const id = workerIdFromWire(workerId);
        // Before its registration, a new leader would find that no file needs the worker.
        if (!ports.blocks.workers().some((one) => one.id === id && one.isLive))
          throw new RockpoolError("UNAVAILABLE", `Worker ${id} is not registered`, "Ask again");
        const { waitingIds, ...groups } = await ports.onlyCopiesAt(id);
        return { ...groups, rejectedCount: persists ? await ports.persistFirst(waitingIds) : 0 };
      }),
      unary(methods.Leave, ({ workerId }) => {
        ports.blocks.leave(workerIdFromWire(workerId));
        return {};
      }),
    ],
  };
}

/** Every master tells its cluster, so that no worker gives its blocks to those of another one. */
export function clusterIdentityService({ masterFacts }: MasterServicePorts): ServiceTable {
  const { methods, name } = ClusterIdentity;
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      unary(methods.GetCluster, () => {
        const { clusterId } = masterFacts();
        return clusterId === "" ? {} : { clusterId };
      }),
    ],
  };
}

/** Served for workers that start on directories of Alluxio's. */
export function foundBlocksService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = FoundBlocks;
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      leaderUnary(ports, methods.Check, ({ blockIds }) => {
        const { hasBackup, lengths } = ports.blocks.checkFoundBlocks(blockIds.map(blockIdFromWire));
        return { hasBackup, lengths: lengths.map((lengthBytes) => lengthBytes ?? -1) };
      }),
    ],
  };
}

function noteStanding(
  { blocks }: MasterServicePorts,
  { workerId, options }: RegisterWorkerPRequest | BlockHeartbeatPRequest,
): void {
  blocks.setStanding(workerIdFromWire(workerId), options?.isDecommissioned === true);
}

function begin(
  blocks: BlockMaster,
  request: RegisterWorkerPRequest,
  peer: string,
): WorkerRegistration {
  const { options, totalBytesOnTiers, usedBytesOnTiers, storageTiers } = request;
  if (storageTiers.length === 0)
    throw new RockpoolError("INVALID_ARGUMENT", "A registration begins with the worker's tiers");
  requireSupportedWorker(options);
  const interval = options?.configs.find(({ name }) => name === HEARTBEAT_INTERVAL);
  return blocks.beginRegistration(workerIdFromWire(request.workerId), {
    tiers: storageTiers.map((alias) => ({
      alias,
      capacityBytes: totalBytesOnTiers.get(alias) ?? 0,
      usedBytes: usedBytesOnTiers.get(alias) ?? 0,
    })),
    buildVersion: options?.buildVersion?.version ?? "",
    buildRevision: options?.buildVersion?.revision ?? "",
    vcpuCount: options?.numVCpu ?? 0,
    ...(options?.placementId !== undefined && { placementId: options.placementId }),
    ...(options?.isRelay === true && { relayIp: hostOfPeer(peer) }),
    heartbeatIntervalMs: parseDurationMs(interval?.value ?? "") ?? undefined,
  });
}

/** Metrics of registered workers; unknown ids were refused before. */
function noteMetrics(ports: MasterServicePorts, request: BlockHeartbeatPRequest): void {
  const metrics = request.options?.metrics ?? [];
  if (metrics.length === 0) return;
  const values = metrics.map(({ name = "", value = 0 }): [string, number] => [name, value]);
  ports.workerMetrics?.report(workerIdFromWire(request.workerId), new Map(values));
  ports.health?.noteWorker(
    workerIdFromWire(request.workerId),
    metrics,
    request.options?.usage ?? [],
  );
}

/** Stores the configuration that a worker sends with its registration. */
function noteConfiguration(ports: MasterServicePorts, request: RegisterWorkerPRequest): void {
  const configs = request.options?.configs ?? [];
  const workerId = workerIdFromWire(request.workerId);
  const { reports } = ports.configuration;
  reports.registerWorker(workerId, configs);
  reports.noteLostStorage(workerId, request.lostStorage, true);
}

/** A registration in batches, and its first message without the blocks. */
type Begun = { readonly registration: WorkerRegistration; readonly head: RegisterWorkerPRequest };

function addBatch(
  blocks: BlockMaster,
  before: Begun | null,
  request: RegisterWorkerPRequest,
  peer: string,
): Begun {
  const begun = before ?? {
    registration: begin(blocks, request, peer),
    head: { ...request, currentBlocks: [], currentBlocksOnTiers: new Map() },
  };
  addBlocks(begun.registration, request);
  return begun;
}

function addBlocks(registration: WorkerRegistration, request: RegisterWorkerPRequest): void {
  registration.addBlocks(
    blocksOnTiersFromWire(request.currentBlocks, request.currentBlocksOnTiers),
  );
}

function heartbeat(blocks: BlockMaster, request: BlockHeartbeatPRequest): HeartbeatReply {
  return blocks.heartbeat(workerIdFromWire(request.workerId), {
    usedBytesOnTiers: Object.fromEntries(request.usedBytesOnTiers),
    capacityBytesOnTiers: Object.fromEntries(request.options?.capacityBytesOnTiers ?? []),
    added: blocksOnTiersFromWire(request.addedBlocks, request.addedBlocksOnTiers),
    removed: request.removedBlockIds.map(blockIdFromWire),
  });
}

function commandOf(reply: HeartbeatReply) {
  switch (reply.kind) {
    case "nothing":
      return { commandType: CommandType.Nothing };
    case "register":
      return { commandType: CommandType.Register };
    case "free":
      return { commandType: CommandType.Free, data: reply.blockIds };
  }
}
