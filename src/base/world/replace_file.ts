/**
 * Replaces small files, such as keys, in one step.
 * @module
 */
import {
  closeSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  lstatSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { codeOf } from "../common/errors.ts";
import { syncNames } from "./folders.ts";

/**
 * A reader gets the old text or the new one, which is durable on return. Root leaves the file to
 * its owner, who may be the user of the daemons.
 */
export function replaceFile(path: string, text: string, mode: number): void {
  const next = `${path}.new`;
  const old = lstatSync(path, { throwIfNoEntry: false });
  rmSync(next, { force: true }); // left by a crash
  const file = openSync(next, "wx", mode);
  try {
    writeFileSync(file, text);
    fchmodSync(file, mode); // whatever the umask
    if (old !== undefined && old.uid !== 0 && process.geteuid?.() === 0) giveBack(file, old);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  renameSync(next, path);
  syncNames(dirname(path));
}

function giveBack(
  file: number,
  { uid, gid }: { readonly uid: number; readonly gid: number },
): void {
  try {
    fchownSync(file, uid, gid);
  } catch (error) {
    // On NFS and in containers, root may lack the right.
    if (!["EPERM", "EINVAL"].includes(codeOf(error))) throw error;
  }
}
