/**
 * When a call may fail although the state of the files allows it: only if a fault or another call
 * can reach it, in time and in kind.
 * @module
 */
import { dirname } from "node:path/posix";
import { INCOMPLETE } from "./content.ts";
import {
  aliasesOf,
  type Call,
  contentAt,
  type History,
  isChange,
  isWithin,
  ROOT,
  rivals,
  type Span,
} from "./history.ts";

/** Retries mask shorter faults. */
const MASKED_MS = 20_000;
const WHOLE_ROUND: Span = { fromMs: 0, toMs: Infinity };

const pathsOf = (call: Call) => ("to" in call ? [call.path, call.to] : [call.path]);
const writesData = ({ kind }: Call) => /write|append|patch/.test(kind);
const isAtomic = ({ kind, actor }: Call) =>
  /rename|delete|link|mkdir|chmod|label|expire/.test(kind) && /client|java/.test(actor);

/** Whether a call names a path, a directory above it, or a file below it. */
export const concerns = (call: Call, path: string) =>
  pathsOf(call).some((own) => isWithin(own, path) || isWithin(path, own));

function reaches(fault: string, { fromMs, toMs }: Span, call: Call): boolean {
  const [kind = "", victim] = fault.split(" ");
  if (call.endMs < fromMs) return false;
  // A client learns only later that its session has ended.
  if (victim !== undefined) return call.actor === victim;
  if (call.startMs > toMs) return false;
  if (kind.endsWith("Cache"))
    return writesData(call) && !(call.kind === "write" && call.writeType === "THROUGH");
  if (/rejection|fullStore/.test(kind)) return isChange(call);
  if (toMs - fromMs > MASKED_MS) return true;
  if (kind.startsWith("slow")) return false;
  // Signatures of the S3 API are valid for 15 minutes.
  if (kind === "stepClock") return call.actor === "s3";
  // The S3 API runs in a worker.
  if (kind.endsWith("Worker")) return writesData(call) || call.actor === "s3";
  return kind.endsWith("Leader") ? writesData(call) : true;
}

function interferes(history: History, call: Call, other: Call): boolean {
  // Alluxio's client leaves its incomplete file behind, for which a mount's patch waits in vain.
  const isLeftOpen = other.actor.startsWith("java") && "aborts" in other && other.aborts;
  if (
    isLeftOpen &&
    call.kind === "patch" &&
    other.path === call.path &&
    other.endMs <= call.startMs
  )
    return contentAt(history.synced, call.path) === INCOMPLETE;
  if (!isChange(other) || !rivals(call)(other) || call.kind === "list") return false;
  if (other.outcome === "rejected" && !writesData(other)) return false;
  if (/chmod|label/.test(other.kind)) return false;
  // The model explains how calls that take one step fail among others.
  if (
    isAtomic(call) &&
    !("ifUnchanged" in call) &&
    !/external|expire|evict|remount/.test(other.kind)
  )
    return false;
  // Readers and appenders keep their file across these.
  if (/read|append/.test(call.kind) && /append|mkdir|persist|link/.test(other.kind)) return false;
  // A delete waits for newer files, which an external one can keep from being persisted.
  if (call.kind === "delete" && other.kind === "external") return true;
  // A directory can vanish with its last file.
  const parent = dirname(other.path);
  if (/delete|rename|external|expire/.test(other.kind) && parent !== ROOT)
    if (isChange(call) && concerns(call, parent)) return true;
  return pathsOf(call).some((own) => aliasesOf(history, own).some((path) => concerns(other, path)));
}

/** @returns null if only the state of the files can make the call fail */
export function excuseOf(history: History, call: Call): "abort" | "fault" | "rival" | null {
  const { faults, faultSpans, calls } = history;
  if (call.kind === "external") return null;
  if ("aborts" in call && call.aborts) return "abort";
  if (faults.some((fault, at) => reaches(fault, faultSpans?.[at] ?? WHOLE_ROUND, call)))
    return "fault";
  return calls.some((other) => interferes(history, call, other)) ? "rival" : null;
}
