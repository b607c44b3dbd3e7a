/**
 * A scenario is plain data: a cluster, and rounds of a few operations and faults. Each round starts
 * from the files that the one before has left. plots.ts draws a scenario from a seed.
 * @module
 */
import type { EffectiveWriteType } from "../../../src/client/file_status.ts";
import { BLOCK_BYTES } from "./contract/content.ts";
import type { Actor, Operation } from "./contract/history.ts";
import type { Deployment } from "./deployments.ts";

export type Setup = {
  readonly deployment: Deployment;
  readonly masters: number;
  readonly workers: number;
  readonly store: "bucket" | "folder";
  /** The store is mounted below the root. */
  readonly isNested: boolean;
  readonly isConditional: boolean;
  /** False as with encrypted objects, whose copies get other ETags. */
  readonly hasDigestEtags: boolean;
  /** False: a bucket lacks bulk deletes and copies of parts, and a folder lacks hard links. */
  readonly hasAllCalls: boolean;
  readonly pageKeys: number;
  readonly mountWriteType: EffectiveWriteType;
  /** The capacity of each worker. */
  readonly cacheBytes: number;
  readonly tiers: number;
  readonly evictionOrder: "LIRS" | "LRU" | "LRFU";
  readonly fetchConcurrency: number;
  readonly fetchesWholeBlocks: boolean;
  /** This and the next two are path settings of a nested store, and otherwise in the site file. */
  readonly syncIntervalMs: number;
  readonly cachesAbsence: boolean;
  /** The masters have ASYNC_THROUGH, which is the only way to write-back for Alluxio's client. */
  readonly writesBack: boolean;
  /** TLS and tokens. Workers then check permissions, and directory leases bring read grants. */
  readonly requiresLogins: boolean;
  /** Mounts keep a state log. */
  readonly recoversMounts: boolean;
  /** The age of all daemons, and of the leader's term, at the first call. */
  readonly ageMs: number;
};

/** Holds only a few files, so writers can run out of space. */
export const SMALL_CACHE_BYTES = 10 * BLOCK_BYTES;
export const AMPLE_CACHE_BYTES = 96 * BLOCK_BYTES;

/** Begins `delayMs` after the task before it has ended or, if it `races`, has begun. */
export type Task = {
  readonly actor: Actor;
  /** They run in turn. After one has failed, only `unlock` follows, unless they are independent. */
  readonly operations: readonly Operation[];
  readonly areIndependent?: boolean;
  readonly delayMs: number;
  readonly races: boolean;
};

export type FaultKind =
  | `${"lost" | "slow"}${"Request" | "Reply"}`
  | "lateRequest"
  | "rejection"
  | "fullStore"
  | "outage"
  /** The leader is cut off from the other masters, but clients still reach it. */
  | "isolateLeader"
  /** Another writer takes all space that the workers can free, and then gives up. */
  | "fullCache"
  /** Each name lookup takes as long as the fault lasts. */
  | "slowLookups"
  /** The wall clock of a worker, or of one of several masters, is hours ahead or behind. */
  | "stepClock"
  /** The client is that of the round's first task. */
  | `${"kill" | "pause" | "reset"}${"Leader" | "Worker" | "Client"}`
  /** The masters have followed the last release's rules so far, and restart with the present ones. */
  | "upgrade";

export type Fault = {
  readonly kind: FaultKind;
  /** Strikes at the round's nth request to the store, its nth change there, or its nth ms. */
  readonly on: "request" | "change" | "ms";
  readonly nth: number;
  readonly durationMs: number;
};

export type Round = {
  /** Seeds the latencies, so that a round keeps its timing when others are removed. */
  readonly salt: number;
  /** Time that passes before it. */
  readonly afterMs?: number;
  /** The state of paths at its start. A present file stays as earlier rounds have left it. */
  readonly given: Readonly<Record<string, "present" | "absent" | "cacheOnly">>;
  readonly tasks: readonly Task[];
  readonly faults: readonly Fault[];
};

export type Scenario = {
  readonly seed: number;
  readonly setup: Setup;
  readonly rounds: readonly Round[];
  /** Runs in place of rounds (workloads/workloads.ts). */
  readonly workload?: string;
};

export const SESSION_TIMEOUT_MS = 3000;
