/**
 * Starts, monitors and stops a daemon of this host, using its pid file.
 *
 * The daemon gets its own session, and its output goes to `logs/<kind>.out`. It counts as started
 * when it reports that it is healthy. `logs/<kind>.pid` contains "pid starttime". A process is
 * stopped only if id, start time and command line match; processes are never searched by name.
 * @module
 */
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import { masterRpcAddresses } from "../../../base/conf/cluster.ts";
import { CommonKeys } from "../../../base/conf/common_keys.ts";
import type { Configuration } from "../../../base/conf/configuration.ts";
import { localConfDirs } from "../../../base/conf/load.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { S3Keys } from "../../../base/conf/s3_keys.ts";
import { hasSharedJournal } from "../../../base/conf/shared_journal.ts";
import { WorkerKeys } from "../../../base/conf/worker_keys.ts";
import { lockFolderAt } from "../../../base/world/folder_lock.ts";
import { makeFolder } from "../../../base/world/folders.ts";
import { PidFile } from "../../../base/world/pid_file.ts";
import { isRunning, type ProcessIdentity } from "../../../base/world/process_table.ts";
import { sleep } from "../../../base/world/waiting.ts";
import { nameWarnings } from "../../launch/visible_name.ts";
import { lastLines, RESTORED_WARNING } from "../../processes/daemon_log.ts";
import { prepareStop } from "../../processes/planned_stop.ts";
import { type NamedPort, requireFree } from "../../processes/ports.ts";
import { askHealth, type Health } from "../../processes/probe.ts";
import {
  awaitReady,
  type DaemonRun,
  spawnDaemon,
  stopProcess,
} from "../../processes/supervisor.ts";
import { type Console, say, sayError } from "../core/console.ts";
import { credentialsFor } from "../core/credentials.ts";
import type { Session } from "../core/session.ts";
import type { Kind } from "./process_words.ts";

export type StopOptions = {
  /** Never use SIGKILL. */
  readonly isSoft: boolean;
  /** Stop even if the other masters lose their quorum. */
  readonly isForced: boolean;
  /** All masters are being stopped, so neither the quorum nor a transfer of leadership matters. */
  readonly isWholeCluster: boolean;
};

/** Time limit for a start; a master may have to read its journal first. */
const HEALTHY_WITHIN_MS = 60_000;
const ASK_EVERY_MS = 50;
const ASK_TIMEOUT_MS = 500;
/** Time until a daemon is killed; the same as in Alluxio. */
const STOP_WITHIN_MS = 120_000;
/** A restore takes long, and the master needs its time for that. */
const LOOK_AT_RESTORE_EVERY_MS = 500;
/** A leader starts a restore within this time. */
const STANDBY_AFTER_MS = 3000;

/** Where each daemon reports its health. */
const WEB = {
  master: { host: MasterKeys.webBindHost, port: MasterKeys.webPort },
  worker: { host: WorkerKeys.webBindHost, port: WorkerKeys.webPort },
  proxy: { host: S3Keys.proxyBindHost, port: S3Keys.proxyPort },
};

/**
 * Whether a command line is that of a daemon: `node … dist/main.js master …`, or `bin/rockpool
 * master`.
 */
function isDaemonOf(kind: Kind, command: string): boolean {
  return new RegExp(`(^|[/ ])(main\\.m?js|rockpool|alluxio) ${kind}( |$)`).test(command);
}

export function makeLogsFolder(configuration: Configuration): void {
  const { key } = CommonKeys.logsDir;
  const remedy = `Set ${key} to a folder that this user may make`;
  makeFolder(configuration.get(CommonKeys.logsDir), `logs (${key})`, remedy);
}

/** A daemon of this host, according to its configuration. */
export class HostDaemon {
  readonly kind: Kind;
  readonly #console: Console;
  readonly #session: Session;
  readonly #configuration: Configuration;
  readonly #confDir: string;
  /** Names the local cluster that this command found, since the daemon runs in another folder. */
  readonly #siteDefinitions: readonly string[];
  readonly #logs: string;
  readonly #pidFile: PidFile;
  #toldProgress = "";

  constructor(session: Session, kind: Kind) {
    this.kind = kind;
    this.#console = session.console;
    this.#session = session;
    // A proxy is a client, and finds a local cluster as commands do.
    const { home, cwd } = session.console;
    const loaded = session.loadFor(kind, kind === "proxy" ? localConfDirs([home, cwd]) : []);
    this.#configuration = loaded.configuration;
    this.#confDir = loaded.confDir;
    const siteDir = dirname(loaded.siteFile ?? "");
    const isElsewhere = loaded.localDir !== null && siteDir !== loaded.confDir;
    this.#siteDefinitions = isElsewhere ? [`alluxio.site.conf.dir=${siteDir}`] : [];
    this.#logs = loaded.configuration.get(CommonKeys.logsDir);
    const isOurs = (command: string) => isDaemonOf(kind, command);
    this.#pidFile = new PidFile(join(this.#logs, `${kind}.pid`), isOurs);
  }

  get logFile(): string {
    return join(this.#logs, `${this.kind}.out`);
  }

  /**
   * Allows only one start of this daemon at a time. Otherwise one of two processes would fail
   * because of taken ports, but be recorded in the pid file, and count as healthy because the other
   * one answers.
   * @throws RockpoolError UNAVAILABLE when another start is in progress
   */
  async exclusively(act: () => Promise<void>): Promise<void> {
    makeLogsFolder(this.#configuration);
    const path = join(this.#logs, `${this.kind}.${hostname()}.starting`);
    const unlock = lockFolderAt(path, {
      subject: `The lock ${path}`,
      remedy: `Another start of this host's ${this.kind} is under way: wait for it, or end it`,
      onTakenOver: () => {}, // left by an interrupted start
    });
    try {
      await act();
    } finally {
      unlock();
    }
  }

  /** Null when the daemon was not started by `process start`, or no longer runs. */
  running(): ProcessIdentity | null {
    return this.#pidFile.running();
  }

  get configuration(): Configuration {
    return this.#configuration;
  }

  /** The health that the daemon reports; null when its web port does not answer. */
  health(): Promise<Health | null> {
    const bound = this.#configuration.get(WEB[this.kind].host);
    return askHealth(
      { webPort: this.#webPort },
      ASK_TIMEOUT_MS,
      bound === "0.0.0.0" ? undefined : bound,
    );
  }

  /** @param backup the backup to restore into a new cluster; null for none */
  async start(mainScript: string, backup: string | null): Promise<void> {
    await say(this.#console, `Starting ${this.kind}`);
    const warnings = this.kind === "proxy" ? [] : nameWarnings(this.kind, this.#configuration);
    for (const text of warnings) await say(this.#console, `Warning: ${text}`);
    // Otherwise another program on the web port might answer instead.
    const ports = this.#ports().filter(({ port }) => port !== 0);
    await requireFree(ports, "End that process, or set another port");
    makeLogsFolder(this.#configuration);
    const restore = backup === null ? [] : [`${MasterKeys.initFromBackup.key}=${backup}`];
    const command = {
      mainScript,
      kind: this.kind,
      confDir: this.#confDir,
      definitions: [...this.#session.definitions, ...this.#siteDefinitions, ...restore],
      cwd: this.#console.home,
      env: { ...process.env, ...this.#console.env },
    };
    const { child, identity, ...run } = spawnDaemon(command, this.logFile);
    this.#pidFile.note(child.pid);
    child.unref();
    await awaitReady(run, {
      check: async () => {
        // If the process has ended, another one has answered.
        if ((await this.health())?.isHealthy) return identity !== null && isRunning(identity);
        if (backup === null) return false;
        // A master converts a backup of Alluxio before it opens its ports.
        await sleep(this.#restorePollMs);
        return (await this.#tellProgress(lastLines(run.logFile, run.logFromByte))) && "progressing";
      },
      timeoutMs: HEALTHY_WITHIN_MS,
      describe: (why) => `The ${this.kind} process is not in a healthy state: it ${why}`,
      master: this.kind === "master" && "this master",
    });
    if (backup !== null) await this.#awaitRestore(run);
  }

  /** Prints how far a restore is. @returns whether it has moved on */
  async #tellProgress(logText: string): Promise<boolean> {
    const all = [...logText.matchAll(/restoring from backup.*?progress="?([^"\n]*)/g)];
    const progress = all.at(-1)?.[1] ?? "";
    if (progress === "" || progress === this.#toldProgress) return false;
    await say(this.#console, `Restoring: ${progress}`);
    this.#toldProgress = progress;
    return true;
  }

  get #restorePollMs(): number {
    return this.#toldProgress === "" ? ASK_EVERY_MS : LOOK_AT_RESTORE_EVERY_MS;
  }

  /** Prints the progress of a restore from the log, unless this master is a standby. */
  async #awaitRestore({ logFile, logFromByte, ended }: DaemonRun): Promise<void> {
    const standbyMs = performance.now() + STANDBY_AFTER_MS;
    for (; ; await sleep(this.#restorePollMs)) {
      const text = lastLines(logFile, logFromByte);
      const done = /Restored \d+ entries from backup/.exec(text)?.[0];
      if (done !== undefined) {
        for (const [, line] of text.matchAll(/(left behind in Alluxio: .*)/g))
          await say(this.#console, `Warning: ${line}`);
        await say(this.#console, RESTORED_WARNING);
        return say(this.#console, done);
      }
      const why = /backup is not restored: .*/.exec(text)?.[0];
      if (why !== undefined) throw new RockpoolError("FAILED_PRECONDITION", `The ${why}`);
      if (ended() !== null)
        throw new RockpoolError(
          "FAILED_PRECONDITION",
          `The master ${ended()}\n${lastLines(logFile, logFromByte, 1)}`,
          `See ${logFile}`,
        );
      await this.#tellProgress(text);
      if (performance.now() < standbyMs) continue;
      const health = await this.health();
      if (health?.isServing === false && health.leader !== null)
        return say(
          this.#console,
          `This master is a standby of ${health.leader}, which restores the backup if it was started with it, too: see its log`,
        );
    }
  }

  #ports(): NamedPort[] {
    const configuration = this.#configuration;
    if (this.kind === "proxy") return [{ use: "S3", port: this.#webPort }];
    if (this.kind === "worker")
      return [
        { use: "RPC", port: configuration.get(WorkerKeys.rpcPort) },
        { use: "web", port: configuration.get(WorkerKeys.webPort) },
      ];
    return [
      { use: "RPC", port: configuration.get(MasterKeys.rpcPort) },
      { use: "web", port: configuration.get(MasterKeys.webPort) },
      { use: "journal", port: configuration.get(MasterKeys.journalPort) },
    ];
  }

  get #webPort(): number {
    return this.#configuration.get(WEB[this.kind].port);
  }

  /**
   * Transfers leadership first if this master leads, and refuses a stop that would leave no quorum,
   * unless forced.
   */
  async #prepareStop(isForced: boolean): Promise<void> {
    const configuration = this.#configuration;
    // With ZooKeeper, leadership changes when the process ends.
    if (hasSharedJournal(configuration)) return;
    const { JournalAdminClient } = await import("../../../client/admin/journal_admin.ts");
    const auth = credentialsFor(configuration);
    const bound = configuration.get(MasterKeys.bindHost);
    const self = {
      host: bound === "0.0.0.0" ? "localhost" : bound,
      port: configuration.get(MasterKeys.rpcPort),
    };
    const retryBudgetMs = ASK_TIMEOUT_MS;
    const admin = new JournalAdminClient({
      masters: masterRpcAddresses(configuration),
      auth,
      retryBudgetMs,
    });
    const own = new JournalAdminClient({ masters: [self], auth, retryBudgetMs });
    try {
      await prepareStop({ admin, own, isForced, say: (line) => say(this.#console, line) });
    } finally {
      admin.close();
      own.close();
    }
  }

  /** @returns the number of processes that were stopped */
  async stop({ isSoft, isForced, isWholeCluster }: StopOptions): Promise<number> {
    const noted = this.#pidFile.noted();
    const identity = this.running();
    if (identity !== null && this.kind === "master" && !isWholeCluster)
      await this.#prepareStop(isForced);
    if (identity === null || !isRunning(identity)) {
      this.#pidFile.forget(noted);
      return 0;
    }
    const onReport = (text: string, isFinal: boolean) =>
      sayError(this.#console, `${isFinal ? "Warning: " : ""}worker: ${text}`);
    const result = await stopProcess(identity, {
      ...{ timeoutMs: STOP_WITHIN_MS, isSoft, signal: this.#console.signal },
      drain: { logFile: this.logFile, onReport },
    });
    if (result === "notSignalled" && isRunning(identity))
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `The ${this.kind} process ${identity.pid} belongs to another user`,
        "Stop it as that user, or as root",
      );
    if (result === "hangs")
      throw new RockpoolError(
        "DEADLINE_EXCEEDED",
        `The ${this.kind} process ${identity.pid} did not end in ${STOP_WITHIN_MS} ms`,
        "Stop it without -s to have it killed",
      );
    this.#pidFile.forget(noted);
    return result === "notSignalled" ? 0 : 1;
  }
}
