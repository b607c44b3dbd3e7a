/**
 * The command line: finds a command, loads only its code, runs it, and prints errors.
 *
 * Groups are those of Alluxio 3.x (`fs`, `info`, `conf`, `exec`, `process`, `init`, `cache`,
 * `journal`, `local`), and the spellings of 2.9 work too (`fsadmin report`, `getConf`, `runTests`,
 * `format`, …). Exit codes: 0; 255 for any failed command; `fs test` 0, 1 and 3; `conf get` 1 for
 * an unknown key. 130 when Ctrl-C ended the command, which then leaves no incomplete file. A
 * command that was complete by then prints its result and ends with 0.
 * @module
 */

import { join } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { visible } from "../../base/common/visible.ts";
import { onAbort } from "../../base/world/waiting.ts";
import {
  canonicalWords,
  type Found,
  find,
  type Groups,
  type Loader,
  pick,
} from "./command_groups.ts";
import { parseArguments, splitProperties, UsageError } from "./core/arguments.ts";
import { type Command, type CommandTable, errorText, isLeftBehind } from "./core/command.ts";
import {
  type Console,
  EXIT_FAILED,
  EXIT_INTERRUPTED,
  EXIT_OK,
  isInterrupted,
  say,
} from "./core/console.ts";
import { type AskZooKeeper, Session } from "./core/session.ts";
import { requireUtf8 } from "./core/typed_words.ts";
import { requireNoWildcardGaps } from "./core/wildcard_gaps.ts";

/** Functions that the main program provides, since commands must not import them. */
export type ShellParts = {
  readonly version: string;
  /** `local …`: a cluster on this machine. */
  readonly runLocal: (words: readonly string[], console: Console) => Promise<number>;
  /** `init format`, `journal format`, `cache format`, `process …`. */
  readonly processes: import("./hosts/process_commands.ts").ProcessParts;
  /** `journal read|verify|repair`. */
  readonly journalTools: () => Promise<import("./journal/commands.ts").JournalToolParts>;
  /** `exec ufsTest|ufsIOTest`. */
  readonly storeTests: () => Promise<import("./exec/store_test_commands.ts").StoreTestParts>;
  /** Finds the masters of clusters that use ZooKeeper. */
  readonly askZooKeeper: AskZooKeeper;
  /** Functions to create a temporary local cluster. */
  readonly local: () => Promise<import("../local/cluster.ts").LocalParts>;
  /** Path of this program: dist/cli.cjs. */
  readonly cliScript: string;
};

/**
 * The modules of each group's commands. The names are listed here, so that finding a command loads
 * only its module.
 */
export function commandGroups(parts: ShellParts): Groups {
  const processes: Loader = async () =>
    (await import("./hosts/process_commands.ts")).processCommands(parts.processes);
  const formats: Loader = async () =>
    (await import("./hosts/init_commands.ts")).formatCommands(parts.processes);
  const init: Loader = async () =>
    (await import("./hosts/init_commands.ts")).initCommands(parts.processes);
  const report: Loader = async () => (await import("./cluster/info.ts")).COMMANDS;
  const doctor: Loader = async () => (await import("./cluster/doctor.ts")).COMMANDS;
  const conf: Loader = async () => (await import("./cluster/conf_get.ts")).COMMANDS;
  const metrics: Loader = async () => (await import("./cluster/metrics_clear.ts")).COMMANDS;
  const version: Loader = async () => ({ version: versionCommand() });
  return {
    fs: [
      [LIST_NAMES, async () => (await import("./fs/list.ts")).COMMANDS],
      [CHANGE_NAMES, async () => (await import("./fs/change.ts")).COMMANDS],
      [COPY_NAMES, async () => (await import("./fs/copy.ts")).COMMANDS],
      [CACHE_NAMES, async () => (await import("./fs/cache.ts")).COMMANDS],
      [["quota"], async () => (await import("./fs/quota.ts")).COMMANDS],
      [["load"], async () => (await import("./fs/load.ts")).COMMANDS],
      [["getfacl", "setfacl"], async () => (await import("./fs/acl.ts")).COMMANDS],
      [["mount", "unmount", "updateMount"], async () => (await import("./fs/mount.ts")).COMMANDS],
    ],
    info: [
      [["doctor"], doctor],
      [["report", "cache", "nodes"], report],
      [["version"], version],
      [["top"], async () => ({ top: (await import("./cluster/top.ts")).top })],
      [
        ["collect"],
        async () => ({
          collect: (await import("./cluster/collect.ts")).collectCommand({
            mainScript: parts.processes.mainScript,
            cliScript: parts.cliScript,
          }),
        }),
      ],
      [["master"], async () => ({ master: (await import("./fs/list.ts")).masterInfo })],
    ],
    fsadmin: [
      [["doctor"], doctor],
      [
        ["pathConf", "updateConf"],
        async () => (await import("./cluster/conf_commands.ts")).FSADMIN_COMMANDS,
      ],
      [["report", "getBlockInfo"], report],
      [["backup"], async () => ({ backup: (await import("./cluster/backup.ts")).backup })],
      [["resume"], async () => ({ resume: (await import("./cluster/resume.ts")).resume })],
      [["statelock"], metrics],
      [
        ["drain", "retryChanges", "dropChanges"],
        async () => (await import("./cluster/store_changes.ts")).COMMANDS,
      ],
      [
        ["decommissionWorker", "enableWorker"],
        async () => (await import("./cluster/worker_service.ts")).COMMANDS,
      ],
    ],
    metrics: [[["clear"], metrics]],
    conf: [
      [["get"], conf],
      [["log"], async () => (await import("./cluster/conf_commands.ts")).CONF_COMMANDS],
    ],
    client: [
      [
        ["setup"],
        async () => ({
          setup: (await import("./cluster/client_commands.ts")).setupCommand(
            join(parts.cliScript, "../../hadoop"),
          ),
        }),
      ],
      [["settings", "relay"], async () => (await import("./cluster/client_commands.ts")).COMMANDS],
    ],
    exec: [
      [["basicIOTest"], async () => (await import("./exec/basic_io_test.ts")).COMMANDS],
      [
        ["ufsTest", "ufsIOTest"],
        async () =>
          (await import("./exec/store_test_commands.ts")).storeTestCommands(
            await parts.storeTests(),
          ),
      ],
      [
        ["journalCrashTest"],
        async () => ({
          journalCrashTest: (await import("./exec/journal_crash_test.ts")).journalCrashTest(
            async () => ({
              local: await parts.local(),
              journalTools: await parts.journalTools(),
            }),
          ),
        }),
      ],
      [["class"], async () => (await import("./hosts/small_commands.ts")).EXEC_COMMANDS],
    ],
    bench: [
      [
        ["master", "worker", "client", "journal", "wasm"],
        async () => (await import("./exec/bench.ts")).COMMANDS,
      ],
    ],
    process: [[["start", "stop", "restart", "monitor"], processes]],
    init: [
      [["format", "copyDir"], init],
      [
        ["validate"],
        async () =>
          (await import("./hosts/validate.ts")).validateCommands(parts.processes.mainScript),
      ],
      [["clear-os-cache"], async () => (await import("./hosts/small_commands.ts")).INIT_COMMANDS],
      [["clear-metrics"], metrics],
    ],
    migrate: [
      [["check"], async () => (await import("./hosts/migrate.ts")).COMMANDS],
      [
        ["run"],
        async () => ({
          run: (await import("./hosts/migrate_run.ts")).migrateRun(parts.processes),
        }),
      ],
    ],
    journal: [
      [["format"], async () => renamed(await formats(), { format: "journal" })],
      [
        ["checkpoint", "backup"],
        async () => (await import("./cluster/backup.ts")).JOURNAL_COMMANDS,
      ],
      [
        ["read", "verify", "repair"],
        async () =>
          (await import("./journal/commands.ts")).journalToolCommands(await parts.journalTools()),
      ],
    ],
    quorum: [
      [
        ["info", "elect", "remove", "add"],
        async () => (await import("./cluster/quorum.ts")).COMMANDS,
      ],
    ],
    fuse: [
      [["profile"], async () => ({ profile: (await import("./hosts/profile.ts")).profile })],
      [
        ["mount", "unmount", "restart", "stat"],
        async () =>
          (await import("./hosts/fuse_commands.ts")).fuseCommands(parts.processes.mainScript),
      ],
    ],
    security: [
      [
        ["key", "init", "renew", "ca", "show"],
        async () =>
          (await import("./hosts/security.ts")).securityCommands(parts.processes.mainScript),
      ],
    ],
    token: [
      [
        ["add", "list", "remove", "sign", "link", "login", "logout"],
        async () => (await import("./hosts/tokens.ts")).TOKEN_COMMANDS,
      ],
    ],
    s3: [[["key"], async () => (await import("./hosts/s3_keys.ts")).S3_COMMANDS]],
    cache: [
      [["format"], async () => renamed(await formats(), { format: "cache" })],
      [["free"], async () => (await import("./fs/cache.ts")).CACHE_COMMANDS],
    ],
  };
}

/** A table with other names for some commands. */
function renamed(table: CommandTable, names: Readonly<Record<string, string>>): CommandTable {
  return Object.fromEntries(
    Object.entries(names).map(([name, known]) => [name, pick(table, known)]),
  );
}

const LIST_NAMES = [
  "ls",
  "stat",
  "test",
  "du",
  "count",
  "location",
  "masterInfo",
  "leader",
  "getCapacityBytes",
  "getUsedBytes",
];
const CHANGE_NAMES = [
  "mkdir",
  "touch",
  "mv",
  "rm",
  "chmod",
  "chown",
  "chgrp",
  "pin",
  "unpin",
  "setTtl",
  "unsetTtl",
  "setReplication",
  "persist",
];
const CACHE_NAMES = ["free", "freeWorker", "checkConsistency", "loadMetadata"];
const COPY_NAMES = ["cat", "head", "tail", "checksum", "cp", "copyFromLocal", "copyToLocal"];

/** The version of Alluxio that this program is compatible with; scripts compare it. */
const ALLUXIO_VERSION = "2.9.4";

function versionCommand(): Command {
  return {
    usage: "[-m|--revision]",
    summary:
      "Prints the version of Alluxio that this program is compatible with; --version prints its own.",
    flags: [{ names: ["m", "revision"], value: "revision", help: "accepted" }],
    argumentsMin: 0,
    argumentsMax: 0,
    async run(session) {
      await say(session.console, ALLUXIO_VERSION);
      return EXIT_OK;
    },
  };
}

const isHelp = (word: string) => word === "help" || word === "--help" || word === "-h";

/**
 * Runs one command line.
 * @returns the exit code; never throws for errors that a user can cause
 */
export async function runCli(
  words: readonly string[],
  console: Console,
  parts: ShellParts,
): Promise<number> {
  const [first = "", ...rest] = words;
  if (first === "--version") {
    await say(console, `Rockpool ${parts.version}, in place of Alluxio ${ALLUXIO_VERSION}`);
    return EXIT_OK;
  }
  if (first === "local") return runSafely(console, () => parts.runLocal(rest, console));
  if (first === "up") return runSafely(console, () => parts.runLocal(["run", ...rest], console));
  return runSafely(console, () => dispatch(words, parts, console));
}

async function dispatch(
  words: readonly string[],
  parts: ShellParts,
  console: Console,
): Promise<number> {
  const table = commandGroups(parts);
  const { askZooKeeper } = parts;
  const [group = "", ...others] = canonicalWords(words);
  if (group === "completion")
    return (await import("./completion.ts")).completion(others, { table, console, askZooKeeper });
  if (isHelp(group)) return (await import("./help.ts")).help(console, table, others);
  if (table[group] === undefined)
    return (await import("./help.ts")).unknownGroup(console, table, group);
  if (group === "fs") requireUtf8(others);
  const { properties, rest } = splitProperties(others);
  const [word = "", ...given] = rest;
  if (isHelp(word)) return (await import("./help.ts")).groupHelp(console, table, [group, ...given]);
  const found = await find(table, group, word);
  if (found === null)
    return (await import("./help.ts")).unknownCommand(console, table, [group, word]);
  if (asksForHelp(given, found.command))
    return (await import("./help.ts")).help(console, table, [group, found.name]);
  return runCommand(found, given, properties, { console, askZooKeeper });
}

/** Alluxio's reports accept -h too, unless a command uses it as a flag. */
function asksForHelp(given: readonly string[], { flags }: Command): boolean {
  if (given.includes("--help") || given.includes("-help")) return true;
  return given.includes("-h") && !flags.some(({ names }) => names.includes("h"));
}

async function runCommand(
  found: Found,
  given: readonly string[],
  properties: ReadonlyMap<string, string>,
  { console, askZooKeeper }: { readonly console: Console; readonly askZooKeeper: AskZooKeeper },
): Promise<number> {
  const { name, command } = found;
  const session = new Session(
    console,
    [...properties].map(([key, value]) => `${key}=${value}`),
    askZooKeeper,
    async (...given) => (await import("../local/other_cluster.ts")).requireNoOtherCluster(...given),
  );
  if (command.makesFiles === true) console.catchTermination?.();
  try {
    const exitCode = await Promise.race([
      command.run(session, parseArguments(name, given, command)),
      givenUp(console, command.makesFiles === true),
    ]);
    if (!console.signal.aborted) requireNoWildcardGaps(session);
    return exitCode;
  } catch (error) {
    if (console.signal.aborted || !(error instanceof UsageError)) throw session.explained(error);
    const { usageText } = await import("./help.ts");
    console.err(`${usageText(found, visible(error.message))}\n`);
    return EXIT_FAILED;
  } finally {
    await session.close();
  }
}

/** Time after Ctrl-C until the command is abandoned, for example when it waits for a master. */
const TIMEOUT_MS = 1000;
/** Longer than the client needs at most to find out the state of a file. */
const CLEANUP_MS = 20_000;
const LOOK_REMEDY = "Search for incomplete files with fs ls, and remove them";

/**
 * Settles some time after Ctrl-C, or after the reader of standard output closed it; otherwise
 * never.
 */
function givenUp(console: Console, makesFiles: boolean): Promise<number> {
  const { signal } = console;
  return new Promise((resolve, reject) => {
    const giveUp = () =>
      makesFiles
        ? reject(new RockpoolError("UNKNOWN", "The clean-up took too long", LOOK_REMEDY))
        : resolve(isInterrupted(console) ? EXIT_INTERRUPTED : EXIT_FAILED);
    onAbort(signal, () => {
      setTimeout(giveUp, makesFiles ? CLEANUP_MS : TIMEOUT_MS).unref();
      const text = "Removing incomplete files; Ctrl-C again leaves them there\n";
      if (makesFiles) setTimeout(() => console.err(text), TIMEOUT_MS).unref();
    });
  });
}

/**
 * Prints errors to standard error, without a stack, so that standard output contains only results.
 */
async function runSafely(console: Console, act: () => Promise<number>): Promise<number> {
  try {
    return await act();
  } catch (error) {
    // After an abort, an error is expected and not shown, unless files may have been left behind.
    const isSilent = console.signal.aborted && !isLeftBehind(error);
    if (isSilent) return isInterrupted(console) ? EXIT_INTERRUPTED : EXIT_FAILED;
    console.err(`${hintIn(console, errorText(error))}\n`);
    return EXIT_FAILED;
  }
}

function hintIn(console: Console, text: string): string {
  return console.asCalled?.(text) ?? text;
}
