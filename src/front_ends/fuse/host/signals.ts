/**
 * Tells the signals that ask a program to end from those that it gets in its normal work.
 * @module
 */
import { readFileSync } from "node:fs";
import { constants } from "node:os";

const { SIGHUP, SIGINT, SIGQUIT, SIGKILL, SIGTERM } = constants.signals;
const ENDING = [SIGHUP, SIGINT, SIGQUIT, SIGKILL, SIGTERM];

/** Null if this process cannot see the thread. */
function isPending(threadId: number, signals: readonly number[]): boolean | null {
  let status: string;
  try {
    status = readFileSync(`/proc/${threadId}/status`, "utf8");
  } catch {
    return null;
  }
  const masks = [...status.matchAll(/^(?:Sig|Shd)Pnd:\s*(\w+)$/gm)].map(([, hex]) =>
    BigInt(`0x${hex}`),
  );
  return masks.some((mask) => signals.some((signal) => (mask >> BigInt(signal - 1)) & 1n));
}

/** Whether such a signal is pending for a thread. True if this process cannot see it. */
export function isAskedToEnd(threadId: number): boolean {
  return isPending(threadId, ENDING) ?? true; // else nothing could end its wait
}

/** Whether a thread will never run its program again. Any fatal signal shows as SIGKILL. */
export function isKilled(threadId: number): boolean {
  return isPending(threadId, [SIGKILL]) ?? false;
}
