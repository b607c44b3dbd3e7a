/**
 * Marks directories that count as not listed although the cluster has known all their children:
 * those of a backup, and those whose under store may have a file whose write or removal has failed.
 * While their store is away, listings may show what the cluster knows.
 *
 * The mark takes the place of the fingerprint, which directories do not have. Marks with a number,
 * which a restore once wrote, hold until the children change.
 *
 * Pure.
 * @module
 */
import type { DirectoryInode } from "./inode.ts";

const MARK = "listed ";

export function listedBefore(directory: DirectoryInode): DirectoryInode {
  return { ...directory, isListed: false, ufsFingerprint: MARK };
}

export function wasListedBefore({ ufsFingerprint, childVersion }: DirectoryInode): boolean {
  return ufsFingerprint === MARK || ufsFingerprint === MARK + childVersion;
}

/**
 * Whether a directory was not in its under store when the backup was made, and nobody has looked
 * there since.
 */
export function wasOnlyCached({ isInUfs, isListed, ufsFingerprint }: DirectoryInode): boolean {
  return !isInUfs && !isListed && ufsFingerprint.startsWith(MARK);
}
