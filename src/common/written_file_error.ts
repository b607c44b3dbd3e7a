/**
 * The refusals of a write whose file others have taken away, by masters and by clients. Pure.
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

/**
 * The error for a file that was removed between its creation and the answer. NOT_FOUND would say
 * that nothing was changed.
 */
export function removedOnceCreated(path: string): RockpoolError {
  return new RockpoolError(
    "ABORTED",
    `${path} was created, but others have removed or replaced it since`,
    "Write it again, or to another path",
  );
}

/** The error for a file of which a former writer of its path has got a block. */
export function writtenByOthers(path: string): RockpoolError {
  return new RockpoolError(
    "ABORTED",
    `${path} is not completed: another program that has this path open has written into it`,
    "End that program, and write the file again",
  );
}

/** The journal was put back or repaired while the file was written. */
export function blocksForgotten(path: string): RockpoolError {
  return new RockpoolError(
    "DATA_LOSS",
    `${path} is not written: the masters have forgotten parts of it`,
    "Write the file again",
  );
}
