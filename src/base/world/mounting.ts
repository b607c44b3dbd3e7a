/**
 * Tells one mounting of a file system from the next. A disk that fails or is detached loses what
 * was not synced, as in a crash of the machine, and is mounted again within the same boot.
 *
 * Linux makes a folder in sysfs for each mounting, with a new inode number. Containers see the same
 * number, whereas the ids in /proc/self/mountinfo differ among them and are reused.
 * @module
 */
import { readlinkSync, statSync } from "node:fs";
import { basename } from "node:path";
import { codeOf } from "../common/errors.ts";

/** File systems whose folder in sysfs has the name of their device. */
const TYPES = ["ext4", "xfs", "f2fs"];

/** "major:minor", as glibc packs them. */
function deviceOf(path: string): string {
  const { dev } = statSync(path, { bigint: true });
  const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & 0xffff_f000n);
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xffff_ff00n);
  return `${major}:${minor}`;
}

/** Empty where the system does not tell. */
export function mountingOf(path: string): string {
  const device = deviceOf(path);
  try {
    const name = basename(readlinkSync(`/sys/dev/block/${device}`));
    for (const type of TYPES) {
      const found = statSync(`/sys/fs/${type}/${name}`, { throwIfNoEntry: false });
      if (found !== undefined) return `${type} ${found.ino}`;
    }
  } catch (error) {
    if (!["ENOENT", "EACCES", "EPERM"].includes(codeOf(error))) throw error;
  }
  return "";
}
