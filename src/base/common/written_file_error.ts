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

/** The error for a call by path that may come from either of several writers. */
export function ambiguousWriter(path: string): RockpoolError {
  return new RockpoolError(
    "NOT_FOUND",
    `${path} is not the file any more that was being written, or the masters cannot tell: several programs have opened this path, and the caller has reconnected since`,
    "Write it again, or to another path",
  );
}

/** The error for a process whose streams the masters could not tell apart. */
export function secondStream(path: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `This program has another stream open to ${path}, and Alluxio's client can mix the two`,
    "Close the first stream and write the file again, or write to another path",
  );
}

export function notStaged(ufsPath: string, lengthBytes: number): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${ufsPath} is not in the under store with the ${lengthBytes} bytes that were written`,
    "Write the file again",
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
