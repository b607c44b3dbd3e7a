/**
 * What Linux tells of the processes that use a mount. One that cannot be seen counts as ended.
 * @module
 */
import { readdirSync, readFileSync } from "node:fs";
import type { MountEntry } from "../world/mount_table.ts";
import { isSameProcess } from "./handle.ts";

/** A number in a file of /proc; null when it is not there. */
function field(path: string, name: string): string | null {
  try {
    return new RegExp(`^${name}:\\s*(\\d+)$`, "m").exec(readFileSync(path, "utf8"))?.[1] ?? null;
  } catch {
    return null;
  }
}

/** Whether a process was started by the one that has opened a file, directly or not. */
export function isStartedBy(opener: number, pid: number): boolean {
  const parent = Number(field(`/proc/${pid}/status`, "PPid"));
  return parent > 0 && (isSameProcess(opener, parent) || isStartedBy(opener, parent));
}

/** Whether a process has a descriptor of a mount, also of one that has left its folder. */
export function usesMount(pid: number, { id }: MountEntry): boolean {
  const folder = `/proc/${pid}/fdinfo`;
  try {
    return readdirSync(folder).some((name) => field(`${folder}/${name}`, "mnt_id") === id);
  } catch {
    return false;
  }
}
