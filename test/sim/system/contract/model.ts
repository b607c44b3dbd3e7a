/**
 * The reference model: docs/semantics.md as a sequential file system. A call consists of one or a
 * few atomic steps. A rejected call changes nothing, and one without an answer may stop at any step.
 * @module
 */
import { dirname, resolve } from "node:path/posix";
import type { EffectiveWriteType } from "../../../../src/client/file_status.ts";
import {
  ABSENT,
  type Content,
  DIRECTORY,
  EMPTY,
  halvesOf,
  INCOMPLETE,
  isData,
  patched,
  sliceOf,
  symlinkTo,
  targetOf,
} from "./content.ts";
import { concerns, excuseOf } from "./excuses.ts";
import {
  aliasesOf,
  awaitsStore,
  type Call,
  callsOn,
  DIRECTORIES,
  FILES,
  type History,
  isExternal,
  isOnMount,
  isWithin,
  ROOT,
  rivals,
  storedAt,
} from "./history.ts";
import {
  contentIn,
  type File,
  hasParent,
  pathsWhere,
  put,
  type State,
  treeOf,
  update,
  without,
  withParent,
} from "./state.ts";

/** Returns the possible next states; none if the step cannot succeed in this one. */
export type Step = (state: State) => readonly State[];

const idOf = ({ actor, startMs }: Call) => `${actor}@${startMs}`;
const only =
  (holds: (state: State) => boolean): Step =>
  (state) =>
    holds(state) ? [state] : [];
const maybe =
  (step: Step): Step =>
  (state) => [...step(state), state];
const atomically =
  (...steps: Step[]): Step =>
  (state) =>
    steps.reduce<readonly State[]>((states, step) => states.flatMap(step), [state]);

const exists = (path: string) => only((state) => state[path] !== undefined);
const isFree = (path: string) => only((state) => state[path] === undefined);
const makesParent = (path: string) => maybe((state) => [withParent(state, path)]);
const isAsSeen = (call: Call) =>
  only((state) => {
    const content = contentIn(state, call.path);
    return call.seen?.includes(call.kind === "read" ? sliceOf(content, call) : content) ?? true;
  });

/** A step that needs a file at a path. */
const on =
  (path: string, step: (state: State, file: File) => readonly State[]): Step =>
  (state) =>
    state[path] === undefined ? [] : step(state, state[path]);

function fallbacksAfter(former: File | undefined): Content[] {
  if (former === undefined) return [ABSENT];
  return [former.content, ...former.fallbacks].filter((content) => content !== INCOMPLETE);
}

function fallbacksOf(writeType: EffectiveWriteType, former: File | undefined): Content[] {
  if (awaitsStore(writeType)) return [];
  return writeType === "MUST_CACHE" ? [ABSENT] : fallbacksAfter(former);
}

function written(call: Call<"write">, former: File | undefined): File {
  const { content, writeType, hasMetadata = false } = call;
  const handles = former?.handles ?? [];
  return {
    content,
    node: idOf(call),
    fallbacks: fallbacksOf(writeType, former),
    hasMetadata,
    handles,
  };
}

/** A staged file has no name until it replaces its target. */
function stagedWrite(call: Call<"write">): Step[] {
  const { path, mode } = call;
  if (call.outcome === "rejected" || call.aborts) return [makesParent(path)];
  const publish: Step = (state) => [put(state, path, written(call, state[path]))];
  return [
    makesParent(path),
    atomically(mode === "create" ? isFree(path) : isAsSeen(call), publish),
  ];
}

/** The lease follows renames, and ends with a delete or another overwrite. */
function leasedWrite(call: Call<"write">): Step[] {
  const { path, mode } = call;
  const lease = idOf(call);
  const leased = (state: State) => pathsWhere(state, (file) => file.lease === lease);
  const open: Step = (state) => {
    const former = state[path];
    if (former !== undefined && mode === "create") return [];
    const created = { content: INCOMPLETE, node: lease, fallbacks: fallbacksAfter(former) };
    const kept = former?.content === INCOMPLETE ? undefined : former;
    return [put(state, path, { ...(kept ?? created), lease })];
  };
  const publish: Step = (state) =>
    leased(state).map((at) => {
      const created = state[at]?.content === INCOMPLETE ? state[at] : {};
      return put(state, at, { ...created, ...written(call, state[at]) });
    });
  const abort: Step = (state) => {
    const [at = ""] = leased(state);
    return contentIn(state, at) === INCOMPLETE ? evict(at, lease)(state) : [state];
  };
  if (call.outcome === "ok") return [makesParent(path), open, publish];
  const mayPublish = call.outcome === "unknown" && !call.aborts;
  // Alluxio's client leaves its incomplete file behind.
  const giveUp = call.actor.startsWith("java") ? maybe(abort) : abort;
  return [
    makesParent(path),
    maybe(open),
    (state) => [...giveUp(state), ...(mayPublish ? publish(state) : [])],
  ];
}

function changeAt(call: Call, path: string, change: (content: Content) => Content): Step {
  return on(path, (state, file) => {
    const isFenced = "isLocked" in call && !file.locks?.some(({ actor }) => actor === call.actor);
    const content = change(file.content === INCOMPLETE ? EMPTY : file.content);
    if (isFenced || !isData(content)) return [];
    return [update(state, path, { content, fallbacks: [ABSENT, ...fallbacksAfter(file)] })];
  });
}

/** Takes a handle from all files but the one at `kept`. */
function detach(state: State, handle: string, kept = ""): State {
  const others = pathsWhere(
    state,
    ({ handles, node }) => handles?.includes(handle) && node !== state[kept]?.node,
  );
  const rest = (at: string) => state[at]?.handles?.filter((one) => one !== handle) ?? [];
  return others.reduce((now, at) => update(now, at, { handles: rest(at) }), state);
}

/** Opens a file as open(2) does, and returns a step for each change of its content after that. */
function edit(
  call: Call<"write" | "append" | "patch">,
  ...changes: ((content: Content) => Content)[]
): Step[] {
  const { path } = call;
  const handle = idOf(call);
  const opened = (state: State) => pathsWhere(state, ({ handles }) => handles?.includes(handle));
  const create: Step = (state) => {
    if (isOnMount(call) && !hasParent(state, path)) return [];
    return [
      put(state, path, state[path] ?? { content: INCOMPLETE, node: handle, fallbacks: [ABSENT] }),
    ];
  };
  /** A new file is completed empty, or given up. */
  const closeNew: Step = (state) =>
    pathsWhere(state, ({ node, content }) => node === handle && content === INCOMPLETE).flatMap(
      (at) => [
        update(state, at, { content: EMPTY }),
        ...(call.outcome === "ok" ? [] : evict(at, handle)(state)),
      ],
    );
  const open = atomically(
    only((state) => call.kind !== "write" || call.mode !== "create" || state[path] === undefined),
    call.kind === "patch" ? exists(path) : create,
    on(path, (state, { handles = [] }) => [update(state, path, { handles: [...handles, handle] })]),
  );
  const apply =
    (change: (content: Content) => Content): Step =>
    (state) => {
      const names = opened(state);
      if (names.length === 0) return isOnMount(call) ? [state] : []; // as on an unlinked file
      // These are different files once an overwrite has separated a hard link.
      return names.flatMap((at) => changeAt(call, at, change)(detach(state, handle, at)));
    };
  if (call.outcome === "rejected") return [maybe(open), maybe(closeNew)];
  // An append by path starts over if its new file is deleted or replaced before the commit.
  const isGone = only((state) => opened(state).every((at) => state[at]?.node !== handle));
  const reopen: Step = (state) => open(detach(state, handle));
  const restart =
    call.kind === "append" && !isOnMount(call) ? [atomically(isGone, reopen), closeNew] : [];
  const steps = changes.map(apply);
  return [open, ...[closeNew, ...restart, ...steps.slice(0, -1)].map(maybe), ...steps.slice(-1)];
}

function rename({ path, to, overwrites }: Call<"rename">): Step {
  return on(path, (state, source) => {
    const target = state[to];
    if (!hasParent(state, to) || treeOf(state, to).length > (overwrites ? 1 : 0)) return [];
    let moved = without(state, path);
    for (const from of treeOf(state, path))
      moved = { ...moved, [from.replace(path, to)]: state[from] };
    if (source.fallbacks.length === 0) return [moved];
    return [
      put(moved, to, { ...source, fallbacks: [...source.fallbacks, ...fallbacksAfter(target)] }),
    ];
  });
}

/** Forgets a tree, which is then loaded again as the store has it. */
function evict(top: string, id: string, discardsMetadata = false): Step {
  const reload = (path: string) =>
    on(path, (state, file) => {
      const isNeeded = treeOf(state, path).length > 1;
      const contents = isNeeded ? [DIRECTORY] : fallbacksAfter(file);
      return contents.map((content) =>
        put(state, path, { content, node: id + path, fallbacks: [] }),
      );
    });
  return (state) => {
    const paths = treeOf(state, top).reverse();
    return !discardsMetadata && paths.some((path) => state[path]?.hasMetadata)
      ? []
      : atomically(...paths.map(reload))(state);
  };
}

function setLock(path: string, actor: Call["actor"], isShared: boolean | null): Step {
  return on(path, (state, { locks = [] }) => {
    const others = locks.filter((lock) => lock.actor !== actor);
    if (isShared === null) return [update(state, path, { locks: others })];
    if (others.some((lock) => !(lock.isShared && isShared))) return [];
    return [update(state, path, { locks: [...others, { actor, isShared }] })];
  });
}

function create(call: Call<"mkdir" | "symlink">, content: Content): Step {
  // By default, a directory is stored with its first file.
  const isLazy = call.kind === "mkdir" && call.writeType === "DEFAULT";
  const fallbacks = isLazy ? [ABSENT] : fallbacksOf(call.writeType, undefined);
  const file = { content, node: idOf(call), fallbacks };
  return atomically(isFree(call.path), (state) =>
    hasParent(state, call.path) ? [put(state, call.path, file)] : [],
  );
}

/** The only step of a call that is atomic as a whole. */
function stepOf(call: Call): Step {
  const { path } = call;
  const set = (change: Partial<File>) => on(path, (state) => [update(state, path, change)]);
  switch (call.kind) {
    case "rename":
      return rename(call);
    case "link":
      return on(path, (state, file) =>
        state[call.to] === undefined && hasParent(state, call.to)
          ? [put(state, call.to, { ...file, lease: "", fallbacks: [ABSENT] })]
          : [],
      );
    case "symlink":
      return create(call, symlinkTo(call.target));
    case "mkdir":
      return create(call, DIRECTORY);
    case "delete":
      return (state) => {
        const count = treeOf(state, path).length;
        if (count === 0) return call.actor === "s3" ? [state] : [];
        return count === 1 || call.isRecursive
          ? isAsSeen(call)(state).map(() => without(state, path))
          : [];
      };
    case "chmod":
      return set({ bits: call.bits });
    case "label":
      return set({ label: call.label });
    case "expire":
      return set({ ttl: call.action });
    case "evict":
    case "remount":
      return evict(path, idOf(call), call.kind === "remount");
    case "lock":
      return setLock(path, call.actor, call.isShared);
    case "unlock":
      return setLock(path, call.actor, null);
    case "read":
      return (state) => {
        const target = targetOf(contentIn(state, path));
        if (target === null) return isAsSeen(call)(state);
        const followed = resolve(dirname(path), target);
        return atomically(exists(followed), isAsSeen({ ...call, path: followed }))(state);
      };
    case "list":
      return call.isListed ? exists(path) : isFree(path);
    default:
      return (state) => [state];
  }
}

/** One step for the directory, and one for its files. */
function chmodTree(call: Call<"chmod">): Step[] {
  const below: Step = (state) =>
    atomically(...treeOf(state, call.path).map((path) => stepOf({ ...call, path })))(state);
  return [stepOf(call), below];
}

function stepsAsAnswered(call: Call): Step[] {
  switch (call.kind) {
    case "write":
      if (isOnMount(call))
        return edit(
          call,
          () => halvesOf(call.content)[0],
          () => call.content,
        );
      return call.mode === "staged" || call.actor === "s3" ? stagedWrite(call) : leasedWrite(call);
    case "append":
      return edit(call, (content) => content + call.content);
    case "patch":
      return edit(call, (content) => patched(content, call));
    default:
      if (call.outcome === "rejected") return [];
      return call.kind === "chmod" && call.isRecursive ? chmodTree(call) : [stepOf(call)];
  }
}

/** A checked delete refuses a directory whose files are not listed, as after an eviction. */
function meetsUnlisted(history: History, call: Call): boolean {
  if (call.kind !== "delete" || call.isUnchecked || !DIRECTORIES.includes(call.path)) return false;
  return FILES.filter((path) => isWithin(path, call.path) && call.storeBefore.has(path))
    .flatMap((path) => callsOn(history, path))
    .some(({ kind, startMs }) => /evict|remount/.test(kind) && startMs < call.startMs);
}

/** A file that is open on a mount follows its rename, and shows later edits under its new name. */
function readAcrossRename(call: Call<"read">): Step[] {
  const { path } = call;
  const handle = idOf(call);
  const open = on(path, (state, { handles = [] }) => [
    update(state, path, { handles: [...handles, handle] }),
  ]);
  const read: Step = (state) =>
    [path, ...pathsWhere(state, ({ handles }) => handles?.includes(handle))].flatMap((at) =>
      stepOf({ ...call, path: at })(detach(state, handle)),
    );
  return [maybe(open), read];
}

export function stepsOf(history: History, call: Call): Step[] {
  if (call.outcome === "unknown" && /read|list/.test(call.kind)) return [];
  const isRenamed = history.calls.some(
    (other) =>
      other.kind === "rename" &&
      isWithin(call.path, other.path) &&
      other.startMs <= call.endMs &&
      other.endMs >= call.startMs,
  );
  if (call.kind === "read" && call.outcome === "ok" && isOnMount(call) && isRenamed)
    return readAcrossRename(call);
  const steps = stepsAsAnswered(call);
  const isOptional =
    /sync|free|persist|evict|remount/.test(call.kind) ||
    ("ifUnchanged" in call && !call.seen) ||
    meetsUnlisted(history, call);
  if (call.outcome !== "rejected" || isOptional || excuseOf(history, call) !== null) return steps;
  const succeed = atomically(...stepsAsAnswered({ ...call, outcome: "ok" }));
  const isBusy = (state: State) =>
    call.kind !== "read" &&
    pathsWhere(state, ({ content }) => content === INCOMPLETE).some((path) => concerns(call, path));
  const isSameFile = (state: State) =>
    call.kind === "rename" && isOnMount(call) && state[call.path]?.node === state[call.to]?.node;
  const mayFail = (state: State) =>
    succeed(state).length === 0 || isBusy(state) || isSameFile(state);
  return [only(mayFail), ...steps];
}

/**
 * The masters notice an external change. It never takes the place of a version that came after it,
 * unless that is unpersisted, and is reported as moved to a conflict name.
 */
function noticed(history: History, call: Call<"external">): Step {
  const replaced = history.calls.filter(isExternal).flatMap((change) =>
    // A call that loses the race against it leaves the namespace with the version from before.
    history.calls
      .filter((other) => other === change || (other.outcome !== "ok" && rivals(change)(other)))
      .map(({ storeBefore }) => storedAt(storeBefore, change.path)),
  );
  const paths = aliasesOf(history, call.path);
  return (state) =>
    paths.flatMap((path) => {
      const file = { content: call.content, node: idOf(call) + path, fallbacks: [] };
      const parent = dirname(path);
      const isEmptied = parent !== ROOT && treeOf(state, parent).length === 1;
      const states = [isEmptied ? without(state, parent) : withParent(state, path)];
      const known = state[path];
      const yields = history.conflicts?.includes(path) && known?.fallbacks.length !== 0;
      if (known !== undefined && !replaced.includes(known.content) && !yields) return states;
      const { lease = "", handles = [], ttl = "FREE" } = state[path] ?? {};
      return [
        ...states,
        put(state, path, file),
        put(state, path, { ...file, lease, handles, ttl }),
      ];
    });
}

const expiry: Step = (state) =>
  pathsWhere(state, ({ ttl }) => ttl?.startsWith("DELETE")).flatMap((top) =>
    treeOf(state, top).flatMap((path) =>
      state[top]?.ttl === "DELETE" ? [without(state, path)] : evict(path, "ttl")(state),
    ),
  );

/** Changes that a call makes possible at any later time, and any number of times. */
export function aftermathOf(history: History, call: Call): Step | null {
  if (call.kind === "external") return noticed(history, call);
  if (call.kind === "expire") return expiry;
  // The session of a stopped client ends, but no other fault costs a lock.
  const isStopped = history.faults.some((fault) => fault.endsWith(` ${call.actor}`));
  if (call.kind === "lock" && isStopped) return setLock(call.path, call.actor, null);
  const isFailedUpload = call.kind === "write" && call.outcome !== "ok";
  if (!(call.kind === "delete" || isFailedUpload) || call.actor !== "s3") return null;
  // The S3 API removes directories together with their last object or upload.
  return (state) =>
    DIRECTORIES.filter(
      (path) => path === dirname(call.path) && treeOf(state, path).length === 1,
    ).map((path) => without(state, path));
}
