/**
 * One attempt to carry out an intent: its store, and the steps that several actions share.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { missingDiskError } from "../../../ufs/missing_disk.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type {
  Confirm,
  Publishable,
  UfsChange,
  UfsCopy,
  UfsMoving,
  UfsStatus,
  UnderFileSystem,
} from "../../../ufs/under_file_system.ts";
import type { Command } from "../../model/command.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import type { ActionOf } from "../../model/intent.ts";
import type { StoreVersion } from "../../model/store_version.ts";
import { OF_OBJECTS } from "../sync/ufs_facts.ts";
import { isVersionAt } from "./known_version.ts";

export const GIVEN_UP = new RockpoolError(
  "FAILED_PRECONDITION",
  "An administrator dropped this change before the under store made it",
  "Repeat the operation when the under store works",
);

export type Versions = readonly StoreVersion[];

/** Records a step of an attempt. Its failure leads to a retry. */
export type Journal = (command: Command) => Promise<unknown>;

export type Attempt = {
  readonly store: UnderFileSystem;
  /** Does not change at reserved paths. */
  readonly view: NamespaceView;
  /** Makes sure that this master still leads. */
  readonly confirm: Confirm;
  /** Whether an earlier attempt may have made the change. */
  readonly mayBeDone: boolean;
  /** Whether a user has named the path. Default: false. */
  readonly isByUser?: boolean;
  /** Whether a TTL has asked for the change. Default: false. */
  readonly isExpiry?: boolean;
  /** Whether an administrator wants no further attempt. Default: false. */
  readonly isDropped?: boolean;
  /** A held command depends on a request that may have been sent. Default: false. */
  readonly isInDoubt?: boolean;
  /** When the intent was journaled. */
  readonly madeMs: number;
  /** How far this host's clock is ahead of the journal's. Default: 0. */
  readonly skewMs?: number;
  readonly onCopiedBelow?: UfsMoving["onCopiedBelow"];
  readonly isPlaceKnown?: UfsChange["isPlaceKnown"];
  /** The staged object of a file, which is not in the journal, if this leader has received it. */
  readonly stagedOf?: (action: ActionOf<"publish" | "commitFile">) => Publishable | null;
};

export function changeOf({ confirm, mayBeDone, isPlaceKnown }: Attempt): UfsChange {
  return { confirm, isFirst: !mayBeDone, isPlaceKnown };
}

export const isBucket = ({ store }: Attempt): boolean => OF_OBJECTS.test(store.type);

export function statusAt(
  { store }: Pick<Attempt, "store">,
  ufsPath: string,
): Promise<UfsStatus | null> {
  return store.status(pathWithinStore(ufsPath));
}

/** @param found the status at the path */
export async function isAnyOf(
  { store }: Attempt,
  versions: Versions,
  ufsPath: string,
  found: UfsStatus | null,
): Promise<boolean> {
  if (found === null) return false;
  for (const version of versions)
    if (await isVersionAt(store, pathWithinStore(ufsPath), version, found)) return true;
  return false;
}

export async function hasAnyOf(attempt: Attempt, versions: Versions, ufsPath: string) {
  if (versions.length === 0) return false;
  return isAnyOf(attempt, versions, ufsPath, await statusAt(attempt, ufsPath));
}

type Rename = Pick<ActionOf<"move">, "fromUfsPath" | "toUfsPath" | "target">;

/**
 * Renames to a name that is free or has one of the target versions.
 * @returns the copy, if the store made one and named its version; null when the source is missing
 */
export async function renameOver(
  attempt: Attempt,
  { fromUfsPath, toUfsPath, target }: Rename,
  source: NonNullable<UfsMoving["source"]>,
): Promise<{ readonly copy?: UfsCopy } | null> {
  const { store, isDropped } = attempt;
  let moved = {};
  const onCopiedBelow = (path: string, copy: UfsCopy) => {
    if (source === "directory") attempt.onCopiedBelow?.(path, copy);
    else moved = { copy };
  };
  const options = {
    ...changeOf(attempt),
    source,
    replaces: target,
    rollsBack: isDropped,
    onCopiedBelow,
  };
  try {
    await store.rename(pathWithinStore(fromUfsPath), pathWithinStore(toUfsPath), options);
    return moved;
  } catch (error) {
    const lacksDirectory = source === "directory" && isRockpoolError(error, "NOT_FOUND");
    if (lacksDirectory && (await statusAt(attempt, fromUfsPath))?.isDirectory === false)
      return null;
    const mayLackSource = MAY_LACK_SOURCE.some((status) => isRockpoolError(error, status));
    if (mayLackSource && (await isMissing(attempt, fromUfsPath))) return null;
    return retryIfMissing(error);
  }
}

const MAY_LACK_SOURCE = ["NOT_FOUND", "RESOURCE_EXHAUSTED", "ALREADY_EXISTS"] as const;

/** Asks twice, since a store that was away may be back by the time that is checked. */
export async function isMissing(
  attempt: Pick<Attempt, "store">,
  ufsPath: string,
): Promise<boolean> {
  if ((await statusAt(attempt, ufsPath)) !== null) return false;
  await requireStore(attempt, ufsPath);
  return (await statusAt(attempt, ufsPath)) === null;
}

/** @throws RockpoolError UNAVAILABLE while the disk of a path, or its store's folder, is away */
export async function requireStore(
  { store }: Pick<Attempt, "store">,
  ufsPath: string,
): Promise<void> {
  const disk = (await store.capabilities.disks?.missingDisk(pathWithinStore(ufsPath))) ?? null;
  if (disk === null) return store.capabilities.root?.requireFolder();
  throw missingDiskError(`Cannot use ${ufsPath}`, disk, "the store's folder");
}

/** Others have removed a parent directory meanwhile. The next attempt creates it. */
export function retryIfMissing(error: unknown): never {
  if (!isRockpoolError(error, "NOT_FOUND")) throw error;
  throw new RockpoolError("UNAVAILABLE", error.message, error.remedy, { cause: error });
}

export async function makeDirectory(
  attempt: Attempt,
  { ufsPath, owner, group, mode }: Omit<ActionOf<"makeDirectory">, "kind">,
): Promise<void> {
  const options = { owner, group, mode, ...changeOf(attempt) };
  await attempt.store.createDirectory(pathWithinStore(ufsPath), options).catch(retryIfMissing);
}

/** Ignores refusals: the namespace keeps owner, group and mode in any case. */
export async function applyAttributes(
  attempt: Attempt,
  { ufsPath, owner, group, mode }: Omit<ActionOf<"setAttributes">, "kind">,
): Promise<void> {
  const { store } = attempt;
  const path = pathWithinStore(ufsPath);
  try {
    if (mode !== null) await store.setMode(path, mode);
    if (owner !== null || group !== null) await store.setOwner(path, owner ?? "", group ?? "");
  } catch (error) {
    // A named file does not go back to the queue because its disk is full: its name is taken.
    if (isRockpoolError(error, "RESOURCE_EXHAUSTED"))
      throw new RockpoolError("UNAVAILABLE", error.message, error.remedy, { cause: error });
    if (!isFinal(error)) throw error;
    // The file may have gone away with its store.
    if (error.status === "NOT_FOUND") await requireStore(attempt, ufsPath);
  }
}
