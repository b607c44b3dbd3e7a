/**
 * Facts about files, mounts and workers that masters encode and clients decode, so they are
 * declared once. Each side adds its own fields. Pure.
 * @module
 */
import type { AclEntry, DefaultAcl } from "./acl.ts";

export type PersistenceState = "NOT_PERSISTED" | "TO_BE_PERSISTED" | "PERSISTED" | "LOST";

/**
 * Action on a file whose TTL has expired. DELETE_ALLUXIO deletes it in the cluster but not in
 * the under store.
 */
export type TtlAction = "FREE" | "DELETE" | "DELETE_ALLUXIO";

export type WorkerNetAddress = {
  readonly host: string;
  readonly containerHost: string;
  readonly rpcPort: number;
  readonly dataPort: number;
  readonly webPort: number;
  readonly domainSocketPath: string;
  readonly tiers: readonly { readonly name: string; readonly value: string }[];
};

/** Facts about a file or directory. */
export type FileFacts = {
  readonly name: string;
  readonly ufsPath: string;
  readonly isDirectory: boolean;
  /** False while a file is being written and its length is unknown. True for directories. */
  readonly isCompleted: boolean;
  readonly isPinned: boolean;
  readonly isMountPoint: boolean;
  readonly mountId: bigint;
  /** For a directory: the number of its children. */
  readonly lengthBytes: number;
  /** Greater than 0 for files, because clients divide by it. 0 for directories. */
  readonly blockSizeBytes: number;
  readonly createdMs: number;
  readonly modifiedMs: number;
  readonly accessedMs: number;
  readonly owner: string;
  readonly group: string;
  /** POSIX mode bits. */
  readonly mode: number;
  /** Entries beyond the mode: named users and groups, and the mask. Mostly empty. */
  readonly acl: readonly AclEntry[];
  /** The ACL that new children inherit; null for none, and for files. */
  readonly defaultAcl: DefaultAcl | null;
  /** -1: never. */
  readonly ttlMs: number;
  readonly persistence: PersistenceState;
  /** Grows with each append or patch. The same id and revision mean the same bytes. */
  readonly revision: number;
  /** The revision that the under store has; null for none. */
  readonly storedRevision: number | null;
  readonly replicationMin: number;
  /** -1: no limit. */
  readonly replicationMax: number;
  readonly ufsFingerprint: string;
  /** Share of the bytes that workers hold, 0 to 100. */
  readonly inAlluxioPercentage: number;
  readonly inMemoryPercentage: number;
};

/** Facts about a mount point. */
export type MountPointFacts = {
  readonly mountId: bigint;
  readonly ufsUri: string;
  readonly ufsType: string;
  /** -1 when the store does not report it. */
  readonly ufsCapacityBytes: number;
  readonly ufsUsedBytes: number;
  /**
   * Room for new files, less than the unused room if the store keeps a reserve; -1 when the store
   * does not report it.
   */
  readonly ufsFreeBytes: number;
  readonly isReadOnly: boolean;
  /** True: everybody has the same access to the store's files as their owner. */
  readonly isShared: boolean;
  /** Options of the store, with masked credentials. */
  readonly properties: ReadonlyMap<string, string>;
};
