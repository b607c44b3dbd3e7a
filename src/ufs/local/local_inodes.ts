/**
 * Tells whether another inode number means another file. FUSE, SMB and FAT may make the numbers up
 * at each mount, so there a version is only a length and a time.
 * @module
 */

import type { PathLike, Stats } from "node:fs";
import { type DeleteCondition, mayDelete } from "../version.ts";
import { statfs } from "./local_fs.ts";
import { versionOf } from "./local_reader.ts";

/** By their magic numbers in statfs(2). */
const STABLE_TYPES = Object.values({
  btrfs: 0x9123683e,
  ceph: 0x00c36400,
  ext: 0xef53,
  gpfs: 0x47504653,
  lustre: 0x0bd00bd0,
  nfs: 0x6969,
  tmpfs: 0x01021994,
  xfs: 0x58465342,
  zfs: 0x2fc12fc1,
});

export async function hasStableInodes(path: PathLike): Promise<boolean> {
  return STABLE_TYPES.includes((await statfs(path)).type);
}

/** Whether a file may be deleted or replaced. Its inode number counts wherever that is stable. */
export async function meetsCondition(
  path: PathLike,
  stats: Stats,
  condition: DeleteCondition,
): Promise<boolean> {
  const found = versionOf(stats);
  if (mayDelete(condition, { ...found, portablePrefix: "" })) return true;
  return mayDelete(condition, found) && !(await hasStableInodes(path));
}
