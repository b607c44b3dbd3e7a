/**
 * The change that an under store has to make before a checked command can be applied. Pure.
 *
 * Its preconditions are the versions that the namespace knows. They are journaled with it, and so
 * are the same for every attempt and every leader.
 * @module
 */

import type { Path } from "../../../base/common/path.ts";
import type { Command, CommandOf } from "../../model/command.ts";
import { dependsOnStore } from "../../model/edits/revisions.ts";
import { type DirectoryInode, type Inode, isStored, versionsInStore } from "../../model/inode.ts";
import { lastOf, targetOf } from "../../model/inode_tree.ts";
import type { StoreAction } from "../../model/intent.ts";
import { NO_VERSIONS } from "../../model/store_version.ts";
import { isMovedInStore, isOnItsWay } from "../change.ts";
import type { CheckContext } from "../context.ts";
import { listOf, MAKER_BITS } from "../create.ts";
import { groupBelow } from "../posix/attributes.ts";
import { checkHandOver, movesStoredFile } from "../posix/handover.ts";
import { storeChangeOfPublish } from "../writes/publish.ts";

export type StoreChange = {
  /** Directories of the namespace, from the root, that the store must have first. */
  readonly parents?: readonly Inode[];
  /** Directories to make or remove first, which the namespace does together with the command. */
  readonly before?: readonly StoreAction[];
  readonly action: StoreAction;
};

/** @returns null when the command changes the namespace alone */
export function storeChangeOf(context: CheckContext, command: Command): StoreChange | null {
  const { view } = context;
  switch (command.kind) {
    case "byWriter":
    case "ifUnchanged":
      return storeChangeOf(context, command.change);
    case "createWithParents":
      return command.creation.kind === "createDirectory"
        ? creation(context, command.creation, command.parentMode)
        : storeChangeOf(context, command.creation);
    case "createDirectory":
      return creation(context, command, command.mode);
    case "createFile":
      return command.isOverwrite ? deletion(context, command.path) : null;
    case "remove":
      return command.isAlluxioOnly ? null : deletion(context, command.path);
    case "removeUnchecked":
      return deletion(context, command.path, true);
    case "rename":
      return move(context, lastOf(view.walk(command.path)), command);
    case "renameToPersist":
      return move(context, lastOf(view.walk(command.path)), command, true);
    case "handOver": {
      const names = checkHandOver(context, command);
      return names !== null && movesStoredFile(names)
        ? storeMove(context, names.primary, command)
        : null;
    }
    case "publishFile":
      return storeChangeOfPublish(context, command);
    case "finishFile":
      return placement(context, command);
    default:
      return null;
  }
}

function creation(
  { view, mounts, principal }: CheckContext,
  { path, isPersisted, mode }: CommandOf<"createDirectory">,
  parentMode: number,
): StoreChange | null {
  const { inodes, names, missing } = view.walk(path);
  if (!isPersisted || missing.length === 0) return null;
  const directoryAt = (depth: number, bits: number): StoreAction => ({
    kind: "makeDirectory",
    ufsPath: mounts.resolve(`/${names.slice(0, depth).join("/")}` as Path).ufsPath,
    owner: principal.user,
    group: groupBelow(inodes.at(-1) as Inode, principal),
    mode: listOf(inodes.at(-1) as DirectoryInode, bits).mode, // the check saw a directory
  });
  return {
    parents: inodes,
    before: missing
      .slice(1)
      .map((_, at) => directoryAt(inodes.length + at, parentMode | MAKER_BITS)),
    action: directoryAt(names.length, mode),
  };
}

function deletion(
  { view, mounts }: CheckContext,
  path: Path,
  isUnchecked = false,
): StoreChange | null {
  const target = targetOf(view.walk(path));
  if (target === null || !isStored(target)) return null;
  const { ufsPath } = mounts.resolve(path);
  if (target.kind === "file")
    return { action: { kind: "removeVersions", ufsPath, versions: versionsInStore(target) } };
  if (isUnchecked || target.childCount === 0)
    return { action: { kind: "remove", ufsPath, isRecursive: isUnchecked } };
  return { action: { kind: "removeKnown", directoryId: target.id, ufsPath } };
}

function move(
  context: CheckContext,
  source: Inode,
  { path, dstPath }: { readonly path: Path; readonly dstPath: Path },
  persists?: boolean,
): StoreChange | null {
  if (path === dstPath) return null;
  const { view } = context;
  const replaced = targetOf(view.walk(dstPath));
  // The store keeps the replaced version only for a file that will be persisted.
  if (!isMovedInStore(source, replaced))
    return deletion(context, isOnItsWay(view, source, persists) ? path : dstPath);
  return storeMove(context, source, { path, dstPath });
}

function storeMove(
  context: CheckContext,
  source: Inode,
  { path, dstPath }: { readonly path: Path; readonly dstPath: Path },
): StoreChange {
  const { view, mounts } = context;
  const to = view.walk(dstPath);
  const replaced = targetOf(to);
  const vacating = replaced?.kind === "directory" ? deletion(context, dstPath) : null;
  return {
    parents: to.inodes.slice(0, to.names.length),
    before: vacating === null ? [] : [vacating.action],
    action: {
      kind: "move",
      inodeId: source.id,
      fromUfsPath: mounts.resolve(path).ufsPath,
      toUfsPath: mounts.resolve(dstPath).ufsPath,
      source: versionsInStore(source),
      target: replaced === null ? NO_VERSIONS : versionsInStore(replaced),
      isSuperseded: !source.isInUfs && !dependsOnStore(source),
    },
  };
}

function placement(
  context: CheckContext,
  { fileId, completion, place }: CommandOf<"finishFile">,
): StoreChange | null {
  if (place === null) return null;
  const { path, ufsLengthBytes: lengthBytes, contentHash: ufsFingerprint } = completion;
  const file = context.view.existing(fileId);
  const paths = { path, dstPath: place.path };
  if (lengthBytes === null) return move(context, file, paths, completion.isAsyncPersist);
  const stored = { ...file, isInUfs: true, lengthBytes, ufsFingerprint, replaces: NO_VERSIONS };
  return move(context, stored, paths);
}
