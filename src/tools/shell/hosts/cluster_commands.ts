/**
 * `process …` for the hosts of conf/masters and conf/workers: runs the same command on each of
 * them, with ssh on other hosts, and on all hosts of a group at the same time.
 *
 * Masters are started before workers and stopped after them. Prints one line for each host, and at
 * the end the failed hosts with their errors. The exit code is not 0 if one failed.
 * @module
 */

import { messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { journalMembership } from "../../../base/conf/cluster.ts";
import { CommonKeys } from "../../../base/conf/common_keys.ts";
import type { Configuration } from "../../../base/conf/configuration.ts";
import { formatHostPort, type HostPort } from "../../../base/conf/key_spec.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { hasSharedJournal } from "../../../base/conf/shared_journal.ts";
import { ownHost } from "../../../base/world/addresses.ts";
import { mapLimited } from "../../../base/world/concurrency.ts";
import { configurationDigest } from "../../launch/configuration_digest.ts";
import { failureLines, type HostOutcome, runOnHosts, summaryLine } from "../../launch/group.ts";
import { type HostResult, type HostRunner, isThisHost } from "../../launch/host_runner.ts";
import type { HostEntry } from "../../launch/hosts_file.ts";
import { type RollingMaster, rollingRestart } from "../../local/rolling.ts";
import { allHosts, hostRunnerOf, hostsOf } from "../core/cluster_hosts.ts";
import { EXIT_FAILED, EXIT_OK, say, sayError } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { HostDaemon } from "./host_daemon.ts";
import { provideKey } from "./key_distribution.ts";
import type { Kind } from "./process_words.ts";
import { unprovedClientLines } from "./unproved_clients.ts";

/**
 * Time limit for a start with a backup; restoring a large one takes long, and the masters' logs
 * show the progress.
 */
const RESTORE_WITHIN_MS = 24 * 3_600_000;

type Group = { readonly kind: Kind; readonly hosts: readonly HostEntry[] };

/** Reads all files before anything is done. */
function groupsOf(session: Session, daemons: readonly Kind[]): readonly Group[] {
  return daemons.map((kind) => ({
    kind,
    hosts: kind === "proxy" ? allHosts(session) : hostsOf(session, kind),
  }));
}

const plural = (kind: Kind) => (kind === "proxy" ? "proxies" : `${kind}s`);
const processes = (many: number) => (many === 1 ? "1 process is" : `${many} processes are`);
const count = (many: number, what: string) => `${many} ${what}${many === 1 ? "" : "s"}`;

async function runGroup(
  session: Session,
  runner: HostRunner,
  { kind, hosts }: Group,
  verb: readonly string[],
): Promise<readonly HostOutcome[]> {
  const { console } = session;
  const definitions = session.definitions.map((definition) => `-D${definition}`);
  const words = ["process", ...verb.slice(0, 1), kind, ...verb.slice(1), ...definitions];
  const limit = verb.some((word) => word.startsWith("--journal-backup-file"))
    ? { timeoutMs: RESTORE_WITHIN_MS }
    : {};
  return runOnHosts({ runner, hosts, words, ...limit, say: (line) => say(console, line) });
}

async function conclude(
  session: Session,
  outcomes: readonly HostOutcome[],
  done: string,
): Promise<number> {
  const lines = failureLines(outcomes);
  for (const line of lines) sayError(session.console, line);
  if (lines.length > 0) return EXIT_FAILED;
  await say(session.console, done);
  return EXIT_OK;
}

export type StartOnHosts = {
  readonly daemons: readonly Kind[];
  /** Whether daemons that already run are not restarted. */
  readonly leavesRunning: boolean;
  /** Options for masters only. */
  readonly flags: readonly string[];
};

/** Prints the warnings of a restore once, since all masters read the same backup. */
async function sayWarnings(session: Session, outcomes: readonly HostOutcome[]): Promise<void> {
  const lines = outcomes.flatMap(({ isOk, result }) => (isOk ? result.stdout.split("\n") : []));
  const warnings = lines.filter((line) => /^Warning: (left behind|the restored)/.test(line));
  for (const line of new Set(warnings)) await say(session.console, line);
}

/** A cluster that has files already goes on as it is. */
const REFUSED_BACKUP = /backup is not restored: (?!this cluster has files)/;

/** Provides the cluster key. Before an open cluster closes, its operator sees the effect. */
export async function mayGoOnWithKey(session: Session, mainScript: string): Promise<boolean> {
  if (!(await provideKey(session, mainScript))) return false;
  const lines = await unprovedClientLines(session, mainScript);
  if (lines.length === 0) return true;
  await say(session.console, lines.join("\n"));
  const answer = (await session.console.ask?.("Go on? (y/N) ")) ?? "y";
  if (/^y(es)?$/i.test(answer.trim())) return true;
  await say(session.console, "Nothing was restarted.");
  return false;
}

export async function startOnHosts(
  session: Session,
  mainScript: string,
  { daemons, leavesRunning, flags }: StartOnHosts,
): Promise<number> {
  const { console } = session;
  const runner = hostRunnerOf(session, mainScript);
  const outcomes: HostOutcome[] = [];
  for (const group of groupsOf(session, daemons)) {
    await say(console, `Starting ${plural(group.kind)} on ${count(group.hosts.length, "host")}`);
    // All masters are started together, so none has to check the quorum before it restarts.
    const running = leavesRunning ? ["-N"] : group.kind === "master" ? ["--whole-cluster"] : [];
    const own = group.kind === "master" ? flags : [];
    const found = await runGroup(session, runner, group, ["start", ...running, ...own]);
    outcomes.push(...found);
    await sayWarnings(session, found);
    // Standbys may be well although the leader has refused the backup.
    const isRefused = found.some(({ result }) => REFUSED_BACKUP.test(result.stdout));
    if (group.kind !== "master" || (found.some(({ isOk }) => isOk) && !isRefused)) continue;
    sayError(console, "No master is in service: nothing else is started");
    break;
  }
  return conclude(session, outcomes, `${processes(outcomes.length)} in service`);
}

export async function stopOnHosts(
  session: Session,
  mainScript: string,
  daemons: readonly Kind[],
  flags: readonly string[],
): Promise<number> {
  const runner = hostRunnerOf(session, mainScript);
  const outcomes: HostOutcome[] = [];
  for (const group of [...groupsOf(session, daemons)].reverse()) {
    await say(
      session.console,
      `Stopping ${plural(group.kind)} on ${count(group.hosts.length, "host")}`,
    );
    const own = group.kind === "master" ? ["--whole-cluster"] : [];
    const found = await runGroup(session, runner, group, ["stop", ...own, ...flags]);
    outcomes.push(...found);
    for (const line of found.flatMap(({ result }) => result.stderr.split("\n")))
      if (line.startsWith("Warning: worker: ")) sayError(session.console, line);
  }
  const ended = outcomes.filter(({ result }) => /killed 1 process/.test(result.stdout)).length;
  return conclude(session, outcomes, `Successfully killed ${ended} process(es)`);
}

export async function monitorHosts(
  session: Session,
  mainScript: string,
  daemons: readonly Kind[],
): Promise<number> {
  const runner = hostRunnerOf(session, mainScript);
  const outcomes: HostOutcome[] = [];
  for (const group of groupsOf(session, daemons))
    outcomes.push(...(await runGroup(session, runner, group, ["monitor"])));
  return conclude(session, outcomes, `${processes(outcomes.length)} healthy`);
}

/** The output of `process monitor master --json` on a master's host. */
type MasterFacts = {
  /** host:port of the master as a member of its journal, according to its files. */
  readonly journal: string;
  /** Digest of the current configuration files. */
  readonly configurationDigest: string;
  readonly isRunning: boolean;
};

/**
 * Which host names in the journal's list are this machine; needed only when alluxio.master.hostname
 * is unset.
 */
async function localNames(names: readonly string[]): Promise<ReadonlySet<string>> {
  const isLocal = await mapLimited(names, 8, (host) =>
    isThisHost({ host, user: null, sshPort: null }),
  );
  return new Set(names.filter((_, at) => isLocal[at]));
}

/** Masters with a shared journal are known by their RPC addresses. */
async function memberAddress(configuration: Configuration): Promise<HostPort> {
  if (hasSharedJournal(configuration)) {
    const host =
      configuration.get(MasterKeys.hostname) ??
      ownHost(configuration.get(CommonKeys.ipAddressUsed));
    return { host, port: configuration.get(MasterKeys.rpcPort) };
  }
  const members = configuration.get(MasterKeys.journalAddresses) ?? [];
  const local = await localNames(members.map(({ host }) => host));
  return journalMembership(configuration, (host) => local.has(host)).self;
}

export async function describeMaster(session: Session): Promise<number> {
  const daemon = new HostDaemon(session, "master");
  const { configuration } = daemon;
  const facts: MasterFacts = {
    journal: formatHostPort(await memberAddress(configuration)),
    configurationDigest: configurationDigest(configuration),
    isRunning: daemon.running() !== null,
  };
  await say(session.console, JSON.stringify(facts));
  return EXIT_OK;
}

function parseFacts(result: HostResult, host: string): MasterFacts {
  const refuse = (why: string) =>
    new RockpoolError(
      "FAILED_PRECONDITION",
      `${host} cannot be asked: ${why}`,
      "Every host of conf/masters must be reached by ssh before one is restarted; nothing was restarted",
    );
  if (result.exitCode !== 0) throw refuse(summaryLine(result));
  const line = result.stdout.trim().split("\n").at(-1) ?? "";
  try {
    const facts = JSON.parse(line) as Partial<MasterFacts>; // each field is checked below
    const { journal, configurationDigest: digest, isRunning } = facts;
    if (typeof journal === "string" && typeof digest === "string")
      return { journal, configurationDigest: digest, isRunning: isRunning === true };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw refuse(`it says "${line}"`);
}

/** Time limit for a restarted master to catch up; some hundred thousand entries take less. */
const CATCH_UP_WITHIN_MS = 120_000;

export async function restartRolling(session: Session, mainScript: string): Promise<number> {
  const runner = hostRunnerOf(session, mainScript);
  const hosts = hostsOf(session, "master");
  const definitions = session.definitions.map((definition) => `-D${definition}`);
  const ask = async (entry: HostEntry) => {
    const words = ["process", "monitor", "master", "--json", ...definitions];
    return parseFacts(await runner.run(entry, words), entry.host);
  };
  const facts = await Promise.all(hosts.map(ask));
  if (!(await mayGoOnWithKey(session, mainScript))) return EXIT_FAILED;
  const masters = hosts.map((entry, at): RollingMaster => {
    const { host } = entry;
    return {
      name: host,
      address: facts[at]?.journal ?? host,
      async restart() {
        const result = await runner.run(entry, ["process", "restart", "master", ...definitions]);
        if (result.exitCode !== 0) throw new Error(said(result));
      },
      async verify(report) {
        try {
          const { configurationDigest: expected } = await ask(entry);
          const running = report.configurationDigest ?? "";
          return running === expected ? null : notOfFiles(running, expected);
        } catch (error) {
          return messageOf(error);
        }
      },
    };
  });
  const admin = await session.admin();
  await rollingRestart({
    admin,
    masters,
    say: (line) => say(session.console, line),
    catchUpWithinMs: CATCH_UP_WITHIN_MS,
  });
  return EXIT_OK;
}

function notOfFiles(running: string, expected: string): string {
  return `it runs with the configuration ${running || "unknown"}, and its files come to ${expected}: they were changed meanwhile`;
}

function said(result: HostResult): string {
  const more = result.stdout
    .split("\n")
    .filter((line) => line !== "")
    .slice(-6);
  return [summaryLine(result), ...more.map((line) => `  ${line}`)].join("\n");
}
