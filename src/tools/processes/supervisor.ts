/**
 * Starts the daemons of this host, waits until they are ready, and stops them: for local clusters,
 * `process start`, mounts and Kubernetes volumes. Callers record a process, and define readiness.
 * @module
 */

import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { splitSecrets } from "../../base/conf/secret_definitions.ts";
import {
  isRunning,
  type ProcessIdentity,
  readProcess,
  signalProcess,
} from "../../base/world/process_table.ts";
import { poll } from "../../base/world/waiting.ts";
import { drainReports, lastLines, logEnd, requireNotKeptOut } from "./daemon_log.ts";

const POLL_MS = 20;
/** A failed start shows so many lines of its log. */
const LOG_LINES = 8;
/** A refusal by another master counts only when this one does not serve after this time. */
const REFUSAL_AFTER_MS = 2000;

/**
 * Threads for a daemon's file system calls. The journal's syncs use the same pool as the under
 * stores, each of which may block some threads for good (ufs/local/store_limiter.ts). 16 are
 * for the name lookups of the main thread and the journal's (world/resolver.ts).
 */
const FILE_THREADS = "80";

export type DaemonCommand = {
  /** Entry point of the daemons: dist/main.js. */
  readonly mainScript: string;
  readonly kind: "master" | "worker" | "proxy" | "fuse";
  readonly confDir: string;
  /** Definitions in the form `key=value`. */
  readonly definitions: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** A command that prepares the process, and then executes the rest of its arguments. */
  readonly launcher?: readonly string[];
};

/** One run of a daemon. */
export type DaemonRun = {
  readonly logFile: string;
  /** Position in the log where this run begins. */
  readonly logFromByte: number;
  /** How the process has ended, such as "ended with exit code 3"; null while it runs. */
  readonly ended: () => string | null;
};

export function startDaemon(
  { mainScript, kind, confDir, definitions, cwd, env, launcher = [] }: DaemonCommand,
  options: SpawnOptions,
): ChildProcess {
  const { open, variables } = splitSecrets(definitions);
  const words = [mainScript, kind, "--conf-dir", confDir, ...open.map((one) => `-D${one}`)];
  const [program, ...rest] = [...launcher, process.execPath, "--enable-source-maps", ...words];
  return spawn(program as string, rest, {
    cwd,
    env: { UV_THREADPOOL_SIZE: FILE_THREADS, ...env, ...variables },
    ...options,
  });
}

/**
 * Runs a daemon in the foreground. Ctrl-C reaches it by itself; a SIGTERM is passed on.
 * @returns its exit code
 */
export function runDaemon(command: DaemonCommand): Promise<number> {
  return new Promise((resolve, reject) => {
    const child = startDaemon(command, { stdio: "inherit" });
    const passOn = () => child.kill("SIGTERM");
    process.on("SIGTERM", passOn);
    child.once("error", reject);
    child.once("exit", (code) => {
      process.off("SIGTERM", passOn);
      resolve(code ?? 1);
    });
  });
}

/** Starts a daemon in its own session, so that Ctrl-C at the terminal does not reach it. */
export function spawnDaemon(command: DaemonCommand, logFile: string) {
  const logFromByte = logEnd(logFile);
  const log = openSync(logFile, "a", 0o600); // it names private files
  using _ = { [Symbol.dispose]: () => closeSync(log) };
  const child = startDaemon(command, { detached: true, stdio: ["ignore", log, log] });
  let ended: string | null = null;
  child.once("error", (error) => {
    ended = `did not start: ${messageOf(error)}`;
  });
  child.once("exit", (code, signal) => {
    ended = signal === null ? `ended with exit code ${code}` : `was ended by ${signal}`;
  });
  const identity: ProcessIdentity | null = child.pid === undefined ? null : readProcess(child.pid);
  return { child, identity, logFile, logFromByte, ended: () => ended };
}

/** Polls, since only a parent learns of a process by events. @returns null after the timeout */
export function waitFor<T>(check: Parameters<typeof poll<T>>[0], timeoutMs = Infinity) {
  return poll(check, { everyMs: POLL_MS, timeoutMs });
}

export type Readiness = {
  /** "progressing" restarts the timeout. */
  readonly check: () => Promise<boolean | "progressing">;
  readonly timeoutMs: number;
  /** The first line of the error. @param why such as "is not ready yet" */
  readonly describe: (why: string) => string;
  /** The name of a master, which the others may refuse. */
  readonly master?: string | false;
};

/**
 * @throws RockpoolError UNAVAILABLE with the end of the log, when the daemon ends or is not ready
 * in time; FAILED_PRECONDITION when the other masters refuse it
 */
export async function awaitReady(run: DaemonRun, readiness: Readiness): Promise<void> {
  const { logFile, logFromByte, ended } = run;
  const { check, timeoutMs, describe, master } = readiness;
  const refusedFromMs = performance.now() + REFUSAL_AFTER_MS;
  const state = await waitFor(async () => {
    const found = await check();
    if (found !== true && master && performance.now() > refusedFromMs)
      requireNotKeptOut(logFile, logFromByte, master);
    return found || (ended() !== null && "ended");
  }, timeoutMs);
  if (state === "progressing") return awaitReady(run, readiness);
  if (state === true) return;
  const tail = lastLines(logFile, logFromByte, LOG_LINES);
  const why = describe(ended() ?? "is not ready yet");
  throw new RockpoolError("UNAVAILABLE", `${why}\n${tail}`, `See ${logFile}`);
}

export type Stop = {
  /** Then the process is killed. Each report of a drain restarts the time. */
  readonly timeoutMs: number;
  /** Leaves a process that hangs running. */
  readonly isSoft?: boolean;
  /** Cuts a worker's drain short. */
  readonly signal?: AbortSignal | null;
  readonly drain?: {
    readonly logFile: string;
    readonly onReport: (text: string, isFinal: boolean) => Promise<void> | void;
  };
};

/** "notSignalled": it has ended before, or belongs to another user. */
export type StopResult = "stopped" | "killed" | "hangs" | "notSignalled";

/** Sends SIGTERM, and waits for the end of the process. */
export async function stopProcess(identity: ProcessIdentity, stop: Stop): Promise<StopResult> {
  const { timeoutMs, isSoft, signal, drain } = stop;
  const newReports = drain ? drainReports(drain.logFile) : () => [];
  if (!signalProcess(identity, "SIGTERM")) return "notSignalled";
  let [isCut, hasEnded] = [false, false];
  const hasNews = async () => {
    if (signal?.aborted && !isCut) isCut = signalProcess(identity, "SIGINT");
    hasEnded = !isRunning(identity); // first, so that its last report is not missed
    const reports = newReports();
    for (const { text, isFinal } of reports) await drain?.onReport(text, isFinal);
    return hasEnded || reports.length > 0;
  };
  while (await waitFor(hasNews, timeoutMs)) if (hasEnded) return "stopped";
  if (isSoft) return "hangs";
  await waitFor(() => !signalProcess(identity, "SIGKILL"));
  return "killed";
}
