/**
 * Reads the log of a daemon that is starting or stopping, from a position on.
 * @module
 */
import { closeSync, existsSync, openSync, readFileSync, readSync, statSync } from "node:fs";
import { RockpoolError } from "../../base/common/errors.ts";
import { visible } from "../../base/common/visible.ts";

/** Enough for the lines of a start. */
const LOOK_BYTES_MAX = 256 * 1024;

/** The current size of a log; 0 when it does not exist. */
export function logEnd(path: string): number {
  return existsSync(path) ? statSync(path).size : 0;
}

function textAfter(path: string, fromByte: number): string {
  const bytes = Buffer.alloc(Math.max(0, Math.min(LOOK_BYTES_MAX, logEnd(path) - fromByte)));
  if (bytes.length === 0) return "";
  const descriptor = openSync(path, "r");
  try {
    return bytes.subarray(0, readSync(descriptor, bytes, 0, bytes.length, fromByte)).toString();
  } finally {
    closeSync(descriptor);
  }
}

/** The last lines after the given position. */
export function lastLines(path: string, fromByte: number, count = Infinity): string {
  if (!existsSync(path)) return "";
  const text = readFileSync(path).subarray(fromByte).toString();
  return text.trimEnd().split("\n").slice(-count).join("\n");
}

const DRAIN_REPORT = /\b(draining|drainIncomplete)\b.*?\btext"?[=:]"((?:[^"\\]|\\.)*)"/g;

/** @returns a function that gives the reports of a draining worker since its last call */
export function drainReports(path: string) {
  let fromByte = logEnd(path);
  return () => {
    const text = textAfter(path, fromByte);
    const lines = text.slice(0, text.lastIndexOf("\n") + 1);
    fromByte += Buffer.byteLength(lines);
    return [...lines.matchAll(DRAIN_REPORT)].map(([, kind, escaped = ""]) => ({
      text: visible(escaped),
      isFinal: kind === "drainIncomplete",
    }));
  };
}

/** Matches the event in the log, in text or JSON format. */
const REFUSAL = /\brefusedByPeer\b.*\breason"?[=:]"?wiped\b/;
const KNOWS_LEADER = /\broleChanged\b.*\bleaderAddress"?[=:](?!null\b)/;

/**
 * Detects that a start cannot succeed, because the other masters refuse this one.
 * @throws RockpoolError FAILED_PRECONDITION with the procedure that lets it in
 */
export function requireNotKeptOut(path: string, fromByte: number, who: string): void {
  const text = textAfter(path, fromByte);
  const line = text.split("\n").find((one) => REFUSAL.test(one));
  // A master that was left out of a restore refuses those that have the right journal.
  if (line === undefined || KNOWS_LEADER.test(text)) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The other masters keep ${who} out: they have known it with another journal, which may have voted.\n  ${line}`,
    "If a master was left out when the others were formatted or restored from a backup, format only that one. " +
      `Otherwise format ${who} and start it again, while a majority of the others runs: it then joins them as a new member and fetches everything from them. ` +
      "If it was the only one with the newest data, put its old journal folder back instead",
  );
}

export const RESTORED_WARNING =
  "Warning: after a restore, old TTLs remove nothing and the backup's mounts are read-only, until `fsadmin resume`.";
