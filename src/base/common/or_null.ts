/**
 * Null instead of NOT_FOUND.
 * @module
 */
import { isRockpoolError } from "./errors.ts";

/** Null when `work` fails with NOT_FOUND. */
export async function orNull<T>(work: Promise<T>): Promise<T | null> {
  try {
    return await work;
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return null;
    throw error;
  }
}
