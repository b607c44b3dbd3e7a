/**
 * Small disks for tests.
 * @module
 */
import { execFileSync, spawnSync } from "node:child_process";

export const NO_TMPFS = "this user may not mount a tmpfs";

/** @returns a function that unmounts it; null when this user may not mount */
export function mountTmpfs(folder: string, sizeBytes: number): (() => void) | null {
  const words = ["-t", "tmpfs", "-o", `size=${sizeBytes}`, "tmpfs", folder];
  if (spawnSync("mount", words).status !== 0) return null;
  return () => execFileSync("umount", ["--lazy", folder]);
}
