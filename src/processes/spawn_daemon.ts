/**
 * Starts a daemon of this host in its own session, so that Ctrl-C at the terminal does not reach
 * it. Its output is appended to a log.
 * @module
 */
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { logEnd } from "./daemon_log.ts";
import { type RunningProcess, readProcess } from "./process_table.ts";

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
  readonly logFile: string;
  /** A command that prepares the process, and then executes the rest of its arguments. */
  readonly launcher?: readonly string[];
};

export type SpawnedDaemon = {
  readonly child: ChildProcess;
  /** Null when the process could not be created, or has already ended. */
  readonly process: RunningProcess | null;
  /** Position in the log where this run begins. */
  readonly logFromByte: number;
};

type Started = Omit<DaemonCommand, "logFile">;

export function startDaemon(
  { mainScript, kind, confDir, definitions, cwd, env, launcher = [] }: Started,
  options: SpawnOptions,
): ChildProcess {
  const words = [mainScript, kind, "--conf-dir", confDir, ...definitions.map((one) => `-D${one}`)];
  const [program, ...rest] = [...launcher, process.execPath, "--enable-source-maps", ...words];
  return spawn(program as string, rest, {
    cwd,
    env: { UV_THREADPOOL_SIZE: FILE_THREADS, ...env },
    ...options,
  });
}

/**
 * Runs a daemon in the foreground. Ctrl-C reaches it by itself; a SIGTERM is passed on.
 * @returns its exit code
 */
export function runDaemon(command: Started): Promise<number> {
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

export function spawnDaemon(command: DaemonCommand): SpawnedDaemon {
  const { logFile } = command;
  const logFromByte = logEnd(logFile);
  const log = openSync(logFile, "a");
  try {
    const child = startDaemon(command, { detached: true, stdio: ["ignore", log, log] });
    const found = child.pid === undefined ? null : readProcess(child.pid);
    return { child, process: found, logFromByte };
  } finally {
    closeSync(log);
  }
}
