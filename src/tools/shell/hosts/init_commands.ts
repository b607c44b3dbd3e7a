/**
 * `init format`, `journal format`, `cache format`, `init copy-dir`.
 *
 * Before formatting, every host is checked: if one cannot be reached or runs a daemon, nothing is
 * formatted anywhere. If data would be lost, the user is asked once on the terminal. A master loses
 * its journal and metadata, a worker its cached blocks. The under store is never opened.
 * @module
 */

import { existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import { CommonKeys } from "../../../base/conf/common_keys.ts";
import { type Configuration, isOurs } from "../../../base/conf/configuration.ts";
import { parseDefinition } from "../../../base/conf/environment.ts";
import { isKnownName } from "../../../base/conf/keys.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { MountKeys } from "../../../base/conf/mount_keys.ts";
import { SecurityKeys } from "../../../base/conf/security_keys.ts";
import { CERTIFICATE_FILE, KEY_FILE } from "../../../network/tls/certificates.ts";
import { copyToHosts } from "../../launch/copy_files.ts";
import { failureLines, type HostOutcome, runOnHosts } from "../../launch/group.ts";
import {
  cacheFolders,
  journalFolders,
  localFolders,
  pathsWithin,
  requireCacheAlone,
} from "../../local/state_folders.ts";
import type { FlagSpec, ParsedArguments } from "../core/arguments.ts";
import { allHosts, hostRunnerOf, hostsOf } from "../core/cluster_hosts.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_FAILED, EXIT_OK, say, sayError } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { CA_KEY_FILE, NEXT_FILE } from "./certificate_authority.ts";
import { HostDaemon } from "./host_daemon.ts";
import { provideKey } from "./key_distribution.ts";
import type { ProcessParts } from "./process_commands.ts";
import type { StoringKind } from "./process_words.ts";

const ONLY_NEW: FlagSpec = { names: ["s"], help: "only what was never formatted" };
const YES: FlagSpec = { names: ["y", "yes"], help: "do not ask" };
const LOOK: FlagSpec = { names: ["look"], help: "only say whether there is something to lose" };

const FORMATTED = "is formatted already";

/** The output of the check of a host without data. */
const EMPTY = "nothing is there yet";

const filesIn = (folder: string) => (existsSync(folder) ? readdirSync(folder) : []);

type Found = {
  readonly isFormatted: boolean;
  /** Folders with data that formatting would delete. */
  readonly used: readonly string[];
};

async function lookAt(
  kind: StoringKind,
  configuration: Configuration,
  { lookAtJournal }: ProcessParts,
): Promise<Found> {
  if (kind === "master") {
    const { folder, isFormatted, isUsed } = await lookAtJournal(configuration);
    return { isFormatted, used: isUsed ? [folder] : [] };
  }
  const used = cacheFolders(configuration).filter((folder) => filesIn(folder).length > 0);
  return { isFormatted: used.length > 0, used };
}

function lossOf(kind: StoringKind, folders: readonly string[]): string {
  const where = folders.join(", ");
  return kind === "master"
    ? `The journal in ${where} is not empty: formatting deletes all metadata`
    : `The cache in ${where} is not empty: formatting deletes its blocks, and with them files that are not persisted`;
}

async function agrees(session: Session, losses: readonly string[]): Promise<boolean> {
  const { ask } = session.console;
  if (ask === null || losses.length === 0) return true;
  const answer = await ask(`${losses.join("\n")}. Go on? (y/N) `);
  return /^y(es)?$/i.test(answer.trim());
}

function requireStopped(session: Session, kind: StoringKind): void {
  if (new HostDaemon(session, kind).running() === null) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The ${kind} of this host runs`,
    `Stop it first: rockpool process stop ${kind}`,
  );
}

/** Why the configuration may name other folders than the user means; null without a reason. */
function slipIn({ console, definitions }: Session, configuration: Configuration): string | null {
  const given = definitions.flatMap((text) => parseDefinition(text, "-D") ?? []);
  const defined = new Map(given.map(({ name, value }) => [name, value]));
  const unknown = [...defined.keys()].find(
    (name) => isOurs(name) && !isKnownName(name) && !configuration.isReferredTo(name),
  );
  if (unknown !== undefined) return `Unknown property ${visible(unknown)} (-D)`;
  const named = defined.get("alluxio.conf.dir") ?? (console.env["ALLUXIO_CONF_DIR"] || null);
  if (named === null || existsSync(named)) return null;
  return `the configuration folder "${visible(named)}" does not exist`;
}

async function formatHere(
  session: Session,
  kind: StoringKind,
  given: ParsedArguments,
  parts: ProcessParts,
): Promise<number> {
  const { console } = session;
  const { configuration } = session.loadFor(kind);
  const { isFormatted, used } = await lookAt(kind, configuration, parts);
  if (given.has("s") && isFormatted) {
    await say(console, `The ${kind === "master" ? "journal" : "cache"} ${FORMATTED}`);
    return EXIT_OK;
  }
  requireStopped(session, kind);
  const slip = used.length === 0 ? null : slipIn(session, configuration);
  if (slip !== null)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `${used.join(", ")} is not formatted: ${slip}`,
      "Correct the name, or leave it out",
    );
  if (kind === "worker") requireCacheAlone(configuration);
  if (given.has("look")) {
    await say(console, used.length === 0 ? EMPTY : lossOf(kind, used));
    return EXIT_OK;
  }
  const losses = used.length === 0 ? [] : [lossOf(kind, used)];
  if (!given.has("y") && !(await agrees(session, losses))) {
    await say(console, "Nothing was formatted.");
    return EXIT_FAILED;
  }
  const folders =
    kind === "master"
      ? await parts.formatMaster(configuration, used.length > 0)
      : await parts.formatWorker(configuration);
  for (const folder of folders) await say(console, `Formatting ${kind} folder ${folder}`);
  await say(console, `Format successful on ${kind}.`);
  return EXIT_OK;
}

/** The command that formats each kind of daemon on its host. */
const FORMAT_WORDS: Readonly<Record<StoringKind, readonly string[]>> = {
  worker: ["cache", "format"],
  master: ["journal", "format"],
};

class ClusterFormat {
  readonly #session: Session;
  readonly #given: ParsedArguments;
  readonly #mainScript: string;
  /** Workers come first, as in Alluxio. */
  readonly #kinds: readonly StoringKind[];

  constructor(session: Session, given: ParsedArguments, mainScript: string) {
    this.#session = session;
    this.#given = given;
    this.#mainScript = mainScript;
    this.#kinds = [
      ...(given.has("skip-worker") ? [] : ["worker" as const]),
      ...(given.has("skip-master") ? [] : ["master" as const]),
    ];
    if (this.#kinds.length === 0)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        "--skip-master and --skip-worker together leave nothing to format",
        "Give one of them, or none",
      );
  }

  async run(): Promise<number> {
    const { console } = this.#session;
    const flags = this.#given.has("s") ? ["-s"] : [];
    const seen = await this.#onHosts("look", flags, async () => {});
    const unready = seen.filter(({ isOk }) => !isOk);
    if (unready.length > 0) {
      for (const { entry, line } of unready) sayError(console, `${entry.host}: ${line}`);
      for (const line of failureLines(seen).slice(0, 1)) sayError(console, line);
      sayError(console, "Nothing was formatted on any host.");
      return EXIT_FAILED;
    }
    if (!(await this.#mayGoOn(seen))) {
      await say(console, "Nothing was formatted.");
      return EXIT_FAILED;
    }
    if (!(await provideKey(this.#session, this.#mainScript))) {
      sayError(console, "Nothing was formatted on any host.");
      return EXIT_FAILED;
    }
    const outcomes = await this.#onHosts("y", flags, (line) => say(console, line));
    const lines = failureLines(outcomes);
    for (const line of lines) sayError(console, line);
    if (lines.length > 0) return EXIT_FAILED;
    if (outcomes.every(({ line }) => line.endsWith(FORMATTED))) {
      await say(console, "Nothing had to be formatted.");
      return EXIT_OK;
    }
    const words = { master: "master", worker: "workers" };
    const done = [...this.#kinds].reverse().map((kind) => words[kind]);
    await say(console, `Format successful on ${done.join(" and ")}.`);
    return EXIT_OK;
  }

  /**
   * Whether formatting may continue. With -s only empty folders are formatted, so no question is
   * needed.
   */
  async #mayGoOn(seen: readonly HostOutcome[]): Promise<boolean> {
    if (this.#given.has("y") || this.#given.has("s")) return true;
    const losses = seen.filter(({ result }) => result.stdout.trim() !== EMPTY);
    return agrees(
      this.#session,
      losses.map(({ entry, line }) => `${entry.host}: ${line}`),
    );
  }

  async #onHosts(
    mode: "look" | "y",
    flags: readonly string[],
    tell: (line: string) => Promise<void>,
  ): Promise<readonly HostOutcome[]> {
    const session = this.#session;
    const runner = hostRunnerOf(session, this.#mainScript);
    const groups = this.#kinds.map((kind) => ({ kind, hosts: hostsOf(session, kind) }));
    const definitions = session.definitions.map((definition) => `-D${definition}`);
    const outcomes: HostOutcome[] = [];
    for (const { kind, hosts } of groups) {
      const words = [...FORMAT_WORDS[kind], `--${mode}`, ...flags, ...definitions];
      outcomes.push(
        ...(await runOnHosts({
          runner,
          hosts,
          words: words.map((word) => (word === "--y" ? "-y" : word)),
          say: (line) => tell(line),
        })),
      );
    }
    return outcomes;
  }
}

function initFormat(parts: ProcessParts): Command {
  return {
    usage: "[-s] [-y] [--skip-master] [--skip-worker]",
    summary:
      "Formats the journal of every master in conf/masters and the storage of every worker in conf/workers, and gives them the cluster key. The under store is not changed.",
    flags: [
      ONLY_NEW,
      YES,
      { names: ["skip-master"], help: "leave the journals" },
      { names: ["skip-worker"], help: "leave the workers' storage" },
    ],
    argumentsMin: 0,
    argumentsMax: 0,
    run: (session, given) => new ClusterFormat(session, given, parts.mainScript).run(),
  };
}

/** Certificates and keys of this host within a folder, as paths from there. */
function ownFilesIn(folder: string, session: Session): readonly string[] {
  // Commands that find a local cluster use its certificates; daemons do not.
  const places = [session, session.loadFor("master")].map(({ configuration }) =>
    configuration.get(SecurityKeys.securityDir),
  );
  return [...new Set(places)]
    .flatMap((place) => pathsWithin(folder, place))
    .flatMap((security) =>
      [CERTIFICATE_FILE, KEY_FILE, CA_KEY_FILE, NEXT_FILE].map((name) => join(security, name)),
    );
}

/** The state folders of this host below a folder, as paths from there. */
function stateIn(folder: string, session: Session): readonly string[] {
  const [master, worker] = [session.loadFor("master"), session.loadFor("worker")];
  const found = [
    ...journalFolders(master.configuration),
    master.configuration.get(MasterKeys.metastoreDir),
    ...localFolders(master.configuration.get(MasterKeys.rootUfs)),
    ...cacheFolders(worker.configuration),
    ...[master, worker].map(({ configuration }) => configuration.get(CommonKeys.logsDir)),
    session.configuration.get(MountKeys.spoolPath),
  ].flatMap((own) => pathsWithin(folder, resolve(session.console.home, own)));
  return [...new Set(found)].filter((path) => path !== "");
}

function copyDir(parts: ProcessParts): Command {
  return {
    usage: "<path>",
    summary:
      "Copies a file or a folder to the same path on every host of conf/masters and conf/workers, with rsync, or with tar over ssh. Files that exist only on the other host are kept. Of a folder, each host keeps its own certificate, key, journal, metadata, cache and logs, and the under store is left out.",
    flags: [],
    argumentsMin: 1,
    argumentsMax: 1,
    async run(session, given) {
      const { console } = session;
      const [named = ""] = given.positional;
      if (named === "")
        throw new RockpoolError(
          "INVALID_ARGUMENT",
          "A local path is empty",
          'Write "." for the current folder',
        );
      const path = resolve(console.cwd, named);
      if (path === "/")
        throw new RockpoolError(
          "INVALID_ARGUMENT",
          "The root of the disk is not copied: it would replace the system of the other hosts",
          "Name a file or folder below it",
        );
      if (!existsSync(path))
        throw new RockpoolError(
          "NOT_FOUND",
          `${path} does not exist`,
          "Name a file or folder, such as conf/alluxio-site.properties; from the current folder or from /",
        );
      const runner = hostRunnerOf(session, parts.mainScript);
      const state = stateIn(path, session);
      const outcomes = await copyToHosts({
        runner,
        hosts: allHosts(session),
        path,
        own: [...ownFilesIn(path, session), ...state],
        say: (line) => say(console, line),
      });
      const lines = failureLines(outcomes);
      for (const line of lines) sayError(console, line);
      if (lines.length > 0) return EXIT_FAILED;
      if (state.length > 0)
        await say(console, `Left out, since each host has its own: ${state.join(", ")}`);
      await say(console, `${path} is the same on ${outcomes.length + 1} hosts, this one included`);
      return EXIT_OK;
    },
  };
}

/** Commands of the group `init`. */
export function initCommands(parts: ProcessParts): CommandTable {
  return { format: initFormat(parts), copyDir: copyDir(parts) };
}

/** `journal format` and `cache format`, for this host only. */
export function formatCommands(parts: ProcessParts): CommandTable {
  const command = (kind: StoringKind, summary: string): Command => ({
    usage: "[-s] [-y]",
    summary,
    flags: [ONLY_NEW, YES, LOOK],
    argumentsMin: 0,
    argumentsMax: 0,
    run: (session, given) => formatHere(session, kind, given, parts),
  });
  return {
    journal: command("master", "Formats the journal of this host's master."),
    cache: command("worker", "Formats the storage of this host's worker."),
  };
}
