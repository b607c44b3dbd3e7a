/**
 * Errors of listings that both masters and clients know.
 * @module
 */
import { isRockpoolError, RockpoolError } from "./errors.ts";

export function replacedWhileListed(path: string): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    `${path} was replaced while it was listed`,
    "List it again",
    { reason: "DIRECTORY_REPLACED" },
  );
}

/** Whether a listing has ended with this error after all entries that it can show. */
export function isIncompleteListing(error: unknown): error is RockpoolError {
  return (
    isRockpoolError(error, "PERMISSION_DENIED") || isRockpoolError(error, "FAILED_PRECONDITION")
  );
}
