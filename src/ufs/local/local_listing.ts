/**
 * Lists a local folder of any size: reads and sorts its names, then looks at them piece by piece.
 * @module
 */

import { basename, join } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { SortedNames } from "../sorted_names.ts";
import { type TakePiece, TEMPORARY_PREFIX, type UfsStatus } from "../under_file_system.ts";
import { hasEscapes } from "./escaped_names.ts";
import { nullIfNowhere } from "./local_errors.ts";
import { openNames, stat } from "./local_fs.ts";

/** Status calls of one listing that run at a time. */
const STATUS_BATCH = 64;
/** Names that are read and passed on at a time: as in a page of S3 or HDFS. */
const LIST_PIECE = 1000;

export type ListedStore = {
  /** Runs a call to the store when it is its turn. */
  readonly inTurn: <T>(what: string, path: string, work: () => Promise<T>) => Promise<T>;
  /** Null for what is gone or hidden. */
  readonly statusOf: (path: string) => Promise<UfsStatus | null>;
  /** Called when the folder has files. */
  readonly noteFiles: () => Promise<void> | void;
};

/** Tells a folder from others that had its name; null when there is none. */
export async function identityOf(folder: string): Promise<string | null> {
  const stats = await stat(folder, { bigint: true }).catch(nullIfNowhere);
  return stats === null ? null : `${stats.dev} ${stats.ino}`;
}

/** Null when there is no such folder. */
async function namesIn(store: ListedStore, folder: string): Promise<SortedNames | null> {
  const entries = await openNames(folder, LIST_PIECE).catch(nullIfNowhere);
  if (entries === null) return null;
  const names = new SortedNames();
  let isEmpty = true;
  for await (const name of entries) {
    if (name.startsWith(TEMPORARY_PREFIX)) continue;
    names.add(name);
    isEmpty = false;
  }
  if (!isEmpty) await store.noteFiles();
  return names;
}

/**
 * Nothing is found by a name that only looks like an escaped one. It is listed all the same, so
 * that the masters can report it.
 */
function garbledStatus(name: string): UfsStatus | null {
  if (!hasEscapes(name)) return null;
  return {
    name,
    isDirectory: false,
    lengthBytes: 0,
    lastModifiedMs: 0,
    owner: "",
    group: "",
    mode: 0,
    fingerprint: "",
  };
}

/** Leaves out files that were removed since the names were read. */
async function statusesIn(
  { inTurn, statusOf }: ListedStore,
  folder: string,
  names: readonly string[],
): Promise<UfsStatus[]> {
  const found: UfsStatus[] = [];
  for (let at = 0; at < names.length; at += STATUS_BATCH) {
    const paths = names.slice(at, at + STATUS_BATCH).map((name) => join(folder, name));
    const statuses = await Promise.all(
      paths.map(
        async (path) =>
          (await inTurn("look at", path, () => statusOf(path))) ?? garbledStatus(basename(path)),
      ),
    );
    for (const status of statuses) if (status !== null) found.push(status);
  }
  return found;
}

/**
 * See `Paging.listInPieces`.
 * @throws RockpoolError UNAVAILABLE when another folder has taken its place meanwhile
 */
export async function listFolder(
  store: ListedStore,
  folder: string,
  take: TakePiece,
): Promise<boolean> {
  const identify = () => store.inTurn("list", folder, () => identityOf(folder));
  const identity = await identify();
  if (identity === null) return false;
  const names = await store.inTurn("list", folder, () => namesIn(store, folder));
  if (names === null) return false;
  const pass = async (piece: readonly string[], before?: string) => {
    const found = await statusesIn(store, folder, piece);
    // The files of a disk that was unmounted seem to be removed, too.
    const now = found.length === piece.length ? identity : await identify();
    if (now === null) return false;
    // Clients know the end of this message, and do not go on in the other folder.
    if (now !== identity)
      throw new RockpoolError(
        "UNAVAILABLE",
        `The folder ${folder} of the under store was unmounted, or was replaced while it was listed`,
        "List it again",
        { reason: "DIRECTORY_REPLACED" },
      );
    await take(found, before);
    return true;
  };
  let piece: string[] = [];
  for (const name of names.take()) {
    if (piece.length === LIST_PIECE) {
      if (!(await pass(piece, name))) return false;
      piece = [];
    }
    piece.push(name);
  }
  return pass(piece);
}
