/**
 * The masters' status of a file or directory, in this library's types.
 * @module
 */

import type {
  FileFacts,
  TtlAction as MasterTtlAction,
  MountPointFacts,
  WorkerNetAddress,
} from "../base/common/file_facts.ts";
import type { PosixFacts } from "../base/common/posix.ts";
import type { FaultCause } from "../base/common/worker_faults.ts";

export type TtlAction = MasterTtlAction;

export type BlockLocation = {
  readonly workerId: bigint;
  readonly address: WorkerNetAddress;
  readonly tierAlias: string;
  readonly mediumType: string;
};

export type FileBlock = {
  readonly id: bigint;
  /** Offset of the block in the file. */
  readonly offsetBytes: number;
  readonly lengthBytes: number;
  /** Workers that hold the block now. Empty when only the under store has it, or nobody. */
  readonly locations: readonly BlockLocation[];
};

export type FileStatus = FileFacts &
  PosixFacts & {
    readonly id: bigint;
    readonly path: string;
    /** Unlike `id`, it stays when the file is rewritten or synced. */
    readonly nodeId: bigint;
    /** An external writer has made this version in the under store, in place of a known one. */
    readonly isExternal: boolean;
    readonly isPersisted: boolean;
    readonly isCacheable: boolean;
    readonly ttlAction: TtlAction;
    readonly pinnedMedia: readonly string[];
    readonly xattr: ReadonlyMap<string, Uint8Array>;
    readonly blocks: readonly FileBlock[];
    /** A lease covers this file of a dataset. Workers then fetch it without asking the leader. */
    readonly isLeased?: boolean;
    /** Comes with such a lease, and proves the user's permission to workers. */
    readonly grant?: Uint8Array | undefined;
  };

/** Where writes store a file's bytes. */
export type WriteType = "MUST_CACHE" | "CACHE_THROUGH" | "THROUGH" | "ASYNC_THROUGH";
/**
 * "DEFAULT" where no type is set: a write is cached, and succeeds once the under store has it. In a
 * job's staging directory, it is stored when it leaves that.
 */
export type EffectiveWriteType = WriteType | "DEFAULT";
/** Whether reading leaves a copy on a worker, and in which tier. */
export type ReadType = "NO_CACHE" | "CACHE" | "CACHE_PROMOTE";

export const WRITE_TYPES: readonly WriteType[] = [
  "MUST_CACHE",
  "CACHE_THROUGH",
  "THROUGH",
  "ASYNC_THROUGH",
];
export const READ_TYPES: readonly ReadType[] = ["CACHE_PROMOTE", "CACHE", "NO_CACHE"];

/** Whether the write type keeps bytes on workers. */
export function storesOnWorkers(writeType: EffectiveWriteType): boolean {
  return writeType !== "THROUGH";
}

/** True for the write-through types, which also store directories and staging files at once. */
export function storesInUfs(writeType: EffectiveWriteType): boolean {
  return writeType === "CACHE_THROUGH" || writeType === "THROUGH";
}

/** A persist delay has no meaning but write-back. */
export function withDelay(type: EffectiveWriteType, persistWaitMs: number): EffectiveWriteType {
  return type === "DEFAULT" && persistWaitMs !== 0 ? "ASYNC_THROUGH" : type;
}

/** How an under store is mounted. */
export type MountOptions = {
  readonly isReadOnly?: boolean;
  /** True: everybody has the same access to the store's files as their owner. */
  readonly isShared?: boolean;
  /** The store's endpoint, credentials and other options. */
  readonly properties?: ReadonlyMap<string, string>;
};

export type MountPoint = MountPointFacts & { readonly path: string };

export type WorkerStatus = {
  readonly id: bigint;
  readonly address: WorkerNetAddress;
  readonly isLive: boolean;
  /** LIVE, LOST, …, as the master names it. */
  readonly state: string;
  readonly lastContactSeconds: number;
  readonly startedMs: number;
  /** The id by which it owns blocks. It stays with its disks, while `id` follows its address. */
  readonly placementId?: bigint;
  /** Set while it is ejected as degraded. */
  readonly ejection?: FaultCause;
  readonly capacityBytes: number;
  readonly usedBytes: number;
  readonly capacityBytesOnTiers: ReadonlyMap<string, number>;
  readonly usedBytesOnTiers: ReadonlyMap<string, number>;
  readonly version: string;
  readonly revision: string;
  readonly vcpuCount: number;
};

export type ClusterInfo = {
  readonly leaderAddress: string;
  readonly masterAddresses: readonly string[];
  readonly webPort: number;
  readonly rpcPort: number;
  readonly startedMs: number;
  readonly upTimeMs: number;
  /** The version of Alluxio whose protocol it speaks. */
  readonly version: string;
  readonly rockpoolVersion: string;
  readonly isInSafeMode: boolean;
  readonly clusterId: string;
  readonly zookeeperAddresses: readonly string[];
  readonly isRaftJournal: boolean;
  readonly raftAddresses: readonly string[];
  readonly masters: readonly {
    readonly address: string;
    readonly state: string;
    readonly version: string;
  }[];
};

/** Whether to look in the under store for files that the namespace does not know. */
export type LoadMetadata = "NEVER" | "ONCE" | "ALWAYS";

/** Extended attributes: names and values, up to 64 KiB together. */
export type Xattr = ReadonlyMap<string, Uint8Array>;
