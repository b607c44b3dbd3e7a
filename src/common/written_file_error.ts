/**
 * The refusal of a write whose file others have taken away, by masters and by clients. Pure.
 * @module
 */
import { RockpoolError } from "./errors.ts";

/** The error for a path that does not name the file any more that a client writes. */
export function notTheWrittenFile(path: string): RockpoolError {
  return new RockpoolError(
    "NOT_FOUND",
    `${path} is not the file any more that was being written: it was removed, moved or replaced`,
    "Write it again, or to another path",
  );
}
