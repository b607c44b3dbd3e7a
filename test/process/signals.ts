/**
 * Signals for the processes of a test.
 * @module
 */
import type { ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

export type TestSignal = "SIGKILL" | "SIGSTOP" | "SIGCONT";

/** A thread that waits for a file system which hangs stops only after that call. */
const STOP_WITHIN_MS = 5000;

/** Whether a thread of the process runs, or can be woken. False without `/proc`. */
function isAwake(pid: number): boolean {
  const stateOf = (thread: string) =>
    readFileSync(`/proc/${pid}/task/${thread}/stat`, "latin1").split(") ").at(-1)?.[0];
  try {
    return readdirSync(`/proc/${pid}/task`).some((thread) => /[RS]/.test(stateOf(thread) ?? ""));
  } catch {
    return false; // it has ended
  }
}

/**
 * Blocks until SIGSTOP has taken effect. One thread gets the signal, and the others go on serving
 * until that one has had its turn on a core.
 */
export function awaitStop(pid: number): void {
  const deadlineMs = performance.now() + STOP_WITHIN_MS;
  const never = new Int32Array(new SharedArrayBuffer(4));
  while (isAwake(pid) && performance.now() < deadlineMs) Atomics.wait(never, 0, 0, 1);
}

/** After SIGSTOP, the process answers nothing more. */
export function signalChild(child: ChildProcess | null | undefined, signal: TestSignal): void {
  if (child?.kill(signal) && signal === "SIGSTOP" && child.pid !== undefined) awaitStop(child.pid);
}
