/**
 * Every permitted breach of the model, by name. A run counts how often it has needed each one, and
 * `--without NAME` turns one into a failure with a minimal example.
 * @module
 */
import {
  ABSENT,
  aliasesOf,
  type Call,
  changesOf,
  contentAt,
  type History,
  INCOMPLETE,
  isThrough,
  overlap,
  TORN,
  UNREADABLE,
} from "./history.ts";
import { type Breach, breachesOf } from "./model.ts";

/** A breach with its history, of which `calls` has only the changes of the file concerned. */
type Case = Breach & History & { readonly history: History };
type Exceptions = Readonly<Record<string, (breach: Case) => boolean>>;

const isLoss = ({ rule, content }: Case) =>
  rule === "retained" || (rule === "current" && content === ABSENT);
const isHidden = ({ rule, synced, path }: Case) =>
  rule === "converged" && (synced.namespace.get(path)?.persistence ?? "PERSISTED") !== "PERSISTED";
const writerOf = ({ calls, content }: Case) =>
  calls.find((call) => "content" in call && call.content === content);
const hasFailed = ({ outcome }: Call) => outcome !== "ok";
const isExternal = (call?: Call) => call?.actor === "external";

const wasStored = ({ before, calls, content }: Case) =>
  [...before.store.values(), ...calls.map((call) => call.storedAfter)].includes(content);

/** Calls that the store may have rejected, for a missing permission or an external file. */
function rejectedByStore({ calls, faults, history }: Case): Call[] {
  const hasReason = faults.includes("rejection") || history.calls.some(isExternal);
  return hasReason ? calls.filter(hasFailed) : [];
}

/** Whether the file may have been only in the cache at some time. */
function mayBeUnpersisted({ history, before, calls, path }: Case): boolean {
  return (
    aliasesOf(history, path).some(
      (at) => before.namespace.get(at)?.persistence === "NOT_PERSISTED",
    ) || calls.some((call) => call.kind === "write" && !isThrough(call))
  );
}

/** A first attempt acts by name for at most this long. */
const BY_NAME_MS = { delete: 5000, rename: 1000 };

/** These follow from the interfaces of stores and clients, and stay in any design. */
const LIMITS: Exceptions = {
  /** An in-place overwrite gives up the old version when it begins, unless it is persisted later. */
  failedInPlaceOverwrite: (it) =>
    isLoss(it) &&
    it.calls.some(
      (call) =>
        call.kind === "write" &&
        call.mode === "inPlace" &&
        hasFailed(call) &&
        (call.writeType !== "ASYNC_THROUGH" || call.storedBefore === ABSENT || it.calls.length > 1),
    ),

  /** If the writer of a moved file fails, the new name is left empty or with its stored version. */
  movedWriterFails: (it) =>
    it.rule === "current" &&
    (it.content === ABSENT || wasStored(it) || writerOf(it)?.outcome === "ok") &&
    it.calls.some(
      (call) =>
        call.kind === "write" &&
        (hasFailed(call) || !call.actor.startsWith("client")) && // those start over
        it.calls.some((other) => other.kind === "rename" && overlap(call, other)),
    ),

  /** Evicting metadata drops unpersisted files, which uncovers what the store has. */
  metadataEviction: (it) =>
    it.calls.some(({ kind }) => kind === "evict") && it.content !== TORN && mayBeUnpersisted(it),

  /** An unpersisted file hides an external one, which in turn keeps it from being persisted. */
  hiddenExternalFile: (it) => isHidden(it) && isExternal(writerOf(it)),

  /** Without conditional requests, check and change are two steps. A new leader checks again. */
  unconditionalStore: (it) =>
    !it.isConditional &&
    it.faults.join() !== "killLeader" &&
    it.rule === "retained" &&
    isExternal(writerOf(it)),

  /** A request that arrives after its sender has given up can hit a later file. */
  lateRequest: ({ faults, content }) => faults.includes("lateRequest") && content !== TORN,
};

/** Faults of the present design. Delete each together with its cause. */
const FAULTS: Exceptions = {
  /** Deletes and overwrites hit whatever has the name when their first attempt is sent. */
  changeByName(it) {
    const writer = writerOf(it);
    if (it.rule !== "retained" || writer === undefined || !isExternal(writer)) return false;
    // Slow checks before a delete postpone its first attempt.
    const isSlow = it.faults.some((kind) => kind.startsWith("slow"));
    const checked = it.calls.filter((call) => call.kind === "delete" && !call.isUnchecked);
    if (isSlow && checked.some((call) => overlap(call, writer))) return true;
    return it.calls.some(
      (call) =>
        (call.kind === "delete" ||
          (call.kind === "rename" && call.overwrites) ||
          (call.kind === "write" && call.mode !== "create")) &&
        overlap(call, writer) &&
        writer.startMs <
          call.startMs +
            BY_NAME_MS[call.kind === "rename" ? "rename" : "delete"] +
            ("openMs" in call ? call.openMs : 0),
    );
  },

  /** Readers see a change that the store then rejects. */
  dirtyRead: (it) =>
    it.rule === "current" &&
    it.content !== TORN &&
    rejectedByStore(it).some((call) => it.call !== undefined && overlap(call, it.call)),

  /** A rejected delete restores only what the store still has. */
  rejectedDeleteLosesFiles: (it) =>
    (isLoss(it) || (it.rule === "current" && wasStored(it))) &&
    it.calls.some(
      (call) =>
        call.kind === "delete" &&
        call.outcome === "rejected" &&
        (mayBeUnpersisted(it) || call.path !== it.path),
    ),

  /** Write-through bytes reach the store before completion, and stay if that fails or moves. */
  strayWriteThrough: ({ calls, content, rule }) =>
    rule !== "retained" &&
    calls.some(
      (call) =>
        call.kind === "write" &&
        call.content === content &&
        isThrough(call) &&
        !call.aborts &&
        (hasFailed(call) || calls.some((other) => other !== call && overlap(call, other))),
    ),

  /** An in-place overwrite that the store rejects leaves an incomplete file over the stored one. */
  rejectedOverwriteStaysOpen: (it) =>
    (it.rule === "converged" ? contentAt(it.synced, it.path) : it.content) === INCOMPLETE &&
    rejectedByStore(it).some(({ kind }) => kind === "write"),

  /**
   * A change is reported as rejected although it has happened, wholly or in part: the store rejects
   * a later one of its requests, or its retry meets an external file.
   */
  rejectedButApplied(it) {
    const rejected = rejectedByStore(it);
    const calls = it.history.calls.map(
      (call): Call => (rejected.includes(call) ? { ...call, outcome: "unknown" } : call),
    );
    const isSame = ({ rule, path, content }: Breach) =>
      rule === it.rule && path === it.path && content === it.content;
    return rejected.length > 0 && !breachesOf({ ...it.history, calls }).some(isSame);
  },

  /** An unpersisted file hides a version that the store has refused to delete. */
  hiddenAfterRejection: (it) =>
    isHidden(it) && it.faults.includes("rejection") && it.calls.some(hasFailed),

  /**
   * Where copies get new ETags, an interrupted copy is taken for an external file: a moved file is
   * unreadable until a sync, and a persisting one is blocked by its own bytes.
   */
  ownCopyUnrecognized: (it) =>
    it.changesEtags &&
    it.faults.length > 0 &&
    ((it.rule === "stable" && [it.content, UNREADABLE].includes(contentAt(it.settled, it.path))) ||
      isHidden(it)) &&
    it.content !== ABSENT &&
    it.content === contentAt(it.synced, it.path),

  /** A writer that gives up just as its file is moved misses it, and leaves it incomplete. */
  abortMissesMovedFile: ({ synced, path, rule, calls }) =>
    rule !== "retained" &&
    contentAt(synced, path) === INCOMPLETE &&
    calls.some(
      (write) =>
        write.kind === "write" &&
        hasFailed(write) &&
        calls.some((move) => move.kind === "rename" && Math.abs(move.startMs - write.endMs) < 5),
    ),

  /** A mount guesses from a program's earlier calls that it acts on stale data, and stops it. */
  mountSuspectsStaleRead: ({ rule, call }) => rule === "available" && call?.error === "ECANCELED",

  /** Staged files have names, which outlive a writer that fails. */
  stagedFileLeft: ({ rule, history }) =>
    rule === "tidy" && history.calls.some((call) => call.kind === "write" && hasFailed(call)),
};

export const EXCEPTIONS = { ...LIMITS, ...FAULTS };

/** The name of the first exception that permits a breach. */
export function exceptionFor(
  breach: Breach,
  history: History,
  without: readonly string[],
): string | undefined {
  const it = { ...history, ...breach, history, calls: changesOf(history, breach.path) };
  return Object.keys(EXCEPTIONS).find((name) => !without.includes(name) && EXCEPTIONS[name]?.(it));
}
