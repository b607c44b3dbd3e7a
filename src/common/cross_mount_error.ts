/**
 * The refusal of a rename between two mounted under stores.
 *
 * It shares its status with names that a store refuses. The message is Alluxio's. Pure.
 * @module
 */
import { hasReason, RockpoolError } from "./errors.ts";

export function crossMount(from: string, to: string): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    `Renaming ${from} to ${to} is a cross mount operation`,
    "Copy it, then remove the original",
    { reason: "CROSS_MOUNT" },
  );
}

export function isCrossMount(error: unknown): boolean {
  return hasReason(error, "CROSS_MOUNT");
}
