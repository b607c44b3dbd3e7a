/**
 * The rules of chmod(2), chown(2) and utimensat(2), and the attributes that other commands update
 * on the side. Pure; see commands/context.ts.
 * @module
 */

import { instantOf, SETGID, SETUID, SPECIAL_BITS } from "../../../base/common/posix.ts";
import { withMode } from "../../model/acl.ts";
import type { Principal } from "../../model/api.ts";
import type { CommandOf } from "../../model/command.ts";
import type { DirectoryInode, FileInode, Inode } from "../../model/inode.ts";
import { lastOf } from "../../model/inode_tree.ts";
import {
  checkAccessTo,
  checkOwner,
  mayAccess,
  notPermitted,
  WRITE,
} from "../../model/permissions.ts";
import {
  mtimeOf,
  specialBitsOf,
  withExtras,
  withoutPrivileges,
  withSpecialBits,
} from "../../model/posix/attributes.ts";
import { primaryOf, siblingsOf } from "../../model/posix/hard_links.ts";
import { asksForCopies } from "../../model/replication_index.ts";
import { SINCE } from "../../model/rules.ts";
import {
  type ChangeContext,
  type CheckContext,
  type Outcome,
  ufsPathOf,
  walkToExisting,
} from "../context.ts";
import { withoutSuperseded, withSetTimes } from "./deferred_changes.ts";

type Change = CommandOf<"setPosixAttributes">;

const hasPosixRules = ({ editor }: ChangeContext) => editor.view.rules() >= SINCE.posix;
const mayUseGroup = ({ isSuperuser, groups }: Principal, group: string) =>
  isSuperuser || groups.includes(group);

export function checkSetPosixAttributes(context: CheckContext, change: Change): Inode {
  const { principal } = context;
  const { path } = change;
  const walk = walkToExisting(context, path);
  const inode = lastOf(walk);
  const { owner, group, mode, atime, mtime } = withoutSuperseded(inode, change);
  context.mounts.checkWritable(path);
  if (principal.isSuperuser) return inode;
  if (owner !== null && owner !== inode.owner)
    throw notPermitted(principal, `may not change the owner of ${path}`, "Act as the superuser");
  if (group !== null && group !== inode.group && !mayUseGroup(principal, group))
    throw notPermitted(
      principal,
      `is not in the group ${group}`,
      "Choose one of the user's groups",
    );
  const isTouch = atime?.instant === null && mtime?.instant === null;
  const setsTime = !isTouch && (atime ?? mtime) !== null;
  const setsMode = mode !== null && !isDoneByWrite(principal, inode, mode);
  if ((owner ?? group) !== null || setsMode || setsTime) checkOwner(principal, inode, path);
  if (isTouch && principal.user !== inode.owner) checkAccessTo(principal, walk, inode, WRITE);
  return inode;
}

/** Before a write, the kernel clears setuid and setgid by a chmod in the writer's name. */
function isDoneByWrite(principal: Principal, inode: Inode, mode: number): boolean {
  const changed = (inode.mode | specialBitsOf(inode)) ^ mode;
  const onlyClears = changed !== 0 && (changed & (mode | ~(SETUID | SETGID))) === 0;
  return onlyClears && inode.kind === "file" && mayAccess(principal, inode, WRITE);
}

export function setPosixAttributes(context: ChangeContext, before: Inode, given: Change): Outcome {
  const change = withoutSuperseded(before, given);
  const { editor, principal, timeMs } = context;
  const owner = change.owner ?? before.owner;
  const group = change.group ?? before.group;
  let inode = withSetTimes(context, { ...before, owner, group }, change);
  if ((change.owner ?? change.group) !== null) inode = withoutPrivileges(inode);
  if (change.mode !== null) {
    const mode = change.mode & 0o777;
    const acl = mode === inode.mode ? inode.acl : withMode(inode.acl, mode);
    inode = withSpecialBits({ ...inode, mode, acl }, allowedBits(principal, group, change.mode));
  }
  for (const name of ["atime", "mtime"] as const) {
    const time = change[name];
    if (time !== null) inode = withExtras(inode, { [name]: time.instant ?? instantOf(timeMs) });
  }
  editor.put(inode);
  const intentIds = [...updateStore(context, before, inode), ...attributesChanged(context, inode)];
  return { value: { kind: "inode", id: inode.id }, intentIds };
}

function allowedBits(principal: Principal, group: string, mode: number): number {
  return mode & SPECIAL_BITS & ~(mayUseGroup(principal, group) ? 0 : SETGID);
}

/** Special bits are never stored: a setuid file would endanger the store's hosts. */
function updateStore({ editor, timeMs }: ChangeContext, before: Inode, after: Inode): number[] {
  const ifNew = <K extends keyof Inode>(key: K) => (after[key] === before[key] ? null : after[key]);
  const [owner, group, mode] = [ifNew("owner"), ifNew("group"), ifNew("mode")];
  if (!before.isInUfs || (owner ?? group ?? mode) === null) return [];
  const ufsPath = ufsPathOf(editor, before.id);
  return [editor.addIntent({ kind: "setAttributes", ufsPath, owner, group, mode }, timeMs)];
}

/** Updates the ctime of a file, by any of its names. */
export function statusChanged(context: ChangeContext, name: Inode): void {
  const { editor, timeMs } = context;
  if (!hasPosixRules(context)) return;
  const inode = primaryOf(editor.view, editor.view.existing(name.id));
  editor.put(withExtras(inode, { changedMs: timeMs }));
}

/**
 * Follows each change of attributes: updates the ctime and the file's other names, whose TTLs stay.
 * @returns the intents for their copies in the store
 */
export function attributesChanged(context: ChangeContext, changed: Inode): number[] {
  const { editor } = context;
  const { owner, group, mode, acl, xattr, isPinned, media, replicationMin, replicationMax } =
    changed;
  const shared = {
    owner,
    group,
    mode,
    acl,
    xattr,
    isPinned,
    media,
    replicationMin,
    replicationMax,
  };
  const { specialBits, atime, mtime } = changed.extras ?? {};
  const intentIds = siblingsOf(editor.view, changed).flatMap((before) => {
    const after = withExtras({ ...before, ...shared }, { specialBits, atime, mtime });
    editor.put(after);
    if (after.isPinned !== before.isPinned) editor.notePin(after);
    if (asksForCopies(before) || asksForCopies(after)) editor.noteCopies(after);
    return updateStore(context, before, after);
  });
  statusChanged(context, changed);
  return intentIds;
}

/** The group of a new entry. */
export function groupBelow(parent: Inode, principal: Principal): string {
  return (specialBitsOf(parent) & SETGID) === 0 ? (principal.groups[0] ?? "") : parent.group;
}

/** Gives a new inode its special bits. */
export function withNewBits<T extends Inode>(
  context: ChangeContext,
  parent: DirectoryInode,
  inode: T,
  mode: number,
): T {
  if (!hasPosixRules(context)) return inode;
  const inherited = inode.kind === "directory" ? specialBitsOf(parent) & SETGID : 0;
  return withSpecialBits(inode, inherited | allowedBits(context.principal, inode.group, mode));
}

/** A rename updates `modifiedMs`, as in Alluxio, but not the mtime. */
export function keepingMtime(context: ChangeContext, inode: Inode): Inode {
  const isBeingWritten = inode.kind === "file" && !inode.isCompleted;
  if (isBeingWritten || !hasPosixRules(context)) return inode;
  return withExtras(inode, { mtime: mtimeOf(inode) });
}

/** The attributes of a file whose content a principal has changed. */
export function afterWrite(principal: Principal, file: FileInode): FileInode {
  const written = withExtras(file, { mtime: undefined });
  return principal.isSuperuser ? written : withoutPrivileges(written);
}
