/**
 * The error of a listing whose directory has been replaced. Masters and clients both find that.
 * @module
 */
import { RockpoolError } from "./errors.ts";

export function replacedWhileListed(path: string): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    `${path} was replaced while it was listed`,
    "List it again",
  );
}
