/**
 * The limits that docs/reference/consistency.md states, by name. A run counts how often it has
 * needed each one, and `--without NAME` turns one into a failure with a minimal example.
 * @module
 */
import { ABSENT, type Content, UNREADABLE } from "./content.ts";
import { concerns } from "./excuses.ts";
import {
  ATTRIBUTES_MS,
  aliasesOf,
  awaitsStore,
  type Call,
  changesOf,
  contentAt,
  DIRECTORIES,
  FILES,
  type History,
  isExternal,
  isOnMount,
  isWithin,
  type Operation,
  rivals,
} from "./history.ts";
import { type Breach, breachesOf } from "./rules.ts";

type Exception = {
  readonly amends?: (history: History) => History;
  /** Further changes that the model may use to explain the round. */
  readonly effects?: (history: History) => readonly Call[];
  readonly excuses?: (breach: Breach, history: History) => boolean;
};

const writerOf = ({ content }: Breach, { calls }: History) =>
  calls.filter(isExternal).find((call) => call.content === content);

function followsCheck(breach: Breach, history: History): boolean {
  const { checkWindows, faults } = history;
  if (checkWindows === undefined) return !faults.includes("killLeader"); // the next one rechecks
  const writtenMs = writerOf(breach, history)?.startMs ?? -1;
  return checkWindows.some(
    ({ path, fromMs, toMs }) => path === breach.path && fromMs <= writtenMs && writtenMs <= toMs,
  );
}

/** Calls that the store may have refused, for a missing permission or an external file. */
function refusedByStore({ calls, faults }: History): Call[] {
  const hasReason =
    faults.some((kind) => /rejection|fullStore/.test(kind)) || calls.some(isExternal);
  return hasReason ? calls.filter(({ outcome }) => outcome !== "ok") : [];
}

/** An operation that a call may have made on the side. */
function perhaps(
  { actor, startMs, endMs, storeBefore, storeAfter }: Call,
  operation: Operation,
): Call {
  return { actor, startMs, endMs, storeBefore, storeAfter, outcome: "unknown", ...operation };
}

const filesWithin = (top: string) => FILES.filter((path) => isWithin(path, top));

/** The copies that a failed rename has left, and the deletes of their originals. */
function remainsOf(call: Call<"rename">, { calls, synced }: History): Call<"external">[] {
  const stores = [
    call.storeAfter,
    synced.store,
    ...calls.flatMap((other) => [other.storeBefore, other.storeAfter]),
  ];
  const { startMs, endMs, storeBefore, storeAfter } = call;
  const change = (path: string, content: Content) =>
    ({
      actor: "external",
      kind: "external",
      path,
      content,
      outcome: "ok",
      startMs,
      endMs,
      storeBefore,
      storeAfter,
    }) as const;
  return filesWithin(call.path).flatMap((from) => {
    const to = from.replace(call.path, call.to);
    const copy = stores
      .map((store) => store.get(to))
      .find(
        (content) => content !== undefined && stores.some((store) => store.get(from) === content),
      );
    return copy === undefined
      ? []
      : [change(to, copy), ...(from === call.path ? [] : [change(from, ABSENT)])];
  });
}

/** Whether a kernel has taken both names for one file, although another host has changed one. */
function metCachedLinks({ calls, before }: History, call: Call): boolean {
  if (call.kind !== "rename" || !isOnMount(call) || call.error !== "EEXIST") return false;
  const links = calls.filter(({ kind }) => kind === "link");
  const whileCached = { ...call, startMs: call.startMs - ATTRIBUTES_MS };
  const changesName = (other: Call) =>
    /delete|rename|write/.test(other.kind) &&
    [call.path, call.to].some((path) => concerns(other, path));
  return (
    aliasesOf({ calls: links, before }, call.path).includes(call.to) &&
    calls.filter(rivals(whileCached)).some((one) => one.actor !== call.actor && changesName(one))
  );
}

const EXCEPTIONS: Readonly<Record<string, Exception>> = {
  /** A request that arrives after its sender has given up acts as an external writer. */
  lateRequest: {
    amends: (history) => ({ ...history, calls: [...history.calls, ...history.lateChanges] }),
  },

  /** A bucket's directory that has no marker object vanishes with its last file. */
  implicitDirectory: {
    effects: ({ calls, before, renamesByCopy }) =>
      (renamesByCopy ? calls : []).flatMap((call) =>
        DIRECTORIES.filter(
          (path) => isWithin(call.path, path) || ("to" in call && isWithin(call.to, path)),
        )
          .filter((path) =>
            filesWithin(path).some(
              (file) => before.namespace.has(file) || call.storeAfter.has(file),
            ),
          )
          .map((path) => perhaps(call, { kind: "delete", path })),
      ),
  },

  /** A kernel sends no rename between two hard links whose names it has cached. */
  cachedLinks: {
    amends: (history) => ({
      ...history,
      calls: history.calls.filter((call) => !metCachedLinks(history, call)),
    }),
  },

  /** A recursive delete that fails may have deleted some stored files. */
  partialDelete: {
    effects: (history) =>
      refusedByStore(history)
        .filter(({ kind, path }) => kind === "delete" && DIRECTORIES.includes(path))
        .flatMap((call) =>
          filesWithin(call.path)
            .filter(
              (path) =>
                call.storeBefore.has(path) || history.calls.some((other) => other.path === path),
            )
            .map((path) => perhaps(call, { kind: "delete", path })),
        ),
  },

  /**
   * A rename that fails may leave a file under both names. In a bucket it may have replaced its
   * target, or moved a part of its tree, be it only the directory itself.
   */
  partialRename: {
    effects: (history) =>
      refusedByStore(history).flatMap((call) =>
        call.kind === "rename" && history.renamesByCopy && DIRECTORIES.includes(call.to)
          ? perhaps(call, { kind: "mkdir", path: call.to, writeType: "THROUGH" })
          : [],
      ),
    amends: (history) => {
      const changes = refusedByStore(history).flatMap((call) =>
        call.kind === "rename" &&
        (history.renamesByCopy || (FILES.includes(call.to) && !call.storeBefore.has(call.to)))
          ? remainsOf(call, history)
          : [],
      );
      return {
        ...history,
        calls: [...history.calls, ...changes],
        lateChanges: [...history.lateChanges, ...changes],
      };
    },
  },

  /** After an interrupted rename, a copy that only its metadata identifies gets a new version. */
  renewedCopy: {
    excuses: ({ rule, path, content }, { calls, faults, settled, renamesByCopy }) =>
      rule === "stable" &&
      renamesByCopy &&
      faults.length > 0 &&
      content === contentAt(settled, path) &&
      calls.some((call) => call.kind === "rename" && isWithin(path, call.to)),
  },

  /** An edit, a link or a mount's file stays queued if the store refuses it. */
  failedUpload: {
    effects: (history) =>
      refusedByStore(history)
        .filter(
          (call) =>
            "writeType" in call &&
            (isOnMount(call) ||
              (/append|patch|link/.test(call.kind) && awaitsStore(call.writeType))),
        )
        .map((call) => ({ ...call, outcome: "unknown" })),
  },

  /** Until a hard link has its own copy, an external change of the stored name loses it. */
  uncopiedLink: {
    effects: (history) =>
      history.calls.flatMap((call) =>
        call.kind === "link" && changesOf(history, call.path).some(isExternal)
          ? aliasesOf(history, call.to).map((path) => perhaps(call, { kind: "delete", path }))
          : [],
      ),
  },

  /** An unpersisted file hides an external one, which in turn keeps it from being persisted. */
  hiddenExternalFile: {
    excuses: (breach, history) =>
      breach.rule === "converged" &&
      (history.synced.namespace.get(breach.path)?.persistence ?? "PERSISTED") !== "PERSISTED" &&
      writerOf(breach, history) !== undefined,
  },

  /** Until an edit is persisted, an external change of the stored file loses the uncached blocks. */
  editOfReplacedFile: {
    excuses: ({ rule, path }, history) =>
      rule !== "retained" &&
      contentAt(history.synced, path) === UNREADABLE &&
      history.synced.namespace.get(path)?.persistence === "TO_BE_PERSISTED" &&
      [/append|patch/, /external/].every((kinds) =>
        changesOf(history, path).some(({ kind }) => kinds.test(kind)),
      ),
  },

  /** In a full cache, an overwrite in place that fails may have displaced a cache-only version. */
  displacedVersion: {
    excuses: ({ rule, path }, history) => {
      const changes = changesOf(history, path);
      const wasCacheOnly =
        changes.some(
          (call) => call.outcome === "ok" && "writeType" in call && call.writeType === "MUST_CACHE",
        ) ||
        aliasesOf(history, path).some(
          (one) => history.before.namespace.get(one)?.persistence === "NOT_PERSISTED",
        );
      return (
        wasCacheOnly &&
        /linearizable|available|converged/.test(rule) &&
        history.faults.some((fault) => fault.endsWith("Cache")) &&
        changes.some(
          (call) => call.kind === "write" && call.mode === "overwrite" && call.outcome !== "ok",
        )
      );
    },
  },

  /** Without conditional requests, an external write between a check and its change is lost. */
  unconditionalStore: {
    excuses: (breach, history) =>
      breach.rule === "retained" && !history.isConditional && followsCheck(breach, history),
  },

  /** Deletes in a full store do not wait for newer files. */
  fullStore: {
    excuses: ({ rule }, { faults }) => rule === "ordered" && faults.includes("fullStore"),
  },
};

export type Verdict = { readonly breaches: readonly Breach[]; readonly granted: readonly string[] };

function breachesUnder(names: readonly string[], recorded: History): Breach[] {
  const exceptions = names.map((name) => EXCEPTIONS[name]);
  let history = recorded;
  for (const exception of exceptions) history = exception?.amends?.(history) ?? history;
  const implied = exceptions.flatMap((exception) => exception?.effects?.(history) ?? []);
  return breachesOf({ ...history, implied }).filter(
    (breach) => !exceptions.some((one) => one?.excuses?.(breach, history)),
  );
}

/** Judges a round, with as few exceptions as possible. */
export function judge(history: History, without: readonly string[] = []): Verdict {
  if (breachesOf(history).length === 0) return { breaches: [], granted: [] };
  let granted = Object.keys(EXCEPTIONS).filter((name) => !without.includes(name));
  const breaches = breachesUnder(granted, history);
  for (const name of granted) {
    const fewer = granted.filter((other) => other !== name);
    if (breachesUnder(fewer, history).length === 0) granted = fewer;
  }
  return { breaches, granted };
}
