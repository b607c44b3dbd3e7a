/**
 * Turns errors of a local file system into errors of an under store.
 * @module
 */
import { codeOf, RockpoolError, type StatusName } from "../../base/common/errors.ts";
import { TOO_LARGE } from "../store_error.ts";

const STATUS_OF_CODE: Readonly<Record<string, StatusName>> = {
  ENOENT: "NOT_FOUND",
  EACCES: "PERMISSION_DENIED",
  EPERM: "PERMISSION_DENIED",
  EROFS: "PERMISSION_DENIED",
  EEXIST: "ALREADY_EXISTS",
  EISDIR: "ALREADY_EXISTS",
  ENOTEMPTY: "FAILED_PRECONDITION",
  ENOTDIR: "FAILED_PRECONDITION",
  ENOSPC: "RESOURCE_EXHAUSTED",
  EDQUOT: "RESOURCE_EXHAUSTED",
  EMFILE: "UNAVAILABLE",
  ENFILE: "UNAVAILABLE",
  EINVAL: "INVALID_ARGUMENT",
  ENAMETOOLONG: "INVALID_ARGUMENT",
  ELOOP: "PERMISSION_DENIED",
  EXDEV: "FAILED_PRECONDITION",
  // Another disk is mounted there, or the system is using the file.
  EBUSY: "FAILED_PRECONDITION",
  EMLINK: "FAILED_PRECONDITION",
  ETXTBSY: "FAILED_PRECONDITION",
  EFBIG: "RESOURCE_EXHAUSTED",
  EILSEQ: "INVALID_ARGUMENT",
  EOPNOTSUPP: "UNIMPLEMENTED",
  ENOTSUP: "UNIMPLEMENTED",
  ENOSYS: "UNIMPLEMENTED",
};

const REMEDIES: Partial<Record<StatusName, string>> = {
  PERMISSION_DENIED: "Give the user that runs Rockpool access to the folder",
  RESOURCE_EXHAUSTED: "Free space in the under store",
  FAILED_PRECONDITION: "Look at what is there in the under store",
  UNAVAILABLE: "It is tried again; check the under store",
};

/**
 * Whether an error means that the path leads to nothing: a part of it is missing, is a file where a
 * folder should be, or is a link that leads to itself.
 */
export function leadsNowhere(error: unknown): boolean {
  return /^(ENOENT|ENOTDIR|ELOOP)$/.test(codeOf(error));
}

export function nullIfNowhere(error: unknown): null {
  if (leadsNowhere(error)) return null;
  throw error;
}

/** The path inside a tree that caused the error, for the message; "" when it is the tree itself. */
function placeOf(error: unknown, path: string): string {
  const at = (error as NodeJS.ErrnoException | null)?.path;
  return typeof at === "string" && at.startsWith(`${path}/`) ? ` (${at})` : "";
}

/** Turns an error of the file system into a RockpoolError that names the path. */
export function translated(error: unknown, what: string, path: string): RockpoolError {
  if (error instanceof RockpoolError) return error;
  const code = codeOf(error);
  const status = STATUS_OF_CODE[code] ?? "UNAVAILABLE";
  return new RockpoolError(
    status,
    `Cannot ${what} ${path} in the under store: ${code || String(error)}${placeOf(error, path)}`,
    code === "EFBIG" ? TOO_LARGE : (REMEDIES[status] ?? ""),
    { cause: error },
  );
}

export async function told<T>(what: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw translated(error, what, path);
  }
}
