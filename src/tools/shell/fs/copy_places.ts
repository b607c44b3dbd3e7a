/**
 * The two sides of a copy: the local disk, the cluster, or this process's standard input and
 * output.
 * @module
 */
import { isUtf8 } from "node:buffer";
import { readdir, stat } from "node:fs/promises";
import { basename, join, normalize } from "node:path";
import { modeWithMask } from "../../../base/common/acl.ts";
import { codeOf, isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import { lacksContent } from "../../../client/special_files.ts";
import { localRefusal } from "../core/command.ts";
import { descriptorOf } from "../core/descriptors.ts";
import { notUtf8 } from "../core/local_files.ts";

export type LocalPlace = { readonly kind: "local"; readonly path: string };
export type ClusterPlace = {
  readonly kind: "cluster";
  readonly path: string;
  readonly files: FileSystem;
};
export type Place =
  | LocalPlace
  | ClusterPlace
  /** "-": standard input or output. */
  | { readonly kind: "standard"; readonly path: "-" };

export const STANDARD: Place = { kind: "standard", path: "-" };

type Access = Pick<FileStatus, "owner" | "group" | "mode" | "acl" | "defaultAcl">;

export type Entry = {
  readonly isDirectory: boolean;
  /** A pipe, socket, device or open file of this process. It can be used only once. */
  readonly isStream: boolean;
  /** False for an incomplete file of the cluster. */
  readonly isWhole: boolean;
  readonly sizeBytes: number;
  /** Without the bits that a mask denies to the group. */
  readonly mode: number;
  /** Left out for local files and directories. */
  readonly access?: Access;
  /** Recognises a local directory under any path. */
  readonly directoryId?: string;
  /** Set for a symbolic link in a tree of the cluster that leads to no readable file. */
  readonly linkTarget?: Uint8Array;
};

const STANDARD_ENTRY: Entry = {
  isDirectory: false,
  isStream: true,
  isWhole: true,
  sizeBytes: 0,
  mode: 0o644,
};

/** The place in messages. */
export function shown(place: Place): string {
  return place.kind === "local" ? `file://${place.path}` : place.path;
}

/** The place in errors, with control characters made visible. */
export function quoted(place: Place): string {
  return visible(shown(place));
}

export function child<P extends Place>(place: P, name: string): P {
  if (place.kind === "local") return { ...place, path: join(place.path, name) };
  return { ...place, path: place.path === "/" ? `/${name}` : `${place.path}/${name}` };
}

export function nameOf(place: Place): string {
  return basename(place.path);
}

/** Whether the target is inside the source, so that the copy would never end. */
export function isInside(from: Place, to: Place): boolean {
  const isOneStore =
    from.kind === "local" ? to.kind === "local" : to.kind === "cluster" && isSameCluster(from, to);
  const [outer, inner] = [from, to].map(({ path }) => normalize(`${path}/`));
  return isOneStore && inner?.startsWith(outer ?? "") === true;
}

function isSameCluster(from: Place, to: ClusterPlace): boolean {
  return from.kind === "cluster" && to.files === from.files;
}

/** Converts an error of the local disk to one of the command line. */
export function localFailure(error: unknown, path: string): unknown {
  const code = codeOf(error);
  if (code === "ENOENT")
    return new RockpoolError("NOT_FOUND", `Path "file://${visible(path)}" does not exist.`);
  return localRefusal(error, path);
}

/** Null when the path does not exist. */
export async function entryOf(place: Place, signal?: AbortSignal): Promise<Entry | null> {
  if (place.kind === "standard") return STANDARD_ENTRY;
  if (place.kind === "local") {
    try {
      const found = await stat(place.path);
      return {
        isDirectory: found.isDirectory(),
        isStream: !found.isDirectory() && (!found.isFile() || descriptorOf(place.path) !== null),
        isWhole: true,
        sizeBytes: found.size,
        mode: found.mode & 0o777,
        ...(found.isDirectory() ? { directoryId: `${found.dev}:${found.ino}` } : {}),
      };
    } catch (error) {
      const failure = localFailure(error, place.path);
      if (isRockpoolError(failure, "NOT_FOUND")) return null;
      throw failure;
    }
  }
  try {
    const status = await place.files.getStatus(place.path, signal === undefined ? {} : { signal });
    return entryOfStatus(status);
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return null;
    throw error;
  }
}

function entryOfStatus(status: FileStatus): Entry {
  const { isDirectory, isCompleted, lengthBytes, mode, owner, group, acl, defaultAcl } = status;
  return {
    isDirectory,
    isStream: false,
    isWhole: isCompleted,
    sizeBytes: lengthBytes,
    mode: mode & (modeWithMask(status) ?? mode),
    access: { owner, group, mode, acl, defaultAcl },
  };
}

async function entryInTree(files: FileSystem, status: FileStatus): Promise<Entry> {
  const entry = entryOfStatus(status);
  if (!(await lacksContent(files, status))) return entry;
  const { linkTarget } = status;
  return linkTarget === null ? { ...entry, isStream: true } : { ...entry, linkTarget };
}

/**
 * @returns entries of a directory; null for a file that was removed meanwhile, or a broken link; an
 * error for a name that is not UTF-8, or that cannot be examined
 */
export async function* childrenOf(
  place: Place,
  signal: AbortSignal,
): AsyncGenerator<{ readonly name: string; readonly entry: Entry | Error | null }> {
  if (place.kind === "standard") return;
  if (place.kind === "cluster") {
    for await (const status of place.files.listStatus(place.path, { signal }))
      yield { name: status.name, entry: await entryInTree(place.files, status) };
    return;
  }
  for (const bytes of (await readdir(place.path, "buffer")).sort(Buffer.compare)) {
    const name = bytes.toString();
    const found = child(place, name);
    const entry = isUtf8(bytes)
      ? entryOf(found).catch((error: Error) => error)
      : notUtf8(found.path);
    yield { name, entry: await entry };
  }
}

export function alreadyExists(place: Place, there: Entry): RockpoolError {
  return new RockpoolError(
    "ALREADY_EXISTS",
    `${visible(place.path)} already exists. If you want to overwrite the file, you need to specify the overwrite option.`,
    there.isWhole
      ? ""
      : "It is not whole: its writer is at work, or has gone; --overwrite takes its place",
  );
}
