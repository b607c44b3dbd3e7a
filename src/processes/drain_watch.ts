/**
 * Stops a worker, and shows its user the drain that the worker's log reports.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { visible } from "../common/visible.ts";
import { logEnd, textAfter } from "./daemon_log.ts";
import { isRunning, type ProcessIdentity, signalProcess } from "./process_table.ts";

const POLL_MS = 20;
/** Matches the events in the log, in text or JSON format. */
const REPORT = /\b(draining|drainIncomplete)\b.*?\btext"?[=:]"((?:[^"\\]|\\.)*)"/g;

export type DrainWatch = {
  readonly logFile: string;
  /** A worker that reports nothing for this long hangs. */
  readonly silenceMaxMs: number;
  /** Cuts the drain short. */
  readonly signal: AbortSignal;
  readonly onReport: (text: string, isFinal: boolean) => Promise<void> | void;
};

/** Sends SIGTERM and waits. @returns false when the process hangs */
export async function drainProcess(identity: ProcessIdentity, watch: DrainWatch): Promise<boolean> {
  const { logFile, silenceMaxMs, signal, onReport } = watch;
  let fromByte = logEnd(logFile);
  let heardMs = performance.now();
  let isCut = false;
  signalProcess(identity, "SIGTERM");
  for (;;) {
    const hasEnded = !isRunning(identity);
    const text = textAfter(logFile, fromByte);
    const lines = text.slice(0, text.lastIndexOf("\n") + 1);
    fromByte += Buffer.byteLength(lines);
    for (const [, kind, escaped = ""] of lines.matchAll(REPORT)) {
      await onReport(visible(escaped), kind === "drainIncomplete");
      heardMs = performance.now();
    }
    if (hasEnded || performance.now() - heardMs > silenceMaxMs) return hasEnded;
    if (signal.aborted && !isCut) isCut = signalProcess(identity, "SIGINT");
    await sleep(POLL_MS);
  }
}
