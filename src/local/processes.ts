/**
 * Starts and stops single processes of a local cluster.
 * @module
 */
import type { ChildProcess } from "node:child_process";
import { realpathSync } from "node:fs";
import { messageOf, RockpoolError } from "../common/errors.ts";
import { lastLines, REFUSAL_AFTER_MS, requireNotKeptOut } from "../processes/daemon_log.ts";
import { drainProcess } from "../processes/drain_watch.ts";
import { describeTaken, takenPorts } from "../processes/ports.ts";
import { askHealth } from "../processes/probe.ts";
import {
  folderOf,
  isRunning,
  type ProcessIdentity,
  signalProcess,
} from "../processes/process_table.ts";
import { spawnDaemon } from "../processes/spawn_daemon.ts";
import {
  logFile,
  nodeConfDir,
  nodeDir,
  readRunFile,
  removeRunFile,
  writeRunFile,
} from "./cluster_files.ts";
import { type LocalNode, portsOf } from "./plan.ts";
import { endTrialAccess } from "./security.ts";

export type LocalCluster = {
  /** Absolute path of the cluster's folder. */
  readonly dir: string;
  readonly nodes: readonly LocalNode[];
  /** Entry point of the daemons: dist/main.js. */
  readonly mainScript: string;
  /** `key=value` definitions for every daemon. */
  readonly definitions: readonly string[];
};

export type Started = {
  readonly child: ChildProcess;
  readonly identity: ProcessIdentity;
  /** Position in the log where this run begins. */
  readonly logFromByte: number;
};

export const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

/**
 * Removes variables that change where daemons find their configuration, so that this does not
 * depend on the caller.
 */
function daemonEnvironment(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(
    ([name]) => !name.startsWith("ALLUXIO_") || name.endsWith("JAVA_OPTS"),
  );
  return Object.fromEntries(kept);
}

/**
 * The identity of the node's process if it runs. In a copy of a cluster's folder, the recorded
 * processes belong to the original.
 */
export function runningIdentity(cluster: LocalCluster, node: LocalNode): ProcessIdentity | null {
  const identity = readRunFile(cluster.dir, node);
  if (identity === null || !isRunning(identity)) return null;
  const folder = folderOf(identity.pid);
  const isOwn = folder === null || folder === realpathSync(nodeDir(cluster.dir, node));
  return isOwn ? identity : null;
}

/** @throws RockpoolError UNAVAILABLE when the process cannot be created */
export function startNode(cluster: LocalCluster, node: LocalNode): Started {
  if (node.kind === "master") endTrialAccess(cluster, node);
  const home = nodeDir(cluster.dir, node);
  const log = logFile(cluster.dir, node);
  const { child, process, logFromByte } = spawnDaemon({
    mainScript: cluster.mainScript,
    kind: node.kind,
    confDir: nodeConfDir(cluster.dir, node),
    definitions: cluster.definitions,
    cwd: home,
    env: { ...daemonEnvironment(), ALLUXIO_HOME: home },
    logFile: log,
  });
  if (process === null)
    throw new RockpoolError(
      "UNAVAILABLE",
      `Cannot start ${node.kind} ${node.number}`,
      `See ${log}`,
    );
  const identity = { pid: process.pid, startTicks: process.startTicks };
  writeRunFile(cluster.dir, node, identity);
  return { child, identity, logFromByte };
}

/** @throws RockpoolError UNAVAILABLE with every taken port and its process */
export async function requireFreePorts(nodes: readonly LocalNode[]): Promise<void> {
  const taken = await takenPorts(nodes.flatMap(portsOf));
  if (taken.length > 0)
    throw new RockpoolError(
      "UNAVAILABLE",
      describeTaken(taken),
      "End that program, or shift all ports of this cluster with --port-offset N",
    );
}

const POLL_MS = 20;
const PROBE_TIMEOUT_MS = 500;
/** Number of lines of a log that are shown. */
const LOG_LINES = 8;

/**
 * Waits until the process is healthy.
 * @param logFromByte position in the log where this run begins
 * @param signal ends the wait, for example when another process of the cluster has failed
 * @throws RockpoolError UNAVAILABLE when it ends, or is not ready in time, with the end of its log;
 * FAILED_PRECONDITION when the other masters refuse it
 */
export async function waitUntilHealthy(
  cluster: LocalCluster,
  node: LocalNode,
  timeoutMs: number,
  logFromByte: number,
  signal: AbortSignal | null = null,
): Promise<void> {
  const startedMs = performance.now();
  const log = logFile(cluster.dir, node);
  const fail = (what: string) =>
    new RockpoolError(
      "UNAVAILABLE",
      `${node.kind} ${node.number} ${what}; its log ends with:\n${lastLines(log, logFromByte, LOG_LINES)}`,
      `See ${log}`,
    );
  while ((await askHealth(node, PROBE_TIMEOUT_MS))?.isHealthy !== true) {
    if (signal?.aborted === true) return;
    if (runningIdentity(cluster, node) === null) throw fail("ended");
    const isSlow = performance.now() - startedMs > REFUSAL_AFTER_MS;
    if (node.kind === "master" && isSlow)
      requireNotKeptOut(log, logFromByte, `master ${node.number}`);
    if (performance.now() - startedMs > timeoutMs) throw fail(`is not ready after ${timeoutMs} ms`);
    await pause(POLL_MS);
  }
}

/** A daemon that does not end within this time is killed. */
export const STOP_TIMEOUT_MS = 10_000;

export type StopResult = "stopped" | "killed" | "wasNotRunning";

/** Sends SIGTERM, waits, then sends SIGKILL. */
export async function stopProcess(
  identity: ProcessIdentity,
  timeoutMs: number,
): Promise<StopResult> {
  if (!signalProcess(identity, "SIGTERM")) return "wasNotRunning";
  const startedMs = performance.now();
  let result: StopResult = "stopped";
  while (isRunning(identity)) {
    if (performance.now() - startedMs > timeoutMs && result === "stopped") {
      result = "killed";
      signalProcess(identity, "SIGKILL");
    }
    await pause(POLL_MS);
  }
  return result;
}

/** Longer than a draining worker waits for a leader. */
const DRAIN_SILENCE_MS = 30_000;
const REPEATED_SIGNAL_MS = 250;

/** Stops the workers among the nodes once they have persisted their files, or at Ctrl-C. */
export async function drainWorkers(
  cluster: LocalCluster,
  nodes: readonly LocalNode[],
  { say, sayError }: Readonly<Record<"say" | "sayError", (line: string) => void>>,
): Promise<void> {
  const cut = new AbortController();
  const begunMs = performance.now();
  // npm passes a Ctrl-C on to a process that the terminal has sent it to already.
  const onInterrupt = () => performance.now() - begunMs > REPEATED_SIGNAL_MS && cut.abort();
  const drain = async (node: LocalNode) => {
    const identity = node.kind === "worker" ? runningIdentity(cluster, node) : null;
    if (identity === null) return;
    await drainProcess(identity, {
      logFile: logFile(cluster.dir, node),
      silenceMaxMs: DRAIN_SILENCE_MS,
      signal: cut.signal,
      onReport(text, isFinal) {
        if (isFinal) sayError(`worker ${node.number}: ${text}`);
        else say(`worker ${node.number}: ${text}; Ctrl-C stops at once`);
      },
    });
  };
  process.on("SIGINT", onInterrupt);
  await Promise.all(nodes.map(drain)).finally(() => process.off("SIGINT", onInterrupt));
}

/** Stops only the process that was started for this node. A worker's drain is cut short. */
export async function stopNode(cluster: LocalCluster, node: LocalNode): Promise<StopResult> {
  const identity = readRunFile(cluster.dir, node);
  const stopped = identity === null ? "wasNotRunning" : stopProcess(identity, STOP_TIMEOUT_MS);
  if (identity !== null && node.kind === "worker") signalProcess(identity, "SIGINT");
  const result = await stopped;
  removeRunFile(cluster.dir, node);
  return result;
}

/**
 * Stops all nodes, even if some fail.
 * @returns lines about problems
 */
export async function stopNodes(
  cluster: LocalCluster,
  nodes: readonly LocalNode[],
): Promise<readonly string[]> {
  const outcomes = await Promise.allSettled(nodes.map((node) => stopNode(cluster, node)));
  return outcomes.flatMap((outcome, at) => {
    const node = nodes[at];
    const name = `${node?.kind} ${node?.number}`;
    if (outcome.status === "rejected") return [`${name}: ${messageOf(outcome.reason)}`];
    return outcome.value === "killed"
      ? [`${name} did not end in ${STOP_TIMEOUT_MS} ms and was killed`]
      : [];
  });
}
