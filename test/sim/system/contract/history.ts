/**
 * The vocabulary of the contract: operations, and the record of a round as its users saw it.
 * @module
 */
import type { EffectiveWriteType, TtlAction } from "../../../../src/client/file_status.ts";
import { ABSENT, type CellRange, type Content } from "./content.ts";

/** Few names, so that operations collide. The root is a bucket of the S3 API. */
export const ROOT = "/box";
export const DIRECTORIES = [`${ROOT}/d`, `${ROOT}/e`];
export const FILES = [...DIRECTORIES, ROOT].flatMap((parent) => [`${parent}/x`, `${parent}/y`]);
export const PATHS = [...DIRECTORIES, ...FILES];

type Data = { content: Content; writeType: EffectiveWriteType };
/** The caller first reads the file, and changes it only if it is still the same. */
type Condition = { ifUnchanged?: boolean };

type Arguments = {
  write: Data &
    Condition & {
      mode: "create" | "overwrite" | "staged";
      /** How long the file stays open, half written. */
      openMs: number;
      /** The writer gives up after the first half. */
      aborts?: boolean;
      /** Through S3: as a multipart upload, and with user metadata. */
      inParts?: boolean;
      hasMetadata?: boolean;
      /** ASYNC_THROUGH: the persistence wait time. */
      waitMs?: number;
    };
  append: Data & { isLocked?: boolean };
  patch: Data & { atCell: number; truncates: boolean };
  rename: { to: string; overwrites: boolean; persists?: boolean };
  link: { to: string; writeType: EffectiveWriteType };
  symlink: { target: string; writeType: EffectiveWriteType };
  delete: Condition & { isRecursive?: boolean; isUnchecked?: boolean };
  mkdir: { writeType: EffectiveWriteType };
  chmod: { bits: number; by: "attribute" | "acl" | "posix"; isRecursive?: boolean };
  /** Sets an extended attribute, or with "" removes it. */
  label: { label: string };
  expire: { action: TtlAction };
  lock: { isShared: boolean };
  read: CellRange & { openMs?: number };
  /** Puts a file into the store, or with ABSENT deletes one. */
  external: { content: Content };
} & Record<
  /** `list` looks for a file in the listing of its directory. `persist` waits, as fsync does. */
  "list" | "sync" | "free" | "persist" | "evict" | "remount" | "unlock",
  unknown
>;

export type Kind = keyof Arguments;
export type Operation<K extends Kind = Kind> = {
  [One in K]: Readonly<{ kind: One; path: string } & Arguments[One]>;
}[K];

export type User = `${"client" | "java" | "mount"}${1 | 2}` | "s3";
export type Actor = User | "external";

export type Result = {
  /** "rejected" is a definite answer; "unknown" is a timeout, an outage or a killed caller. */
  readonly outcome: "ok" | "rejected" | "unknown";
  readonly error?: string;
  /** A read, or the one before a conditional change, has seen one of these. */
  readonly seen?: readonly Content[];
  /** The version that a read has opened, as in `Entry`. */
  readonly version?: string;
  readonly isListed?: boolean;
};

export type Stored = ReadonlyMap<string, Content>;

export type Call<K extends Kind = Kind> = Operation<K> &
  Result & {
    readonly actor: Actor;
    readonly startMs: number;
    readonly endMs: number;
    /** The store when the call began, and when it ended. */
    readonly storeBefore: Stored;
    readonly storeAfter: Stored;
  };

export type Entry = {
  /** Changes whenever the file is replaced or edited. */
  readonly version: string;
  /** The same for all hard links of a file. */
  readonly node: string;
  readonly content: Content;
  readonly persistence: string;
  readonly bits: number;
  readonly label: string;
  readonly hasMetadata: boolean;
};

/** Files and directories by path, while nothing is going on. */
export type Snapshot = {
  readonly namespace: ReadonlyMap<string, Entry>;
  readonly store: Stored;
};

export type Span = { readonly fromMs: number; readonly toMs: number };

/** The time between a process's check of a stored file and its change of that file. */
export type CheckWindow = Span & { readonly path: string };

export type Faults = {
  /** Kinds of the faults that have occurred. */
  readonly faults: readonly string[];
  /** When each of them had effects. One without a span lasts for the whole round. */
  readonly faultSpans?: readonly Span[];
  /** Changes by requests that reached the store after their senders had given up. */
  readonly lateChanges: readonly Call<"external">[];
  /** Left out if the store's requests cannot be observed. */
  readonly checkWindows?: readonly CheckWindow[];
  /** The store after each request that changed it. Left out likewise. */
  readonly storeLog?: readonly { readonly atMs: number; readonly store: Stored }[];
};

export type History = Faults & {
  /** Whether the store enforces conditions on replacing and deleting. */
  readonly isConditional: boolean;
  readonly renamesByCopy: boolean;
  /** Whether any call may sync its paths first. */
  readonly hasSyncInterval?: boolean | undefined;

  readonly before: Snapshot;
  readonly calls: readonly Call[];
  /** The paths whose files the masters report as moved to conflict names. */
  readonly conflicts?: readonly string[];
  /** Side effects that exceptions permit. */
  readonly implied?: readonly Call[];
  /** After the faults have ended and background work is done. */
  readonly settled: Snapshot;
  /** After a metadata sync on top of that. */
  readonly synced: Snapshot;
};

export type Finding = {
  readonly path: string;
  readonly content: Content;
  readonly message: string;
};

/** The mounts' `attr_timeout`. */
export const ATTRIBUTES_MS = 1000;

export const isWithin = (path: string, top: string) => path === top || path.startsWith(`${top}/`);
export const isConflictName = (path: string) => /\/\.\w+\.conflict-\d+$/.test(path);
export const isThrough = (writeType: EffectiveWriteType) => /^(CACHE_)?THROUGH$/.test(writeType);
/** Whether success means that the store has the file. */
export const awaitsStore = (writeType: EffectiveWriteType) =>
  writeType === "DEFAULT" || isThrough(writeType);
/** The option of a call. Users get the default by naming no type. */
export const typed = (writeType: EffectiveWriteType) =>
  writeType === "DEFAULT" ? {} : { writeType };
export const isExternal = (call: Call): call is Call<"external"> => call.kind === "external";
export const isOnMount = ({ actor }: Call) => actor.startsWith("mount");
export const isChange = ({ kind }: Call) => !/read|list|sync|free|lock/.test(kind);
export const storedAt = (store: Stored, path: string) => store.get(path) ?? ABSENT;
export const contentAt = ({ namespace }: Snapshot, path: string) =>
  namespace.get(path)?.content ?? ABSENT;

/** The time until which a call can have effects. */
export const deadlineOf = ({ outcome, kind, endMs }: Call) =>
  outcome === "unknown" || kind === "expire" || kind === "external" ? Infinity : endMs;

/** Whether another call may take effect during this one. */
export const rivals = (call: Call) => (other: Call) =>
  other !== call && other.startMs <= call.endMs && deadlineOf(other) >= call.startMs;

/** A path and those that renames and links connect it with. */
export function aliasesOf({ calls, before }: Pick<History, "calls" | "before">, path: string) {
  const paths = new Set([path]);
  for (const known of paths) {
    for (const [other, { node }] of before.namespace)
      if (node === before.namespace.get(known)?.node) paths.add(other);
    for (const call of calls) {
      if (!("to" in call)) continue;
      if (isWithin(known, call.path)) paths.add(known.replace(call.path, call.to));
      if (isWithin(known, call.to)) paths.add(known.replace(call.to, call.path));
    }
  }
  return [...paths];
}

/** Calls on the file at a path, under any of its names. */
export function callsOn(history: Pick<History, "calls" | "before">, path: string): Call[] {
  const aliases = aliasesOf(history, path);
  return history.calls.filter((call) => aliases.some((alias) => isWithin(alias, call.path)));
}

export function changesOf(history: History, path: string): Call[] {
  return callsOn(history, path).filter(isChange);
}
