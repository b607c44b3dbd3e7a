/**
 * Runs commands of `bin/rockpool`.
 *
 * Those that only talk to a cluster run in this process, with a tenth of the CPU time that a process
 * of their own needs to start. `test/process/cli.test.ts` starts commands of each group as users do.
 * @module
 */
import { execFile } from "node:child_process";
import { resolve } from "node:path";
import { promisify } from "node:util";
import { nodeWorld } from "../../src/base/world/node_world.ts";
import { findMasters } from "../../src/daemon/zookeeper_masters.ts";
import { asCalled, calledAs } from "../../src/tools/launch/called_as.ts";
import { runCli, type ShellParts } from "../../src/tools/shell/cli.ts";
import type { Console } from "../../src/tools/shell/core/console.ts";

const run = promisify(execFile);
export const CLI = resolve("dist/cli.cjs");
const HOME = resolve(".");

export type CommandResult = {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
};

type Variables = Readonly<Record<string, string>>;

/** Groups whose commands only talk to a cluster, and read and write files here. */
const HERE: ReadonlySet<string> = new Set(["fs", "info", "fsadmin", "conf", "quorum", "metrics"]);
/** Those of them that start other processes. */
const NOT_HERE: ReadonlySet<string> = new Set(["collect", "doctor"]);

const needsProcess = () => Promise.reject(new Error("This command needs a process of its own"));
const PARTS: ShellParts = {
  version: "test",
  cliScript: CLI,
  askZooKeeper: (configuration, connect) => findMasters(configuration, nodeWorld(), connect),
  runLocal: needsProcess,
  local: needsProcess,
  journalTools: needsProcess,
  storeTests: needsProcess,
  processes: {
    mainScript: resolve("dist/main.js"),
    formatMaster: needsProcess,
    formatWorker: needsProcess,
    lookAtJournal: needsProcess,
  },
};

export function runCommand(variables: Variables, words: readonly string[]): Promise<CommandResult> {
  const [group = "", name = ""] = words;
  const isHere = HERE.has(group) && !NOT_HERE.has(name);
  return isHere ? runHere(variables, words) : runAsProcess(variables, words);
}

async function runHere(variables: Variables, words: readonly string[]): Promise<CommandResult> {
  const env = { ...process.env, ...variables };
  const output: Buffer[] = [];
  let stderr = "";
  const command = calledAs({ script: CLI, cwd: process.cwd(), env, installation: HOME });
  const console: Console = {
    out: async (text) => void output.push(Buffer.from(text as string)),
    err: (text) => {
      stderr += text;
    },
    isTerminal: false,
    ask: null,
    env,
    cwd: process.cwd(),
    home: HOME,
    signal: new AbortController().signal,
    asCalled: (text) => asCalled(text, command),
  };
  const exit = await runCli(words, console, PARTS);
  return { exit, stdout: Buffer.concat(output).toString(), stderr };
}

/** Starts a command as users do. */
export async function runAsProcess(
  variables: Variables,
  words: readonly string[],
  input?: string,
): Promise<CommandResult> {
  const env = { ...process.env, ...variables };
  try {
    const running = run(process.execPath, [CLI, ...words], { env, maxBuffer: 64 * 1024 ** 2 });
    if (input !== undefined) running.child.stdin?.end(input);
    const { stdout, stderr } = await running;
    return { exit: 0, stdout, stderr };
  } catch (error) {
    const failure = error as { code?: unknown; stdout?: string; stderr?: string }; // as documented for execFile
    if (typeof failure.code !== "number") throw error;
    return { exit: failure.code, stdout: failure.stdout ?? "", stderr: failure.stderr ?? "" };
  }
}
