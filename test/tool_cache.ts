/**
 * Programs that tests download or build once. They are kept in `$ROCKPOOL_CACHE`, or in `.cache/`.
 * @module
 */
import { spawnSync } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, renameSync, rmSync } from "node:fs";
import { dirname, resolve } from "node:path";

export const cachePath = (name: string) => resolve(process.env["ROCKPOOL_CACHE"] ?? ".cache", name);

/** The lock belongs to the open file, so it outlives `flock`. Without that program, there is none. */
function withLock(path: string, action: () => void): void {
  const file = openSync(path, "w");
  try {
    spawnSync("flock", ["0"], { stdio: [file, "ignore", "inherit"] });
    action();
  } finally {
    closeSync(file);
  }
}

function fillAtomically(folder: string, fill: (partial: string) => void): void {
  const partial = `${folder}.${process.pid}.partial`;
  mkdirSync(partial, { recursive: true });
  try {
    fill(partial);
    renameSync(partial, folder);
  } catch (error) {
    rmSync(partial, { recursive: true, force: true });
    if (!existsSync(folder)) throw error; // otherwise a test without the lock was faster
  }
}

/** A folder of the cache. The first test that needs it fills it, and others wait for that. */
export function cachedFolder(name: string, fill: (partial: string) => void): string {
  const folder = cachePath(name);
  if (existsSync(folder)) return folder;
  mkdirSync(dirname(folder), { recursive: true });
  withLock(`${folder}.lock`, () => {
    if (!existsSync(folder)) fillAtomically(folder, fill);
  });
  return folder;
}
