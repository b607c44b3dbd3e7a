/**
 * Permission checks: POSIX bits of owner, group and others, and access control lists (acl.ts).
 *
 * Pure. To reach a path, execute is needed on every directory above it; to change the entries of a
 * directory, write and execute on it. The superuser may do everything. Messages are Alluxio's.
 * @module
 */
import { bitsText, modeText } from "../../base/common/acl.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { ROOT_PATH } from "../../base/common/path.ts";
import { STICKY } from "../../base/common/posix.ts";
import { allowedBits } from "./acl.ts";
import type { Principal } from "./api.ts";
import type { Inode } from "./inode.ts";
import type { Walk } from "./inode_tree.ts";
import { specialBitsOf } from "./posix/attributes.ts";

export const READ = 4;
export const WRITE = 2;
export const EXECUTE = 1;

/**
 * Whether the principal has all the bits. The first class that matches counts: owner, named user,
 * groups, others.
 */
export function mayAccess(principal: Principal, inode: Inode, bits: number): boolean {
  if (principal.isSuperuser) return true;
  const { owner, group, mode, acl } = inode;
  const allowed =
    principal.user === owner ? mode >> 6 : allowedBits(principal, group, { mode, extended: acl });
  return (allowed & bits) === bits;
}

type Asked = Pick<Walk, "path">;

function refuse(principal: Principal, bits: number, asked: Asked, at: Inode): never {
  const place = at.name === "" ? ROOT_PATH : at.name;
  throw new RockpoolError(
    "PERMISSION_DENIED",
    `Permission denied: user=${principal.user}, access=${bitsText(bits)}, path=${asked.path}: ` +
      `failed at ${place}, inode owner=${at.owner}, inode group=${at.group}, ` +
      `inode mode=${modeText(at.mode)}${at.acl === null ? "" : "+"}`,
    "Ask the owner for access, or act as the superuser",
  );
}

/** @throws RockpoolError PERMISSION_DENIED when a directory above the path denies execute */
export function checkTraversal(principal: Principal, walk: Walk): void {
  const closed = closedTo(principal, walk);
  if (closed !== undefined) refuse(principal, EXECUTE, walk, closed);
}

/** Whether the principal may execute on all existing directories above the path. */
export function mayTraverse(principal: Principal, walk: Walk): boolean {
  return closedTo(principal, walk) === undefined;
}

/**
 * Whether the principal may list the path in its parent directory; for a missing path, in its last
 * existing one.
 */
export function mayFind(principal: Principal, walk: Walk): boolean {
  const directory = inodesAbove(walk).at(-1);
  return (
    mayTraverse(principal, walk) &&
    (directory === undefined || mayAccess(principal, directory, READ))
  );
}

function inodesAbove({ inodes, missing }: Walk): readonly Inode[] {
  return missing.length === 0 ? inodes.slice(0, -1) : inodes;
}

function closedTo(principal: Principal, walk: Walk): Inode | undefined {
  if (principal.isSuperuser) return undefined;
  const above = inodesAbove(walk);
  return above.find((inode) => inode.kind === "directory" && !mayAccess(principal, inode, EXECUTE));
}

/** Checks bits on one inode, which is at the path or above it; does not check traversal. */
export function checkAccessTo(
  principal: Principal,
  asked: Asked,
  inode: Inode,
  bits: number,
): void {
  if (!mayAccess(principal, inode, bits)) refuse(principal, bits, asked, inode);
}

/**
 * @throws RockpoolError PERMISSION_DENIED unless the principal owns the inode (or is the superuser)
 */
export function checkOwner(principal: Principal, inode: Inode, place: string): void {
  if (principal.isSuperuser || principal.user === inode.owner) return;
  throw new RockpoolError(
    "PERMISSION_DENIED",
    `Permission denied: user=${principal.user} is not the owner of path=${place}`,
    `Only ${inode.owner} and the superuser may do this`,
    { reason: "NOT_PERMITTED" },
  );
}

/** @throws RockpoolError PERMISSION_DENIED unless the principal is the superuser */
export function checkSuperuser(principal: Principal): void {
  if (principal.isSuperuser) return;
  throw new RockpoolError(
    "PERMISSION_DENIED",
    `Permission denied: ${principal.user} is not a super user or in super group`,
    "Act as the user that runs the master, or join the super group",
  );
}

/** A refusal that no permission bit could lift: EPERM rather than EACCES. */
export function notPermitted({ user }: Principal, why: string, remedy: string): RockpoolError {
  const message = `Permission denied: user=${user} ${why}`;
  return new RockpoolError("PERMISSION_DENIED", message, remedy, { reason: "NOT_PERMITTED" });
}

/** In a sticky directory, only its owner and that of an entry may remove or rename the entry. */
export function checkSticky(principal: Principal, asked: Asked, parent: Inode, entry: Inode): void {
  const { user, isSuperuser } = principal;
  if (isSuperuser || (specialBitsOf(parent) & STICKY) === 0) return;
  if (user === parent.owner || user === entry.owner) return;
  throw notPermitted(
    principal,
    `is not the owner of path=${asked.path}, whose directory has the sticky bit`,
    `Ask ${entry.owner}, or act as the superuser`,
  );
}
