/**
 * Arguments of the calls by which a client makes and removes files. Options of users are in
 * options.ts.
 * @module
 */

import type { NewAttributes } from "../base/common/posix.ts";
import type { EffectiveWriteType, FileStatus, TtlAction, Xattr } from "./file_status.ts";
import type { Guard } from "./session/guard.ts";

export type CreateDirectoryOptions = {
  readonly isRecursive: boolean;
  readonly allowExists: boolean;
  readonly mode: number;
  readonly isPersisted: boolean;
  /** Left out: no TTL. */
  readonly ttlMs?: number;
  readonly ttlAction?: TtlAction;
  readonly xattr?: Xattr;
};

export type CreateFileOptions = {
  readonly isRecursive: boolean;
  readonly isOverwrite: boolean;
  readonly isStaged?: boolean;
  readonly isRewrite?: boolean;
  readonly isReplayable?: boolean;
  readonly mode: number;
  readonly blockSizeBytes: number;
  readonly writeType: EffectiveWriteType;
  readonly sendsOnlyBlocks?: boolean;
  readonly replicationMin: number;
  readonly replicationMax: number;
  readonly ttlMs: number;
  readonly ttlAction: TtlAction;
  readonly xattr?: Xattr;
};

export type CreatedFile = {
  readonly status: FileStatus;
  /** False while the file is staged or shadows another one. */
  readonly isNamed: boolean;
  /** The leader may lose the lease (write/small_files.ts). */
  readonly isLazy?: true;
  /** The leader can have the file's blocks stored before it publishes the file. */
  readonly storesBlocks?: true;
  /** See `FileOutStream.wasPathFree`. */
  readonly isPathFree?: true;
  /** Null: the client must ask for it. */
  readonly firstBlockId: bigint | null;
  /** Length for which quotas had room when the file was created. */
  readonly quotaLeftBytes: number;
};

export type WrittenBlock = { readonly id: bigint; readonly lengthBytes: number };

/** How a written file gets its name. */
export type Publication = WaitsForStore & {
  /** Conditions of the publication alone, in place of those of the client. */
  readonly guard?: Guard;
  /** Another target in the same mount, whose directory must exist. */
  readonly path?: string;
  /** False: the target must be absent. Default: as the file was created. */
  readonly isOverwrite?: boolean;
  /** Fails with ABORTED unless all these paths are as seen. */
  readonly ifUnchanged?: readonly SeenPath[];
  /** Added to the file's extended attributes. */
  readonly xattr?: Xattr;
  readonly mode?: number | undefined;
  readonly ttlMs?: number | undefined;
  readonly persistWaitMs?: number;
  /** Queues the file for its store instead of waiting, unless its bytes were streamed there. */
  readonly isWriteBack?: boolean;
  /** 32 hexadecimal digits. Of several staged files published with one id, the first counts. */
  readonly operationId?: string | undefined;
  /** Set in the same step if the masters can; the returned status tells. */
  readonly attributes?: NewAttributes | undefined;
  readonly returnsStatus?: boolean;
};

export type CompleteFileOptions = {
  /** Length of the file that the writer stored in the under store; null when it did not. */
  readonly ufsLengthBytes: number | null;
  readonly isAsyncPersist: boolean;
  /** With `isAsyncPersist`: the store gets the file first, also in a staging directory. */
  readonly isThrough?: boolean;
  /** The caller handles ABORTED with the reason RESEND. */
  readonly mayResend?: boolean;
  /** Delay before the file is persisted; default: none. */
  readonly persistWaitMs?: number;
  /** Version of the file in the under store; "" when the worker gave none. */
  readonly contentHash?: string;
  /** The last block, if its worker was told that its length comes with the file. */
  readonly lastBlock?: WrittenBlock | null;
  /** The worker that has a copy of the last block and has not told the masters of it. */
  readonly lastBlockWorkerId?: bigint | null;
  /** The masters refuse a file whose blocks do not add up to it. */
  readonly writtenBytes?: number;
  /** That of the writer's amendment, or 0. A file with another one is refused. */
  readonly revision?: number;
  readonly publication?: Publication;
};

/**
 * An incomplete file. With its id, the call fails when another client has replaced the file at its
 * path.
 */
export type WrittenFile = {
  readonly path: string;
  readonly id?: bigint;
  readonly ufsPath?: string;
  /** For a removal: that of the multipart upload which is to be aborted. */
  readonly receipt?: string | undefined;
};

/** A path as a client has seen it. */
export type SeenPath = {
  readonly path: string;
  readonly id: bigint;
  /** Left out: appends and patches do not count as changes. */
  readonly revision?: number;
  /** Extended attributes that must have these values still; an empty one stands for none. */
  readonly xattr?: Xattr;
};

/**
 * The call fails with ABORTED when something else is at this path by now. The path is first
 * compared with its under store, unless the client has `comparesWithStore: false`.
 */
export type IfUnchanged = { readonly ifUnchanged?: SeenPath | undefined };

export type AttributeTarget = IfUnchanged & {
  readonly isRecursive?: boolean;
  /** With it, the call fails with NOT_FOUND when the path names another file. */
  readonly fileId?: bigint;
};

export type WaitsForStore = {
  /** Waits for an unavailable under store, instead of timing out with an unknown outcome. */
  readonly waitsForStore?: boolean | undefined;
};

/** Failed directories in one tier of a worker. */
export type LostStorage = {
  readonly host: string;
  readonly webPort: number;
  readonly tierAlias: string;
  readonly paths: readonly string[];
};

export type Properties = ReadonlyMap<string, string>;

export type MasterDefaults = {
  readonly cluster: Properties;
  readonly byPath: ReadonlyMap<string, Properties>;
};
