/**
 * Shells ignore the error of `close`. So a mount keeps a version that the store has refused, and
 * reports the error all the same.
 * @module
 */
import { hasReason, isRockpoolError, type StatusName } from "../../../base/common/errors.ts";

/** After these, others have changed the file, its bytes are gone, or the outcome is unknown. */
const NO_REFUSAL: readonly StatusName[] = [
  "ABORTED",
  "CANCELLED",
  "DATA_LOSS",
  "DEADLINE_EXCEEDED",
  "UNAVAILABLE",
  "UNKNOWN",
];

/**
 * Whether the store may be the reason why a version was not published. If the masters are, they
 * also refuse the attempt to keep it.
 */
export function mayBeRefusal(error: unknown): boolean {
  return (
    isRockpoolError(error) && (!NO_REFUSAL.includes(error.status) || hasReason(error, "RESEND"))
  );
}
