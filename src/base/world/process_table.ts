/**
 * Reads processes and ports of this machine from /proc.
 *
 * Process ids are reused. So a process counts as a recorded one only when id and start time are
 * equal, and only such processes are ever signalled.
 * @module
 */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { codeOf } from "../common/errors.ts";
import { startOfRunning } from "./folder_lock.ts";

export type ProcessIdentity = {
  readonly pid: number;
  /** Start time in clock ticks since the machine's start. */
  readonly startTicks: number;
};

export type RunningProcess = ProcessIdentity & { readonly command: string };

/**
 * Errors for other users' processes, and for those that end while they are read; both count as
 * missing.
 */
const UNREADABLE = new Set(["ENOENT", "ESRCH", "EACCES", "EPERM", "ENOTDIR", "EINVAL"]);

function readOrNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (UNREADABLE.has(codeOf(error))) return null;
    throw error;
  }
}

/**
 * Null when no such process runs. A zombie process does not count as running, unless some of its
 * threads run.
 */
export function readProcess(pid: number): RunningProcess | null {
  const stat = readOrNull(() => readFileSync(`/proc/${pid}/stat`, "latin1"));
  if (stat === null) return null;
  const start = startOfRunning(stat);
  if (start === null) return null;
  const commandLine = readOrNull(() => readFileSync(`/proc/${pid}/cmdline`, "utf8")) ?? "";
  return {
    pid,
    startTicks: Number(start),
    command: commandLine.replaceAll("\0", " ").trim(),
  };
}

/** Current path of the folder in which a process was started; null when it cannot be read. */
export function folderOf(pid: number): string | null {
  return readOrNull(() => readlinkSync(`/proc/${pid}/cwd`));
}

export function isRunning(identity: ProcessIdentity): boolean {
  return readProcess(identity.pid)?.startTicks === identity.startTicks;
}

/**
 * Sends a signal to exactly this process.
 * @returns false when it does not run
 */
export function signalProcess(identity: ProcessIdentity, signal: NodeJS.Signals): boolean {
  if (!isRunning(identity)) return false;
  return readOrNull(() => process.kill(identity.pid, signal)) ?? false;
}

/** Inodes of sockets that listen on a port, of IPv4 and IPv6. */
function listeningSockets(port: number): Set<string> {
  const hexPort = port.toString(16).toUpperCase().padStart(4, "0");
  const inodes = new Set<string>();
  for (const path of ["/proc/net/tcp", "/proc/net/tcp6"]) {
    const text = readOrNull(() => readFileSync(path, "latin1")) ?? "";
    for (const line of text.split("\n").slice(1)) {
      const fields = line.trim().split(/\s+/);
      const isListening = fields[3] === "0A";
      if (isListening && fields[1]?.endsWith(`:${hexPort}`) === true) inodes.add(fields[9] ?? "");
    }
  }
  return inodes;
}

function hasSocket(pid: string, inodes: ReadonlySet<string>): boolean {
  const folder = `/proc/${pid}/fd`;
  const descriptors = readOrNull(() => readdirSync(folder)) ?? [];
  return descriptors.some((descriptor) => {
    const target = readOrNull(() => readlinkSync(`${folder}/${descriptor}`)) ?? "";
    const inode = /^socket:\[(\d+)\]$/.exec(target)?.[1];
    return inode !== undefined && inodes.has(inode);
  });
}

/** The process that listens on a port; null when there is none, or none that may be read. */
export function portOwner(port: number): RunningProcess | null {
  const inodes = listeningSockets(port);
  if (inodes.size === 0) return null;
  const pids = (readOrNull(() => readdirSync("/proc")) ?? []).filter((name) => /^\d+$/.test(name));
  const pid = pids.find((candidate) => hasSocket(candidate, inodes));
  return pid === undefined ? null : readProcess(Number(pid));
}
