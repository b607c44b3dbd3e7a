/**
 * The refusal of a rename between two mounted under stores.
 *
 * It shares its status with names that a store refuses. The message is Alluxio's. Pure.
 * @module
 */
import { RockpoolError } from "./errors.ts";

export function crossMount(from: string, to: string): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    `Renaming ${from} to ${to} is a cross mount operation`,
    "Copy it, then remove the original",
    { reason: "CROSS_MOUNT" },
  );
}
