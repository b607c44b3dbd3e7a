/**
 * Standard output that is redirected to a file.
 *
 * Node's own stream for files ignores how much of a text the system has taken. On a disk that is
 * nearly full, the end of the output would be missing, and the command would succeed.
 * @module
 */
import { fstatSync, writeSync } from "node:fs";
import { codeOf, messageOf, RockpoolError } from "../../../base/common/errors.ts";

type Write = (descriptor: number, bytes: Uint8Array, offset: number) => number;

/** @throws RockpoolError RESOURCE_EXHAUSTED when the disk is full; UNAVAILABLE */
export function writeWhole(
  descriptor: number,
  output: string | Uint8Array,
  write: Write = writeSync,
): void {
  const bytes = typeof output === "string" ? Buffer.from(output) : output;
  try {
    for (let done = 0; done < bytes.length;) done += write(descriptor, bytes, done);
  } catch (error) {
    const code = codeOf(error);
    const isFull = code === "ENOSPC" || code === "EDQUOT" || code === "EFBIG";
    throw new RockpoolError(
      isFull ? "RESOURCE_EXHAUSTED" : "UNAVAILABLE",
      `The output is incomplete: ${messageOf(error)}`,
      "Make room, or write it elsewhere",
      { cause: error },
    );
  }
}

/**
 * Whether a descriptor is neither a pipe nor a socket. For a disk or a directory, Node's own
 * streams read nothing and drop what is written, without an error.
 */
export function isFile(descriptor: number): boolean {
  const status = fstatSync(descriptor);
  return !status.isFIFO() && !status.isSocket();
}
