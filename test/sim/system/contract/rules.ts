/**
 * The rules by which a round is judged. They know only what users can see, so they serve simulated
 * and real clusters alike. exceptions.ts has their limits.
 * @module
 */
import { ABSENT, type Content, cellsOf, INCOMPLETE, isData, symlinkTo } from "./content.ts";
import { excuseOf } from "./excuses.ts";
import {
  aliasesOf,
  awaitsStore,
  type Call,
  changesOf,
  contentAt,
  deadlineOf,
  FILES,
  type Finding,
  type History,
  isConflictName,
  isExternal,
  isOnMount,
  isWithin,
  PATHS,
  rivals,
  storedAt,
} from "./history.ts";
import { linearizable } from "./linearizable.ts";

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
  const isUnseen =
    !history.hasSyncInterval &&
    history.calls.length === 2 &&
    history.before.namespace.has(write.path);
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

/** The store's required state for a call. With rivals, any moment of the call counts. */
function storedFor(history: History, call: Call): Content[] {
  const { path, startMs, endMs, storeBefore, storeAfter } = call;
  if (!changesOf(history, path).some(rivals(call))) return [storedAt(storeAfter, path)];
  const during = (history.storeLog ?? []).filter(({ atMs }) => startMs <= atMs && atMs <= endMs);
  const paths = "content" in call ? aliasesOf(history, path) : [path];
  return [storeBefore, ...during.map(({ store }) => store), storeAfter].flatMap((store) =>
    paths.map((one) => storedAt(store, one)),
  );
}

function isStoredInTime(history: History, call: Call): boolean {
  const stored = storedFor(history, call);
  switch (call.kind) {
    case "write":
      if (awaitsStore(call.writeType))
        return stored.some(
          (content) =>
            content === call.content || (isOnMount(call) && content.startsWith(call.content)),
        );
      return call.storeAfter.has(call.path);
    case "append":
    case "patch":
      return (
        !awaitsStore(call.writeType) || stored.some((content) => content.includes(call.content))
      );
    case "link":
      // A cache-only file stays so.
      return storedAt(call.storeAfter, call.to) === storedAt(call.storeAfter, call.path);
    case "symlink":
      return stored.includes(symlinkTo(call.target));
    case "persist":
      return stored.includes(contentAt(history.synced, call.path));
    default: {
      const external = history.calls.filter(isExternal).map(({ content }) => content);
      return [ABSENT, ...external].some((content) => stored.includes(content));
    }
  }
}

const mayRemove = (call: Call) =>
  !("content" in call) ||
  call.content === ABSENT ||
  ("writeType" in call && call.writeType === "MUST_CACHE");

/** Whether `durable` can judge a call; null if the call promises nothing about the store. */
export function durabilityOf(history: History, call: Call): "judged" | "skipped" | null {
  if (call.outcome !== "ok" || !/write|append|patch|persist|delete|rename|link/.test(call.kind))
    return null;
  if ("writeType" in call && !awaitsStore(call.writeType))
    if (
      call.kind !== "write" ||
      call.writeType === "MUST_CACHE" ||
      !call.storeBefore.has(call.path)
    )
      return null;
  const obscures = (other: Call) => {
    // The masters may not have seen an earlier external change of the linked file.
    if (/link/.test(call.kind)) return rivals(call)(other);
    if (call.kind === "persist") return other !== call && deadlineOf(other) >= call.startMs;
    if (!rivals(call)(other) || /chmod|label|persist/.test(other.kind)) return false;
    if (history.storeLog === undefined) return true;
    if (other.kind === "append" || (other.outcome === "rejected" && history.faults.length === 0))
      return false;
    // S3's delete of a missing key succeeds, while a rename's copy may already be in the store.
    if (call.kind === "delete" && call.actor === "s3" && other.kind === "rename")
      return other.to === call.path;
    if (call.kind === "write" && !awaitsStore(call.writeType)) return mayRemove(other);
    // Others can supersede an edit before its upload, and unlink a file that is open on a mount.
    return call.kind === "write" ? isOnMount(call) : "content" in call;
  };
  return changesOf(history, call.path).some(obscures) ? "skipped" : "judged";
}

/**
 * A write, edit or link has reached the store when it is acknowledged, unless write-back or
 * MUST_CACHE was chosen. So has an fsync, delete or rename. Write-back leaves the stored version
 * there until the new one is persisted.
 */
function* durable(history: History): Iterable<Finding> {
  for (const call of history.calls) {
    const { path, kind, storeAfter } = call;
    if (durabilityOf(history, call) === "judged" && !isStoredInTime(history, call))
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
function* converged({ before, calls, synced }: History): Iterable<Finding> {
  for (const path of FILES) {
    const { content: listed = ABSENT, persistence = "" } = synced.namespace.get(path) ?? {};
    const content = storedAt(synced.store, path);
    // The store keeps a replaced version until the new file is closed.
    const renamedOver = calls
      .filter((call) => call.kind === "rename" && call.to === path && call.outcome === "ok")
      .map(({ storeAfter }) => storedAt(storeAfter, path));
    if (listed === INCOMPLETE && [...before.store.values(), ...renamedOver].includes(content))
      continue;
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

/** A call gets a definite answer unless a fault or a rival can reach it. */
function* available(history: History): Iterable<Finding> {
  for (const call of history.calls)
    if (call.outcome === "unknown" && excuseOf(history, call) === null)
      yield { path: call.path, content: call.kind, message: `fails: ${call.error}` };
}

/** One version has one content, whoever reads whichever part of it. */
function* immutable({ before, calls, settled, synced }: History): Iterable<Finding> {
  const audited = [before, settled, synced].flatMap(({ namespace }) =>
    Array.from(namespace, ([path, entry]) => ({ ...entry, path, fromCell: 0 })),
  );
  const read = calls.flatMap((call) =>
    call.kind === "read" ? { fromCell: 0, ...call, content: call.seen?.[0] ?? ABSENT } : [],
  );
  const cells = new Map<string, string>();
  for (const { path, version, content, fromCell } of [...audited, ...read]) {
    if (version === undefined || !isData(content)) continue;
    for (const [at, cell] of cellsOf(content).entries()) {
      const key = `cell ${fromCell + at} of version ${version}`;
      const known = cells.get(key) ?? cell;
      if (known !== cell) yield { path, content, message: `is read, but ${key} was "${known}"` };
      cells.set(key, cell);
    }
  }
}

/** Temporary files do not show in the namespace. A conflict is reported, and its file is stored. */
function* tidy({ synced, conflicts = [] }: History): Iterable<Finding> {
  for (const [path, { content, persistence }] of synced.namespace) {
    const isKept = isConflictName(path) && conflicts.length > 0 && persistence === "PERSISTED";
    if (!PATHS.includes(path) && !isKept) yield { path, content, message: "is left behind" };
  }
}

const RULES = {
  linearizable,
  immutable,
  retained,
  durable,
  ordered,
  converged,
  stable,
  available,
  tidy,
};

export function breachesOf(history: History): Breach[] {
  return (Object.keys(RULES) as Rule[]).flatMap((rule) =>
    Array.from(RULES[rule](history), (finding) => ({ rule, ...finding })),
  );
}
