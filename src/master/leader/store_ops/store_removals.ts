/**
 * Removes files and directories from the under stores.
 *
 * A removal may be repeated after it was done: its answer was lost, or the leader, before it could
 * journal the result. By then others may have put new files at the same place. So a repeated
 * removal takes only files in the versions that the namespace knew, or, where it knew none, those
 * that are older than the user's call. Others stay, and are listed. The same holds for files whose
 * time to live has ended: nobody looks at them before. And it holds for a first attempt that has
 * waited long, behind other changes or for a store that hangs.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import type { KnownDirectory } from "../../../ufs/known_tree.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import {
  othersStay,
  type UfsConfirming,
  type UfsMoving,
  type UnderFileSystem,
} from "../../../ufs/under_file_system.ts";
import { isOfFirstRules } from "../../model/first_intents.ts";
import type { IntentAction } from "../../model/inode.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { isTemporary } from "../../model/mount_table.ts";
import { ttlEndOf } from "../../model/ttl_index.ts";
import { isOneOf } from "./known_version.ts";
import { knownIn } from "./unseen_files.ts";

/** A first attempt goes by names until it has made no step for so long. */
const STALLED_MS = 5000;
/** Changes that were queued before a removal may bring files into its tree for so long. */
const QUEUED_MS = 60_000;

export type Removal = Extract<
  IntentAction,
  { kind: "remove" | "removeFile" | "removeKnown" | "removeVersions" }
>;

/** One of several attempts to make a change. */
export type Attempt = {
  readonly intentId: number;
  /** Makes sure that this master still leads. */
  readonly confirm: NonNullable<UfsConfirming["confirm"]>;
  /** Whether an earlier attempt may have made the change. */
  readonly mayBeDone: boolean;
  /** When the change was journaled. */
  readonly madeMs: number;
  /** How long the change has waited at this master by now. */
  readonly waitedMs: () => number;
  /** See UfsMoving. */
  readonly onVisible?: UfsMoving["onVisible"];
};

/** Ends a removal by names that has stalled. It is then repeated, by versions. */
function unlessStalled({ confirm, waitedMs }: Attempt, path: string): Attempt["confirm"] {
  let stepMs = 0;
  return async () => {
    await confirm();
    if (waitedMs() - stepMs > STALLED_MS)
      throw new RockpoolError(
        "UNAVAILABLE",
        `The removal of ${path} has waited for its under store for more than ${STALLED_MS} ms`,
        "It is tried again, and spares what others have written since",
      );
    stepMs = waitedMs();
  };
}

export async function removeFrom(
  store: UnderFileSystem,
  view: NamespaceView,
  action: Removal,
  attempt: Attempt,
): Promise<void> {
  const path = pathWithinStore(action.ufsPath);
  const isLate = attempt.mayBeDone || attempt.waitedMs() > STALLED_MS;
  const confirmFor = (isExact: boolean) =>
    isExact ? attempt.confirm : unlessStalled(attempt, path);
  switch (action.kind) {
    case "removeFile": {
      const isMeant = isOneOf([action]);
      const isExact = action.isExact || isLate;
      const confirm = confirmFor(isExact);
      await store.remove(path, false, { confirm, isMeant: isExact ? isMeant : undefined });
      return;
    }
    case "removeVersions":
      await store.remove(path, false, {
        confirm: attempt.confirm,
        isMeant: isOneOf(action.versions),
      });
      return;
    case "removeKnown": {
      const directory = view.inode(action.directoryId);
      const endMs = directory === null ? null : ttlEndOf(directory);
      const isExpired = endMs !== null && endMs <= attempt.madeMs;
      const isExact = isExpired || isLate;
      const known = knownIn(view, action.directoryId, { isExact });
      const left = await store.removeKnown(path, { ...known, confirm: confirmFor(isExact) });
      if (left !== null) throw othersStay(left, `the rest of ${path} is removed`);
      return;
    }
    default: {
      const { madeMs } = attempt;
      const isChecked = isLate && !isTemporary(path);
      const arrivedMs = action.isRecursive ? madeMs + QUEUED_MS : null;
      const newer = isChecked ? await findNewer(store, path, madeMs, arrivedMs) : null;
      if (newer !== null) throw othersStay(newer);
      // Since rules 1 this is for directories and temporary files: any other file is of others.
      const isDirectory =
        !action.isRecursive && !isTemporary(path) && !isOfFirstRules(view.rows, attempt.intentId);
      if (isDirectory) return removeEmpty(store, path, attempt.confirm);
      const confirm = confirmFor(isLate || isTemporary(path));
      // A file with the name of a tree is of others, too. A bucket may have both.
      const isMeant = action.isRecursive ? () => false : undefined;
      await store.remove(path, action.isRecursive, { confirm, isMeant });
    }
  }
}

/** Removes a directory that is empty, but for temporary files that writers have left. */
async function removeEmpty(
  store: UnderFileSystem,
  path: string,
  confirm: Attempt["confirm"],
): Promise<void> {
  try {
    await store.remove(path, false, { confirm, isMeant: () => false });
  } catch (error) {
    if (!isRockpoolError(error, "FAILED_PRECONDITION")) throw error;
    if ((await store.status(path))?.isDirectory !== true) throw error;
    const nothing: KnownDirectory = { child: () => null, confirm };
    // The search ends at the first entry of others, while a removal lists them all.
    const left =
      (await store.findUnknown(path, nothing)) ?? (await store.removeKnown(path, nothing));
    if (left !== null) throw othersStay(left);
  }
}

/**
 * A file at or below a path that was changed after `sinceMs`; null when there is none.
 * @param arrivedMs what has come there after this time counts, too, where the store can tell
 */
export async function findNewer(
  store: UnderFileSystem,
  path: string,
  sinceMs: number,
  arrivedMs: number | null,
): Promise<string | null> {
  const top = await store.status(path);
  if (top === null) return null;
  const directories = top.isDirectory ? [path] : [];
  if (!top.isDirectory && top.lastModifiedMs > sinceMs) return path;
  for (let at = directories.pop(); at !== undefined; at = directories.pop())
    for (const { name, isDirectory, lastModifiedMs } of (await store.list(at)) ?? []) {
      if (isDirectory) directories.push(`${at}/${name}`);
      else if (lastModifiedMs > sinceMs) return `${at}/${name}`;
    }
  return arrivedMs === null ? null : ((await store.findArrived?.(path, arrivedMs)) ?? null);
}
