/**
 * The interfaces of the masters, in types of our own. The services translate between these types
 * and protobuf messages; code below the services never sees a protobuf message.
 * @module
 */

import type { AclAction, AclEntry } from "../../base/common/acl.ts";
import type {
  FileFacts,
  MountPointFacts,
  TtlAction,
  WorkerNetAddress,
} from "../../base/common/file_facts.ts";
import type { BlockId, InodeId, WorkerId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import type { PosixAttributes, PosixFacts } from "../../base/common/posix.ts";
import type { FaultCause } from "../../base/common/worker_faults.ts";
import type { Guard } from "./session.ts";

/**
 * The user who makes a call. The leader looks up groups and superuser status; the journal entry
 * carries them.
 */
export type Principal = {
  readonly user: string;
  readonly groups: readonly string[];
  readonly isSuperuser: boolean;
  /** Conditions of the call, which every entry that it proposes carries. */
  readonly guard?: Guard;
};

/** 128 random bits that identify one logical call of a client; all its retries have the same. */
export type OperationId = { readonly high: bigint; readonly low: bigint };

export type SeenPath = {
  readonly path: Path;
  readonly id: InodeId;
  /** Values of extended attributes; an empty one stands for none. */
  readonly xattr: Readonly<Record<string, Uint8Array>>;
};

export type Call = {
  readonly principal: Principal;
  readonly operationId: OperationId | null;
  /**
   * Symbolic links are "kept" for callers that resolve them, and "refused" to readers that are
   * confined to a directory. Left out: links to files are followed.
   */
  readonly links?: "kept" | "refused";
  /** Workers check this caller's reads, so its directory leases bring read grants. */
  readonly needsGrants?: boolean;
  /** "host:port" of the connection on which an operation came. */
  readonly peer?: string;
  /** Time since the first try of a repeated operation, if its client tells it. */
  readonly ageMs?: number;
  /**
   * Maximum age of the last comparison with the under store before it is compared again: 0 compares
   * always, a negative value never. When the store is unreachable, the cached metadata is served.
   * If left out, `alluxio.user.file.metadata.sync.interval` for the path applies.
   */
  readonly syncIntervalMs?: number;
  /** Unless an interval is set, each listing asks the store, since engines plan from lengths. */
  readonly listsCurrent?: boolean;
  /**
   * When the client disconnected, by the monotonic clock; null while it is connected. Left out for
   * calls without a connection.
   */
  readonly client?: { readonly leftMs: number | null };
  /** The same on all connections of one of Rockpool's clients. */
  readonly instanceId?: string;
  /**
   * The file that the client writes. New blocks, the completion, the removal and attributes are
   * refused when the path names another file.
   */
  readonly writtenFileId?: InodeId;
  /**
   * What the client has seen at a path. Removals, renames and changes of attributes are refused
   * with ABORTED when it is no longer so.
   */
  readonly seen?: SeenPath;
  /**
   * Until its signal fires, a journaled change waits for its under store without a limit. For
   * callers that take every error for a refusal. The signal is made only when it is read.
   */
  readonly held?: { readonly signal: AbortSignal };
  /**
   * Once it has fired, the change is not journaled. Its checks may take minutes, and by then the
   * path may have newer files.
   */
  readonly givenUp?: Pick<AbortSignal, "aborted"> | undefined;
  /** The client's user has chosen ASYNC_THROUGH; see leader/durability/write_back.ts. */
  readonly isWriteBack?: boolean;
  /** The command needs one that is not applied yet, so only the state machine checks it. */
  readonly isPipelined?: boolean;
  /**
   * Sums of the time spent in the journal and the under store; left out when they are not measured.
   */
  readonly times?: {
    queueMs: number;
    journalMs: number;
    applyMs: number;
    underStoreMs: number;
    addStoreWait?(work: Promise<unknown>): void;
  };
};

export type BlockLocation = {
  readonly workerId: WorkerId;
  readonly workerAddress: WorkerNetAddress;
  readonly tierAlias: string;
  readonly mediumType: string;
  /** Its worker is silent, or ejected for its link. */
  readonly isAvoided?: true;
};

export type BlockInfo = {
  readonly blockId: BlockId;
  readonly lengthBytes: number;
  readonly locations: readonly BlockLocation[];
  /** A worker that had the block has stopped in order a moment ago. */
  readonly isRestarting?: boolean;
  /**
   * Hosts of the under store that hold the data, if the store reports them; for blocks that no
   * worker holds. Found after all else (block_places.ts).
   */
  ufsHosts?: readonly string[];
};

export type FileInfo = FileFacts & {
  readonly id: InodeId;
  /** Shared by all versions of a file. Undefined: `id`. */
  readonly nodeId?: InodeId | undefined;
  /** An external writer has made this version in the under store, in place of a known one. */
  readonly isExternal?: true | undefined;
  readonly path: Path;
  readonly ttlAction: TtlAction;
  readonly xattr: Readonly<Record<string, Uint8Array>>;
  /** Undefined when they follow from the other fields. */
  readonly posix?: PosixFacts | undefined;
  /** The storage media that the pin names; empty for any. */
  readonly media: readonly string[];
  /**
   * For files: every block, in order, including those that no worker holds. Empty for directories.
   */
  readonly blocks: readonly BlockInfo[];
  /** What it was made from. All but the path, the mount and the blocks depends on it alone. */
  readonly inode?: { readonly parentId: InodeId };
};

/**
 * Whether to ask the under store for paths that the namespace does not know, or directories that it
 * has not listed. "always" also compares known metadata, and fails when the store is unreachable.
 */
export type LoadMetadata = "never" | "once" | "always";

export type CreateDirectoryOptions = {
  readonly isRecursive: boolean;
  readonly allowExists: boolean;
  /** The mode with the client's umask applied; the master uses it unchanged. */
  readonly mode: number;
  /** Make it in the under store too, before the call returns (the *_THROUGH write types). */
  readonly isPersisted: boolean;
  readonly ttlMs: number;
  readonly ttlAction: TtlAction;
  readonly xattr: Readonly<Record<string, Uint8Array>>;
};

export type CreateFileOptions = {
  readonly isRecursive: boolean;
  readonly isOverwrite: boolean;
  readonly blockSizeBytes: number;
  readonly mode: number;
  readonly replicationMin: number;
  readonly replicationMax: number;
  readonly ttlMs: number;
  readonly ttlAction: TtlAction;
  readonly xattr: Readonly<Record<string, Uint8Array>>;
  /**
   * For ASYNC_THROUGH: the under store keeps the file that this one replaces until this one is
   * persisted.
   */
  readonly isAsyncPersist?: boolean;
  /** For THROUGH and CACHE_THROUGH: a worker writes the file to the under store at once. */
  readonly isThrough?: boolean;
  /** With `isThrough`: the writer leaves it to the leader to have its blocks stored. */
  readonly sendsOnlyBlocks?: boolean;
  /**
   * Journals the first block together with the file: it is "given" with the answer, or "kept" for
   * the first call of `newBlockId`. Left out: no block.
   */
  readonly firstBlock?: "given" | "kept";
  /** The client says regularly that it still writes the file. */
  readonly tellsOfWriting?: boolean;
  /** The client starts over if its lease is lost; see leader/writes/lazy_leases.ts. */
  readonly isReplayable?: boolean;
  /** See write_commands.ts. Default: "named". */
  readonly placement?: "named" | "shadow" | "staged" | "rewrite";
};

/** A new file, with its first block if that was to be given and there is one. */
export type CreatedFile = FileInfo & {
  readonly firstBlockId?: BlockId | undefined;
  /** Left out for a file without a lease. */
  readonly isNamed?: boolean | undefined;
  /** The lease is not journaled yet (writes/lazy_leases.ts). */
  readonly isLazy?: boolean;
  /** True if the leader can have its blocks stored before it is published. */
  readonly storesBlocks?: true | undefined;
  /** True if it has no name yet, and nothing else has its path. */
  readonly isPathFree?: true | undefined;
  /** Length for which quotas have room; left out when there are none. */
  readonly quotaLeftBytes?: number | undefined;
};

export type LeasedFile = {
  readonly info: FileInfo;
  readonly user: string;
  readonly stagingUfsPath: string | null;
  /** Blocks of the cache-only file that it overwrites in place. A full cache drops them. */
  readonly overwrittenBlockIds: () => readonly BlockId[];
};

export type CompleteFileOptions = {
  /**
   * Set when the client wrote the bytes to the under store itself: the file then becomes PERSISTED
   * with this length.
   */
  readonly ufsLengthBytes: number | null;
  /** For ASYNC_THROUGH: a worker persists the file, before the answer unless write-back applies. */
  readonly isAsyncPersist: boolean;
  /** With `isAsyncPersist`: the store gets the file first, even where write-back applies. */
  readonly isThrough?: boolean;
  /** The client handles an error with the reason RESEND. */
  readonly mayResend?: boolean;
  /** Delay before the file is persisted; 0 when left out, negative: never persist it. */
  readonly persistWaitMs?: number;
  readonly contentHash: string;
  /** The last block, when its length is not committed yet. Needs the call's `writtenFileId`. */
  readonly lastBlock?: { readonly blockId: BlockId; readonly lengthBytes: number };
  /** Records where the client has put the last block. Called only for a block of its own file. */
  readonly locate?: (blockId: BlockId) => void;
  /** The path that the file takes in the same step. Needs the call's `writtenFileId`. */
  readonly place?: { readonly path: Path; readonly isOverwrite: boolean };
  /** Paths that must be unchanged. */
  readonly seen?: readonly SeenPath[];
  /** Attributes that are set in the same step. */
  readonly xattr?: Readonly<Record<string, Uint8Array>>;
  readonly mode?: number;
  readonly ttlMs?: number;
  readonly attributes?: PosixAttributes;
  readonly returnsStatus?: boolean;
  /** The id of the call that created the file, if the client repeats it. */
  readonly createOperation?: OperationId;
  /** The length of the file by its client's count. Needs the call's `writtenFileId`. */
  readonly writtenBytes?: number;
  /** That of the writer's amendment, or 0. A file with another one is refused. */
  readonly revision?: number;
};

export type StatusOptions = {
  readonly loadMetadata: LoadMetadata;
  readonly accessBits: number;
  /** The caller is about to write over the file; see shown_versions.ts. */
  readonly isOverwrite?: boolean;
  /** Answers only when the file, or those with write-back below the directory, are stored. */
  readonly awaitsPersist?: boolean;
  /** With `awaitsPersist`: not where write-back applies. */
  readonly unlessWriteBack?: boolean | undefined;
  /** The session caches the result for this time, and is told when it changes. */
  readonly watch?: { readonly sessionId: bigint; readonly durationMs: number };
  /** First waits for changes of the path that its under store may have made already. */
  readonly awaitsStore?: boolean;
};

export type RemoveOptions = {
  readonly isRecursive: boolean;
  /** Remove it from Alluxio only, not from the under store. */
  readonly isAlluxioOnly: boolean;
  /**
   * Removes a directory with everything that the under store has in it. Without it, the removal is
   * refused when the store has entries that the namespace does not know.
   */
  readonly isUnchecked?: boolean;
  /**
   * Unmounts mount points at and below the path first, which leaves their under stores unchanged.
   * Without it, a path that has some is refused.
   */
  readonly unmounts?: boolean;
  /** For a writer that gives up: where it was told to stage its bytes. */
  readonly stagingUfsPath?: string;
  /** The same writer's receipt for them (common/staging.ts). */
  readonly receipt?: string;
};

export type RenameOptions = {
  readonly isOverwrite: boolean;
  /** A directory may replace an empty one. */
  readonly replacesDirectory?: boolean;
  /**
   * Persists files that are only in the cache, since some programs commit their output by a rename.
   */
  readonly persists?: boolean;
};

/** A null field leaves the attribute unchanged. */
export type SetAttributeOptions = {
  readonly isRecursive: boolean;
  readonly owner: string | null;
  readonly group: string | null;
  readonly mode: number | null;
  readonly isPinned: boolean | null;
  /** The storage media for a new pin; left out or empty for any. */
  readonly media?: readonly string[];
  readonly isPersisted: boolean | null;
  readonly replicationMin: number | null;
  readonly replicationMax: number | null;
  readonly ttlMs: number | null;
  readonly ttlAction: TtlAction | null;
  /** Left out or null: unchanged. */
  readonly xattr?: XattrChange | null;
};

export type XattrChange = {
  /**
   * TRUNCATE replaces all attributes. UNION_REPLACE and UNION_PRESERVE add these, and overwrite or
   * keep existing ones of the same name. DELETE_KEYS removes these.
   */
  readonly strategy: "TRUNCATE" | "UNION_REPLACE" | "UNION_PRESERVE" | "DELETE_KEYS";
  readonly xattr: Readonly<Record<string, Uint8Array>>;
};

export type SetAclOptions = {
  readonly isRecursive: boolean;
  readonly action: AclAction;
  readonly entries: readonly AclEntry[];
};

export type ListOptions = {
  readonly isRecursive: boolean;
  readonly loadMetadata: LoadMetadata;
  /** Whether it fails when it has left something out. Default: true. */
  readonly isStrict?: boolean;
  /** False for a listing that only loads, and whose entries no user gets. */
  readonly isShown?: boolean;
};

/** Where a page of a listing starts. */
export type ListOffset =
  | { readonly kind: "start" }
  | { readonly kind: "afterName"; readonly name: string }
  | { readonly kind: "afterId"; readonly id: InodeId }
  | { readonly kind: "skip"; readonly count: number };

export type ListPageOptions = ListOptions & {
  readonly offset: ListOffset;
  readonly batchSize: number;
  readonly prefix: string;
  /** Whether the infos say where their blocks are. Default: true. */
  readonly hasPlaces?: boolean;
  /** Whether the caller means all keys below the path, also those that a file hides. */
  readonly isPrefix?: boolean;
  /** Whether the caller does without `fileCount`, so that a page need not wait for later ones. */
  readonly withoutCount?: boolean;
  /** Whether the caller may resume after an id. Links then show their own, not their file's. */
  readonly hasEntryIds?: boolean;
};

export type ListPage = {
  readonly fileInfos: readonly FileInfo[];
  readonly isTruncated: boolean;
  /** Number of entries in the directory; -1 for recursive listings, and during its load. */
  readonly fileCount: number;
  /** Left out when the path is a file. */
  readonly directoryId?: InodeId;
};

/** See sessions.proto for the types of a directory lease. */
export type LeaseOptions = Required<Pick<StatusOptions, "watch">> & {
  readonly startAfter: string;
  readonly purpose: "lookups" | "listing" | "ahead" | "renewal";
  readonly stamp?: number | undefined;
};

type OwnField =
  "id" | "name" | "lengthBytes" | "createdMs" | "modifiedMs" | "accessedMs" | "ufsFingerprint";

export type LeasedChild =
  | { readonly info: FileInfo; readonly isCovered: boolean }
  | {
      readonly similar: Pick<FileInfo, OwnField>;
      readonly changedMs?: number | undefined;
      readonly template: number;
    };

export type DirectoryLease = {
  readonly children: readonly LeasedChild[];
  /** By the positions of the children. */
  readonly grants?: readonly (Uint8Array | undefined)[] | undefined;
  readonly durationMs: number;
  readonly absenceMs?: number;
  readonly aheadMs?: number | undefined;
  readonly nodeId?: InodeId;
  readonly rights?: string;
  readonly isListed?: boolean;
  readonly childCount?: number;
  readonly mountId?: number;
  readonly nextAfter?: string | undefined;
};

export type MountPoint = MountPointFacts & { readonly path: Path };

export type MountOptions = {
  readonly isReadOnly: boolean;
  readonly isShared: boolean;
  /**
   * Endpoint, credentials and other options of the store, such as `s3a.secretKey` and
   * `alluxio.underfs.*`.
   */
  readonly properties: ReadonlyMap<string, string>;
};

/** Address, options and credentials by which a worker reads and writes a mounted store. */
export type MountedStore = MountOptions & {
  readonly ufsUri: string;
  /** See `RootFolder.knownDisk`. */
  readonly disk: string | null;
};

/**
 * The namespace. Every call fails with UNAVAILABLE unless this master is the serving leader; reads
 * are linearizable (they pass a read barrier); changes return after commit and apply. Statuses:
 * NOT_FOUND, ALREADY_EXISTS, INVALID_ARGUMENT, FAILED_PRECONDITION (directory not empty),
 * PERMISSION_DENIED. Messages are Alluxio's, since its shell shows them.
 */
export interface FileSystemMaster {
  /**
   * @param accessBits 0, or the bits (4 read, 2 write, 1 execute) that the principal must have on
   * the path
   */
  getStatus(call: Call, path: Path, options: StatusOptions): Promise<FileInfo>;
  exists(
    call: Call,
    path: Path,
    options: { readonly loadMetadata: LoadMetadata },
  ): Promise<boolean>;
  checkAccess(call: Call, path: Path, bits: number): Promise<void>;
  /**
   * Yields batches in path order. For a file, yields the file itself; a directory is not part of
   * its own listing.
   */
  listStatus(call: Call, path: Path, options: ListOptions): AsyncIterable<readonly FileInfo[]>;
  listStatusPartial(call: Call, path: Path, options: ListPageOptions): Promise<ListPage>;
  leaseDirectory(call: Call, path: Path, options: LeaseOptions): Promise<DirectoryLease>;
  /** A walk has listed a directory that it had leased ahead. */
  reportListed(call: Call, path: Path): Promise<void>;
  createDirectory(call: Call, path: Path, options: CreateDirectoryOptions): Promise<void>;
  createFile(call: Call, path: Path, options: CreateFileOptions): Promise<CreatedFile>;
  newBlockId(call: Call, path: Path): Promise<BlockId>;
  /** @returns the file's status, if the options ask for it and the file still exists */
  completeFile(call: Call, path: Path, options: CompleteFileOptions): Promise<FileInfo | undefined>;
  /** A file under a valid write lease, as if it had its name already; null for others. */
  leasedFile(id: InodeId): Promise<LeasedFile | null>;
  remove(call: Call, path: Path, options: RemoveOptions): Promise<void>;
  rename(call: Call, path: Path, dstPath: Path, options: RenameOptions): Promise<void>;
  setAttribute(call: Call, path: Path, options: SetAttributeOptions): Promise<void>;
  /** In a recursive change, default entries apply to directories only. */
  setAcl(call: Call, path: Path, options: SetAclOptions): Promise<void>;
  /** @param waitMs delay before the file is persisted */
  scheduleAsyncPersistence(call: Call, path: Path, waitMs?: number): Promise<void>;
  /**
   * Tells workers to drop their copies of all files at and below a path. The caller must be allowed
   * to read them.
   * @throws RockpoolError FAILED_PRECONDITION when one of the files is not persisted, or is pinned
   * and `isForced` is not set; then nothing is freed
   */
  free(
    call: Call,
    path: Path,
    options: { readonly isRecursive: boolean; readonly isForced: boolean },
  ): Promise<void>;
  /** Paths at and below a path whose metadata differs from the under store. */
  checkConsistency(call: Call, path: Path): Promise<readonly Path[]>;
  /** @throws RockpoolError NOT_FOUND also when the caller may not list the file */
  getFilePath(call: Call, id: InodeId): Promise<Path>;
  mountPoints(call: Call, hasSpace?: boolean): Promise<readonly MountPoint[]>;
  /** @throws RockpoolError NOT_FOUND */
  mountedStore(mountId: bigint): Promise<MountedStore>;
  /**
   * Mounts a folder of an under store, which must exist, at a path. Only superusers may do this,
   * since the mount is read with the credentials of masters and workers.
   * @param options `isRemount`: atomically replaces the mount that is there
   * @throws RockpoolError ALREADY_EXISTS for a path that exists here or in the parent's under
   * store; NOT_FOUND when the folder does not exist; INVALID_ARGUMENT when the folder, or one above
   * or below it, is mounted already
   */
  mount(
    call: Call,
    path: Path,
    options: MountOptions & { readonly ufsUri: string; readonly isRemount: boolean },
  ): Promise<void>;
  /**
   * Removes a mount, with all metadata and cached blocks below it. The under store is not changed.
   * @throws RockpoolError FAILED_PRECONDITION while changes are still being written to the store,
   * files are only in the cache, or, unless it is unchecked, metadata is only at the masters
   */
  unmount(call: Call, path: Path, isUnchecked?: boolean): Promise<void>;
  /** Replaces all options of the mount. */
  updateMount(call: Call, path: Path, options: MountOptions): Promise<void>;
  /** The Alluxio path of a location in an under store. */
  reverseResolve(call: Call, ufsUri: string): Promise<Path>;
}

/** The block master's access to the namespace; both are part of the replicated state. */
export interface BlockNamespace {
  /**
   * False before the namespace is initialized, and during a restore: a block that it does not know
   * may then still be valid.
   */
  isReady(): boolean;
  /**
   * Journals a committed block. Idempotent.
   * @param isWithFile only checks the length: the completion of the file journals it
   * @throws RockpoolError NOT_FOUND when the file was removed; INVALID_ARGUMENT when the length
   * differs from the committed one
   */
  commitBlock(blockId: BlockId, lengthBytes: number, isWithFile?: boolean): Promise<void>;
  /** Whether a file has the block, or may have it once it is completed. */
  mayHave(blockId: BlockId): boolean;
  /** Whether a client may have the block's file open, so that it outlives the file. */
  mayBeOpen?(blockId: BlockId): boolean;
  /** The block that appends have made of this one, whose workers serve both. Default: itself. */
  currentId?(blockId: BlockId): BlockId;
  /**
   * Length of a committed block; null when no file has the block, so that copies of it are garbage.
   */
  blockLength(blockId: BlockId): number | null;
  /**
   * Calls back when it is certain that this master leads and knows every block that was committed
   * before this call; never when it leads no more.
   */
  whenCurrent(then: () => void): void;
  /** Container ids below this one came with a backup; 0 when the cluster began without one. */
  restoredBelow(): bigint;
  /** Called on the serving leader with the newest block that workers have reported. */
  noteNewest(blockId: BlockId): void;
}

export type TierUsage = {
  readonly alias: string;
  readonly capacityBytes: number;
  readonly usedBytes: number;
};

export type WorkerInfo = {
  readonly id: WorkerId;
  /** The id by which it owns blocks (common/placement.ts). */
  readonly placementId?: bigint;
  readonly address: WorkerNetAddress;
  /** The worker answers. Decommissioned workers may be live too. */
  readonly isLive: boolean;
  /** It has missed heartbeats, so clients are sent elsewhere. Its replicas still count. */
  readonly isSilent?: true;
  /** It owns no blocks, and gets none while others can take them. Its replicas still count. */
  readonly ejection?: FaultCause;
  /** The worker serves the blocks that it has, but gets no new ones. */
  readonly isDecommissioned: boolean;
  readonly lastContactMs: number;
  /** The same on the monotonic clock. */
  readonly heardAtMs?: number;
  readonly startedMs: number;
  readonly tiers: readonly TierUsage[];
  readonly buildVersion: string;
  readonly buildRevision: string;
  readonly vcpuCount: number;
  readonly blockCount: number;
};

/**
 * Locations of blocks, kept in memory by every master from the workers' reports; never in the
 * journal.
 */
export interface BlockLocations {
  /** All live workers that hold a block. */
  locationsOf(blockId: BlockId): readonly BlockLocation[];
  /** The namespace removed these blocks: tells the workers that hold them to delete them. */
  blocksRemoved(blockIds: readonly BlockId[]): void;
}

export type HeartbeatReply =
  | { readonly kind: "nothing" }
  /** The master does not know the worker, which must register again. */
  | { readonly kind: "register" }
  | { readonly kind: "free"; readonly blockIds: readonly BlockId[] };

export type BlocksOnTier = {
  readonly tierAlias: string;
  readonly mediumType: string;
  readonly blockIds: readonly BlockId[];
};

export interface BlockMaster extends BlockLocations {
  /** Derived from the address, so that it survives restarts and changes of leaders. */
  workerIdOf(address: WorkerNetAddress): WorkerId;
  /** Begins a registration. `finish()` replaces what was known of the worker's blocks. */
  beginRegistration(
    workerId: WorkerId,
    worker: {
      readonly tiers: readonly TierUsage[];
      readonly buildVersion: string;
      readonly buildRevision: string;
      readonly vcpuCount: number;
      /** Default: one second. */
      readonly heartbeatIntervalMs?: number | undefined;
      readonly placementId?: bigint | undefined;
      /** The IP address from which it registers, if it relays for Alluxio's clients. */
      readonly relayIp?: string;
    },
  ): WorkerRegistration;
  heartbeat(
    workerId: WorkerId,
    report: {
      readonly usedBytesOnTiers: Readonly<Record<string, number>>;
      readonly capacityBytesOnTiers: Readonly<Record<string, number>>;
      readonly added: readonly BlocksOnTier[];
      readonly removed: readonly BlockId[];
    },
  ): HeartbeatReply;
  /** Sets whether a worker is decommissioned, from its reports; ignored for an unknown worker. */
  setStanding(workerId: WorkerId, isDecommissioned: boolean): void;
  /**
   * A worker shuts down: removes it and the locations of its blocks. Ignored for an unknown worker.
   */
  leave(workerId: WorkerId): void;
  /**
   * A worker stored a block: journals it, then adds its location. Returns after the journal commit.
   */
  commitBlock(
    workerId: WorkerId,
    block: {
      readonly blockId: BlockId;
      readonly lengthBytes: number;
      readonly tierAlias: string;
      readonly mediumType: string;
      readonly usedBytesOnTier: number;
      /** The length is only checked: the completion of the file journals it. Default: false. */
      readonly isWithFile?: boolean;
    },
  ): Promise<void>;
  commitBlockInUfs(blockId: BlockId, lengthBytes: number): Promise<void>;
  /**
   * A client says that a worker has a copy of a block. The worker's next heartbeat says so, too.
   */
  noteCopy(workerId: WorkerId, blockId: BlockId): void;
  /**
   * Lengths of blocks that a worker found in directories of Alluxio's. Null for a block that did
   * not come with a backup: the id may then stand for other bytes.
   * @throws RockpoolError UNAVAILABLE while the namespace is being restored
   */
  checkFoundBlocks(blockIds: readonly BlockId[]): {
    readonly hasBackup: boolean;
    readonly lengths: readonly (number | null)[];
  };
  getBlockInfo(blockId: BlockId): Promise<BlockInfo>;
  /** The workers on a host that relay for Alluxio's clients; none if one of them is impaired. */
  relaysAt(ip: string): readonly WorkerId[];
  /** Live workers first, then lost ones. */
  workers(): readonly WorkerInfo[];
}

export interface WorkerRegistration {
  addBlocks(blocks: readonly BlocksOnTier[]): void;
  finish(): void;
}
