/**
 * Options of the client's methods. All are optional.
 * @module
 */
import type { ServerEncryption } from "../base/common/encryption.ts";
import type { MasterInquiry, RetryListener } from "../network/rpc/master_channel.ts";
import type { PropertyReader } from "./connection/authority.ts";
import type { LoadMetadata, ReadType, TtlAction, WriteType, Xattr } from "./file_status.ts";
import type { IfUnchanged, WaitsForStore } from "./master_options.ts";
import type { LocalBlockPort } from "./ports.ts";

/** The signal cancels a call, which then fails with CANCELLED. */
export type CallOptions = { readonly signal?: AbortSignal };

/** Counts bytes against a limit. `take` returns false when they do not fit. */
export type ReplayMemory = { take(bytes: number): boolean; giveBack(bytes: number): void };

export type ConnectOptions = {
  /**
   * The masters. Either addresses ("host:port"); or one URI or authority, such as
   * "alluxio://h1:19998,h2:19998/" or "h:19998", "zk@h1:2181,h2:2181" to ask ZooKeeper, or
   * "alluxio:///" for the masters in `property`; or a function that finds them.
   */
  readonly masters: string | readonly string[] | MasterInquiry;
  /** The calling user; default: the user of this process. */
  readonly user?: string;
  /** The cluster's setting. With NOSASL, the client also calls servers that offer no login. */
  readonly authentication?: "SIMPLE" | "CUSTOM" | "NOSASL";
  /** Proves `user`. An administrator makes it with `rockpool token add USER`. */
  readonly token?: string | undefined;
  /**
   * The folder with the cluster key, on a host of the cluster. Without a token, the key proves any
   * `user`. Default: the variable ROCKPOOL_SECURITY_DIR.
   */
  readonly securityDir?: string | undefined;
  /**
   * Acts for this user, with whose rights. The cluster must let `user` do that, by
   * `alluxio.master.security.impersonation.*`.
   */
  readonly impersonate?: string | undefined;
  /**
   * Groups of the calling process, the primary one first, in addition to those that the masters
   * find. With a token, they count only if `user` may impersonate their members.
   */
  readonly groups?: readonly string[] | undefined;
  /** Names the service for which this client asks, such as "s3", in the masters' audit log. */
  readonly via?: string | undefined;
  /**
   * Clients of one user with the same id, of up to 128 characters, count as one client when their
   * deletes wait for newer files. Default: a random one.
   */
  readonly instanceId?: string | undefined;
  /**
   * Encrypts all connections. The folder holds `ca.pem`, the CA of the cluster; without it, the CAs
   * that Node trusts count. Left out: nothing is encrypted.
   */
  readonly tls?: string | undefined;
  /**
   * Time limit for a call to the masters, including all retries. Default: two minutes, so that a
   * call outlives a change of leader; but 10 s before the first answer, and after a call has waited
   * in vain, until a master leads again.
   */
  readonly callTimeoutMs?: number;
  /**
   * Called when a failed call to the masters is retried, or a read or write that all workers have
   * failed, with the reason and the time limit (wall clock).
   */
  readonly onRetry?: RetryListener;
  readonly writeType?: WriteType;
  readonly readType?: ReadType;
  readonly blockSizeBytes?: number;
  /** Bits that are removed from the modes of new files and directories. */
  readonly umask?: number;
  /** More defaults from the client's own configuration. The options above override them. */
  readonly defaults?: DefaultsAtPath;
  /** Use the masters' defaults for options that are not set here; default: true. */
  readonly clusterDefaults?: boolean;
  /**
   * False: `ifUnchanged` does not ask the under store. For callers that ask it themselves, by
   * `loadMetadata: "ALWAYS"`. Default: true.
   */
  readonly comparesWithStore?: boolean;
  /** This host's name as workers know it. Local workers are preferred. */
  readonly hostName?: string;
  readonly timeouts?: Partial<Timeouts>;
  /**
   * For a program with a budget of its own: limits what writes keep beyond 4 MiB each, to send it
   * again if their worker is lost.
   */
  readonly replayMemory?: ReplayMemory;
  /** Reads large ranges past the streams of a worker on this host. */
  readonly localBlocks?: LocalBlockPort;
  /**
   * Reads a property of the configuration. Used for logical names (`ebj@name`, `zk@name`), for
   * `alluxio:///` (`alluxio.zookeeper.enabled`, `alluxio.zookeeper.address`,
   * `alluxio.master.rpc.addresses`), and for the client of ZooKeeper (`alluxio.zookeeper.*`).
   */
  readonly property?: PropertyReader;
};

export type StatusOptions = CallOptions & {
  /** "ALWAYS": the masters compare the file with its under store, which must answer. */
  readonly loadMetadata?: LoadMetadata;
  /** What the user must be allowed to do with it: 4 read, 2 write, 1 execute. */
  readonly accessBits?: number;
  /** The caller is about to write over the file, so this fails once as an overwrite would. */
  readonly isOverwrite?: boolean;
  /**
   * Files at or below the path that are to be persisted go ahead of the queue, and the answer waits
   * for them. Older masters ignore this, so check `persistence`.
   */
  readonly awaitsPersist?: boolean;
  /** With `awaitsPersist`: the caller writes at this path with write-back. */
  readonly isWriteBack?: boolean;
  /** With `awaitsPersist`: not in a staging directory, nor where write-back is chosen. */
  readonly unlessWriteBack?: boolean;
  /** From `Session.watch`, for callers that cache the status. */
  readonly watch?: { readonly sessionId: bigint; readonly durationMs: number } | undefined;
  /**
   * How old the masters' knowledge of the under store may be; 0: they compare the file. If the
   * store does not answer, what they know counts.
   */
  readonly syncIntervalMs?: number;
};

/** The masters answer from what they know, without the under store. */
export const AS_KNOWN = { loadMetadata: "NEVER", syncIntervalMs: -1 } as const;

export type OpenOptions = Pick<StatusOptions, "signal" | "syncIntervalMs" | "loadMetadata"> & {
  readonly readType?: ReadType;
};

export type CreateDirectoryOptions = CallOptions & {
  readonly isRecursive?: boolean;
  readonly allowExists?: boolean;
  /** POSIX mode bits. The umask is not applied to them. */
  readonly mode?: number;
  /** Without `mode`: the bits that the default mode may have. */
  readonly modeLimit?: number;
  readonly writeType?: WriteType;
  readonly ttlMs?: number;
  readonly ttlAction?: TtlAction;
  /** Extended attributes of the directory, not of parents that are created with it. */
  readonly xattr?: Xattr;
};

export type CreateFileOptions = CallOptions & {
  /** Creates missing parent directories; default: true. */
  readonly isRecursive?: boolean;
  /**
   * Replaces an existing file, which stays readable until the new one is complete. The write
   * follows renames of that file, and fails if others delete or overwrite it.
   */
  readonly isOverwrite?: boolean;
  /** The file has no name until it is complete; see `FileOutStream.publish`. */
  readonly isStaged?: boolean;
  /**
   * Stages the next version of an existing file, which keeps its attributes. Needs permission to
   * write the file, not its directory.
   */
  readonly isRewrite?: boolean;
  /**
   * Lets a small file take one journal entry. If it will, `onLazy` is called: the file is not
   * listed before its end, and after NOT_FOUND the caller writes it again, without this option.
   */
  readonly replay?: { readonly lengthBytes: number; readonly onLazy: () => void };
  readonly mode?: number;
  /** Without `mode`: the bits that the default mode may have. */
  readonly modeLimit?: number;
  readonly blockSizeBytes?: number;
  readonly writeType?: WriteType;
  readonly replicationMin?: number;
  readonly replicationMax?: number;
  /**
   * With ASYNC_THROUGH: so many workers get each block before the file is complete, if there are
   * that many. Default: `alluxio.user.file.replication.durable`, 1.
   */
  readonly replicationDurable?: number;
  readonly ttlMs?: number;
  readonly ttlAction?: TtlAction;
  /**
   * How long an ASYNC_THROUGH file stays only in the cache; negative: until it is renamed with
   * `persists`, or somebody persists it.
   */
  readonly persistWaitMs?: number;
  /**
   * Blocks for which the cache has no room go to the under store, instead of waiting for room.
   * Default: `alluxio.user.file.ufs.tier.enabled`; else true, but false with ASYNC_THROUGH.
   */
  readonly mayOverflow?: boolean;
  /** With CACHE_THROUGH: the file is uploaded from its cached blocks, as a default write is. */
  readonly sendsOnlyBlocks?: boolean;
  /**
   * Asks an S3 store to encrypt the file; see the stream's `encryption`. Turns the default and
   * ASYNC_THROUGH into CACHE_THROUGH.
   */
  readonly encryption?: ServerEncryption | undefined;
  readonly xattr?: Xattr;
};

export type ListOptions = CallOptions & {
  readonly isRecursive?: boolean;
  /**
   * Throws after the last entry if something was left out: PERMISSION_DENIED for directories that
   * the user may not list, FAILED_PRECONDITION for entries of an under store that no path can name.
   * In pages, the error takes the place of one. Default: true.
   */
  readonly isStrict?: boolean;
  /**
   * Begin with the name after this one. The directory is fetched in pages as it is read, also with
   * "", which begins with the first name. After a name, the listing counts as continued: the
   * sync interval does not compare the directory with its under store again. With `isRecursive`,
   * give the path of an entry.
   */
  readonly startAfter?: string;
  readonly loadMetadata?: LoadMetadata;
};

export type ListPagesOptions = Omit<ListOptions, "isRecursive"> &
  Pick<StatusOptions, "syncIntervalMs"> & {
    /** Most entries of a page. Default: 1000. */
    readonly pageEntries?: number;
    /**
     * False: nothing is told of blocks and of what is cached, which takes less time. Default: true.
     */
    readonly hasBlocks?: boolean;
    /** Fails if a file at or above the path hides keys of its bucket, such as `d` does `d/x`. */
    readonly isPrefix?: boolean;
    /** Gets the directory's id before each page, for callers that go on with `startAfter` later. */
    readonly onDirectory?: (id: bigint) => void;
  };

export type RenameOptions = CallOptions &
  WaitsForStore &
  IfUnchanged & {
    /** Replaces an existing file. */
    readonly isOverwrite?: boolean;
    /** Lets a directory replace an empty one. Another fails with the reason NOT_EMPTY. */
    readonly replacesEmptyDirectory?: boolean;
    /** Persists what is only in the cache; default: as configured. */
    readonly persists?: boolean;
  };

export type RemoveOptions = CallOptions &
  WaitsForStore &
  IfUnchanged & {
    readonly isRecursive?: boolean;
    /** Removes the path from the cluster only, not from the under store. */
    readonly isAlluxioOnly?: boolean;
    /** Skips the check whether the under store has files that the cluster does not know. */
    readonly isUnchecked?: boolean;
    /**
     * With `isRecursive`: unmounts mount points at or below the path instead of refusing. Their
     * stores do not change.
     */
    readonly unmounts?: boolean;
  };

/**
 * A default time to live is for files. With one of its own, a directory or bucket would take all
 * that is in it along, however new.
 */
export const STAYS = { ttlMs: -1 } as const;

export type Timeouts = {
  /** A stream to a worker without progress for this long is given up. */
  readonly streamStallMs: number;
  /** A worker that does not even answer pings for this long is left; default: `streamStallMs`. */
  readonly workerSilenceMs?: number;
  /** Time for a worker to make a block or an under store file durable. */
  readonly commitMs: number;
  /**
   * How long a read tries one worker after another, while all fail.
   */
  readonly workerSearchMs: number;
  /**
   * How long a write waits for a worker that is away, or for its under store. Default:
   * `workerSearchMs` if that is given, else `callTimeoutMs`.
   */
  readonly writeRetryMs: number;
  /** How long to try workers that refuse because they are full; default: `workerSearchMs`. */
  readonly fullCacheSearchMs?: number;
  /** How long to wait when there is no suitable worker at all, because one may be starting. */
  readonly workerAbsenceMs: number;
  /** How long a cancelled call waits to learn whether its file was created or completed. */
  readonly settleMs: number;
};

/** Client options that the masters may set. Absent ones are left to the client. */
export type DefaultsAtPath = {
  readonly writeType?: WriteType;
  readonly readType?: ReadType;
  readonly blockSizeBytes?: number;
  readonly umask?: number;
  readonly replicationMin?: number;
  readonly replicationMax?: number;
  /** Copies that are written of an ASYNC_THROUGH file. */
  readonly replicationDurable?: number;
  readonly ttlMs?: number;
  readonly ttlAction?: TtlAction;
  /** Whether the worker of this host keeps extra replicas of what is read from other hosts. */
  readonly cachesPassively?: boolean;
  /** The masters cache missing names. Only their own setting turns that on. */
  readonly cachesAbsence?: boolean;
  /** A rename persists files that are only in the cache. */
  readonly persistsOnRename?: boolean;
  /**
   * How long an ASYNC_THROUGH file stays only in the cache; negative: until it is renamed or
   * somebody persists it.
   */
  readonly persistWaitMs?: number;
  /** As in `CreateFileOptions`. */
  readonly mayOverflow?: boolean;
  /** How old the masters' metadata of the under store may be; -1: any age. */
  readonly syncIntervalMs?: number;
};
