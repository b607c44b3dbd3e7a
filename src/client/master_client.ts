/**
 * Typed methods for the masters' RPCs: plain options in, this library's types out.
 *
 * Each change of the namespace carries a random operation id that stays the same over all retries.
 * So a call whose answer was lost gets the old answer again, and is not applied twice.
 * @module
 */

import { randomInt } from "node:crypto";
import type { AclAction, AclEntry } from "../base/common/acl.ts";
import { RockpoolError } from "../base/common/errors.ts";
import { orNull } from "../base/common/or_null.ts";
import { REVISION_ATTRIBUTE, revisionAttributeOf } from "../base/common/revisions.ts";
import { parseStagingPath } from "../base/common/staging.ts";
import type { NodeConfiguration } from "../base/conf/consistency.ts";
import { BlockMasterClientService } from "../network/proto/gen/block_master.ts";
import { TtlAction as WireTtlAction } from "../network/proto/gen/common.ts";
import {
  type FileInfo,
  FileSystemMasterClientService,
  type FileSystemMasterCommonPOptionsInit,
  LoadMetadataPType,
  type MountPOptionsInit,
  SetAclAction,
  type SetAttributePOptionsInit,
  WritePType,
} from "../network/proto/gen/file_system_master.ts";
import { XAttrUpdateStrategy } from "../network/proto/gen/journal_file.ts";
import {
  MetaMasterClientService,
  MetaMasterConfigurationService,
} from "../network/proto/gen/meta_master.ts";
import { ConfigurationAdmin, WorkerOutliers } from "../network/proto/gen/rockpool_internal.ts";
import type { MethodShape } from "../network/rpc/service.ts";
import { aclEntryToWire } from "../network/rpc/wire_acl.ts";
import { bitsToWire, modeToWire } from "../network/rpc/wire_mode.ts";
import {
  blockLocationsOf,
  clusterInfoOf,
  fileStatusOf,
  mountPointOf,
  workerStatusOf,
} from "./decode.ts";
import {
  type ClusterInfo,
  type EffectiveWriteType,
  type FileBlock,
  type FileStatus,
  type LoadMetadata,
  type MountOptions,
  type MountPoint,
  storesOnWorkers,
  type TtlAction,
  type WorkerStatus,
  type Xattr,
} from "./file_status.ts";
import { listPages, listStatus, type Synced } from "./listings.ts";
import type {
  AttributeTarget,
  CompleteFileOptions,
  CreateDirectoryOptions,
  CreatedFile,
  CreateFileOptions,
  LostStorage,
  MasterDefaults,
  SeenPath,
  WrittenFile,
} from "./master_options.ts";
import type {
  ListOptions,
  ListPagesOptions,
  RemoveOptions,
  RenameOptions,
  StatusOptions,
} from "./options.ts";
import type { MasterPort, Signal } from "./ports.ts";
import { type Guard, guardedPort } from "./session/guard.ts";

/** Attributes that are left out do not change. */
export type Attributes = {
  readonly owner?: string;
  readonly group?: string;
  readonly mode?: number;
  readonly isPinned?: boolean;
  /** The storage media that a new pin keeps the file on; left out or empty for any. */
  readonly pinnedMedia?: readonly string[];
  readonly ttlMs?: number;
  readonly ttlAction?: TtlAction;
  readonly replicationMin?: number;
  readonly replicationMax?: number;
  /** Extended attributes to set. Others stay as they are. */
  readonly xattr?: Xattr;
  /** Names of extended attributes to remove; not together with `xattr`. */
  readonly removedXattr?: readonly string[];
};

export type AclChange = {
  readonly action: AclAction;
  /** Left out with REMOVE_ALL and REMOVE_DEFAULT. */
  readonly entries?: readonly AclEntry[];
  readonly isRecursive?: boolean;
};

/** Without an action, the masters would keep the former one, which may delete. */
function ttlActionToWire(action: TtlAction): WireTtlAction {
  return WireTtlAction[action] ?? WireTtlAction.FREE;
}

function xattrChangeOf({ xattr, removedXattr = [] }: Attributes) {
  if (removedXattr.length === 0)
    return xattr === undefined
      ? {}
      : { xattr, xattrUpdateStrategy: XAttrUpdateStrategy.UNION_REPLACE };
  const names = new Map(removedXattr.map((name) => [name, new Uint8Array(0)]));
  return { xattr: names, xattrUpdateStrategy: XAttrUpdateStrategy.DELETE_KEYS };
}

const FILES = FileSystemMasterClientService.methods;
const BLOCKS = BlockMasterClientService.methods;

/** Options that every change carries. They are made once per call and reused by its retries. */
function commonOptions(
  ttlMs = -1,
  ttlAction: TtlAction = "FREE",
  syncIntervalMs?: number,
): FileSystemMasterCommonPOptionsInit {
  const operationId = newOperationId();
  return { syncIntervalMs, ttl: ttlMs, ttlAction: ttlActionToWire(ttlAction), operationId };
}

/**
 * The low 32 bits of the time, and 96 random bits. Masters sort results by id, so those of one
 * batch share a few pages of the metastore instead of rewriting one each.
 */
function newOperationId() {
  // Unlike randomBytes, it draws from a cache.
  const draw = () => randomInt(0, 2 ** 32);
  const join = (high: number, low: number) => (BigInt(high | 0) << 32n) + BigInt(low);
  return {
    mostSignificantBits: join(Date.now(), draw()),
    leastSignificantBits: join(draw(), draw()),
  };
}

/** The condition of a change, with the masters' names. */
function seenOf(seen: SeenPath | undefined) {
  if (seen === undefined) return {};
  const xattr = new Map(seen.xattr);
  if (seen.revision !== undefined)
    xattr.set(REVISION_ATTRIBUTE, revisionAttributeOf(seen.revision));
  return { seen: { path: seen.path, fileId: seen.id, xattr } };
}

function operationOf(hex: string | undefined) {
  if (hex === undefined) return {};
  if (!/^[0-9a-f]{32}$/i.test(hex))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Bad option operationId: "${hex}"`,
      "Give 32 hexadecimal digits",
    );
  const id = Buffer.from(hex, "hex");
  return {
    operationId: {
      mostSignificantBits: id.readBigInt64BE(0),
      leastSignificantBits: id.readBigInt64BE(8),
    },
  };
}

function mountOptionsOf(options: MountOptions): MountPOptionsInit {
  const { isReadOnly: readOnly = false, isShared: shared = false, properties } = options;
  return { readOnly, shared, properties: properties ?? new Map(), commonOptions: commonOptions() };
}

function present(fileInfo: FileInfo | undefined, path: string): FileInfo {
  if (fileInfo === undefined)
    throw new RockpoolError("INTERNAL", `The master's answer for ${path} has no file info`);
  return fileInfo;
}

/** The masters take ASYNC_THROUGH for the default, unless the call says that it is write-back. */
export function writeTypeToWire(type: EffectiveWriteType): WritePType {
  return WritePType[type === "DEFAULT" ? "ASYNC_THROUGH" : type];
}

export type MasterClientSettings = {
  /** Maximum age of the masters' metadata of under stores; left out: the masters' default. */
  readonly syncIntervalMs?: number | undefined;
  /** As in `ConnectOptions`. */
  readonly comparesWithStore?: boolean | undefined;
  /** The client's own write type is ASYNC_THROUGH. */
  readonly isWriteBack?: boolean;
};

export class MasterClient {
  readonly #port: MasterPort;
  readonly #settings: MasterClientSettings;

  constructor(port: MasterPort, settings: MasterClientSettings = {}) {
    this.#port = port;
    this.#settings = settings;
  }

  get #syncIntervalMs(): number | undefined {
    return this.#settings.syncIntervalMs;
  }

  /** @param isWriteBack chosen for this call alone */
  #commonOptions(
    ttlMs?: number,
    ttlAction?: TtlAction,
    isWriteBack?: boolean,
  ): FileSystemMasterCommonPOptionsInit {
    const options = commonOptions(ttlMs, ttlAction, this.#syncIntervalMs);
    return isWriteBack || this.#settings.isWriteBack ? { isWriteBack: true, ...options } : options;
  }

  /** Calls a method whose only options are the common ones, with a new operation id. */
  operation<Q, S, QInit, SInit>(
    method: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    signal: Signal,
    how: {
      readonly ttlMs?: number;
      readonly ttlAction?: TtlAction;
      readonly settleMs?: number;
      readonly isWriteBack?: boolean;
    } = {},
  ): Promise<S> {
    const options = {
      commonOptions: this.#commonOptions(how.ttlMs, how.ttlAction, how.isWriteBack),
    };
    return this.#port.unary(method, { options, ...request }, signal, how.settleMs);
  }

  guarded(guard: () => Guard | null): MasterClient {
    return new MasterClient(guardedPort(this.#port, guard), this.#settings);
  }

  leaderAddress(): string | null {
    return this.#port.leaderAddress();
  }

  async getStatus(
    path: string,
    options: StatusOptions & { readonly loadMetadata: LoadMetadata },
    signal: Signal,
  ): Promise<FileStatus> {
    const { fileInfo } = await this.#port.unary(
      FILES.GetStatus,
      {
        path,
        options: {
          loadMetadataType: LoadMetadataPType[options.loadMetadata],
          commonOptions: {
            // By it, a retry is refused like its first attempt.
            operationId: options.isOverwrite ? this.#commonOptions().operationId : undefined,
            syncIntervalMs: options.syncIntervalMs ?? this.#syncIntervalMs,
            isWriteBack:
              (options.awaitsPersist && (options.isWriteBack || this.#settings.isWriteBack)) ||
              undefined,
          },
          accessMode: options.accessBits === undefined ? undefined : bitsToWire(options.accessBits),
          awaitsPersist: options.awaitsPersist,
          unlessWriteBack: options.unlessWriteBack,
          isOverwrite: options.isOverwrite,
          watch: options.watch,
        },
      },
      signal,
    );
    return fileStatusOf(present(fileInfo, path));
  }

  async exists(path: string, signal: Signal): Promise<boolean> {
    const options = {
      loadMetadataType: LoadMetadataPType.ONCE,
      commonOptions: { syncIntervalMs: this.#syncIntervalMs },
    };
    const answer = await this.#port.unary(FILES.Exists, { path, options }, signal);
    return answer.exists ?? false;
  }

  /** The children in the masters' order; for a file, the file itself. */
  listStatus(path: string, wanted: ListOptions, signal: Signal): AsyncGenerator<FileStatus> {
    return listStatus(this.#port, path, this.#synced(wanted), signal);
  }

  /** The children of a directory after a name, in pages that are fetched as they are read. */
  listPages(
    path: string,
    wanted: ListPagesOptions,
    signal: Signal,
  ): AsyncGenerator<readonly FileStatus[]> {
    return listPages(this.#port, path, this.#synced(wanted), signal);
  }

  #synced<T>(wanted: T & Synced): T & Synced {
    return { ...wanted, syncIntervalMs: wanted.syncIntervalMs ?? this.#syncIntervalMs };
  }

  async createDirectory(path: string, options: CreateDirectoryOptions, signal: Signal) {
    await this.#port.unary(
      FILES.CreateDirectory,
      {
        path,
        options: {
          recursive: options.isRecursive,
          allowExists: options.allowExists,
          mode: modeToWire(options.mode),
          writeType: options.isPersisted ? WritePType.CACHE_THROUGH : WritePType.MUST_CACHE,
          commonOptions: this.#commonOptions(options.ttlMs, options.ttlAction),
          xattr: options.xattr ?? new Map(),
        },
      },
      signal,
    );
  }

  /**
   * If it is cancelled after a master got the request, it still waits for the result.
   * @throws RockpoolError UNKNOWN when there is no result after `settleMs`
   */
  async createFile(
    path: string,
    options: CreateFileOptions,
    signal: Signal,
    settleMs: number,
  ): Promise<CreatedFile> {
    const isWriteBack = options.writeType === "ASYNC_THROUGH";
    const { fileInfo, blockId, quotaLeftBytes, isNamed, isLazy, isPathFree, storesBlocks } =
      await this.#port.unary(
        FILES.CreateFile,
        {
          path,
          options: {
            blockSizeBytes: options.blockSizeBytes,
            recursive: options.isRecursive,
            overwrite: options.isOverwrite && !options.isStaged,
            keepsOld: true,
            isStaged: options.isStaged,
            isRewrite: options.isRewrite,
            isReplayable: options.isReplayable,
            mode: modeToWire(options.mode),
            writeType: writeTypeToWire(options.writeType),
            sendsOnlyBlocks: options.sendsOnlyBlocks || undefined,
            replicationMin: options.replicationMin,
            replicationMax: options.replicationMax,
            commonOptions: this.#commonOptions(options.ttlMs, options.ttlAction, isWriteBack),
            xattr: options.xattr ?? new Map(),
            takesBlock: storesOnWorkers(options.writeType),
          },
        },
        signal,
        settleMs,
      );
    return {
      status: fileStatusOf(present(fileInfo, path)),
      isNamed: isNamed !== false,
      ...(isLazy === true && { isLazy }),
      ...(isPathFree === true && { isPathFree }),
      ...(storesBlocks === true && { storesBlocks }),
      firstBlockId: blockId ?? null,
      quotaLeftBytes: quotaLeftBytes ?? Infinity,
    };
  }

  /** @param file incomplete, and written by this client */
  async newBlockId({ path, id: writtenFileId }: WrittenFile, signal: Signal): Promise<bigint> {
    const { id } = await this.#port.unary(
      FILES.GetNewBlockIdForFile,
      { path, options: { commonOptions: { ...this.#commonOptions(), writtenFileId } } },
      signal,
    );
    if (id === undefined)
      throw new RockpoolError("INTERNAL", `The master gave no block id for ${path}`);
    return id;
  }

  /** @param file written by this client */
  async completeFile(
    { path, id: writtenFileId }: WrittenFile,
    options: CompleteFileOptions,
    signal: Signal,
  ): Promise<FileStatus | null> {
    const { persistWaitMs: persistenceWaitTime, publication = {} } = options;
    const { ifUnchanged = [], operationId, guard } = publication;
    for (const seen of ifUnchanged) await this.#compare(seen, signal);
    const { fileInfo } = await this.#port.unary(
      FILES.CompleteFile,
      {
        path,
        options: {
          ufsLength: options.ufsLengthBytes ?? undefined,
          asyncPersistOptions: options.isAsyncPersist ? { persistenceWaitTime } : undefined,
          contentHash: options.contentHash ?? "",
          lastBlockId: options.lastBlock?.id,
          lastBlockLength: options.lastBlock?.lengthBytes,
          lastBlockWorkerId: options.lastBlockWorkerId ?? undefined,
          writtenLength: options.writtenBytes,
          revision: options.revision,
          newPath: publication.path,
          isOverwrite: publication.isOverwrite,
          seen: ifUnchanged.flatMap((one) => seenOf(one).seen ?? []),
          xattr: publication.xattr ?? new Map(),
          mode: publication.mode,
          ttl: publication.ttlMs,
          attributes: publication.attributes,
          returnsStatus: publication.returnsStatus,
          isThrough: options.isThrough || undefined,
          mayResend: options.mayResend || undefined,
          commonOptions: {
            writtenFileId,
            ...this.#commonOptions(undefined, undefined, publication.isWriteBack),
            ...operationOf(operationId),
            waitsForStore: publication.waitsForStore,
            ...(guard && { guard }),
          },
        },
      },
      signal,
    );
    return fileInfo === undefined ? null : fileStatusOf(fileInfo);
  }

  /** Tells the masters that this client still writes a file. */
  async renewLease({ path, id: writtenFileId }: WrittenFile): Promise<void> {
    const commonOptions = { ...this.#commonOptions(), writtenFileId };
    await this.#port.unary(
      FILES.GetStatus,
      { path, options: { commonOptions, loadMetadataType: LoadMetadataPType.NEVER } },
      null,
    );
  }

  /** Has the masters compare the path of a condition with its under store, which must answer. */
  async #compare(seen: SeenPath | undefined, signal: Signal): Promise<void> {
    if (seen === undefined || this.#settings.comparesWithStore === false) return;
    // The change reports a missing path.
    await orNull(this.getStatus(seen.path, { loadMetadata: "ALWAYS" }, signal));
  }

  async remove(path: string, options: RemoveOptions, signal: Signal): Promise<void> {
    await this.#compare(options.ifUnchanged, signal);
    await this.#port.unary(
      FILES.Remove,
      {
        path,
        options: {
          recursive: options.isRecursive ?? false,
          alluxioOnly: options.isAlluxioOnly ?? false,
          unchecked: options.isUnchecked ?? false,
          deleteMountPoint: options.unmounts ?? false,
          commonOptions: {
            ...this.#commonOptions(),
            ...seenOf(options.ifUnchanged),
            waitsForStore: options.waitsForStore,
          },
        },
      },
      signal,
    );
  }

  /** @throws RockpoolError NOT_FOUND for another file; ALREADY_EXISTS when it is complete */
  async removeIncomplete(
    { path, id: writtenFileId, ufsPath = "", receipt }: WrittenFile,
    signal: Signal,
  ): Promise<void> {
    const commonOptions = { ...this.#commonOptions(), writtenFileId };
    const stagingPath = parseStagingPath(ufsPath) === null ? undefined : ufsPath;
    const options = {
      recursive: false,
      alluxioOnly: true,
      unchecked: true,
      stagingPath,
      receipt,
      commonOptions,
    };
    await this.#port.unary(FILES.Remove, { path, options }, signal);
  }

  async rename(
    from: string,
    to: string,
    { isOverwrite, persists, ifUnchanged, replacesEmptyDirectory, waitsForStore }: RenameOptions,
    signal: Signal,
  ): Promise<void> {
    await this.#compare(ifUnchanged, signal);
    await this.#port.unary(
      FILES.Rename,
      {
        path: from,
        dstPath: to,
        options: {
          // With an age, the masters tell when the under store is away, instead of waiting for it.
          commonOptions: {
            ...this.#commonOptions(),
            ...seenOf(ifUnchanged),
            ageMs: 0,
            waitsForStore,
          },
          persist: persists,
          replacesEmptyDirectory,
          s3SyntaxOptions: isOverwrite ? { overwrite: true } : undefined,
        },
      },
      signal,
    );
  }

  async setAttribute(
    path: string,
    attributes: Attributes,
    { isRecursive = false, fileId, ifUnchanged }: AttributeTarget,
    signal: Signal,
  ): Promise<void> {
    const { ttlMs, ttlAction } = attributes;
    const options: SetAttributePOptionsInit = {
      recursive: isRecursive,
      owner: attributes.owner,
      group: attributes.group,
      mode: attributes.mode === undefined ? undefined : modeToWire(attributes.mode),
      pinned: attributes.isPinned,
      pinnedMedia: attributes.pinnedMedia ?? [],
      replicationMin: attributes.replicationMin,
      replicationMax: attributes.replicationMax,
      ...xattrChangeOf(attributes),
      commonOptions: {
        ttl: ttlMs,
        ttlAction: ttlAction && ttlActionToWire(ttlAction),
        writtenFileId: fileId,
        ...seenOf(ifUnchanged),
      },
    };
    await this.#compare(ifUnchanged, signal);
    await this.#port.unary(FILES.SetAttribute, { path, options }, signal);
  }

  async setAcl(path: string, change: AclChange, signal: Signal): Promise<void> {
    const { action, entries = [], isRecursive = false } = change;
    await this.#port.unary(
      FILES.SetAcl,
      {
        path,
        action: SetAclAction[action],
        entries: entries.map(aclEntryToWire),
        options: { recursive: isRecursive },
      },
      signal,
    );
  }

  async scheduleAsyncPersistence(path: string, signal: Signal): Promise<void> {
    await this.#port.unary(FILES.ScheduleAsyncPersistence, { path, options: {} }, signal);
  }

  async free(path: string, isForced: boolean, signal: Signal): Promise<void> {
    const options = { recursive: true, forced: isForced };
    await this.#port.unary(FILES.Free, { path, options }, signal);
  }

  async checkConsistency(path: string, signal: Signal): Promise<readonly string[]> {
    const answer = await this.#port.unary(FILES.CheckConsistency, { path, options: {} }, signal);
    return answer.inconsistentPaths;
  }

  async mount(
    alluxioPath: string,
    ufsPath: string,
    options: MountOptions & { readonly isRemount: boolean },
    signal: Signal,
  ): Promise<void> {
    const wire = { ...mountOptionsOf(options), remount: options.isRemount };
    await this.#port.unary(FILES.Mount, { alluxioPath, ufsPath, options: wire }, signal);
  }

  async unmount(alluxioPath: string, unchecked: boolean, signal: Signal): Promise<void> {
    const options = { commonOptions: this.#commonOptions(), unchecked };
    await this.#port.unary(FILES.Unmount, { alluxioPath, options }, signal);
  }

  async updateMount(alluxioPath: string, options: MountOptions, signal: Signal): Promise<void> {
    const wire = mountOptionsOf(options);
    await this.#port.unary(FILES.UpdateMount, { alluxioPath, options: wire }, signal);
  }

  async mountPoints(signal: Signal, checkUfs: boolean): Promise<readonly MountPoint[]> {
    const { mountPoints } = await this.#port.unary(FILES.GetMountTable, { checkUfs }, signal);
    return [...mountPoints].map(([path, wire]) => mountPointOf(path, wire));
  }

  async pathOf(fileId: bigint, signal: Signal): Promise<string> {
    const { path } = await this.#port.unary(FILES.GetFilePath, { fileId }, signal);
    return path ?? "";
  }

  async workers(signal: Signal): Promise<readonly WorkerStatus[]> {
    const { workerInfos } = await this.#port.unary(
      BLOCKS.GetWorkerInfoList,
      { includesEjected: true },
      signal,
    );
    return workerInfos.map(workerStatusOf);
  }

  /** @returns the digest of the ejections */
  async reportWaits(workerIds: readonly bigint[]): Promise<string | undefined> {
    const { ReportWaits } = WorkerOutliers.methods;
    return (await this.#port.unary(ReportWaits, { workerIds }, null)).ejectionDigest;
  }

  /** Live and lost workers. */
  async workerReport(signal: Signal): Promise<readonly WorkerStatus[]> {
    const { workerInfos } = await this.#port.unary(BLOCKS.GetWorkerReport, {}, signal);
    return workerInfos.map(workerStatusOf);
  }

  /** @throws RockpoolError NOT_FOUND for a block that was not committed */
  async blockInfo(
    id: bigint,
    signal: Signal,
  ): Promise<Omit<FileBlock, "id" | "offsetBytes"> & { readonly isRestarting: boolean }> {
    const { blockInfo, isRestarting = false } = await this.#port.unary(
      BLOCKS.GetBlockInfo,
      { blockId: id },
      signal,
    );
    return {
      lengthBytes: blockInfo?.length ?? 0,
      locations: blockLocationsOf(blockInfo),
      isRestarting,
    };
  }

  async clusterInfo(signal: Signal): Promise<ClusterInfo> {
    const { masterInfo } = await this.#port.unary(
      MetaMasterClientService.methods.GetMasterInfo,
      {},
      signal,
    );
    if (masterInfo === undefined)
      throw new RockpoolError("INTERNAL", "The master's answer has no cluster info");
    return clusterInfoOf(masterInfo);
  }

  /** The masters' defaults for clients. */
  async defaults(signal: Signal): Promise<MasterDefaults> {
    const { clusterConfigs, pathConfigs } = await this.#port.unary(
      MetaMasterConfigurationService.methods.GetConfiguration,
      { rawValue: true },
      signal,
    );
    const byName = (properties: typeof clusterConfigs) =>
      new Map(
        properties.flatMap(({ name, value }) =>
          name === undefined || value === undefined ? [] : [[name, value] as const],
        ),
      );
    return {
      cluster: byName(clusterConfigs),
      byPath: new Map([...pathConfigs].map(([path, { properties }]) => [path, byName(properties)])),
    };
  }

  /** Sets these defaults below a path. */
  async setPathDefaults(path: string, properties: ReadonlyMap<string, string>, signal: Signal) {
    const { SetPathConfiguration } = MetaMasterConfigurationService.methods;
    await this.#port.unary(SetPathConfiguration, { path, properties }, signal);
  }

  /** @param keys empty: all defaults of the path */
  async removePathDefaults(path: string, keys: readonly string[], signal: Signal) {
    const { RemovePathConfiguration } = MetaMasterConfigurationService.methods;
    await this.#port.unary(RemovePathConfiguration, { path, keys }, signal);
  }

  /** The configurations that all processes have reported; the leader's comes first. */
  async nodeConfigurations(signal: Signal): Promise<readonly NodeConfiguration[]> {
    const { GetNodeConfigurations } = ConfigurationAdmin.methods;
    const { nodes } = await this.#port.unary(GetNodeConfigurations, {}, signal);
    return nodes.map(({ isMaster, address, properties }) => ({
      kind: isMaster ? "master" : "worker",
      address,
      properties: new Map(
        properties.map(({ name, value, source }) => [
          name,
          { value: value ?? null, source: source ?? "" },
        ]),
      ),
    }));
  }

  /** Failed storage directories, by worker. */
  async lostStorage(signal: Signal): Promise<readonly LostStorage[]> {
    const { GetWorkerLostStorage } = BLOCKS;
    const { workerLostStorageInfo } = await this.#port.unary(GetWorkerLostStorage, {}, signal);
    return workerLostStorageInfo.flatMap(({ address, lostStorage }) =>
      [...lostStorage].map(([tierAlias, { storage }]) => ({
        host: address?.host ?? "",
        webPort: address?.webPort ?? 0,
        tierAlias,
        paths: storage,
      })),
    );
  }

  /** The leading master's configuration: value and source by key; secrets are masked. */
  async configuration(
    signal: Signal,
  ): Promise<ReadonlyMap<string, { readonly value: string; readonly source: string }>> {
    const answer = await this.#port.unary(
      MetaMasterConfigurationService.methods.GetConfiguration,
      { ignorePathConf: true },
      signal,
    );
    return new Map(
      answer.clusterConfigs.map((one) => [
        one.name ?? "",
        { value: one.value ?? "", source: one.source ?? "" },
      ]),
    );
  }

  async close(): Promise<void> {
    await this.#port.close();
  }
}
