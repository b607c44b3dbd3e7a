/**
 * Tells which entries a listing has left out, by its error or by the directory's attribute,
 * whose format is drawn in the master's skipped_names.ts.
 * @module
 */
import { isRockpoolError, type RockpoolError } from "./errors.ts";

export const SKIPPED_ATTRIBUTE = "rockpool.skipped.1";

type Skipped = { readonly count: number; readonly names: readonly string[] };

const NONE: Skipped = { count: 0, names: [] };

/** Users can write any value, so one that is not understood counts as none. */
export function parseSkipped(value: Uint8Array | undefined): Skipped {
  if (value === undefined) return NONE;
  const [count = "", ...names] = new TextDecoder().decode(value).split("\0");
  return /^\d{1,15}$/.test(count) ? { count: Number(count), names } : NONE;
}

/** Whether this error of a listing names the entries that were left out. */
export function namesOmissions(error: unknown): error is RockpoolError {
  return isRockpoolError(error) && error.reason === "ENTRIES_OMITTED";
}
