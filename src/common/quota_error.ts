/**
 * The refusal of a change for which a quota has no room.
 *
 * Alluxio's protocol carries a status and a text. Quotas share their status with full workers and
 * busy masters, on which clients wait and try again, so the text begins with a fixed prefix. Pure.
 * @module
 */
import { isRockpoolError, RockpoolError } from "./errors.ts";

const PREFIX = "Quota exceeded: ";

/** @param what whose quota it is, its limit and its use */
export function quotaExceeded(what: string): RockpoolError {
  return new RockpoolError(
    "RESOURCE_EXHAUSTED",
    `${PREFIX}${what}`,
    "Remove files, or let an administrator raise the limit with `rockpool fs quota set`",
  );
}

/** The same for a quota of an under store. */
export function storeQuotaExceeded(what: string, remedy: string): RockpoolError {
  return new RockpoolError("RESOURCE_EXHAUSTED", `${PREFIX}${what}`, remedy);
}

export function isQuotaExceeded(error: unknown): boolean {
  return isRockpoolError(error, "RESOURCE_EXHAUSTED") && error.message.startsWith(PREFIX);
}
