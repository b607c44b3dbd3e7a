/**
 * The reference model: docs/semantics.md without its exceptions, which exceptions.ts lists. It
 * knows only what users can see, so it judges simulated and real clusters alike.
 *
 * Each path is a register. A call puts a content there at some moment between its start and its
 * end, or at any later one if its outcome is unknown. A rejected call changes nothing.
 * @module
 */
import {
  ABSENT,
  aliasesOf,
  type Call,
  type Content,
  changesOf,
  contentAt,
  FILES,
  type History,
  INCOMPLETE,
  isThrough,
  isVersion,
  isWithin,
  type Write,
} from "./history.ts";

export type Rule = keyof typeof RULES;
type Finding = {
  readonly path: string;
  readonly content: Content;
  readonly message: string;
  /** The call that has seen it; none for the state at the end of the round. */
  readonly call?: Call;
};
export type Breach = Finding & { readonly rule: Rule };

type Span = { readonly startMs: number; readonly endMs: number };
/** A content that a path may have got within a span. A certain effect ends all earlier ones. */
type Effect = Span & {
  readonly content: Content;
  readonly isCertain: boolean;
  readonly expiresMs?: number;
};

const NEVER = Number.POSITIVE_INFINITY;
const END: Span = { startMs: Number.MAX_VALUE, endMs: Number.MAX_VALUE };

const deadlineOf = (call: Call) =>
  call.outcome === "unknown" || call.kind === "expire" ? NEVER : call.endMs;

/** Whether another call may take effect during this one. */
const rivals = (call: Call) => (other: Call) =>
  other !== call &&
  other.startMs <= call.endMs &&
  (other.actor === "external" || deadlineOf(other) >= call.startMs);

/** Whether a staged write certainly finds a file, which readers then see until it is replaced. */
function isStagedBeside(history: History, { mode, path }: Write): boolean {
  return (
    mode === "staged" &&
    isVersion(contentAt(history.before, path)) &&
    changesOf(history, path).length === 1
  );
}

function effectsOf(
  history: History,
  call: Call,
  path: string,
  followed: readonly Call[],
): Effect[] {
  const { startMs, outcome } = call;
  const endMs = deadlineOf(call);
  const puts = (content: Content): Effect => ({
    content,
    startMs,
    endMs,
    isCertain: outcome === "ok",
  });
  const mayPut = (content: Content): Effect => ({
    content,
    startMs,
    endMs: NEVER,
    isCertain: false,
  });
  if (call.kind === "write" && call.path === path) {
    const open = isStagedBeside(history, call)
      ? []
      : [{ ...puts(INCOMPLETE), isCertain: false, expiresMs: endMs }];
    return outcome === "rejected" || call.aborts ? open : [...open, puts(call.content)];
  }
  if (outcome === "rejected") return [];
  if (call.kind === "rename" && isWithin(path, call.to)) {
    const isFile = path === call.to;
    return possibleAt(history, path.replace(call.to, call.path), { startMs, endMs }, [
      ...followed,
      call,
    ])
      .filter((moved) => !isFile || moved.content !== ABSENT || moved.endMs === NEVER)
      .map((moved) => ({ ...moved, ...puts(moved.content), endMs: Math.max(endMs, moved.endMs) }));
  }
  if (!isWithin(path, call.path)) return [];
  switch (call.kind) {
    case "rename":
    case "delete":
      return [puts(ABSENT)];
    case "expire":
    case "externalDelete":
      return [mayPut(ABSENT)];
    case "externalWrite":
      return [mayPut(call.content)];
    default:
      return [];
  }
}

/** Effects that a reader of a path may see within a span, before the renames `followed`. */
function possibleAt(
  history: History,
  path: string,
  { startMs, endMs }: Span,
  followed: readonly Call[] = [],
): Effect[] {
  const effects: Effect[] = [
    { content: contentAt(history.before, path), startMs: -1, endMs: -1, isCertain: true },
    ...history.calls
      .filter((call) => call.startMs <= endMs && !followed.includes(call))
      .flatMap((call) => effectsOf(history, call, path, followed)),
  ];
  const done = effects.filter((effect) => effect.isCertain && effect.endMs < startMs);
  return effects.filter(
    (effect) =>
      (effect.expiresMs ?? NEVER) >= startMs && !done.some((later) => later.startMs > effect.endMs),
  );
}

/** Reads return one whole version, and not an outdated one. So does the final state. */
function* current(history: History): Iterable<Finding> {
  function* check(path: string, seen: readonly Content[], span: Span) {
    const allowed = new Set(possibleAt(history, path, span).map(({ content }) => content));
    const [content = ""] = seen;
    if (!seen.some((one) => allowed.has(one)))
      yield { path, content, message: `is seen instead of ${[...allowed].join(" or ")}` };
  }
  for (const call of history.calls)
    if (call.seen !== undefined)
      for (const finding of check(call.path, call.seen, call)) yield { ...finding, call };
  for (const path of FILES) yield* check(path, [contentAt(history.synced, path)], END);
}

/** Whether a call asks for the end of a version that has had one of these paths since `sinceMs`. */
function mayDestroy(call: Call, content: Content, paths: string[], sinceMs: number): boolean {
  if (call.actor === "external") return call.storedBefore === content;
  if (call.outcome === "rejected" || deadlineOf(call) < sinceMs) return false;
  if (call.kind === "rename") return call.overwrites && paths.includes(call.to);
  if (!paths.some((path) => isWithin(path, call.path))) return false;
  if (call.kind === "write")
    return call.mode !== "create" && !call.aborts && call.content !== content;
  return call.kind === "delete" || call.kind === "expire";
}

/** A version that existed or was acknowledged disappears only through a call that asks for that. */
function* retained(history: History): Iterable<Finding> {
  const { before, calls, synced } = history;
  const left = [...synced.store.values(), ...FILES.map((path) => contentAt(synced, path))];
  const versions = [
    ...FILES.map((path) => ({ path, content: contentAt(before, path), startMs: -1, actor: "" })),
    ...calls.flatMap((call) => ("content" in call && call.outcome === "ok" ? [call] : [])),
  ];
  for (const { path, content, startMs, actor } of versions) {
    if (!isVersion(content) || left.includes(content)) continue;
    const paths = aliasesOf(history, path);
    // A call cannot mean an external file that was written after it began, nor a TTL one that no
    // third call can have loaded.
    const isUnseen = calls.length === 2 && before.namespace.has(path);
    const mayMean = (call: Call) =>
      call.startMs >= startMs && !(call.kind === "expire" && isUnseen);
    const suspects = actor === "external" ? calls.filter(mayMean) : calls;
    if (!suspects.some((call) => mayDestroy(call, content, paths, startMs)))
      yield { path, content, message: "is lost" };
  }
}

/**
 * A write-through or a delete has reached the store when it is acknowledged. An asynchronous
 * overwrite leaves the stored version there until it is persisted.
 */
function* durable(history: History): Iterable<Finding> {
  for (const call of history.calls) {
    const { path, storedAfter: content } = call;

    if (call.outcome !== "ok" || changesOf(history, path).some(rivals(call))) continue;
    const isMissing = call.kind === "write" && isThrough(call) && content !== call.content;
    const isEmptied =
      call.kind === "write" &&
      call.writeType === "ASYNC_THROUGH" &&
      call.storedBefore !== ABSENT &&
      content === ABSENT;
    if (isMissing || isEmptied || (call.kind === "delete" && content !== ABSENT))
      yield { path, content, call, message: `is in the store after the ${call.kind}` };
  }
}

/** After persisting and a sync, namespace and store are equal, but for cache-only files. */
function* converged({ synced }: History): Iterable<Finding> {
  for (const path of FILES) {
    const entry = synced.namespace.get(path);
    const content = synced.store.get(path) ?? ABSENT;
    const isCacheOnly = entry?.persistence === "NOT_PERSISTED" || entry?.content === INCOMPLETE;
    const listed = contentAt(synced, path);
    if (
      content !== (isCacheOnly ? ABSENT : listed) ||
      (!isCacheOnly && entry?.persistence === "TO_BE_PERSISTED")
    )
      yield { path, content, message: `is stored for ${listed} ${entry?.persistence ?? ""}` };
  }
}

/** A sync finds nothing new unless somebody else has changed the store. */
function* stable(history: History): Iterable<Finding> {
  const { settled, synced } = history;
  for (const path of FILES) {
    if (changesOf(history, path).some(({ actor }) => actor === "external")) continue;
    const [was, content] = [contentAt(settled, path), contentAt(synced, path)];
    if (was !== content || settled.namespace.get(path)?.id !== synced.namespace.get(path)?.id)
      yield { path, content, message: `replaces ${was} in a sync` };
  }
}

/** Without faults and rivals, calls get definite answers, and reads and overwrites succeed. */
function* available(history: History): Iterable<Finding> {
  if (history.faults.length > 0) return;
  for (const call of history.calls) {
    if (call.outcome === "ok" || history.calls.some(rivals(call))) continue;
    if (call.kind === "write" && call.aborts) continue;
    const isOverwrite = call.kind === "write" && call.mode !== "create";
    if (call.outcome === "unknown" || call.kind === "read" || isOverwrite)
      yield { path: call.path, content: call.kind, call, message: `fails: ${call.error}` };
  }
}

/** Staged files do not stay in the namespace. */
function* tidy({ synced }: History): Iterable<Finding> {
  for (const [path, { content }] of synced.namespace)
    if (!FILES.includes(path)) yield { path, content, message: "is left behind" };
}

const RULES = { current, retained, durable, converged, stable, available, tidy };

export function breachesOf(history: History): Breach[] {
  return (Object.keys(RULES) as Rule[]).flatMap((rule) =>
    Array.from(RULES[rule](history), (finding) => ({ ...finding, rule })),
  );
}
