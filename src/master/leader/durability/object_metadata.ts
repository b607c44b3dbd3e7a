/**
 * Keeps metadata eviction from dropping the only copy of what users have set on a file.
 *
 * A store may have only the object's bytes, which are useless without a client-side encryption
 * key or a content encoding. Like an unpersisted file, such an inode cannot be reloaded.
 * src/front_ends/s3/attributes.ts has the format.
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { RockpoolError } from "../../../base/common/errors.ts";
import { INCIDENTAL_METADATA } from "../../../base/common/object_headers.ts";
import type { Path } from "../../../base/common/path.ts";
import { STICKY } from "../../../base/common/posix.ts";
import { type Inode, isStored } from "../../model/inode.ts";
import { lastOf, type NamespaceView } from "../../model/inode_tree.ts";
import { subtree } from "../../model/listing.ts";
import { nodeIdOf } from "../../model/node_index.ts";
import { linkTargetOf, specialBitsOf } from "../../model/posix/attributes.ts";
import { locksOf } from "../../model/session.ts";

const ATTRIBUTE = "rockpool.s3";
const OWN_PREFIX = "rockpool.";
const DECODER = new TextDecoder();

/** Digests and the content type do not count: every object has them, and can be read without. */
function hasObjectMetadata({ xattr }: Inode): boolean {
  const bytes = xattr[ATTRIBUTE];
  if (bytes === undefined) return false;
  try {
    const { meta, tags, retain, hold, locks, headers } = Object(JSON.parse(DECODER.decode(bytes)));
    const hasMeta = Object.keys(meta ?? {}).some((key) => !INCIDENTAL_METADATA.includes(key));
    return [hasMeta, tags, retain, hold, locks, headers?.["content-encoding"]].some(Boolean);
  } catch (error) {
    if (error instanceof SyntaxError) return false; // the S3 API ignores it, too
    throw error;
  }
}

/** A loaded inode gets the default ACL of its directory again. */
function hasOwnAcl(view: NamespaceView, inode: Inode): boolean {
  const parent = view.inode(inode.parentId);
  const inherited = parent?.kind === "directory" ? parent.defaultAcl : null;
  const defaultAcl = inode.kind === "directory" ? inode.defaultAcl : null;
  if (defaultAcl !== null && !isDeepStrictEqual(defaultAcl, inherited)) return true;
  return inode.acl !== null && !isDeepStrictEqual(inode.acl, inherited?.extended);
}

/** A rename also records the time. That lies within the file's life, as the store's own does. */
function hasOwnTime({ kind, createdMs, modifiedMs, extras }: Inode): boolean {
  if (kind !== "file" || extras?.mtime === undefined) return false;
  const timeMs = extras.mtime.seconds * 1000 + Math.floor(extras.mtime.nanoseconds / 1e6);
  return timeMs < createdMs || timeMs > modifiedMs;
}

/** The metadata without which an inode would be unusable or unprotected; null for none. */
function atStake(view: NamespaceView, inode: Inode): string | null {
  if (locksOf(view.rows, nodeIdOf(inode)).length > 0) return "locks";
  if (hasObjectMetadata(inode)) return "S3 metadata";
  if (Object.keys(inode.xattr).some((name) => !name.startsWith(OWN_PREFIX)))
    return "extended attributes";
  if (hasOwnAcl(view, inode)) return "ACL";
  if (hasOwnTime(inode)) return "modification time";
  if (inode.kind === "directory") {
    const isSticky = (specialBitsOf(inode) & STICKY) !== 0;
    return isSticky && inode.extras?.isStickyInStore !== true ? "sticky bit" : null;
  }
  // The store has a link that is kept in `rockpool.link` as text.
  return inode.extras?.special === undefined && linkTargetOf(inode) ? "symbolic-link flag" : null;
}

/** An object at or below a path that would be loaded again without its metadata, or null. */
export async function unevictableWithin(
  view: NamespaceView,
  path: Path,
  pause: () => Promise<void>,
): Promise<Path | null> {
  for await (const batch of subtree({ view, pause }, path)) {
    const found = batch.find(({ inode }) => isStored(inode) && atStake(view, inode) !== null);
    if (found !== undefined) return found.path;
  }
  return null;
}

/** @throws RockpoolError FAILED_PRECONDITION */
export async function checkEvictable(
  view: NamespaceView,
  path: Path,
  pause: () => Promise<void>,
): Promise<void> {
  const object = path === "/" ? null : await unevictableWithin(view, path, pause);
  if (object !== null) throw notEvictable(view, path, object);
}

/**
 * @param isUnchecked whether metadata may be discarded. Locks on files still prevent it.
 * @throws RockpoolError FAILED_PRECONDITION
 */
export async function checkUnmountable(
  view: NamespaceView,
  path: Path,
  pause: () => Promise<void>,
  isUnchecked: boolean,
): Promise<void> {
  for await (const batch of subtree({ view, pause }, path))
    for (const entry of batch) {
      const what = isStored(entry.inode) ? atStake(view, entry.inode) : null;
      if (what === "locks") throw notEvictable(view, path, entry.path);
      if (what === null || isUnchecked) continue;
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot unmount ${path}: only the masters have the ${what} of ${entry.path}`,
        `Discard such metadata with \`rockpool fs unmount -U ${path}\`, or change the options with \`fs updateMount\``,
      );
    }
}

function notEvictable(view: NamespaceView, path: Path, object: Path): RockpoolError {
  const flags = view.mounts().isMountPoint(path) ? "-R -m" : "-R";
  const remedy = `Use \`rockpool fs free\` to reclaim space, or discard the metadata with \`rockpool fs rm --alluxioOnly -U ${flags} ${path}\``;
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot evict ${path}: only the masters have the ${atStake(view, lastOf(view.walk(object))) ?? "metadata"} of ${object}. ${remedy}`,
    remedy,
  );
}
