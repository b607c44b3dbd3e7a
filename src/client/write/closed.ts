/**
 * Waits for streams that are given up.
 * @module
 */
import type { Writable } from "node:stream";
import { RockpoolError } from "../../base/common/errors.ts";

/** Resolves when a stream that failed, or was destroyed, has cleaned up. */
export async function closed(stream: Writable): Promise<void> {
  if (stream.closed) return;
  stream.on("error", () => undefined); // the caller knows it already
  await new Promise<void>((resolve) => stream.once("close", resolve));
}

/** The error for a stream whose file may be there or not. */
export function mayBeThere(path: string): RockpoolError {
  return new RockpoolError(
    "UNKNOWN",
    `Cannot tell whether an incomplete file was left at ${path}: the masters did not answer`,
    `Look with fs ls ${path}`,
  );
}
