/**
 * Ends a daemon that has stopped. Node's exit waits for calls to file systems and for threads. If
 * one hangs, as with NFS whose server is gone, the process would stay for ever, with its locks.
 * @module
 */
import { createHook } from "node:async_hooks";
import { spawn } from "node:child_process";
import { sleep } from "../base/world/waiting.ts";

/** Time for calls to file systems that are under way. A busy disk takes seconds for a sync. */
const CALLS_MS = 5000;
const LOOK_EVERY_MS = 10;

export type EndOptions = {
  readonly callsMs?: number;
  /** Called before the process is killed, with the time that it has waited. */
  readonly onHang?: (afterMs: number) => void;
};

const callCount = () =>
  process.getActiveResourcesInfo().filter((name) => name.startsWith("FSReq")).length;

/**
 * Tells whether calls to file systems still run that were under way when it was created. Others do
 * not count: a start that was interrupted begins new ones all the time.
 */
function watchCalls(): () => boolean {
  const later = new Set<number>();
  createHook({
    init: (id, type) => void (type.startsWith("FSREQ") && later.add(id)),
    destroy: (id) => void later.delete(id),
  }).enable();
  return () => callCount() > later.size;
}

/** Ends this process without waiting for anything, by SIGKILL, after its exit handlers. */
export function endHard(): never {
  process.on("exit", () => process.kill(process.pid, "SIGKILL"));
  process.exit();
}

/** Ends this process with `exitCode`; by SIGKILL if a call to a file system hangs. */
export async function endProcess(
  exitCode: number,
  { callsMs = CALLS_MS, onHang }: EndOptions = {},
): Promise<never> {
  const isCallingFiles = watchCalls();
  for (let waitedMs = 0; isCallingFiles(); waitedMs += LOOK_EVERY_MS) {
    if (waitedMs >= callsMs) {
      onHang?.(waitedMs);
      endHard();
    }
    await sleep(LOOK_EVERY_MS);
  }
  // Calls that began meanwhile may hang, too, and Node 26 does not list those for whole files.
  endAtOnce(exitCode, callsMs);
}

/**
 * Ends this process with `exitCode` and runs nothing else in it, since its state may be wrong. If a
 * thread hangs, another process ends it by SIGKILL after `threadsMs`.
 */
export function endAtOnce(exitCode: number, threadsMs = CALLS_MS): never {
  const kill = `setTimeout(() => process.kill(${process.pid}, "SIGKILL"), ${threadsMs});`;
  // The pipe closes with this process, so that no later one with its id is killed.
  const watch = `process.stdin.resume().on("close", () => process.exit()); ${kill}`;
  try {
    const stdio = ["pipe", "ignore", "ignore"] as const;
    spawn(process.execPath, ["-e", watch], { stdio: [...stdio], detached: true });
  } finally {
    process.exit(exitCode);
  }
}
