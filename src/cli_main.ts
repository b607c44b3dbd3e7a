/**
 * Entry point of the command line: connects the commands to this process. Modules that not every
 * command needs are imported on demand.
 * @module
 */
import { setMaxListeners } from "node:events";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline/promises";
import { Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import { messageOf } from "./base/common/errors.ts";
import { VERSION } from "./base/common/version.ts";
import { defaultHome } from "./base/conf/load.ts";
import { asCalled, calledAs } from "./tools/launch/called_as.ts";
import type { LocalParts } from "./tools/local/cluster.ts";
import { runCli, type ShellParts } from "./tools/shell/cli.ts";
import { type Console, EXIT_OK, Interrupted, sayError } from "./tools/shell/core/console.ts";
import { isFile, writeWhole } from "./tools/shell/core/file_output.ts";
import { standardInput } from "./tools/shell/core/standard_input.ts";

const here = dirname(fileURLToPath(import.meta.url));
const home = dirname(here);
const mainScript = join(here, "main.js");
const cliScript = join(here, "cli.cjs");

/** Aborted by Ctrl-C, and when the reader of standard output has closed it. */
const aborter = new AbortController();
// Every file that is copied adds a listener, so many listeners are no leak here.
setMaxListeners(0, aborter.signal);

let isOutputGone = false;
let endedBy: NodeJS.Signals | null = null;

/** Resolves when standard output accepts more data, or is closed. */
function outputDrained(): Promise<void> {
  const { stdout } = process;
  return new Promise((resolve) => {
    const done = () => {
      stdout.off("drain", done);
      aborter.signal.removeEventListener("abort", done);
      resolve();
    };
    stdout.once("drain", done);
    aborter.signal.addEventListener("abort", done);
  });
}

/** Has the command clean up before the process ends by that signal. */
function endBy(signal: NodeJS.Signals): void {
  endedBy ??= signal;
  aborter.abort(new Interrupted());
}

/** Whether a write failed because its terminal was closed. */
function isHungUp({ code }: NodeJS.ErrnoException, { isTTY }: NodeJS.WriteStream): boolean {
  return isTTY && code === "EIO";
}

function makeConsole(): Console {
  const { stdin, stdout, stderr } = process;
  const isTerminal = stdout.isTTY === true;
  const isToFile = !isTerminal && isFile(stdout.fd);
  return {
    // Output of work that was done before Ctrl-C is still printed.
    async out(text) {
      if (isToFile) writeWhole(stdout.fd, text);
      else if (!isOutputGone && !stdout.write(text)) await outputDrained();
    },
    err: (text) => stderr.write(text),
    input: standardInput,
    isTerminal,
    ask:
      isTerminal && stdin.isTTY === true
        ? async (question, isSecret = false) => {
            if (isSecret) stdout.write(question);
            const nowhere = () => new Writable({ write: (_text, _encoding, done) => done() });
            const output = isSecret ? nowhere() : stdout;
            const reader = createInterface({ input: stdin, output, terminal: true });
            const answer = await reader.question(isSecret ? "" : question);
            reader.close();
            if (isSecret) stdout.write("\n");
            return answer;
          }
        : null,
    env: process.env,
    cwd: process.cwd(),
    home: defaultHome(home, process.cwd()),
    signal: aborter.signal,
    catchTermination() {
      process.once("SIGTERM", endBy);
      // A closed terminal may send it twice: by the shell, and when that ends.
      process.on("SIGHUP", endBy);
      stderr.on("error", (error) => {
        if (!isHungUp(error, stderr)) throw error;
      });
    },
    asCalled: (text) => asCalled(text, command),
  };
}

/**
 * The folder of the local cluster: that of ALLUXIO_HOME, of the current folder, or of the
 * installation if it has one.
 */
function localDir(): { readonly defaultDir: string; readonly isElsewhere: boolean } {
  const base = process.env["ALLUXIO_HOME"];
  if (base !== undefined && base !== "")
    return { defaultDir: join(base, "data"), isElsewhere: false };
  const own = join(process.cwd(), "data");
  const installed = join(home, "data");
  const isThere = (folder: string) => existsSync(join(folder, "local.json"));
  if (isThere(own) || !isThere(installed)) return { defaultDir: own, isElsewhere: false };
  const isWithin = `${process.cwd()}/`.startsWith(`${home}/`);
  return { defaultDir: installed, isElsewhere: !isWithin };
}

/** Hints show the command in the form that the user typed. */
const command = calledAs({
  script: process.argv[1] ?? "",
  cwd: process.cwd(),
  env: process.env,
  installation: home,
});

async function localParts(): Promise<LocalParts> {
  const { formatMaster, formatWorker } = await import("./daemon/journal/format.ts");
  const { loadConfiguration } = await import("./base/conf/load.ts");
  return {
    mainScript,
    async format({ kind, home: nodeHome, confDir, definitions }) {
      const { configuration } = loadConfiguration({
        kind,
        definitions,
        variables: {},
        home: nodeHome,
        confDir,
      });
      if (kind === "master") await formatMaster(configuration, Date.now(), false);
      else formatWorker(configuration);
    },
  };
}

const parts: ShellParts = {
  version: VERSION,
  async runLocal(words, console) {
    const { runLocal } = await import("./tools/local/commands.ts");
    return runLocal(words, {
      ...(await localParts()),
      cliScript,
      ...localDir(),
      async checkStore(store, master) {
        const { checkStore } = await import("./ufs/configured/store_diagnosis.ts");
        const { loadConfiguration } = await import("./base/conf/load.ts");
        const { configuration } = loadConfiguration({ ...master, kind: "master", variables: {} });
        return checkStore(configuration, store);
      },
      async requireFuse(folder) {
        const { fusermountLauncher, isRoot } = await import(
          "./front_ends/fuse/kernel/fusermount.ts"
        );
        if (!isRoot())
          fusermountLauncher({ folder, source: "", isReadOnly: false }, process.env["PATH"] ?? "");
      },
      say: (line) => void console.out(`${asCalled(line, command)}\n`), // need not be awaited
      sayError: (line) => sayError(console, asCalled(line, command)),
    });
  },
  async askZooKeeper(configuration, connect) {
    const { findMasters } = await import("./daemon/zookeeper_masters.ts");
    const { nodeWorld } = await import("./base/world/node_world.ts");
    return findMasters(configuration, nodeWorld(), connect);
  },
  local: localParts,
  cliScript,
  storeTests: async () => (await import("./tools/shell/exec/store_tests.ts")).storeTests,
  journalTools: async () => (await import("./tools/shell/journal/journal_tools.ts")).journalTools,
  processes: {
    mainScript,
    async lookAtJournal(configuration) {
      return (await import("./daemon/journal/format.ts")).lookAtJournal(configuration);
    },
    async formatMaster(configuration, mayErase) {
      const { formatMaster } = await import("./daemon/journal/format.ts");
      return formatMaster(configuration, Date.now(), mayErase);
    },
    async formatWorker(configuration) {
      return (await import("./daemon/journal/format.ts")).formatWorker(configuration);
    },
  },
};

async function main(): Promise<void> {
  const words = process.argv.slice(2);
  // `rockpool fs cat x | head` closes our output: stop without an error message.
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE" && !isHungUp(error, process.stdout)) throw error;
    isOutputGone = true;
    aborter.abort(error);
  });
  if (words[0] !== "local")
    // Handled once, so that a second Ctrl-C ends the process immediately.
    process.once("SIGINT", () => aborter.abort(new Interrupted()));
  // Exit code if the process ends before the command has a result, which is a bug.
  process.exitCode = 70;
  process.exitCode = await runCli(words, makeConsole(), parts);
  // The parent learns which signal ended the command.
  if (endedBy !== null && process.exitCode !== EXIT_OK) {
    process.off(endedBy, endBy);
    process.kill(process.pid, endedBy);
  }
  // After an abort, pending requests are not awaited. After a normal end, exiting at once prevents
  // a late Ctrl-C from changing the exit code.
  if (aborter.signal.aborted || process.stdout.writableLength === 0) process.exit();
}

main().catch((error: unknown) => {
  // A bug: runCli prints errors that users can cause as one line.
  process.stderr.write(`${error instanceof Error ? error.stack : messageOf(error)}\n`);
  process.exitCode = 70;
});
