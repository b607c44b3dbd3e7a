/**
 * The refusal of a write for which an under store has no room.
 *
 * It shares its status with full and busy workers, after which clients try others.
 * Pure.
 * @module
 */
import { hasReason, isRockpoolError, RockpoolError } from "./errors.ts";

const PREFIX = "The under store has no room: ";

/** Throws an error of an under store again, marked if it tells that the store is full. */
export function markFullStore(error: unknown): never {
  if (!isRockpoolError(error, "RESOURCE_EXHAUSTED")) throw error;
  throw new RockpoolError(error.status, PREFIX + error.message, error.remedy, {
    cause: error,
    reason: "STORE_FULL",
  });
}

export function isFullStore(error: unknown): boolean {
  return hasReason(error, "STORE_FULL");
}
