/**
 * The vocabulary of the contract: operations, and the record of a round as its users saw it.
 * @module
 */
import type { WriteType } from "../../../../src/client/file_status.ts";

/** Few names, so that operations collide. The root is a bucket of the S3 API. */
export const ROOT = "/box";
export const DIRECTORIES = [`${ROOT}/d`, `${ROOT}/e`];
export const FILES = [...DIRECTORIES, ROOT].flatMap((parent) => [`${parent}/x`, `${parent}/y`]);

/** A unique version such as "v7:100" (number and length), or one of the constants below. */
export type Content = string;
export const ABSENT = "absent";
export const INCOMPLETE = "incomplete";
export const EMPTY = "empty";
/** Bytes that nobody has written as one file. */
export const TORN = "torn";
export const UNREADABLE = "unreadable";

export const isVersion = (content: Content) => /^v\d+:\d{1,5}$/.test(content);

export function bytesOf(content: Content): Buffer {
  return Buffer.alloc(Number(content.split(":")[1] ?? 0), `${content};`);
}

export function contentOf(bytes: Uint8Array): Content {
  if (bytes.length === 0) return EMPTY;
  const [tag = ""] = Buffer.from(bytes).toString().split(";", 1);
  return isVersion(tag) && bytesOf(tag).equals(bytes) ? tag : TORN;
}

export type Write = {
  readonly kind: "write";
  readonly path: string;
  readonly content: Content;
  readonly writeType: WriteType;
  readonly mode: "create" | "inPlace" | "staged";
  /** How long the file stays open, half written. */
  readonly openMs: number;
  /** The writer gives up after the first half. */
  readonly aborts: boolean;
};

export type Operation =
  | Write
  | ({ readonly path: string } & (
      | { readonly kind: "rename"; readonly to: string; readonly overwrites: boolean }
      | { readonly kind: "delete"; readonly isUnchecked: boolean }
      | { readonly kind: "externalWrite"; readonly content: Content }
      | { readonly kind: "externalDelete" | "expire" | "evict" }
      | { readonly kind: "read" | "list" | "sync" | "free" | "persist" | "mkdir" | "chmod" }
    ));

export type Actor = "client1" | "client2" | "s3" | "mount" | "external";

export type Result = {
  /** "rejected" is a definite answer; "unknown" is a timeout, an outage or a killed caller. */
  readonly outcome: "ok" | "rejected" | "unknown";
  readonly error?: string;
  /** A read has seen one of these. */
  readonly seen?: readonly Content[];
};

export type Call = Operation &
  Result & {
    readonly actor: Actor;
    readonly startMs: number;
    readonly endMs: number;
    /** The store's content at `path` when the call began, and when it ended. */
    readonly storedBefore: Content;
    readonly storedAfter: Content;
  };

export type Entry = {
  readonly id: bigint;
  readonly content: Content;
  readonly persistence: string;
};

/** Files by path, while nothing is going on. */
export type Snapshot = {
  readonly namespace: ReadonlyMap<string, Entry>;
  readonly store: ReadonlyMap<string, Content>;
};

export type History = {
  /** Whether the store enforces conditions on replacing and deleting. */
  readonly isConditional: boolean;
  /** Whether a renamed file gets another version, as in a bucket that encrypts with keys. */
  readonly changesEtags: boolean;

  readonly before: Snapshot;
  readonly calls: readonly Call[];
  /** Kinds of the faults that have occurred. */
  readonly faults: readonly string[];
  /** After the faults have ended and background work is done. */
  readonly settled: Snapshot;
  /** After a metadata sync on top of that. */
  readonly synced: Snapshot;
};

export const isWithin = (path: string, top: string) => path === top || path.startsWith(`${top}/`);
export const isThrough = ({ writeType }: Write) => /^(CACHE_)?THROUGH$/.test(writeType);
export const overlap = (a: Call, b: Call) => a.startMs <= b.endMs && b.startMs <= a.endMs;
export const contentAt = ({ namespace }: Snapshot, path: string) =>
  namespace.get(path)?.content ?? ABSENT;

export function changes(call: Call, path: string): boolean {
  if (call.kind === "rename") return isWithin(path, call.path) || isWithin(path, call.to);
  return /write|delete|expire|evict/i.test(call.kind) && isWithin(path, call.path);
}

/** A path and those that renames connect it with. */
export function aliasesOf({ calls }: History, path: string): string[] {
  const paths = new Set([path]);
  for (const known of paths)
    for (const call of calls) {
      if (call.kind !== "rename") continue;
      if (isWithin(known, call.path)) paths.add(known.replace(call.path, call.to));
      if (isWithin(known, call.to)) paths.add(known.replace(call.to, call.path));
    }
  return [...paths];
}

/** Calls that may have changed the file at a path, under any of its names. */
export function changesOf(history: History, path: string): Call[] {
  const aliases = aliasesOf(history, path);
  return history.calls.filter((call) => aliases.some((alias) => changes(call, alias)));
}
