/**
 * Names the file in errors of a full disk. Node names none when a write fails after the file was
 * opened.
 * @module
 */
import { codeOf, RockpoolError, remedyOf } from "../common/errors.ts";

/** Whether an error is that of a full disk or quota. */
export function isDiskFull(error: unknown): error is Error & { readonly code: string } {
  const code = codeOf(error);
  return code === "ENOSPC" || code === "EDQUOT";
}

/**
 * Runs what writes a file.
 * @throws RockpoolError RESOURCE_EXHAUSTED with the path, and with the `code` of the system's error
 */
export function namingFullDisk<T>(path: string, write: () => T): T {
  try {
    return write();
  } catch (cause) {
    if (!isDiskFull(cause)) throw cause;
    const message = `The disk is full: cannot write ${path}`;
    const error = new RockpoolError("RESOURCE_EXHAUSTED", message, remedyOf(cause), { cause });
    throw Object.assign(error, { code: cause.code });
  }
}
