/**
 * Makes the object locks of the S3 API bind all clients. Pure.
 *
 * An entry is checked for the inodes that it names. The leader looks at those below them, since a
 * tree has any size.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import {
  BYPASS_GOVERNANCE,
  changeState,
  lockOf,
  lockState,
  NO_LOCK,
  type ObjectLock,
} from "../../base/common/object_lock.ts";
import type { Path } from "../../base/common/path.ts";
import type { Command, CommandOf, JournalEntry } from "../model/command.ts";
import { fieldsOf, OBJECT } from "../model/edits/content_attributes.ts";
import type { Inode } from "../model/inode.ts";
import { type NamespaceView, targetOf } from "../model/inode_tree.ts";
import { openFileOf } from "../model/lease.ts";
import { subtree } from "../model/listing.ts";
import { SINCE } from "../model/rules.ts";
import { changedXattr } from "./xattr.ts";

type Seen = CommandOf<"ifUnchanged">["seen"];

function lockIn(xattr: Inode["xattr"]): ObjectLock {
  if (xattr[OBJECT] === undefined) return NO_LOCK;
  const fields = new Map(fieldsOf(xattr[OBJECT]));
  return lockOf(fields.get("retain"), fields.get("hold"));
}

/** Only a complete file has bytes to protect. A directory may hold the lock of a future upload. */
function stateOf(inode: Inode, nowMs: number): ReturnType<typeof lockState> {
  if (inode.kind !== "file" || !inode.isCompleted) return "free";
  return lockState(lockIn(inode.xattr), nowMs);
}

/** The directories at and above a path whose objects can be locked. */
function lockingBuckets(view: NamespaceView, path: Path): Inode[] {
  const hasLocks = ({ xattr }: Inode) => fieldsOf(xattr[OBJECT]).some(([name]) => name === "locks");
  return view.walk(path).inodes.filter(hasLocks);
}

/** The command within all that wrap it, and what they have seen. */
function unwrapped(command: Command, seen: readonly Seen[] = []): [Command, readonly Seen[]] {
  if (command.kind === "ifUnchanged") return unwrapped(command.change, [command.seen]);
  if (command.kind === "createWithParents") return [command.creation, seen];
  if ("change" in command && command.kind !== "yieldName") return unwrapped(command.change, seen);
  return [command, command.kind === "publishFile" ? command.seen : seen];
}

/** The paths whose objects a command deletes, moves, unloads, replaces or edits. */
function changedBy(view: NamespaceView, command: Command): (Path | null | undefined)[] {
  switch (command.kind) {
    case "remove":
    case "removeUnchecked":
      return [command.path];
    case "createFile":
    case "replaceFile":
      return command.isOverwrite ? [command.path] : [];
    case "rename":
    case "renameToPersist":
      return [command.path, command.dstPath];
    case "openFile":
      return command.file.isOverwrite && command.placement !== "staged" ? [command.file.path] : [];
    case "publishFile": {
      if (command.place !== null) return command.place.isOverwrite ? [command.place.path] : [];
      const open = openFileOf(view, command.fileId);
      return open?.lease.placement === "named" ? [] : [open?.path];
    }
    case "finishFile":
      return [command.place?.path];
    case "beginEdit":
    case "commitEdit":
      return [view.pathOf(command.fileId)];
    default:
      return [];
  }
}

/** @throws RockpoolError PERMISSION_DENIED */
export function checkUnlocked(view: NamespaceView, entry: JournalEntry): void {
  if (view.rules() < SINCE.objectLocks) return;
  const [command, seen] = unwrapped(entry.command);
  const require = (path: Path, state: ReturnType<typeof lockState>) => {
    if (state === "free") return;
    const asks = seen.some((one) => one.path === path && BYPASS_GOVERNANCE in one.xattr);
    const isOwner = lockingBuckets(view, path).some(({ owner }) => owner === entry.principal.user);
    if (state === "locked" || !asks || !isOwner) throw lockedError(path);
  };
  for (const path of changedBy(view, command)) {
    const inode = path ? targetOf(view.walk(path)) : null;
    if (path && inode !== null) require(path, stateOf(inode, entry.timeMs));
  }
  if (command.kind !== "setXattr") return;
  for (const id of command.ids) {
    const [inode, path] = [view.inode(id), view.pathOf(id)];
    if (inode?.kind !== "file" || path === null) continue;
    const { retention } = lockIn(changedXattr(inode.xattr, command));
    require(path, changeState(lockIn(inode.xattr), retention, entry.timeMs));
  }
}

type Parts = { readonly view: NamespaceView; readonly pause: () => Promise<void> };

/** A locked object at or below a path, or null. Only a bucket with locks is searched. */
export async function lockedWithin(parts: Parts, path: Path, nowMs: number): Promise<Path | null> {
  if (lockingBuckets(parts.view, path).length === 0) return null;
  for await (const batch of subtree(parts, path)) {
    const found = batch.find(({ inode }) => stateOf(inode, nowMs) !== "free");
    if (found !== undefined) return found.path;
  }
  return null;
}

/** The leader's part of `checkUnlocked`: the tree that a command deletes or moves. */
export async function checkTreeUnlocked(parts: Parts, wanted: Command, nowMs: number) {
  const [command] = unwrapped(wanted);
  const isMove = command.kind === "rename" || command.kind === "renameToPersist";
  const isRemoval = command.kind === "remove" && command.isRecursive;
  if (!isMove && !isRemoval && command.kind !== "removeUnchecked") return;
  const locked = await lockedWithin(parts, command.path, nowMs);
  if (locked !== null) throw lockedError(locked);
}

function lockedError(path: Path): RockpoolError {
  return new RockpoolError(
    "PERMISSION_DENIED",
    `${path} is protected by an object lock`,
    "Wait until its retention ends, or lift that or its legal hold through the S3 API",
    { reason: "NOT_PERMITTED" },
  );
}
