/**
 * Tells the failures of a leader from those of its under stores. Some calls do without a store that
 * fails. They must not do without an answer that the store gave and the journal did not take.
 * @module
 */
import { isRockpoolError, RockpoolError, type StatusName } from "../../base/common/errors.ts";

/** The lead is lost or being handed over, or the journal takes no entry. */
class LeaderError extends RockpoolError {}

export const LEADS_NO_MORE = new LeaderError(
  "UNAVAILABLE",
  "This master leads no more",
  "Try again",
);

/**
 * @param status left out: that of the error
 * @throws LeaderError for an expected failure of the journal; any other error as it is
 */
export function failAsLeader(error: unknown, status?: StatusName): never {
  if (!isRockpoolError(error)) throw error;
  throw new LeaderError(status ?? error.status, error.message, error.remedy, { cause: error });
}

export function isStoreFailure(error: unknown): error is RockpoolError {
  return isRockpoolError(error) && !(error instanceof LeaderError);
}
