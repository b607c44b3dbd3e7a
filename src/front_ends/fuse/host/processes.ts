/**
 * Facts from /proc about the processes that use a mount. One that cannot be seen counts as ended.
 * @module
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";

function fieldOf(path: string, name: string): string | null {
  try {
    return (
      new RegExp(`^${name}:(.*)$`, "m").exec(readFileSync(path, "latin1"))?.[1]?.trim() ?? null
    );
  } catch {
    return null;
  }
}

/** Requests carry only the primary group. */
export function supplementaryGroups(pid: number): number[] {
  return fieldOf(`/proc/${pid}/status`, "Groups")?.match(/\d+/g)?.map(Number) ?? [];
}

/** Requests name threads. */
export function isSameProcess(one: number, other: number): boolean {
  return one === other || existsSync(`/proc/${other}/task/${one}`);
}

/** The process of a thread. */
export function processOf(thread: number): { readonly pid: number; readonly program: string } {
  const pid = Number(fieldOf(`/proc/${thread}/status`, "Tgid") ?? thread);
  return { pid, program: fieldOf(`/proc/${pid}/status`, "Name") ?? "" };
}

/** Whether a process has a descriptor that writes a file. Always false before Linux 5.14. */
export function writesFile(pid: number, inode: number): boolean {
  const folder = `/proc/${pid}/fdinfo`;
  const writes = (path: string) =>
    fieldOf(path, "ino") === String(inode) && /[12]$/.test(fieldOf(path, "flags") ?? "");
  try {
    return readdirSync(folder).some((name) => writes(`${folder}/${name}`));
  } catch {
    return false;
  }
}
