/**
 * The refusal of a rename between two mounted under stores.
 *
 * It shares its status with names that a store refuses, so Alluxio's words tell it apart. Pure.
 * @module
 */
import { isRockpoolError, RockpoolError } from "./errors.ts";

const WORDS = " is a cross mount operation";

export function crossMount(from: string, to: string): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    `Renaming ${from} to ${to}${WORDS}`,
    "Copy it, then remove the original",
  );
}

export function isCrossMount(error: unknown): boolean {
  return isRockpoolError(error, "INVALID_ARGUMENT") && error.message.includes(WORDS);
}
