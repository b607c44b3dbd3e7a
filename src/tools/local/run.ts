/**
 * `local run`: runs a cluster in the foreground and prints events, until Ctrl-C.
 * @module
 */

import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { SecurityKeys } from "../../base/conf/security_keys.ts";
import { loginLines } from "../../network/tls/owner_login.ts";
import { RESTORED_WARNING } from "../processes/daemon_log.ts";
import {
  clientConfiguration,
  isFoundFrom,
  type WebUrlOf,
  webUrls,
} from "./client_configuration.ts";
import {
  type LocalParts,
  type OpenOptions,
  openCluster,
  type StartedNode,
  startDown,
  waitUntilServing,
} from "./cluster.ts";
import { runClusterCommand } from "./cluster_command.ts";
import { clientConfDir, readShape } from "./cluster_files.ts";
import { stopGateways } from "./gateways.ts";
import { Narrator } from "./narrator.ts";
import { HOST, type LocalCluster, type LocalNode } from "./plan.ts";
import { drainWorkers, runningIdentity, stopNodes } from "./processes.ts";
import { saveSecurity } from "./security.ts";
import { startServing } from "./serving.ts";
import type { ServingPlan } from "./serving_plan.ts";

export type RunOptions = OpenOptions & {
  /** Entry point of the command line, dist/cli.cjs, which runs the first test of the cluster. */
  readonly cliScript: string;
  readonly serving: ServingPlan | null;
  readonly isTested: boolean;
  readonly say: (line: string) => void;
  readonly sayError: (line: string) => void;
};

/** Number of lines of a failed test that are shown. */
const TEST_LINES = 12;

/** Runs basicIOTest, which writes and reads files in every way, through the command line. */
async function runBasicTest(cluster: LocalCluster, cliScript: string): Promise<string> {
  const words = ["exec", "basicIOTest", "--clean"];
  const { exitCode, output } = await runClusterCommand(cluster, cliScript, words);
  const passed = output.split("Passed the test!").length - 1;
  if (exitCode === 0) return `${passed} kinds of write and read work`;
  const end = output.trimEnd().split("\n").slice(-TEST_LINES).join("\n");
  throw new RockpoolError(
    "INTERNAL",
    `basicIOTest failed with exit code ${exitCode}:\n${end}`,
    `See the logs in ${cluster.dir}/logs`,
  );
}

/** Resolves with the first signal that should end this process. */
function endOfRun(): { readonly signalled: Promise<string>; readonly isOver: () => boolean } {
  let isOver = false;
  const signalled = new Promise<string>((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
      process.on(signal, () => {
        isOver = true;
        resolve(signal);
      });
  });
  return { signalled, isOver: () => isOver };
}

function processLine(cluster: LocalCluster, node: LocalNode, urlOf: WebUrlOf): string {
  const pid = runningIdentity(cluster, node)?.pid ?? "-";
  const name = `${node.kind} ${node.number}`.padEnd(9);
  return `  ${name} pid ${String(pid).padEnd(8)} RPC ${HOST}:${node.rpcPort}   ${urlOf(node)}`;
}

/** The hint that clients need, unless commands in the current folder find the cluster. */
function findIt(cluster: LocalCluster): string[] {
  if (isFoundFrom(cluster, process.cwd(), process.env)) return [];
  return [`  export ALLUXIO_CONF_DIR=${clientConfDir(cluster.dir)}`];
}

/** Tells the cache size. The option has an effect only for new site files of workers. */
function quotaLine(cluster: LocalCluster): string {
  const quota = readShape(cluster.dir)?.workerQuota ?? "1GB";
  return `Each worker may cache ${quota}: --worker-quota S for a new cluster, alluxio.worker.ramdisk.size in ${cluster.dir}/worker-N/conf for this one.`;
}

/** A restored cluster may be a trial beside the one whose backup it is. */
function restoreWarning({ definitions }: LocalCluster): string[] {
  if (!definitions.some((one) => one.startsWith(`${MasterKeys.initFromBackup.key}=`))) return [];
  return [RESTORED_WARNING];
}

/** Commands to try in a cluster that serves no store. */
function firstSteps(cluster: LocalCluster, leader: LocalNode): string[] {
  const pid = runningIdentity(cluster, leader)?.pid ?? "PID";
  const hasStandby = cluster.nodes.filter(({ kind }) => kind === "master").length > 1;
  return [
    "  bin/rockpool fs mkdir /books",
    "  bin/rockpool fs copyFromLocal README.md /books/readme",
    hasStandby
      ? `  kill -9 ${pid}    # the leader: see here how long it takes until the next one leads`
      : "  bin/rockpool fs ls /books",
  ];
}

/** Instructions that are shown after the start. */
export function welcome(
  cluster: LocalCluster,
  leader: LocalNode,
  lastLine: string,
  steps: readonly string[] | null = null,
): string {
  const urlOf = webUrls(cluster);
  return [
    ...cluster.nodes.map((node) => processLine(cluster, node, urlOf)),
    `master ${leader.number} leads: ${urlOf(leader)}`,
    ...loginLines(clientConfiguration(cluster).get(SecurityKeys.securityDir), urlOf(leader)),
    quotaLine(cluster),
    ...restoreWarning(cluster),
    `Data and logs are in ${cluster.dir}. Try, in another terminal:`,
    ...findIt(cluster),
    ...(steps ?? firstSteps(cluster, leader)),
    lastLine,
  ].join("\n");
}

async function serve(
  options: RunOptions,
  cluster: LocalCluster,
  started: readonly StartedNode[],
  isOver: () => boolean,
): Promise<Narrator | null> {
  const startedMs = performance.now();
  const leader = await waitUntilServing(cluster, started);
  options.say(`Ready after ${Math.round(performance.now() - startedMs)} ms`);
  for (const line of saveSecurity(cluster)) options.say(line);
  const narrator = new Narrator({ cluster, say: options.say, leader });
  for (const { node, child } of started) narrator.adopt(node, child);
  if (options.isTested && !isOver()) options.say(await runBasicTest(cluster, options.cliScript));
  if (isOver()) return null;
  const steps =
    options.serving && (await startServing(cluster, options.cliScript, options.serving));
  if (!isOver()) options.say(welcome(cluster, leader, "Ctrl-C ends all of it.", steps));
  return narrator;
}

/** Returns the exit code after all processes have ended. */
export async function runCluster(parts: LocalParts, options: RunOptions): Promise<number> {
  const end = endOfRun();
  const { cluster, isNew } = await openCluster(parts, options);
  options.say(`${isNew ? "Formatted a new cluster" : "Found the cluster"} in ${cluster.dir}`);
  const started = startDown(cluster);
  const served = serve(options, cluster, started, end.isOver);
  let exitCode = 0;
  try {
    const narrator = await Promise.race([served, end.signalled.then(() => null)]);
    if (narrator !== null) {
      void narrator.watch(); // only prints lines; ends with stop()
      await end.signalled;
      narrator.stop();
    }
  } catch (error) {
    const remedy = error instanceof RockpoolError ? error.remedy : "";
    options.sayError(`${messageOf(error)}\n${remedy}`.trimEnd());
    exitCode = 1;
  }
  const settled = served.catch(() => {}); // reported above, or no longer relevant
  options.say("Stopping …");
  // A proxy or mount that is being started would outlive the cluster.
  if (options.serving !== null) await settled;
  await stopGateways(cluster.dir, options.say);
  await drainWorkers(cluster, cluster.nodes, options);
  const troubles = await stopNodes(cluster, cluster.nodes);
  for (const trouble of troubles) options.sayError(trouble);
  options.say("All processes have ended.");
  return exitCode;
}
