/**
 * The immutable state of the reference model: a tree of files.
 * @module
 */
import { dirname } from "node:path/posix";
import type { TtlAction } from "../../../../src/client/file_status.ts";
import { ABSENT, type Content, DIRECTORY } from "./content.ts";
import { type Actor, isWithin, PATHS, ROOT, type Snapshot } from "./history.ts";

export type File = {
  readonly content: Content;
  /** The same for all hard links of a file. */
  readonly node: string;
  /** Other contents that the store may have in its place, until it is persisted. */
  readonly fallbacks: readonly Content[];
  /** Attributes that are left out are unspecified. */
  readonly bits?: number;
  readonly label?: string;
  readonly hasMetadata?: boolean;
  readonly ttl?: TtlAction;
  /** The call that holds the write lease. */
  readonly lease?: string;
  /** Calls that have the file open, and follow it through renames. */
  readonly handles?: readonly string[];
  readonly locks?: readonly { readonly actor: Actor; readonly isShared: boolean }[];
};

export type State = Readonly<Record<string, File | undefined>>;

export function stateOf({ namespace }: Snapshot): State {
  const files = PATHS.map((path) => {
    const entry = namespace.get(path);
    if (entry === undefined) return [path, undefined];
    const { content, node, bits, label, hasMetadata, persistence } = entry;
    const fallbacks = persistence === "PERSISTED" ? [] : [ABSENT];
    return [path, { content, node, fallbacks, bits, label, hasMetadata }];
  });
  return Object.fromEntries(files);
}

export const contentIn = (state: State, path: string) => state[path]?.content ?? ABSENT;

export const hasParent = (state: State, path: string) =>
  dirname(path) === ROOT || state[dirname(path)] !== undefined;

/** The existing paths at and below one. */
export const treeOf = (state: State, top: string) =>
  PATHS.filter((path) => state[path] !== undefined && isWithin(path, top));

export const pathsWhere = (state: State, matches: (file: File) => boolean | undefined) =>
  PATHS.filter((path) => state[path] !== undefined && matches(state[path]));

export function withParent(state: State, path: string): State {
  if (hasParent(state, path)) return state;
  const parent = dirname(path);
  return { ...state, [parent]: { content: DIRECTORY, node: parent, fallbacks: [ABSENT] } };
}

export function without(state: State, top: string): State {
  return { ...state, ...Object.fromEntries(treeOf(state, top).map((path) => [path, undefined])) };
}

export function put(state: State, path: string, file: File): State {
  if (file.content === ABSENT) return without(state, path);
  return { ...withParent(state, path), [path]: file };
}

/** Changes a file under all its names. */
export function update(state: State, path: string, change: Partial<File>): State {
  const isDirectory = contentIn(state, path) === DIRECTORY;
  const names = isDirectory ? [path] : pathsWhere(state, ({ node }) => node === state[path]?.node);
  const files = names.map((name) => [name, { ...state[name], ...change }]);
  return { ...state, ...Object.fromEntries(files) };
}
