/**
 * The data that web ports serve. The entry points collect it, and the browser pages read it.
 *
 * Only types, shared with the pages. Ids are strings, since JavaScript numbers cannot hold 64 bits.
 * @module
 */
import type { DegradedWorker } from "../../base/common/worker_faults.ts";

export type Leader = {
  /** host:port of its RPC port. */
  readonly rpc: string;
  /** host:port of its web port. */
  readonly web: string;
};

export type MemberStatus = {
  readonly rpc: string;
  readonly web: string;
  readonly journal: string;
  readonly isSelf: boolean;
  readonly isLeader: boolean;
  /** False for a learner, which becomes a voter once it has caught up. */
  readonly isVoter: boolean;
  readonly isAvailable: boolean;
  /** Why it cannot take over a shared journal. */
  readonly trouble?: "starting" | "behind" | "cutOff" | "readOnly" | "lost";
  /** The last entry that it is known to have; null when unknown here. */
  readonly matchIndex: number | null;
  /** Number of entries by which it lags behind the leader; null when unknown here. */
  readonly lagEntries: number | null;
};

export type TierStatus = {
  readonly alias: string;
  readonly capacityBytes: number;
  readonly usedBytes: number;
};

export type WorkerSummary = {
  readonly id: string;
  readonly host: string;
  readonly rpc: string;
  readonly web: string;
  readonly state: "live" | "lost" | "decommissioned";
  /** Set for a live worker whose heartbeats are missing. */
  readonly isSilent?: true;
  /** Its gravest fault. */
  readonly fault?: DegradedWorker;
  readonly sinceContactMs: number;
  readonly startedMs: number;
  readonly tiers: readonly TierStatus[];
  readonly blockCount: number;
  readonly version: string;
  readonly revision: string;
};

export type MountSummary = {
  readonly path: string;
  readonly ufsUri: string;
  readonly type: string;
  readonly isReadOnly: boolean;
  readonly isShared: boolean;
  /** Options of the store, with masked credentials. */
  readonly properties: Readonly<Record<string, string>>;
  /** -1 when the store does not report it. */
  readonly capacityBytes: number;
  readonly usedBytes: number;
  readonly freeBytes: number;
};

/** Settings of the pages: refresh interval, and permitted features. */
export type PageSettings = {
  readonly refreshMs: number;
  readonly hasActions: boolean;
  readonly hasFileInfo: boolean;
};

export type ProcessStatus = {
  /** host:port at which other processes reach this one. */
  readonly rpc: string;
  readonly version: string;
  readonly uptimeMs: number;
  readonly startedMs: number;
};

/**
 * Durations of the phases of a change of leader, in milliseconds. Null for phases that this master
 * did not see.
 */
export type FailoverStatus = {
  readonly term: number;
  readonly fromAddress: string | null;
  readonly toAddress: string | null;
  readonly endedMs: number;
  readonly silenceMs: number | null;
  readonly campaignMs: number | null;
  readonly votesMs: number;
  readonly applyMs: number | null;
  readonly totalMs: number;
};

export type CensusStatus = {
  /** Null before the first count. */
  readonly atMs: number | null;
  readonly pathCount: number;
  readonly blockCount: number;
  readonly lostBlockCount: number;
  readonly lostFileCount: number;
  readonly cachedFileCount: number;
  readonly fileBytes: number;
};

/**
 * Disk space as `df` reports it. `freeBytes` is less than the unused space, because part of that is
 * reserved.
 */
export type DiskSpace = {
  readonly freeBytes: number;
  readonly usedBytes: number;
  readonly totalBytes: number;
};
export type Space = {
  readonly capacityBytes: number;
  readonly usedBytes: number;
  /** Space available for writing; left out when the store does not report it. */
  readonly freeBytes?: number;
};

export type MasterStatus = ProcessStatus & {
  readonly role: "leader" | "candidate" | "follower";
  /** True when it leads and has applied all earlier entries. */
  readonly isServing: boolean;
  readonly leader: Leader | null;
  readonly clusterId: string;
  readonly term: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastGainedMs: number | null;
  readonly lastLostMs: number | null;
  readonly failover: FailoverStatus | null;
  readonly checkpoint: { readonly index: number; readonly timeMs: number } | null;
  readonly checkpointEveryEntries: number;
  readonly journalFolder: string;
  readonly journalRoom: DiskSpace;
  readonly journalWarnings: readonly string[];
  readonly members: readonly MemberStatus[];
  readonly workers: readonly WorkerSummary[];
  readonly mounts: readonly MountSummary[];
  readonly rootSpace: Space | null;
  readonly census: CensusStatus;
  readonly workerRpcPort: number;
};

export type DirectoryStatus = TierStatus & { readonly path: string };

export type MasterLinkStatus = { readonly address: string; readonly state: string };

export type WorkerStatus = ProcessStatus & {
  readonly id: string;
  /** True when a master knows this worker, so that clients use it. */
  readonly isRegistered: boolean;
  readonly masters: readonly MasterLinkStatus[];
  readonly tiers: readonly TierStatus[];
  readonly directories: readonly DirectoryStatus[];
  readonly blockCount: number;
  readonly activeReads: number;
  readonly activeWrites: number;
  /** Files that the worker writes to the under store for the masters. */
  readonly activePersists: number;
  /** Set while a decommissioned worker hands its blocks over. */
  readonly isHandingOver?: true;
  /** Address of the first master's web port. */
  readonly masterWeb: { readonly host: string; readonly port: number } | null;
};

/** The data that an open page requests regularly: `/api/v1/rockpool/status`. */
export type StatusDocument = { readonly settings: PageSettings; readonly nowMs: number } & (
  | { readonly kind: "master"; readonly master: MasterStatus }
  | { readonly kind: "worker"; readonly worker: WorkerStatus; readonly leader: Leader | null }
);

export type BlockEntry = {
  readonly id: string;
  readonly lengthBytes: number;
  readonly places: readonly {
    readonly host: string;
    /** host:port of the worker's data port, and then of its web port. */
    readonly data: string;
    readonly web: string;
    readonly tier: string;
  }[];
};

/** A quota that binds changes in a folder. */
export type QuotaShape = {
  /** The folder with the quota. */
  readonly path: string;
  readonly bytes: number;
  /** Files and directories. */
  readonly files: number;
  /** Null: no limit. */
  readonly bytesMax: number | null;
  readonly filesMax: number | null;
  /** Its share of the cache. */
  readonly cacheBytes?: number;
};

export type FileEntry = {
  readonly id: string;
  readonly name: string;
  readonly path: string;
  readonly isDirectory: boolean;
  /** For a directory: the number of its children. */
  readonly lengthBytes: number;
  readonly blockSizeBytes: number;
  readonly createdMs: number;
  readonly modifiedMs: number;
  readonly owner: string;
  readonly group: string;
  /** POSIX mode bits. */
  readonly mode: number;
  /** ACL entries as in `getfacl` ("user:ann:r-x"); empty when there are none beyond the mode. */
  readonly acl: readonly string[];
  readonly persistence: string;
  readonly isPinned: boolean;
  readonly isCompleted: boolean;
  readonly isMountPoint: boolean;
  /** Set for a directory whose under store may have entries that are not counted yet. */
  readonly isUnlisted?: true;
  readonly inAlluxioPercentage: number;
  readonly ufsPath: string;
  readonly blocks: readonly BlockEntry[];
};

/** A file with blocks on this worker. `path` is null when no master answered. */
export type CachedFile = {
  readonly id: string;
  readonly path: string | null;
  readonly blocks: readonly { readonly id: string; readonly lengthBytes: number }[];
};

export type LogLevels = Readonly<Record<string, string>>;

/** The answer of a standby when only the leader can answer. */
export type NeedsLeader = { readonly error: string; readonly leader: Leader | null };
