/**
 * A cluster of real processes for tests and benches, started like a user's cluster, in a temporary
 * folder and on free ports.
 * @module
 */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { loadConfiguration } from "../../src/base/conf/load.ts";
import { signalProcess } from "../../src/base/world/process_table.ts";
import { formatMaster, formatWorker } from "../../src/daemon/journal/format.ts";
import { prepareMaster } from "../../src/tools/local/add_master.ts";
import {
  existingCluster,
  type LocalParts,
  waitUntilServing,
} from "../../src/tools/local/cluster.ts";
import { logFile, nodeConfDir, nodeDir } from "../../src/tools/local/cluster_files.ts";
import { freePortOffset } from "../../src/tools/local/free_ports.ts";
import type { LocalNode, NodeKind, LocalCluster as Processes } from "../../src/tools/local/plan.ts";
import { runningIdentity, stopNodes } from "../../src/tools/local/processes.ts";
import { askHealth, findLeader } from "../../src/tools/processes/probe.ts";
import { CLI, type CommandResult, runAsProcess, runCommand } from "./commands.ts";
import { awaitStop, type TestSignal } from "./signals.ts";

const run = promisify(execFile);
const MAIN = resolve("dist/main.js");
const ASK_TIMEOUT_MS = 500;
/** Long enough for a machine that runs other tests, too. Nothing takes longer. */
const CONDITION_TIMEOUT_MS = 120_000;
const START_TRIES = 3;

const PARTS: LocalParts = {
  mainScript: MAIN,
  async format({ kind, home, confDir, definitions }) {
    const variables = {};
    const { configuration } = loadConfiguration({
      kind,
      definitions,
      variables,
      home,
      confDir,
    });
    if (kind === "master") await formatMaster(configuration, Date.now());
    else formatWorker(configuration);
  },
};

export type ClusterOptions = {
  readonly masters: number;
  readonly workers: number;
  readonly workerBytes?: number;
  /** `key=value` definitions for every process. */
  readonly definitions?: readonly string[];
  /** The command line of another build, which starts its own daemons. */
  readonly cli?: string;
  /** Another Node for the first start. */
  readonly node?: string;
  /** The folder in which that of the cluster is made. */
  readonly parent?: string;
};

export class LocalCluster {
  readonly dir: string;
  readonly user = userInfo().username;
  readonly #definitions: readonly string[];
  #processes: Processes;

  private constructor(dir: string, definitions: readonly string[]) {
    this.dir = dir;
    this.#definitions = definitions;
    this.#processes = existingCluster(PARTS, dir);
  }

  get processes(): Processes {
    return this.#processes;
  }

  /** RPC addresses of the masters. */
  get masters(): readonly string[] {
    return this.#nodes("master").map(({ rpcPort }) => `localhost:${rpcPort}`);
  }

  static async start(options: ClusterOptions): Promise<LocalCluster> {
    for (let tries = 1; ; tries++)
      try {
        return await LocalCluster.#startOnce(options);
      } catch (error) {
        // Another cluster that began at the same moment may have taken a port first.
        const isTaken = /is taken by|EADDRINUSE/.test(String(error));
        if (!isTaken || tries === START_TRIES) throw error;
      }
  }

  static async #startOnce(options: ClusterOptions): Promise<LocalCluster> {
    const dir = await mkdtemp(join(options.parent ?? tmpdir(), "rockpool-cluster-"));
    const offset = await freePortOffset(options.masters, options.workers);
    const quota = options.workerBytes ?? 1024 ** 3;
    const definitions = (options.definitions ?? []).map((definition) => `-D${definition}`);
    const words = [
      ...["local", "start", "--dir", dir, "--port-offset", String(offset)],
      ...["--masters", String(options.masters), "--workers", String(options.workers)],
      ...["--worker-quota", String(quota)],
      ...definitions,
    ];
    try {
      await run(options.node ?? process.execPath, [options.cli ?? CLI, ...words]);
    } catch (error) {
      // Some processes may be running. They must end before their folder is removed.
      await run(process.execPath, [CLI, "local", "stop", "--dir", dir]).catch(() => undefined);
      await rm(dir, { recursive: true, force: true });
      const { stdout = "", stderr = "" } = error as { stdout?: string; stderr?: string }; // as documented for execFile
      throw new Error(`The cluster did not start: ${stdout}${stderr}`, { cause: error });
    }
    return new LocalCluster(dir, definitions);
  }

  /** An existing cluster in a folder, which is not running. */
  static at(dir: string): LocalCluster {
    return new LocalCluster(dir, []);
  }

  async startAll(): Promise<void> {
    const { exit, stdout, stderr } = await this.cli(
      "local",
      "start",
      "--dir",
      this.dir,
      ...this.#definitions,
    );
    if (exit !== 0) throw new Error(`The cluster did not start: ${stdout}${stderr}`);
  }

  #nodes(kind: NodeKind): readonly LocalNode[] {
    return this.processes.nodes.filter((node) => node.kind === kind);
  }

  /**
   * Prepares another master. `startProcess` starts it, and the others learn of it when it asks to
   * join.
   */
  async addMaster(): Promise<LocalNode> {
    const { node } = await prepareMaster(PARTS, this.dir);
    this.reload();
    return node;
  }

  /** Reads the list of processes again, after a command has changed the cluster. */
  reload(): void {
    this.#processes = existingCluster(PARTS, this.dir);
  }

  /** Empties the journal and the metadata of a stopped master, as if it had a new disk. */
  async wipe(number: number): Promise<void> {
    const home = nodeDir(this.dir, this.node("master", number));
    for (const folder of ["journal", "metastore"])
      await rm(join(home, folder), { recursive: true, force: true });
    await this.format(number);
  }

  async format(number: number): Promise<void> {
    const node = this.node("master", number);
    const confDir = nodeConfDir(this.dir, node);
    await PARTS.format({
      kind: "master",
      home: nodeDir(this.dir, node),
      confDir,
      definitions: this.#definitions.map((definition) => definition.slice(2)),
    });
  }

  /** The journal folder of a master. */
  journalOf(number: number): string {
    return join(nodeDir(this.dir, this.node("master", number)), "journal");
  }

  /** The log of a process. */
  log(kind: NodeKind, number: number): string {
    return readFileSync(logFile(this.dir, this.node(kind, number)), "utf8");
  }

  /** Address of a master's journal port. */
  journalAddress(number: number): string {
    return `localhost:${this.node("master", number).journalPort}`;
  }

  node(kind: NodeKind, number: number): LocalNode {
    const found = this.#nodes(kind).find((node) => node.number === number);
    if (found === undefined) throw new Error(`There is no ${kind} ${number}`);
    return found;
  }

  /** Runs a bin/rockpool command against this cluster. */
  cli(...words: readonly string[]): Promise<CommandResult> {
    return runCommand({ ALLUXIO_CONF_DIR: join(this.dir, "conf") }, words);
  }

  /** The same, always in a process of its own. */
  cliProcess(...words: readonly string[]): Promise<CommandResult> {
    return runAsProcess({ ALLUXIO_CONF_DIR: join(this.dir, "conf") }, words);
  }

  /** Runs a command with the configuration of a master, as if on its host. */
  masterCli(number: number, ...words: readonly string[]): Promise<CommandResult> {
    const node = this.node("master", number);
    const variables = {
      ALLUXIO_HOME: nodeDir(this.dir, node),
      ALLUXIO_CONF_DIR: nodeConfDir(this.dir, node),
    };
    return runCommand(variables, words);
  }

  /** Waits for a condition. Fails with its description after the time limit. */
  async until(description: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + CONDITION_TIMEOUT_MS;
    while (!(await holds())) {
      if (performance.now() > deadlineMs) throw new Error(`In vain: ${description}`);
      await delay(10);
    }
  }

  /** Number of the serving master, ignoring some masters; null when there is none. */
  async leaderAmong(without: readonly number[]): Promise<number | null> {
    const asked = this.#nodes("master").filter(({ number }) => !without.includes(number));
    return (await findLeader(asked, ASK_TIMEOUT_MS))?.number ?? null;
  }

  /** Waits for a serving master. Returns its number. */
  async leader(): Promise<number> {
    let leader: number | null = null;
    await this.until("a master leads", async () => {
      leader = await this.leaderAmong([]);
      return leader !== null;
    });
    return leader ?? -1;
  }

  async leaderAddress(): Promise<string> {
    return `localhost:${this.node("master", await this.leader()).rpcPort}`;
  }

  isRunning(kind: NodeKind, number: number): boolean {
    return runningIdentity(this.processes, this.node(kind, number)) !== null;
  }

  pid(kind: NodeKind, number: number): number {
    const identity = runningIdentity(this.processes, this.node(kind, number));
    if (identity === null) throw new Error(`${kind} ${number} does not run`);
    return identity.pid;
  }

  kill(kind: NodeKind, number: number, signal: TestSignal | "SIGTERM"): void {
    const identity = runningIdentity(this.processes, this.node(kind, number));
    if (identity === null || !signalProcess(identity, signal))
      throw new Error(`${kind} ${number} does not run`);
    if (signal === "SIGSTOP") awaitStop(identity.pid);
  }

  async startProcess(kind: NodeKind, number: number): Promise<void> {
    const words = ["local", "start", kind, String(number), "--dir", this.dir, ...this.#definitions];
    const { exit, stdout, stderr } = await this.cli(...words);
    if (exit !== 0) throw new Error(`${kind} ${number} did not start: ${stdout}${stderr}`);
  }

  /** Waits until every process is healthy and there is a leader. */
  async untilHealthy(): Promise<void> {
    await waitUntilServing(
      this.processes,
      // Earlier log lines do not count.
      this.processes.nodes.map((node) => ({ node, logFromByte: Number.POSITIVE_INFINITY })),
    );
  }

  async isHealthy(kind: NodeKind, number: number): Promise<boolean> {
    return (await askHealth(this.node(kind, number), ASK_TIMEOUT_MS))?.isHealthy === true;
  }

  /** Stops all processes, and removes the folder. */
  async stop(): Promise<void> {
    await stopNodes(this.processes, this.processes.nodes);
    await rm(this.dir, { recursive: true, force: true });
  }
}
