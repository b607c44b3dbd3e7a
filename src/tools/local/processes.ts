/**
 * Starts and stops single processes of a local cluster.
 * @module
 */
import type { ChildProcess } from "node:child_process";
import { realpathSync } from "node:fs";
import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { folderOf, isRunning, type ProcessIdentity } from "../../base/world/process_table.ts";
import { requireFree } from "../processes/ports.ts";
import { askHealth } from "../processes/probe.ts";
import { awaitReady, spawnDaemon, stopProcess } from "../processes/supervisor.ts";
import {
  logFile,
  nodeConfDir,
  nodeDir,
  readRunFile,
  removeRunFile,
  writeRunFile,
} from "./cluster_files.ts";
import { type LocalCluster, type LocalNode, portsOf } from "./plan.ts";
import { endTrialAccess, ensureLocalKey } from "./security.ts";

export type Started = {
  readonly child: ChildProcess;
  readonly identity: ProcessIdentity;
  /** Position in the log where this run begins. */
  readonly logFromByte: number;
};

const nameOf = ({ kind, number }: LocalNode) => `${kind} ${number}`;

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
  ensureLocalKey(cluster, node);
  if (node.kind === "master") endTrialAccess(cluster, node);
  const home = nodeDir(cluster.dir, node);
  const log = logFile(cluster.dir, node);
  const { mainScript, definitions } = cluster;
  const env = { ...daemonEnvironment(), ALLUXIO_HOME: home };
  const confDir = nodeConfDir(cluster.dir, node);
  const command = { mainScript, kind: node.kind, confDir, definitions, cwd: home, env };
  const { child, identity, logFromByte } = spawnDaemon(command, log);
  if (identity === null)
    throw new RockpoolError("UNAVAILABLE", `Cannot start ${nameOf(node)}`, `See ${log}`);
  writeRunFile(cluster.dir, node, identity);
  return { child, identity, logFromByte };
}

export function requireFreePorts(nodes: readonly LocalNode[]): Promise<void> {
  const remedy = "End that program, or shift all ports of this cluster with --port-offset N";
  return requireFree(nodes.flatMap(portsOf), remedy);
}

/** Time limit for a start; a cluster on a busy machine may need a while. */
export const READY_TIMEOUT_MS = 30_000;
export const PROBE_TIMEOUT_MS = 500;

/** A process that was started, with the position in its log where this run begins. */
export type WaitedFor = { readonly node: LocalNode; readonly logFromByte: number };

/** Waits for all processes; the first failure ends the wait. @throws as `awaitReady` */
export async function waitUntilHealthy(cluster: LocalCluster, started: readonly WaitedFor[]) {
  const over = new AbortController();
  const wait = ({ node, logFromByte }: WaitedFor) => {
    const ended = () => (runningIdentity(cluster, node) === null ? "ended" : null);
    const run = { logFile: logFile(cluster.dir, node), logFromByte, ended };
    return awaitReady(run, {
      check: async () =>
        over.signal.aborted || (await askHealth(node, PROBE_TIMEOUT_MS))?.isHealthy === true,
      timeoutMs: READY_TIMEOUT_MS,
      describe: (why) => `${nameOf(node)} ${why}; its log ends with:`,
      master: node.kind === "master" && nameOf(node),
    });
  };
  await Promise.all(started.map(wait)).finally(() => over.abort());
}

/** A daemon that does not end within this time is killed. */
export const STOP_TIMEOUT_MS = 10_000;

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
    const onReport = (text: string, isFinal: boolean) => {
      if (isFinal) sayError(`${nameOf(node)}: ${text}`);
      else say(`${nameOf(node)}: ${text}; Ctrl-C stops at once`);
    };
    await stopProcess(identity, {
      ...{ timeoutMs: DRAIN_SILENCE_MS, isSoft: true, signal: cut.signal },
      drain: { logFile: logFile(cluster.dir, node), onReport },
    });
  };
  process.on("SIGINT", onInterrupt);
  await Promise.all(nodes.map(drain)).finally(() => process.off("SIGINT", onInterrupt));
}

/** Stops all nodes, even if some fail, and cuts drains short. @returns lines about problems */
export async function stopNodes(cluster: LocalCluster, nodes: readonly LocalNode[]) {
  const problems: string[] = [];
  const stop = async (node: LocalNode) => {
    const identity = readRunFile(cluster.dir, node);
    const signal = node.kind === "worker" ? AbortSignal.abort() : null;
    const how = { timeoutMs: STOP_TIMEOUT_MS, signal };
    if (identity !== null && (await stopProcess(identity, how)) === "killed")
      problems.push(`${nameOf(node)} did not end in ${STOP_TIMEOUT_MS} ms and was killed`);
    removeRunFile(cluster.dir, node);
  };
  const report = (node: LocalNode, error: unknown) =>
    problems.push(`${nameOf(node)}: ${messageOf(error)}`);
  await Promise.all(nodes.map((node) => stop(node).catch((error) => report(node, error))));
  return problems;
}
