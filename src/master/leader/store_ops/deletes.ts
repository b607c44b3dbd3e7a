/**
 * Deletes from an under store, only in the versions that the namespace knows. An unchecked delete
 * knows none, so its retry stops at any file that is newer than the user's call.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { LIST_BATCH } from "../../../base/common/limits.ts";
import { clockOffsetOf } from "../../../ufs/store_clock.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import { type KnownDirectory, othersStay } from "../../../ufs/under_file_system.ts";
import type { CommandOf } from "../../model/command.ts";
import type { Inode } from "../../model/inode.ts";
import type { ActionOf } from "../../model/intent.ts";
import { isTemporary } from "../../model/mount_table.ts";
import { inodeAt } from "../../model/store_paths.ts";
import { hasDigests, storedUntilMs } from "../../model/stored_times.ts";
import { knownIn } from "./known_files.ts";
import { type Attempt, changeOf } from "./store_attempt.ts";

type Delete = ActionOf<"remove" | "removeKnown" | "removeVersions">;

/** A file with the name of a directory is an external one. A bucket may have both. */
const NO_FILE = { versions: [] };

export async function deleteFrom(attempt: Attempt, action: Delete): Promise<void> {
  const { store, view, confirm } = attempt;
  const untilMsOf = await expiryLimits(attempt, action);
  const path = pathWithinStore(action.ufsPath);
  if (action.kind === "removeVersions") {
    const file = () => inodeAt(view, action.ufsPath);
    const takesOpen = attempt.isByUser === true && file()?.isInUfs === true;
    const condition = { versions: action.versions, unmodifiedSinceMs: untilMsOf?.(file()) };
    await store.remove(path, false, {
      ...changeOf(attempt),
      ...condition,
      takesOpen,
      refusesLinks: true,
    });
  } else if (action.kind === "removeKnown") {
    const known = knownIn(view, action.directoryId, { isExact: true, untilMsOf });
    const left = await store.removeKnown(path, { ...known, confirm });
    if (left !== null) throw othersStay(left, `the rest of ${path} is removed`);
  } else if (action.isRecursive) {
    const newer = attempt.mayBeDone ? await findNewer(attempt, path) : null;
    if (newer !== null) throw othersStay(newer);
    await store.remove(path, true, { confirm, ...NO_FILE, refusesLinks: true });
  } else if (isTemporary(path)) await store.remove(path, false, { confirm });
  else await deleteEmpty(attempt, path);
}

/** A TTL spares objects that others have written again with the same bytes. */
async function expiryLimits({ store, view, isExpiry, skewMs }: Attempt, { ufsPath }: Delete) {
  if (isExpiry !== true || !hasDigests(ufsPath)) return undefined;
  const offsetMs = await clockOffsetOf(store, skewMs);
  return (file: Inode | null) => storedUntilMs(view, file, offsetMs);
}

/** Deletes a directory that is empty, but for temporary files that writers have left. */
async function deleteEmpty(attempt: Attempt, path: string): Promise<void> {
  const { store, confirm } = attempt;
  try {
    await store.remove(path, false, { ...changeOf(attempt), ...NO_FILE, refusesLinks: true });
  } catch (error) {
    if (!isRockpoolError(error, "FAILED_PRECONDITION")) throw error;
    if ((await store.status(path))?.isDirectory !== true) throw error;
    const nothing: KnownDirectory = { child: () => null, confirm };
    // The search ends at the first external entry, while a delete lists them all.
    const left =
      (await store.findUnknown(path, nothing)) ?? (await store.removeKnown(path, nothing));
    if (left !== null) throw othersStay(left);
  }
}

/** A file below a path that was changed or has arrived since the intent; null for none. */
async function findNewer({ store, madeMs, skewMs }: Attempt, path: string): Promise<string | null> {
  const sinceMs = madeMs + (await clockOffsetOf(store, skewMs));
  const directories = [path];
  for (let at = directories.pop(); at !== undefined; at = directories.pop())
    for (const { name, isDirectory, lastModifiedMs } of (await store.list(at)) ?? []) {
      if (isDirectory) directories.push(`${at}/${name}`);
      else if (lastModifiedMs > sinceMs) return `${at}/${name}`;
    }
  return (await store.capabilities.root?.findArrived(path, sinceMs)) ?? null;
}

/** The inodes that a tree lost before the store refused the rest of its delete, children first. */
export async function* lossesBelow(
  attempt: Attempt,
  directoryId: InodeId,
  path: string,
): AsyncGenerator<CommandOf<"partlyDeleted">> {
  const { store, view } = attempt;
  let stored: ReadonlySet<string>;
  try {
    stored = new Set((await store.list(path))?.map(({ name }) => name));
  } catch (error) {
    if (isFinal(error)) return; // the delete could not list it either
    throw error;
  }
  for (let after: string | null = null; ;) {
    const children = view.children(directoryId, after, LIST_BATCH);
    for (const { id, name } of children) {
      const child = view.inode(id);
      if (child?.kind === "directory" && child.isInUfs)
        yield* lossesBelow(attempt, id, `${path}/${name}`);
    }
    const gone = children.filter(({ name }) => !stored.has(name)).map(({ id }) => id);
    yield { kind: "partlyDeleted", gone, kept: [directoryId] };
    after = children[LIST_BATCH - 1]?.name ?? null;
    if (after === null) return;
  }
}
