/**
 * Errors as Linux numbers them, and which one a failed call to the cluster becomes.
 *
 * Pure. Programs see only the number, so `FuseError` also keeps the cause, for the log.
 * @module
 */
import { constants } from "node:os";
import { type ErrorReason, isRockpoolError, type StatusName } from "../../../base/common/errors.ts";
import { isDiskFull } from "../../../base/world/full_disk.ts";

export type ErrnoName = keyof typeof constants.errno;

/** A request that is answered with an error number. It has no stack: programs cause many. */
export class FuseError extends Error {
  override readonly name = "FuseError";
  readonly code: ErrnoName;

  constructor(code: ErrnoName, cause?: unknown) {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(code, { cause });
    Error.stackTraceLimit = stackTraceLimit;
    this.code = code;
  }

  get errno(): number {
    return constants.errno[this.code];
  }
}

export function hasCode(error: unknown, code: ErrnoName): boolean {
  return error instanceof FuseError && error.code === code;
}

const BY_REASON: Readonly<Partial<Record<ErrorReason, ErrnoName>>> = {
  ARCHIVED: "EIO",
  CROSS_MOUNT: "EXDEV",
  ENTRIES_OMITTED: "EIO",
  NOT_EMPTY: "ENOTEMPTY",
  NOT_PERMITTED: "EPERM",
  PARENT_IS_FILE: "ENOTDIR",
  QUOTA_EXCEEDED: "EDQUOT",
  SESSION_ENDED: "EIO",
  TOO_MANY_LINKS: "EMLINK",
  UNSHOWN_VERSION: "ECANCELED",
};

const BY_STATUS: Readonly<Record<StatusName, ErrnoName>> = {
  CANCELLED: "EINTR",
  UNKNOWN: "EIO",
  INVALID_ARGUMENT: "EINVAL",
  DEADLINE_EXCEEDED: "ETIMEDOUT",
  NOT_FOUND: "ENOENT",
  ALREADY_EXISTS: "EEXIST",
  PERMISSION_DENIED: "EACCES",
  RESOURCE_EXHAUSTED: "ENOSPC",
  FAILED_PRECONDITION: "EBUSY",
  ABORTED: "EAGAIN",
  OUT_OF_RANGE: "ESTALE",
  UNIMPLEMENTED: "EOPNOTSUPP",
  INTERNAL: "EIO",
  UNAVAILABLE: "EIO",
  DATA_LOSS: "EIO",
  UNAUTHENTICATED: "EACCES",
};

/**
 * What a program is told of a failure. Anything that is not an expected one is EIO.
 * @param special what a status means for this operation
 */
export function fuseErrorOf(
  error: unknown,
  special: Partial<Record<StatusName, ErrnoName>> = {},
): FuseError {
  if (error instanceof FuseError) return error;
  if (!isRockpoolError(error)) return new FuseError(isDiskFull(error) ? "ENOSPC" : "EIO", error);
  const exact = error.reason === null ? undefined : BY_REASON[error.reason];
  return new FuseError(exact ?? special[error.status] ?? BY_STATUS[error.status], error);
}

/** Runs a call to the cluster whose failures are those of a system call. @throws FuseError */
export async function answering<T>(
  call: Promise<T>,
  special: Partial<Record<StatusName, ErrnoName>> = {},
): Promise<T> {
  try {
    return await call;
  } catch (error) {
    throw fuseErrorOf(error, special);
  }
}
