/**
 * The rules by which a round is judged. They know only what users can see, so they serve simulated
 * and real clusters alike. exceptions.ts has their limits.
 * @module
 */
import { ABSENT, INCOMPLETE } from "./content.ts";
import {
  aliasesOf,
  type Call,
  changesOf,
  contentAt,
  deadlineOf,
  FILES,
  type Finding,
  type History,
  isExternal,
  isThrough,
  isWithin,
  PATHS,
  rivals,
  storedAt,
} from "./history.ts";
import { linearizable } from "./linearizable.ts";
import { isUndisturbed } from "./model.ts";

export type Rule = keyof typeof RULES;
export type Breach = Finding & { readonly rule: Rule };

/** Buckets tell times in seconds. */
const TIME_SLACK_MS = 1100;

/** A delete or rename that waits for its retry keeps the precondition of its first attempt. */
function isSpared({ calls, faults }: History, call: Call, write: Call): boolean {
  const isRetried = calls.length === 2 && /^(killLeader|outage)$/.test(faults.join());
  return (
    isRetried && /delete|rename/.test(call.kind) && write.startMs > call.startMs + TIME_SLACK_MS
  );
}

/** An explicit delete or overwrite may take any version that the store had during the call. */
function mayDestroy(history: History, call: Call, write: Call<"external">): boolean {
  if (isExternal(call)) return storedAt(call.storeBefore, call.path).startsWith(write.content);
  if (call.outcome === "rejected" || deadlineOf(call) < write.startMs) return false;
  if (isSpared(history, call, write)) return false;
  const paths = aliasesOf(history, write.path);
  if (call.kind === "rename") return call.overwrites && paths.includes(call.to);
  if (!paths.some((path) => isWithin(path, call.path))) return false;
  if (call.kind === "delete" && !call.isRecursive && !paths.includes(call.path)) return false;
  if (call.seen?.includes(write.content) === false) return false;
  if (call.kind === "write") return call.mode !== "create" && !call.aborts;
  // A TTL takes only versions that the masters know, so some call must have loaded this one.
  const isUnseen = history.calls.length === 2 && history.before.namespace.has(write.path);
  if (call.kind === "expire") return call.action === "DELETE" && !isUnseen;
  return call.kind === "delete" || call.kind === "patch";
}

/** An external file disappears only through a call that asks for that. */
function* retained(history: History): Iterable<Finding> {
  const { calls, synced, lateChanges, implied = [] } = history;
  const left = [...synced.store.values()];
  for (const write of calls.filter(isExternal)) {
    const { path, content } = write;
    if (content === ABSENT || lateChanges.includes(write)) continue;
    if (left.some((stored) => stored.startsWith(content))) continue;
    if (![...calls, ...implied].some((call) => mayDestroy(history, call, write)))
      yield { path, content, message: "is lost" };
  }
}

function isStoredInTime(history: History, call: Call): boolean {
  const [before, after] = [
    storedAt(call.storeBefore, call.path),
    storedAt(call.storeAfter, call.path),
  ];
  switch (call.kind) {
    case "write":
      if (isThrough(call.writeType)) return after === call.content;
      return call.writeType === "MUST_CACHE" || before === ABSENT || after !== ABSENT;
    case "append":
    case "patch":
      return !isThrough(call.writeType) || after.includes(call.content);
    case "persist": {
      const isLast = changesOf(history, call.path).every(({ startMs }) => startMs <= call.startMs);
      return !isLast || after === contentAt(history.synced, call.path);
    }
    case "delete":
    case "rename":
      return after === ABSENT;
    default:
      return true;
  }
}

/**
 * A write-through, fsync, delete or rename has reached the store when it is acknowledged. An
 * asynchronous overwrite leaves the stored version there until it is persisted.
 */
function* durable(history: History): Iterable<Finding> {
  for (const call of history.calls) {
    const { path, kind, outcome, storeAfter } = call;
    if (outcome !== "ok" || changesOf(history, path).some(rivals(call))) continue;
    if (!isStoredInTime(history, call))
      yield { path, content: storedAt(storeAfter, path), message: `is stored after the ${kind}` };
  }
}

/** Newer files are persisted before the delete of a stored file, as a compaction needs. */
function* ordered(history: History): Iterable<Finding> {
  const { calls, before } = history;
  const undisputed = calls.filter(
    ({ outcome, path }) => outcome === "ok" && changesOf(history, path).length === 1,
  );
  for (const removal of undisputed) {
    if (removal.kind !== "delete" || removal.isUnchecked || !before.store.has(removal.path))
      continue;
    for (const write of undisputed) {
      if (write.kind !== "write" || write.writeType !== "ASYNC_THROUGH") continue;
      const { path, content, endMs } = write;
      if (!path.startsWith(removal.path.replace(/[^/]*$/, ""))) continue;
      if (endMs < removal.startMs && storedAt(removal.storeAfter, path) !== content)
        yield { path, content, message: `is not stored when ${removal.path} is deleted` };
    }
  }
}

/** After persisting and a sync, namespace and store are equal, but for cache-only files. */
function* converged({ before, synced }: History): Iterable<Finding> {
  for (const path of FILES) {
    const { content: listed = ABSENT, persistence = "" } = synced.namespace.get(path) ?? {};
    const content = storedAt(synced.store, path);
    if (listed === INCOMPLETE && [...before.store.values()].includes(content)) continue; // until its close
    const isCacheOnly = persistence === "NOT_PERSISTED" || listed === INCOMPLETE;
    if (isCacheOnly ? content !== ABSENT : content !== listed || persistence === "TO_BE_PERSISTED")
      yield { path, content, message: `is stored for "${listed}" ${persistence}` };
  }
}

/** A sync finds nothing new unless somebody else has changed the store. */
function* stable(history: History): Iterable<Finding> {
  const { settled, synced } = history;
  for (const path of FILES) {
    if (changesOf(history, path).some(isExternal)) continue;
    const [was, content] = [contentAt(settled, path), contentAt(synced, path)];
    if (
      was !== content ||
      settled.namespace.get(path)?.version !== synced.namespace.get(path)?.version
    )
      yield { path, content, message: `replaces "${was}" in a sync` };
  }
}

/** Without faults and rivals, calls get definite answers. */
function* available(history: History): Iterable<Finding> {
  for (const call of history.calls)
    if (call.outcome === "unknown" && isUndisturbed(history, call))
      yield { path: call.path, content: call.kind, message: `fails: ${call.error}` };
}

/** Temporary files do not show in the namespace. */
function* tidy({ synced }: History): Iterable<Finding> {
  for (const [path, { content }] of synced.namespace)
    if (!PATHS.includes(path)) yield { path, content, message: "is left behind" };
}

const RULES = { linearizable, retained, durable, ordered, converged, stable, available, tidy };

export function breachesOf(history: History): Breach[] {
  return (Object.keys(RULES) as Rule[]).flatMap((rule) =>
    Array.from(RULES[rule](history), (finding) => ({ rule, ...finding })),
  );
}
