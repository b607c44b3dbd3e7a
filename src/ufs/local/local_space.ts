/**
 * Room on the disk of a folder, with the numbers that `df` prints.
 * @module
 */
import { statfs } from "node:fs/promises";
import type { UfsSpace } from "../under_file_system.ts";

export async function spaceOf(folder: string): Promise<UfsSpace> {
  const { blocks, bfree, bavail, bsize } = await statfs(folder);
  const usedBytes = (blocks - bfree) * bsize;
  return { capacityBytes: blocks * bsize, usedBytes, freeBytes: bavail * bsize };
}
