/**
 * `mount` and `unmount`: directories of the cluster as folders of this host. Alluxio 2.9 has them
 * as `alluxio-fuse mount|unmount|stat`.
 *
 * A mount is served by a process of its own, whose log and pid file are in the folder of the logs,
 * named after the mounted folder.
 * @module
 */

import { stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import { CommonKeys } from "../../../base/conf/common_keys.ts";
import { isMountReadOnly, MountKeys } from "../../../base/conf/mount_keys.ts";
import { isDeadMount } from "../../../base/world/dead_mount.ts";
import { PidFile } from "../../../base/world/pid_file.ts";
import { isRunning } from "../../../base/world/process_table.ts";
import { fusermountLauncher, isRoot } from "../../../front_ends/fuse/kernel/fusermount.ts";
import {
  allMounts,
  detach,
  mountAt,
  prepareFolder,
  realFolder,
  unmount,
} from "../../../front_ends/fuse/kernel/mount_point.ts";
import {
  PID_FILE_VARIABLE,
  STATE_VARIABLE,
  type StateFolder,
} from "../../../front_ends/fuse/recovery/state_folder.ts";
import { lastLines, logEnd } from "../../processes/daemon_log.ts";
import {
  awaitReady,
  type DaemonCommand,
  runDaemon,
  spawnDaemon,
  waitFor,
} from "../../processes/supervisor.ts";
import { type ParsedArguments, UsageError } from "../core/arguments.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { makeLogsFolder } from "./host_daemon.ts";
import { followSuccessors, handOver, newStateFolder } from "./mount_recovery.ts";

/** Masters that elect a leader answer sooner. */
const ANSWER_WITHIN_MS = 15_000;
const MOUNTED_WITHIN_MS = 30_000;
/** Files that are still open are written to the cluster within this time. */
const ENDED_WITHIN_MS = 120_000;

/** Options of mount(8) that name what is the case anyway, or what only FUSE libraries need. */
const ACCEPTED =
  /^(allow_other|default_permissions|nosuid|nodev|noatime|max_idle_threads=\d+|auto_cache|kernel_cache)$/;

const RECOVERS = `${MountKeys.recovers.key}=true`;

/** The properties that `-o` stands for. */
export function definitionOf(option: string): readonly string[] {
  if (option === "ro" || option === "rw") return [`${MountKeys.isReadOnly.key}=${option === "ro"}`];
  if (option === "recover") return [RECOVERS];
  if (option === "stream") return [`${MountKeys.streams.key}=true`];
  if (option === "passthrough") return [`${MountKeys.passesAllThrough.key}=true`];
  const seconds = /^(?:attr|entry)_timeout=(\d+(?:\.\d+)?)$/.exec(option)?.[1];
  if (seconds !== undefined)
    return [`${MountKeys.metadataTime.key}=${Math.round(Number(seconds) * 1000)}ms`];
  if (ACCEPTED.test(option)) return [];
  throw new UsageError(
    `Unknown option "${option}" after -o: there are ro, rw, recover, stream, passthrough, attr_timeout=SECONDS and entry_timeout=SECONDS`,
  );
}

/** Log and pid file of the process that serves a folder. */
function placesOf(session: Session, folder: string) {
  const logs = session.configuration.get(CommonKeys.logsDir);
  const name = `fuse${folder.replace(/[^\w.-]+/g, "-")}`;
  const isOurs = (command: string) => /main\.m?js fuse( |$)/.test(command);
  return {
    logFile: join(logs, `${name}.out`),
    pidFile: new PidFile(join(logs, `${name}.pid`), isOurs),
  };
}

type Wanted = { readonly folder: string; readonly path: string };

async function wantedOf(session: Session, [path, folder]: readonly string[]): Promise<Wanted> {
  const { configuration } = session;
  const given = path ?? configuration.get(MountKeys.mountedPath);
  session.limitTimeout(ANSWER_WITHIN_MS);
  const { files, path: wanted } = await session.open(given);
  const status = await files.getStatus(wanted, { signal: session.console.signal });
  if (!status.isDirectory)
    throw new RockpoolError("FAILED_PRECONDITION", `${wanted} is a file`, "Name a directory");
  const place = folder ?? configuration.get(MountKeys.mountPoint);
  return { path: wanted, folder: realFolder(resolve(session.console.cwd, place)) };
}

async function mountInBackground(
  session: Session,
  { folder, path }: Wanted,
  command: DaemonCommand,
): Promise<void> {
  const { logFile, pidFile } = placesOf(session, folder);
  const run = spawnDaemon(command, logFile);
  pidFile.note(run.child.pid);
  run.child.unref();
  await awaitReady(run, {
    check: () => isServed(folder),
    timeoutMs: MOUNTED_WITHIN_MS,
    describe: (why) => `${path} is not mounted: it ${why}`,
  });
  await say(session.console, `Mounted ${path} on ${folder}`);
}

async function mountInForeground(
  { folder }: Wanted,
  command: DaemonCommand,
  state: StateFolder | null,
): Promise<number> {
  const exitCode = await runDaemon(command);
  const hasSuccessor = state?.isServed === true;
  if (hasSuccessor) await followSuccessors(state);
  if (mountAt(folder) !== null && (await isDeadMount(folder)))
    throw new RockpoolError(
      "UNAVAILABLE",
      `The mount on ${folder} has lost its process`,
      "Mount again",
    );
  return hasSuccessor ? EXIT_OK : exitCode;
}

function launcherOf(
  session: Session,
  { folder, path }: Wanted,
  definitions: readonly string[],
): readonly string[] {
  if (isRoot()) return [];
  const chosen = definitions.findLast((one) => one.startsWith(`${MountKeys.isReadOnly.key}=`));
  const isReadOnly = chosen?.endsWith("=true") ?? isMountReadOnly(session.configuration);
  return fusermountLauncher(
    { folder, source: `rockpool:${path}`, isReadOnly },
    process.env["PATH"] ?? "",
  );
}

function commandOf(
  session: Session,
  wanted: Wanted,
  definitions: readonly string[],
  mainScript: string,
  state: StateFolder | null,
) {
  const recovery = state && {
    [STATE_VARIABLE]: state.path,
    [PID_FILE_VARIABLE]: placesOf(session, wanted.folder).pidFile.path,
  };
  const { siteFile, confDir } = session.loaded();
  const { console } = session;
  return {
    mainScript,
    kind: "fuse",
    launcher: launcherOf(session, wanted, definitions),
    confDir: siteFile === null ? confDir : dirname(siteFile),
    definitions: [...session.definitions, ...definitions],
    cwd: console.home,
    env: { ...process.env, ...console.env, ...recovery },
  } as const;
}

async function isServed(folder: string): Promise<boolean> {
  if (mountAt(folder) === null) return false;
  try {
    await stat(folder);
    return true;
  } catch {
    return false; // the process has ended right after it has mounted
  }
}

function mountCommand(mainScript: string): Command {
  return {
    usage: "[-o <options>] [--foreground] [<path> <folder>]",
    summary:
      "Shows a directory of the cluster as a folder of this host, for programs that know nothing of Rockpool.",
    flags: [
      {
        names: ["o"],
        value: "options",
        help: "ro or rw; recover; stream; passthrough; attr_timeout=SECONDS; separated by commas",
      },
      { names: ["foreground", "f"], help: "stay, and log here, until Ctrl-C" },
    ],
    manual: {
      description: [
        "The mount is served by a process of its own, which writes its log beside those of the daemons. It needs /dev/fuse, and either root or fusermount3 and python3.",
        "Without arguments, path and folder are those of alluxio.fuse.mount.alluxio.path and alluxio.fuse.mount.point.",
      ],
      examples: [
        ["mount /data /mnt/data", "shows /data of the cluster at /mnt/data"],
        ["mount -o ro,attr_timeout=60 /data /mnt/data", "for files that nobody changes"],
      ],
      seeAlso: ["fuse unmount", "fuse stat"],
    },
    argumentsMin: 0,
    argumentsMax: 2,
    async run(session, given) {
      if (given.positional.length === 1)
        throw new UsageError("Command mount takes 0 or 2 arguments, not 1");
      const options = optionsOf(given);
      const wanted = await wantedOf(session, given.positional);
      await prepareFolder(wanted.folder);
      const definitions = [
        ...options,
        `${MountKeys.mountPoint.key}=${wanted.folder}`,
        `${MountKeys.mountedPath.key}=${wanted.path}`,
        ...(await mastersOf(session, given.positional[0] ?? "")),
      ];
      const { configuration } = session;
      const recovers = options.includes(RECOVERS) || configuration.get(MountKeys.recovers);
      const state = recovers
        ? newStateFolder(configuration.get(MountKeys.spoolPath), wanted.folder)
        : null;
      const command = commandOf(session, wanted, definitions, mainScript, state);
      if (recovers || !given.has("foreground")) makeLogsFolder(configuration);
      if (given.has("foreground")) return mountInForeground(wanted, command, state);
      await mountInBackground(session, wanted, command);
      return EXIT_OK;
    },
  };
}

/** The masters of a path that names them. */
async function mastersOf(session: Session, path: string): Promise<readonly string[]> {
  const authority = /^alluxio:\/\/([^/@]+)/.exec(path)?.[1];
  if (authority === undefined) return [];
  const { files } = await session.open(path);
  const { rpcPort } = await files.clusterInfo();
  const named = authority
    .split(/[,;+]/)
    .map((one) => (/:\d+$/.test(one) ? one : `${one}:${rpcPort}`));
  return [`alluxio.master.rpc.addresses=${named.join()}`];
}

function optionsOf(given: ParsedArguments): readonly string[] {
  const options = given.values("o").flatMap((text) => text.split(","));
  return options.filter((option) => option !== "").flatMap(definitionOf);
}

/** @throws RockpoolError DATA_LOSS when the log has lost writes after a position */
function requireNoLoss(folder: string, logFile: string, fromByte: number): void {
  const lines = lastLines(logFile, fromByte).split("\n");
  const count = lines.filter((line) => /\bwriteLost\b/.test(line)).length;
  if (count === 0) return;
  throw new RockpoolError(
    "DATA_LOSS",
    `${folder} is unmounted, but the cluster did not take ${count} ${count === 1 ? "file" : "files"}`,
    `See writeLost in ${logFile}`,
  );
}

const unmountCommand: Command = {
  usage: "[--lazy] [<folder>]",
  summary: "Ends a mount, after everything that was written has reached the cluster.",
  flags: [
    { names: ["lazy", "l"], help: "also while programs use it; they keep what they have open" },
  ],
  manual: {
    examples: [
      ["unmount /mnt/data", "fails while programs use it"],
      ["unmount --lazy /mnt/data", "new programs no longer see it"],
    ],
    seeAlso: ["fuse mount"],
  },
  argumentsMin: 0,
  argumentsMax: 1,
  async run(session, given) {
    const named = given.positional[0] ?? session.configuration.get(MountKeys.mountPoint);
    const folder = realFolder(resolve(session.console.cwd, named));
    if (mountAt(folder) === null)
      throw new RockpoolError(
        "NOT_FOUND",
        `Nothing of Rockpool's is mounted on ${folder}`,
        "See the mounts with: rockpool fuse stat",
      );
    const { pidFile, logFile } = placesOf(session, folder);
    const noted = pidFile.noted();
    const server = pidFile.running();
    const isLazy = given.has("lazy");
    const logFromByte = logEnd(logFile);
    if (server === null || isLazy) await detach(folder);
    else if (!(await unmount(folder)))
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Programs use ${folder}`,
        `End them (fuser -m ${folder} names them), or add --lazy`,
      );
    // The process ends by itself, after the last program has closed its files.
    if (server !== null && !isLazy && !(await waitFor(() => !isRunning(server), ENDED_WITHIN_MS)))
      throw new RockpoolError(
        "DEADLINE_EXCEEDED",
        `${folder} is unmounted, and process ${server.pid} still writes to the cluster`,
        `See ${logFile}`,
      );
    pidFile.forget(noted);
    if (!isLazy) requireNoLoss(folder, logFile, logFromByte);
    await say(session.console, `Unmounted ${folder}`);
    return EXIT_OK;
  },
};

function restartCommand(mainScript: string): Command {
  return {
    usage: "[<folder>]",
    summary: "Replaces the process of a mount by one of this installation, while programs use it.",
    flags: [],
    manual: {
      description: ["The mount must have been made with -o recover."],
      examples: [["fuse restart /mnt/data", "after an upgrade, or a change of the site file"]],
      seeAlso: ["fuse mount"],
    },
    argumentsMin: 0,
    argumentsMax: 1,
    async run(session, given) {
      const named = given.positional[0] ?? session.configuration.get(MountKeys.mountPoint);
      const folder = realFolder(resolve(session.console.cwd, named));
      const { pidFile, logFile } = placesOf(session, folder);
      const server = pidFile.running();
      if (server === null)
        throw new RockpoolError(
          "NOT_FOUND",
          `No known process serves ${folder}`,
          "See the mounts with: rockpool fuse stat",
        );
      await say(
        session.console,
        `Process ${await handOver(server, mainScript, logFile)} serves ${folder}`,
      );
      return EXIT_OK;
    },
  };
}

async function noteIfDead(folder: string): Promise<string> {
  return (await isDeadMount(folder)) ? " (dead: its process has ended; mount again)" : "";
}

const statCommand: Command = {
  usage: "",
  summary: "Lists the mounts of this host, with their processes.",
  flags: [],
  manual: { examples: [["fuse stat", ""]], seeAlso: ["fuse mount"] },
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session) {
    const mounts = allMounts();
    if (mounts.length === 0) await say(session.console, "Nothing is mounted");
    for (const { folder, source } of mounts) {
      const pid = placesOf(session, folder).pidFile.running()?.pid;
      const server = pid === undefined ? await noteIfDead(folder) : ` (process ${pid})`;
      await say(session.console, `${source.replace(/^rockpool:/, "")} on ${folder}${server}`);
    }
    return EXIT_OK;
  },
};

/** @param mainScript entry point of the daemons */
export function fuseCommands(mainScript: string): CommandTable {
  return {
    mount: mountCommand(mainScript),
    unmount: unmountCommand,
    restart: restartCommand(mainScript),
    stat: statCommand,
  };
}
