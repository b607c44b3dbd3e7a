/**
 * Who uses the cluster, and what they wait for: the document of `rockpool top` and the Activity
 * page.
 * @module
 */

import type { DirectoryCosts } from "../common/directory_costs.ts";

/** The times do not overlap, so their sum is the time that the operations took. */
export class Usage {
  operations = 0;
  writtenBytes = 0;
  /** Read from the cache on the client's host. */
  localBytes = 0;
  /** Read from the cache on another host. */
  peerBytes = 0;
  storeBytes = 0;
  /** The part of `localBytes` that Alluxio's clients have opened, and may not have read. */
  estimatedBytes = 0;
  leaderMs = 0;
  workerMs = 0;
  /** A worker waited for a peer, or for a client on another host to take bytes. */
  networkMs = 0;
  storeMs = 0;
}

export function addUsage(sum: Usage, part: Readonly<Usage>): void {
  sum.operations += part.operations;
  sum.writtenBytes += part.writtenBytes;
  sum.localBytes += part.localBytes;
  sum.peerBytes += part.peerBytes;
  sum.storeBytes += part.storeBytes;
  sum.estimatedBytes += part.estimatedBytes;
  sum.leaderMs += part.leaderMs;
  sum.workerMs += part.workerMs;
  sum.networkMs += part.networkMs;
  sum.storeMs += part.storeMs;
}

export const readBytesOf = (usage: Usage) => usage.localBytes + usage.peerBytes + usage.storeBytes;
export const totalMsOf = (usage: Usage) =>
  usage.leaderMs + usage.workerMs + usage.networkMs + usage.storeMs;

/** The mean; null when no operation has ended. */
export function latencyMsOf(usage: Usage): number | null {
  return usage.operations === 0 ? null : totalMsOf(usage) / usage.operations;
}

const WAITS = ["leader", "worker", "network", "store"] as const;

/** The largest share of the time, such as "store 93%"; "" without any time. */
export function mainWaitOf(usage: Usage): string {
  const main = WAITS.reduce((one, other) =>
    usage[`${other}Ms`] > usage[`${one}Ms`] ? other : one,
  );
  const totalMs = totalMsOf(usage);
  return totalMs === 0 ? "" : `${main} ${Math.round((100 * usage[`${main}Ms`]) / totalMs)}%`;
}

/** A read that the client's worker has passed on to another one. */
export const RELAYED_READ = "readRelayed";
/** A worker's read for another one, which copies the block or counts it for its own client. */
export const READ_FOR_PEER = "readForPeer";
/** Java clients' own count of the short-circuit reads that workers have estimated. */
export const REPORTED_READ = "shortCircuitReported";
/** Stands for what is unknown, hidden, or too small to be kept. */
export const OTHERS = "(others)";

export const SORT_KEYS = {
  time: totalMsOf,
  operations: (usage: Usage) => usage.operations,
  read: readBytesOf,
  store: (usage: Usage) => usage.storeBytes,
  written: (usage: Usage) => usage.writtenBytes,
};

/** As the user typed it; the leader checks it. */
export type ActivityQuery = {
  readonly [option in (typeof QUERY_OPTIONS)[number]]?: string | undefined;
};
export const QUERY_OPTIONS = ["last", "path", "client", "depth", "sort", "limit"] as const;

export type UsageRow = Readonly<Usage> & { readonly name: string };

export type ActivityReport = {
  readonly atMs: number;
  /** The period of all sums. It consists of whole intervals, so it differs from that asked for. */
  readonly durationMs: number;
  /** Set when the report has only the clients of this user. */
  readonly onlyUser: string | null;
  readonly clients: readonly UsageRow[];
  readonly directories: readonly UsageRow[];
  readonly operations: readonly UsageRow[];
  /** For all clients and paths, like `stores`. */
  readonly workers: readonly UsageRow[];
  /** By mount point. */
  readonly stores: readonly { readonly path: string; readonly requests: number }[];
  /** For all clients, and since the master's start. */
  readonly costs?: readonly DirectoryCosts[];
  /** Threads that hardly idle at present. */
  readonly saturated?: readonly { readonly worker: string; readonly threads: readonly string[] }[];
  /** The same for mounts and gateways. */
  readonly saturatedClients?: readonly SaturatedClient[];
};

export type SaturatedClient = { readonly client: string; readonly threads: readonly string[] };
/** The metric by which a client names them, in its tag `threads`. */
export const SATURATED_THREADS = "SaturatedThreads";

export const TABLES = [
  ["clients", "Client"],
  ["directories", "Directory"],
  ["workers", "Worker"],
  ["operations", "Operation"],
] as const;
