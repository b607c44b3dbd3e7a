/**
 * Errors that under stores have reported, and whether they are final.
 * @module
 */
import { isRockpoolError, RockpoolError, type StatusName } from "../base/common/errors.ts";

const FINAL: ReadonlySet<StatusName> = new Set<StatusName>([
  "ALREADY_EXISTS",
  "FAILED_PRECONDITION",
  "INVALID_ARGUMENT",
  "NOT_FOUND",
  "PERMISSION_DENIED",
  "UNIMPLEMENTED",
]);

/** The remedy for a file that is too large for a store, however much room that has. */
export const TOO_LARGE = "The store takes no file of this size: split it, or use another store";

/** The code of an error for a request that a proxy did not pass on. */
export const PROXY_REFUSED = "ProxyRefused";

export class StoreError extends RockpoolError {
  /**
   * Whether the error says nothing about the request itself: every call fails now, and will work
   * again later.
   */
  readonly isPassing: boolean;

  constructor(status: StatusName, message: string, remedy: string, isPassing: boolean) {
    super(status, message, remedy);
    this.isPassing = isPassing;
  }

  override get isOfStore(): boolean {
    return true;
  }

  /** Whether the request is known not to have reached the store, or passed its login. */
  get isUnsent(): boolean {
    return false;
  }

  /** Whether the file's bytes are in an archive, from which somebody has to restore them first. */
  get isArchived(): boolean {
    return false;
  }
}

/** Whether the same call would fail again. */
export function isFinal(error: unknown): error is RockpoolError {
  const isPassing = error instanceof StoreError && error.isPassing;
  return isRockpoolError(error) && FINAL.has(error.status) && !isPassing;
}

export function isUnsent(error: unknown): boolean {
  return error instanceof StoreError && error.isUnsent;
}
