/**
 * `migrate run`: fills a new cluster from a backup or the journal of Alluxio, on all hosts of
 * conf/masters and conf/workers.
 *
 * Its steps are commands that can also be given one by one. Each leaves what is done already, so
 * the whole can be repeated after it was interrupted.
 * @module
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { cp, rename, rm } from "node:fs/promises";
import { hostname } from "node:os";
import { isAbsolute, join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import { copyToHosts } from "../../launch/copy_files.ts";
import { failureLines } from "../../launch/group.ts";
import { parseArguments } from "../core/arguments.ts";
import { hostRunnerOf, hostsOf } from "../core/cluster_hosts.ts";
import type { Command } from "../core/command.ts";
import { EXIT_FAILED, EXIT_OK, say, sayError } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { initCommands } from "./init_commands.ts";
import { accessDifferences, differencesIn } from "./migrate.ts";
import { backupPlace, type ProcessParts, processCommands } from "./process_commands.ts";

/** @throws RockpoolError when Rockpool would not start with its configuration */
function requireUsableFiles(session: Session): void {
  const { confDir } = session.loadFor("master");
  const errors = differencesIn(confDir, session.console).filter(({ isRefused }) => isRefused);
  if (errors.length === 0) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Rockpool does not start with ${confDir}: ${errors.map(({ text }) => text).join("; ")}`,
    "`rockpool migrate check` names the edit for each",
  );
}

/** Asks for the networks of Alluxio's clients, which would be refused after the move. */
async function acceptsAccess(session: Session, isRun: boolean): Promise<boolean> {
  const { console } = session;
  const [missing] = accessDifferences(session.loadFor("master").configuration);
  if (missing === undefined) return true;
  console.err(`Warning: ${missing.text}: ${missing.edit}\n`);
  const answer = isRun ? await console.ask?.("Go on without that line? (y/N) ") : undefined;
  return /^y(es)?$/i.test(answer?.trim() ?? "y");
}

/** Brings the backup to all masters, under the same path. */
async function copyBackup(session: Session, path: string, mainScript: string): Promise<number> {
  const outcomes = await copyToHosts({
    runner: hostRunnerOf(session, mainScript),
    hosts: hostsOf(session, "master"),
    path,
    say: (line) => say(session.console, line),
  });
  const lines = failureLines(outcomes);
  for (const line of lines) sayError(session.console, line);
  return lines.length === 0 ? EXIT_OK : EXIT_FAILED;
}

/**
 * Copies a journal beside itself, and to all masters. Under its own path they may have journals of
 * their own, which must stay as they are.
 */
async function copyJournal(
  session: Session,
  folders: { readonly from: string; readonly to: string },
  mainScript: string,
): Promise<number> {
  const { from, to } = folders;
  if (!existsSync(to)) {
    const unfinished = `${to}.making`;
    await rm(unfinished, { recursive: true, force: true });
    await cp(from, unfinished, { recursive: true });
    await rename(unfinished, to);
  }
  return copyBackup(session, to, mainScript);
}

/** When something in a folder was changed last, in seconds. */
function newestTimeIn(folder: string): number {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const times = names.map((name) => statSync(join(folder, name)).mtimeMs);
  return Math.trunc(times.reduce((newest, ms) => Math.max(newest, ms), 0) / 1000);
}

type Step = { readonly text: string; readonly run: () => Promise<number> };

/** Whether this host has the only master. */
async function isAlone(session: Session, mainScript: string): Promise<boolean> {
  const [first, second] = hostsOf(session, "master");
  const isOne = first !== undefined && second === undefined;
  return isOne && (await hostRunnerOf(session, mainScript).isLocal(first));
}

/** The step that brings a backup or journal to the masters, and where they find it then. */
async function copyStep(
  session: Session,
  given: string,
  mainScript: string,
): Promise<Step & { readonly backup: string }> {
  if (!statSync(given).isDirectory() || (await isAlone(session, mainScript)))
    return {
      text: `copy ${given} to the masters`,
      run: () => copyBackup(session, given, mainScript),
      backup: given,
    };
  // Another master's journal, or a later state of this one, needs a copy of its own.
  const backup = `${given}-moved-${hostname()}-${newestTimeIn(given)}`;
  return {
    text: `copy ${given} to ${backup} on the masters`,
    run: () => copyJournal(session, { from: given, to: backup }, mainScript),
    backup,
  };
}

async function stepsOf(
  session: Session,
  given: string,
  parts: ProcessParts,
): Promise<readonly Step[]> {
  const command = (name: string, command: Command | undefined, words: readonly string[]) => {
    if (command === undefined) throw new RangeError(`There is no command ${name}`);
    return command.run(session, parseArguments(name, words, command));
  };
  const copy = isAbsolute(given) ? await copyStep(session, given, parts.mainScript) : null;
  const backup = copy?.backup ?? given;
  const format: Step = {
    text: "format the journals of masters that have none; cached blocks stay",
    run: () => command("format", initCommands(parts)["format"], ["-s", "--skip-worker"]),
  };
  const start: Step = {
    text: "start the masters from the backup, then the workers, which take over Alluxio's blocks",
    run: () =>
      command("start", processCommands(parts)["start"], [
        "all",
        "-N",
        `--journal-backup-file=${backup}`,
      ]),
  };
  return copy === null ? [format, start] : [copy, format, start];
}

export function migrateRun(parts: ProcessParts): Command {
  return {
    usage: "[-y] <backup or journal folder of Alluxio>",
    summary: "Fills a new cluster from a backup or the journal of Alluxio, on all hosts.",
    flags: [{ names: ["y", "yes"], help: "do it; otherwise the steps are only listed" }],
    manual: {
      description: [
        "Stop Alluxio on all hosts before. Its journal, its configuration and its backup stay as they are. The command can be given again after it was interrupted: steps that are done are left out.",
      ],
      examples: [
        ["migrate run /backups/alluxio-backup-….gz", "lists the steps"],
        ["migrate run -y /backups/alluxio-backup-….gz", "moves the cluster in"],
        ["migrate run -y /opt/alluxio/journal", "moves in an Alluxio that no longer starts"],
      ],
      seeAlso: ["migrate check", "init format", "process start"],
    },
    argumentsMin: 1,
    argumentsMax: 1,
    async run(session, given) {
      const { console } = session;
      const [file = ""] = given.positional;
      const backup = backupPlace(session, file);
      if (isAbsolute(backup) && !existsSync(backup))
        throw new RockpoolError(
          "NOT_FOUND",
          `${backup} does not exist`,
          "Make it with `alluxio fsadmin backup --local FOLDER` while Alluxio runs",
        );
      requireUsableFiles(session);
      if (!(await acceptsAccess(session, given.has("y")))) return EXIT_FAILED;
      const steps = await stepsOf(session, backup, parts);
      for (const [at, { text, run }] of steps.entries()) {
        await say(console, `Step ${at + 1} of ${steps.length}: ${text}`);
        if (!given.has("y")) continue;
        const code = await run();
        if (code === EXIT_OK) continue;
        await say(console, "Mend what is named above, and give the same command again.");
        return code;
      }
      if (!given.has("y")) await say(console, "Nothing was done. Add -y to do these steps.");
      return EXIT_OK;
    },
  };
}
