/**
 * What tests may use on this machine.
 * @module
 */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { promisify } from "node:util";

const run = promisify(execFile);

/**
 * The first command in a new mount namespace. Its copies of other tests' mounts would keep their
 * processes from ending after an unmount. Only root can detach them, and only root runs such tests.
 */
export const DETACH_COPIED_MOUNTS = "(umount -a -c -i -l -t fuse.rockpool 2>/dev/null || true)";

/** Why nothing can be mounted here; false when it can. */
export function reasonNotToMount(): string | false {
  if (process.getuid?.() !== 0) return "mounting needs root";
  return existsSync("/dev/fuse") ? false : "there is no /dev/fuse";
}

export function hasProgram(name: string): Promise<boolean> {
  return run("sh", ["-c", `command -v ${name}`]).then(
    () => true,
    () => false,
  );
}
