/**
 * Refuses changes on file systems that would acknowledge and then lose them.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { type MountEntry, mountIn } from "../../base/world/mount_table.ts";

/** It uploads a file after `fsync` and `close` have returned, and has no link(2). */
const RCLONE = "fuse.rclone";

/** @throws RockpoolError FAILED_PRECONDITION */
export function requireWritable(mounts: readonly MountEntry[], realPath: string): void {
  if (!mounts.some(({ type }) => type === RCLONE) || mountIn(mounts, realPath)?.type !== RCLONE)
    return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot change ${realPath}: it lies on \`rclone mount\`, which does not store files durably`,
    "Mount the store behind it",
  );
}
