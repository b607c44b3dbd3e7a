/**
 * `rockpool local …`: run, start, stop and status of a cluster on this machine.
 * @module
 */

import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { userInfo } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { connectionSecurity, SecurityKeys } from "../../base/conf/security_keys.ts";
import { UserKeys } from "../../base/conf/user_keys.ts";
import { isRunning } from "../../base/world/process_table.ts";
import { JournalAdminClient } from "../../client/admin/journal_admin.ts";
import { CERTIFICATE_FILE } from "../../network/tls/certificates.ts";
import type { StoreFindings } from "../../ufs/configured/store_diagnosis.ts";
import { prepareStop } from "../processes/planned_stop.ts";
import { askHealth } from "../processes/probe.ts";
import { prepareMaster } from "./add_master.ts";
import { clientConfiguration, type WebUrlOf, webUrls } from "./client_configuration.ts";
import {
  existingCluster,
  type LocalParts,
  type OpenOptions,
  openCluster,
  startDown,
  waitUntilServing,
} from "./cluster.ts";
import { clientConfDir, isLocalCluster } from "./cluster_files.ts";
import { deadMounts, runningGateways, stopGateways } from "./gateways.ts";
import { requireOwnPlace } from "./place.ts";
import { type ClusterShape, HOST, type LocalCluster, type LocalNode } from "./plan.ts";
import {
  drainWorkers,
  READY_TIMEOUT_MS,
  requireFreePorts,
  runningIdentity,
  startNode,
  stopNodes,
  waitUntilHealthy,
} from "./processes.ts";
import { rollingRestart } from "./rolling.ts";
import { runCluster, welcome } from "./run.ts";
import { saveSecurity, secureDefinitions, unsavedSettings } from "./security.ts";
import { requireFuseDevice, requireOwnCredentials, startServing } from "./serving.ts";
import {
  DEFAULT_REFRESH,
  planServing,
  SERVING_OPTIONS,
  type ServedStore,
  type ServingPlan,
} from "./serving_plan.ts";

export type LocalContext = LocalParts & {
  readonly cliScript: string;
  /** Tries a store with the settings of a master. @throws RockpoolError that says what is wrong */
  readonly checkStore: (
    store: ServedStore,
    master: { readonly home: string; readonly definitions: readonly string[] },
  ) => Promise<StoreFindings>;
  /** @throws RockpoolError with what this user lacks to mount there */
  readonly requireFuse?: (folder: string) => Promise<void>;
  /** The folder of a cluster when no --dir is given. */
  readonly defaultDir: string;
  /** Whether that folder belongs to the installation, and the command is run in another folder. */
  readonly isElsewhere?: boolean;
  readonly say: (line: string) => void;
  /** Prints an error. */
  readonly sayError: (line: string) => void;
};

export const LOCAL_USAGE = `Usage: rockpool local COMMAND [options]

  run                          run a cluster here until Ctrl-C (npm start does this)
  start                        start it in the background, or what of it is down
  start master N | worker N    start one process
  add master                   one more master for a cluster that runs
  restart masters --rolling    standbys one by one, a hand-over, the former leader last
  secure                       require TLS and logins from now on; restarts a running cluster
  stop                         stop all of it, with its proxies and mounts
  stop master N | worker N     stop one process; a leading master hands over first
  status                       say what runs

Options
  --store URI        run, start: serve s3://bucket/prefix, another store or a folder, also by S3
  --endpoint URL     its S3 server, if not Amazon's; keys and region come from the AWS settings
  --no-sign-request  read a public bucket without your keys
  --readonly         refuse changes to that store
  --shared           let other accounts read it, but not write; a folder's private files stay so
  --refresh T        how soon changes of others in that store show (${DEFAULT_REFRESH}); -1: never
  --negative-cache   their new files may take as long, which saves a lookup for each of yours
  --mount FOLDER     run, start: show that store, or else the cluster, in a folder
  --write-back       run, start: a write succeeds once a worker has it, and is lost with that worker
  --dir D            folder of the cluster (./data)
  --masters N        for a new cluster (3)
  --workers N        (2)
  --worker-quota S   what each worker may cache (1GB)
  --port-offset N    shift all ports, to run clusters side by side (0)
  --force            stop a master even if the others then have no quorum
  --no-test          run: leave out the first writes and reads
  -Dkey=value        a property for every process that is started; those of TLS and logins are
                     saved, and those of --store, except its keys`;

/** Timeout for masters that hang, so that another one can still be stopped. */
const ADMIN_TIMEOUT_MS = 5000;

function usageError(message: string): RockpoolError {
  return new RockpoolError("INVALID_ARGUMENT", message, LOCAL_USAGE);
}

/**
 * Joins an option with a negative number after it, which parseArgs would take for another option.
 */
function joinNegative(words: readonly string[]): string[] {
  const joined: string[] = [];
  for (const word of words) {
    const before = joined.at(-1) ?? "";
    if (/^-\d+$/.test(word) && /^--[^=]+$/.test(before))
      joined[joined.length - 1] = `${before}=${word}`;
    else joined.push(word);
  }
  return joined;
}

function parseLocal(words: readonly string[]) {
  const definitions = words.filter((word) => /^-D./.test(word)).map((word) => word.slice(2));
  try {
    const { values, positionals } = parseArgs({
      args: joinNegative(words.filter((word) => !/^-D./.test(word))),
      allowPositionals: true,
      options: {
        ...SERVING_OPTIONS,
        dir: { type: "string" },
        masters: { type: "string" },
        workers: { type: "string" },
        "worker-quota": { type: "string" },
        "port-offset": { type: "string" },
        "no-test": { type: "boolean" },
        "write-back": { type: "boolean" },
        force: { type: "boolean" },
        rolling: { type: "boolean" },
        help: { type: "boolean", short: "h" },
      },
    });
    if (values["write-back"] === true) definitions.push(`${UserKeys.writeType.key}=ASYNC_THROUGH`);
    return { values, positionals, definitions };
  } catch (error) {
    if (error instanceof TypeError) throw usageError(error.message);
    throw error;
  }
}

function numberOption(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (!/^-?\d+$/.test(text)) throw usageError(`--${name} takes a number, not "${text}"`);
  return Number(text);
}

/** Omits options that were not given, so that they keep their value. */
function shapeOf(values: ReturnType<typeof parseLocal>["values"]): Partial<ClusterShape> {
  const masterCount = numberOption("masters", values.masters);
  const workerCount = numberOption("workers", values.workers);
  const portOffset = numberOption("port-offset", values["port-offset"]);
  const workerQuota = values["worker-quota"];
  return {
    ...(masterCount === undefined ? {} : { masterCount }),
    ...(workerCount === undefined ? {} : { workerCount }),
    ...(portOffset === undefined ? {} : { portOffset }),
    ...(workerQuota === undefined ? {} : { workerQuota }),
  };
}

/** The node of words like "master 2"; null when there are none. */
function nodeOf(cluster: LocalCluster, words: readonly string[]): LocalNode | null {
  const [kind, number, ...rest] = words;
  if (kind === undefined) return null;
  const node = cluster.nodes.find((one) => one.kind === kind && String(one.number) === number);
  if (node !== undefined && rest.length === 0) return node;
  const names = cluster.nodes.map((one) => `${one.kind} ${one.number}`).join(", ");
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `"${words.join(" ")}" is no process of this cluster`,
    `It has ${names}`,
  );
}

/** @throws RockpoolError FAILED_PRECONDITION when a running node would miss a security setting */
function requireSettingsApply(cluster: LocalCluster, nodes: readonly LocalNode[]): void {
  for (const node of nodes.filter((one) => runningIdentity(cluster, one) !== null)) {
    const [missed] = unsavedSettings(cluster, node);
    if (missed !== undefined)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${node.kind} ${node.number} runs already, so -D${missed.name} would not take effect`,
        "Stop the cluster first, with: bin/rockpool local stop",
      );
  }
}

async function startOne(
  cluster: LocalCluster,
  node: LocalNode,
  context: LocalContext,
): Promise<void> {
  requireSettingsApply(cluster, [node]);
  const running = runningIdentity(cluster, node);
  if (running !== null) {
    context.say(`${node.kind} ${node.number} runs already (pid ${running.pid})`);
    return;
  }
  await requireFreePorts([node]);
  const { child, identity, logFromByte } = startNode(cluster, node);
  child.unref();
  await waitUntilHealthy(cluster, [{ node, logFromByte }]);
  for (const line of saveSecurity(cluster, node)) context.say(line);
  context.say(`${node.kind} ${node.number} runs (pid ${identity.pid})`);
}

async function start(
  words: readonly string[],
  open: OpenOptions,
  context: LocalContext,
  serving: ServingPlan | null = null,
): Promise<number> {
  if (words.length > 0) {
    requireOwnPlace(resolve(open.dir), open.definitions);
    const cluster = { ...existingCluster(context, open.dir), definitions: open.definitions };
    const node = nodeOf(cluster, words);
    if (node !== null) await startOne(cluster, node, context);
    return 0;
  }
  const { cluster } = await openCluster(context, open);
  requireSettingsApply(cluster, cluster.nodes);
  const started = startDown(cluster);
  for (const { child } of started) child.unref();
  const leader = await waitUntilServing(cluster, started);
  for (const line of saveSecurity(cluster)) context.say(line);
  context.say(
    started.length === 0 ? "Everything runs already" : `Started ${started.length} processes`,
  );
  const where = open.dir === join(process.cwd(), "data") ? "" : ` --dir ${cluster.dir}`;
  const steps = serving && (await startServing(cluster, context.cliScript, serving));
  context.say(welcome(cluster, leader, `bin/rockpool local stop${where} ends all of it.`, steps));
  return 0;
}

function adminOf(cluster: LocalCluster, nodes = cluster.nodes): JournalAdminClient {
  const masters = nodes.filter(({ kind }) => kind === "master");
  const configuration = clientConfiguration(cluster);
  return new JournalAdminClient({
    masters: masters.map(({ rpcPort }) => ({ host: HOST, port: rpcPort })),
    auth: { kind: "simple", user: userInfo().username, ...connectionSecurity(configuration) },
    retryBudgetMs: ADMIN_TIMEOUT_MS,
  });
}

/** Transfers leadership if necessary, and refuses a stop that would leave no quorum. */
async function prepareStopOf(
  cluster: LocalCluster,
  node: LocalNode,
  isForced: boolean,
  context: LocalContext,
): Promise<void> {
  const admin = adminOf(cluster);
  const own = adminOf(cluster, [node]);
  try {
    await prepareStop({ admin, own, isForced, say: context.say });
  } finally {
    admin.close();
    own.close();
  }
}

/** Adds a master: prepares and starts it, and waits until it is a voter. */
async function add(
  words: readonly string[],
  open: OpenOptions,
  context: LocalContext,
): Promise<number> {
  if (words.join(" ") !== "master")
    throw usageError("Only a master can be added: local add master");
  const { node, leftAlone } = await prepareMaster(context, resolve(open.dir));
  for (const path of leftAlone)
    context.say(`${path} has lists of its own: add master ${node.number} there by hand`);
  const cluster = { ...existingCluster(context, open.dir), definitions: open.definitions };
  await startOne(cluster, node, context);
  const admin = adminOf(cluster);
  try {
    const address = `${HOST}:${node.journalPort}`;
    const { leader } = await admin.look();
    const known = leader?.members.find((member) => member.address === address);
    // With a shared journal, whoever runs takes part.
    const hasJoined = known?.isVoter === true || (leader !== null && leader.isShared === true);
    if (!hasJoined) await admin.addMember(address, READY_TIMEOUT_MS);
  } catch (error) {
    if (!isRockpoolError(error, "ALREADY_EXISTS")) throw error;
  } finally {
    admin.close();
  }
  context.say(
    `master ${node.number} is a voter: ${cluster.nodes.filter(({ kind }) => kind === "master").length} masters`,
  );
  context.say(
    "The other masters read the new list when they are started the next time, one by one",
  );
  return 0;
}

/** Time limit for a new or restarted master to catch up. */
const CATCH_UP_WITHIN_MS = 60_000;

/**
 * Restarts the masters one by one. Writes are blocked only for the time of a transfer of
 * leadership.
 */
async function restartRolling(
  words: readonly string[],
  isRolling: boolean,
  open: OpenOptions,
  context: LocalContext,
): Promise<number> {
  if (words.join(" ") !== "masters" || !isRolling)
    throw usageError(
      "Only all masters are restarted by one command: local restart masters --rolling",
    );
  requireOwnPlace(resolve(open.dir), open.definitions);
  const cluster = { ...existingCluster(context, open.dir), definitions: open.definitions };
  const nodes = cluster.nodes.filter(({ kind }) => kind === "master");
  const quiet = { ...context, say: () => {} };
  const admin = adminOf(cluster, nodes);
  try {
    const { answers } = await admin.look();
    const isSharedJournal = answers.some(
      ({ report }) => report !== null && report.isShared === true,
    );
    await rollingRestart({
      admin,
      masters: nodes.map((node) => ({
        name: `master ${node.number}`,
        address: `${HOST}:${isSharedJournal ? node.rpcPort : node.journalPort}`,
        async restart() {
          await stopNodes(cluster, [node]);
          await startOne(cluster, node, quiet);
        },
        // The configuration need not be verified, since the restarted process has just read its
        // files.
        verify: async () => null,
      })),
      say: context.say,
      catchUpWithinMs: CATCH_UP_WITHIN_MS,
    });
  } finally {
    admin.close();
  }
  return 0;
}

async function stop(
  words: readonly string[],
  dir: string,
  isForced: boolean,
  context: LocalContext,
): Promise<number> {
  const cluster = existingCluster(context, dir);
  const node = nodeOf(cluster, words);
  if (node?.kind === "master" && runningIdentity(cluster, node) !== null)
    await prepareStopOf(cluster, node, isForced, context);
  const nodes = (node === null ? cluster.nodes : [node]).filter(
    (one) => runningIdentity(cluster, one) !== null,
  );
  const gateways = node === null ? runningGateways(cluster.dir) : [];
  if (node === null) await stopGateways(cluster.dir, context.say);
  await drainWorkers(cluster, nodes, context);
  const troubles = await stopNodes(cluster, nodes);
  for (const trouble of troubles) context.sayError(trouble);
  const left = nodes.filter((one) => runningIdentity(cluster, one) !== null);
  for (const one of nodes)
    if (!left.includes(one)) context.say(`${one.kind} ${one.number} stopped`);
  if (nodes.length + gateways.length === 0) context.say("Nothing was running");
  return left.length === 0 && !gateways.some(({ identity }) => isRunning(identity)) ? 0 : 1;
}

/** Runs `security init`, unless the cluster has certificates. */
function ensureCertificates(cluster: LocalCluster, { cliScript }: LocalContext): void {
  const folder = clientConfiguration(cluster).get(SecurityKeys.securityDir);
  if (existsSync(join(folder, CERTIFICATE_FILE))) return;
  const words = [cliScript, "security", "init", `-D${SecurityKeys.securityDir.key}=${folder}`];
  const env = { ...process.env, ALLUXIO_CONF_DIR: clientConfDir(cluster.dir) };
  const { status, stderr } = spawnSync(process.execPath, words, { env, encoding: "utf8" });
  if (status !== 0)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      "The cluster is not secured: it got no certificates",
      stderr,
    );
}

/** Secures a cluster permanently, or makes a secured one. A running cluster is restarted. */
async function secure(open: OpenOptions, context: LocalContext): Promise<number> {
  const { cluster } = await openCluster(context, open);
  ensureCertificates(cluster, context);
  const hadGateways = runningGateways(cluster.dir).length > 0;
  const wasRunning = cluster.nodes.some((node) => runningIdentity(cluster, node) !== null);
  if ((await stop([], cluster.dir, false, context)) !== 0) return 1;
  const definitions = [...secureDefinitions(cluster), ...open.definitions];
  for (const line of saveSecurity({ ...cluster, definitions })) context.say(line);
  if (wasRunning) await start([], open, context);
  context.say(
    "The cluster requires TLS and logins from now on. Your own commands use its certificate.",
  );
  context.say("Browsers and other users need a token: bin/rockpool token add USER");
  if (hadGateways)
    context.say(
      "Warning: its proxies and mounts have ended, so files written to their folders stay on this disk. Repeat the command that started them: bin/rockpool local start --store … --mount …, process start proxy, or mount",
    );
  return 0;
}

const ASK_TIMEOUT_MS = 1000;

async function statusOf(cluster: LocalCluster, node: LocalNode, urlOf: WebUrlOf) {
  const identity = runningIdentity(cluster, node);
  const health = identity === null ? null : await askHealth(node, ASK_TIMEOUT_MS);
  const role =
    health?.isServing === true ? "leader" : node.kind === "master" ? "standby" : "serving";
  const state =
    identity === null
      ? "down"
      : health === null
        ? "no answer"
        : health.isHealthy
          ? role
          : "not ready";
  const name = `${node.kind} ${node.number}`.padEnd(10);
  const pid = String(identity?.pid ?? "-").padEnd(8);
  const line = `${name}${state.padEnd(11)}pid ${pid} RPC ${HOST}:${node.rpcPort}  ${urlOf(node)}`;
  return { line, degradedWorkers: (health?.isServing && health.degradedWorkers) || [] };
}

/** Returns 0 when all processes run and serve, otherwise 1. */
async function status(dir: string, context: LocalContext): Promise<number> {
  const cluster = existingCluster(context, dir);
  context.say(`Cluster in ${cluster.dir}`);
  const urlOf = webUrls(cluster);
  const all = await Promise.all(cluster.nodes.map((node) => statusOf(cluster, node, urlOf)));
  const lines = all.map(({ line }) => line);
  for (const text of all.flatMap(({ degradedWorkers }) => degradedWorkers))
    lines.push(
      `${"worker".padEnd(10)}${"degraded".padEnd(11)}${text}; see bin/rockpool info report`,
    );
  for (const folder of await deadMounts(cluster.dir))
    lines.push(`${"mount".padEnd(10)}${"down".padEnd(11)}${folder}: mount it again`);
  for (const line of lines) context.say(line);
  for (const { kind, identity } of runningGateways(cluster.dir))
    context.say(`${kind.padEnd(10)}${"running".padEnd(11)}pid ${identity.pid}`);
  return lines.some((line) => /\b(down|no answer|not ready)\b/.test(line)) ? 1 : 0;
}

/**
 * Runs `rockpool local WORDS…`, and prints errors with a remedy.
 * @returns the exit code: 0, or 1
 */
export async function runLocal(words: readonly string[], context: LocalContext): Promise<number> {
  try {
    return await dispatch(words, context);
  } catch (error) {
    if (!(error instanceof RockpoolError)) throw error;
    context.sayError(`${error.message}\n${error.remedy}`.trimEnd());
    return 1;
  }
}

/** Refuses to stop or change the cluster of another folder by accident. */
function requireNamed(command: string | undefined, dir: string): void {
  if (!["stop", "restart", "add", "secure"].includes(command ?? "")) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `There is no local cluster in this folder; one is in ${dir}`,
    `If you mean that one, add --dir ${dir}`,
  );
}

/** Finds mistakes in `--store` and `--mount` before anything is made or started. */
async function checkedServing(
  { values, positionals, definitions }: ReturnType<typeof parseLocal>,
  dir: string,
  context: LocalContext,
): Promise<ServingPlan | null> {
  const clusterDir = resolve(dir);
  const place = { cwd: process.cwd(), clusterDir, variables: process.env, definitions };
  const plan = planServing(values, place);
  if (plan === null) return null;
  if (!["run", "start"].includes(positionals.join(" ")))
    throw usageError("--store and --mount are for run and start of the whole cluster");
  if (plan.folder !== null) {
    requireFuseDevice();
    await context.requireFuse?.(plan.folder);
  }
  const { store } = plan;
  if (store === null) return plan;
  const checkStore = () =>
    context.checkStore(store, { home: join(clusterDir, "master-1"), definitions });
  // An existing cluster may have the store mounted with options that only its journal knows.
  if (isLocalCluster(clusterDir)) return { ...plan, checkStore };
  const findings = await checkStore();
  return { ...plan, checkStore: async () => findings };
}

async function dispatch(words: readonly string[], context: LocalContext): Promise<number> {
  const { values, positionals, definitions } = parseLocal(words);
  const [command, ...rest] = positionals;
  const dir = values.dir ?? context.defaultDir;
  if (values.help === true) {
    context.say(LOCAL_USAGE);
    return 0;
  }
  if (values.dir === undefined && context.isElsewhere === true) requireNamed(command, dir);
  const open: OpenOptions = {
    dir,
    shape: shapeOf(values),
    definitions,
    mayRun: command === "start" || command === "secure",
  };
  if (!["start", "stop", "add", "restart"].includes(command ?? "") && rest.length > 0)
    throw usageError(`What is "${rest.join(" ")}"?`);
  if (command !== "stop" && command !== "status") requireOwnCredentials(process.env);
  const serving = await checkedServing({ values, positionals, definitions }, dir, context);
  switch (command) {
    case "run":
      return runCluster(context, {
        ...open,
        cliScript: context.cliScript,
        serving,
        isTested: values["no-test"] !== true,
        say: context.say,
        sayError: context.sayError,
      });
    case "start":
      return start(rest, open, context, serving);
    case "stop":
      return stop(rest, dir, values.force === true, context);
    case "add":
      return add(rest, open, context);
    case "restart":
      return restartRolling(rest, values.rolling === true, open, context);
    case "secure":
      return secure(open, context);
    case "status":
      return status(dir, context);
    default:
      throw usageError(command === undefined ? "Which command?" : `Unknown command "${command}"`);
  }
}

/** The first of these folders with a local cluster; null when there is none. */
export function findLocalCluster(folders: readonly string[]): string | null {
  return folders.find(isLocalCluster) ?? null;
}
