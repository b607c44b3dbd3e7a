/**
 * The refusal of a change for which a quota has no room.
 *
 * It shares its status with full workers and busy masters, on which clients wait and try again.
 * Pure.
 * @module
 */
import { hasReason, RockpoolError } from "./errors.ts";

const PREFIX = "Quota exceeded: ";

/** @param what whose quota it is, its limit and its use */
export function quotaExceeded(what: string): RockpoolError {
  return new RockpoolError(
    "RESOURCE_EXHAUSTED",
    `${PREFIX}${what}`,
    "Remove files, or let an administrator raise the limit with `rockpool fs quota set`",
    { reason: "QUOTA_EXCEEDED" },
  );
}

/** The same for a quota of an under store. */
export function storeQuotaExceeded(what: string, remedy: string): RockpoolError {
  return new RockpoolError("RESOURCE_EXHAUSTED", `${PREFIX}${what}`, remedy, {
    reason: "QUOTA_EXCEEDED",
  });
}

export function isQuotaExceeded(error: unknown): boolean {
  return hasReason(error, "QUOTA_EXCEEDED");
}
