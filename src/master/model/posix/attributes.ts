/**
 * The POSIX attributes of an inode. Pure.
 *
 * Rows from below feature level 12 may have two of them in extended attributes:
 * ```
 * rockpool.link   the target of a symbolic link; the file is empty or has the same bytes
 * rockpool.times  JSON: { v: 1, mtime: [s, ns], atime: [s, ns], of: a directory's modifiedMs }
 * ```
 * @module
 */

import {
  type Instant,
  instantOf,
  type PosixAttributes,
  type PosixFacts,
  privilegesOf,
} from "../../../base/common/posix.ts";
import type { Inode } from "../inode.ts";
import type { InodeExtras } from "../inode_extras.ts";

export const LINK_XATTR = "rockpool.link";
export const TIMES_XATTR = "rockpool.times";

/** An undefined value removes a field. */
export function withExtras<T extends Inode>(inode: T, changes: InodeExtras): T {
  const fields = Object.entries({ ...inode.extras, ...changes }).filter(
    ([, value]) => value !== undefined,
  );
  if (fields.length > 0) return { ...inode, extras: Object.fromEntries(fields) };
  if (inode.extras === undefined) return inode;
  const { extras: _, ...plain } = inode;
  return plain as T; // the field is optional
}

export function specialBitsOf({ extras }: Inode): number {
  return extras?.specialBits ?? 0;
}

export function withSpecialBits<T extends Inode>(inode: T, bits: number): T {
  return bits === specialBitsOf(inode)
    ? inode
    : withExtras(inode, { specialBits: bits || undefined });
}

export function withoutPrivileges<T extends Inode>(inode: T): T {
  if (inode.kind === "directory") return inode;
  return withSpecialBits(inode, specialBitsOf(inode) & ~privilegesOf(inode.mode));
}

/** Null unless it is a symbolic link. */
export function linkTargetOf(inode: Inode): Uint8Array | null {
  const special = inode.extras?.special;
  if (special !== undefined) return special.kind === "symlink" ? special.target : null;
  const target = inode.xattr[LINK_XATTR];
  if (target === undefined || inode.kind !== "file" || !inode.isCompleted) return null;
  return inode.lengthBytes === 0 || inode.lengthBytes === target.length ? target : null;
}

/** Turns a file that was loaded from a store into the link that it stands for. */
export function asLink(file: Inode, target: Uint8Array): Inode {
  return withExtras({ ...file, blockCount: 0 }, { special: { kind: "symlink", target } });
}

export function isRegularFile(inode: Inode): boolean {
  return inode.kind === "file" && inode.extras?.special === undefined && !linkTargetOf(inode);
}

/** FIFOs, sockets and device nodes never reach an under store. */
export function isMetadataOnly({ extras }: Inode): boolean {
  return extras?.special !== undefined && extras.special.kind !== "symlink";
}

export function isInstant({ seconds, nanoseconds }: Instant): boolean {
  const isWhole = Number.isInteger(seconds) && Number.isInteger(nanoseconds);
  return isWhole && Math.abs(seconds) < 2 ** 52 && nanoseconds >= 0 && nanoseconds < 1e9;
}

function timeInXattr(inode: Inode, name: "atime" | "mtime"): Instant | null {
  const value = inode.xattr[TIMES_XATTR];
  if (value === undefined) return null;
  try {
    const { of, [name]: pair } = Object(JSON.parse(new TextDecoder().decode(value)));
    if (inode.kind === "directory" && of !== inode.modifiedMs) return null;
    const time = { seconds: pair?.[0], nanoseconds: pair?.[1] };
    return isInstant(time) ? time : null;
  } catch (error) {
    if (error instanceof SyntaxError) return null; // any client can set the attribute
    throw error;
  }
}

export function mtimeOf(inode: Inode): Instant {
  return inode.extras?.mtime ?? timeInXattr(inode, "mtime") ?? instantOf(inode.modifiedMs);
}

/** Undefined when they follow from the other fields, as they do for most inodes. */
export function posixFactsOf(inode: Inode): PosixFacts | undefined {
  const { extras, xattr, modifiedMs, accessedMs } = inode;
  // Most files of a directory store have only its ctime, which no client is shown.
  const isPlain = extras === undefined || Object.keys(extras).every((name) => name === "ctimeUs");
  if (isPlain && (xattr[LINK_XATTR] ?? xattr[TIMES_XATTR]) === undefined) return undefined;
  const { special, otherNames = [], changedMs = 0, atime } = extras ?? {};
  const linkTarget = linkTargetOf(inode);
  return {
    type: linkTarget === null ? (special?.kind ?? inode.kind) : "symlink",
    linkTarget,
    device: special !== undefined && "device" in special ? special.device : 0,
    linkCount: 1 + otherNames.length,
    specialBits: specialBitsOf(inode),
    atime: atime ?? timeInXattr(inode, "atime") ?? instantOf(accessedMs || modifiedMs),
    mtime: mtimeOf(inode),
    ctime: instantOf(Math.max(changedMs, modifiedMs)),
  };
}

/** The fields of a command that sets attributes. */
export function attributeFieldsOf({ mode, owner, group, atime, mtime, madeMs }: PosixAttributes) {
  const newTime = (time: PosixAttributes["mtime"]) =>
    time === undefined ? null : { instant: time === "now" ? null : time };
  return {
    mode: mode ?? null,
    owner: owner ?? null,
    group: group ?? null,
    atime: newTime(atime),
    mtime: newTime(mtime),
    ...(madeMs && { madeMs }),
  };
}
