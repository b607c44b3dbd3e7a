/**
 * The reason of an error on the wire.
 *
 * Every failed call carries the trailer `rockpool-reason`, with `NONE` when the status says it all.
 * @module
 */
import { ERROR_REASONS, type ErrorReason } from "../../base/common/errors.ts";

export const REASON = "rockpool-reason";
export const NO_REASON = "NONE";

/** @returns null also for a reason that only a newer server knows */
export function reasonFromWire(trailer: string | undefined): ErrorReason | null {
  return ERROR_REASONS.find((reason) => reason === trailer) ?? null;
}
