/**
 * Reads the `Range` header of the Python package `alluxiofs`.
 *
 * For the slice `[start:end]` it sends `bytes=START-LAST`, where LAST is `end - 1`. Both may be
 * negative, and then count from the end of the file. Without an end, LAST is `start - 2`.
 *
 * Pure.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";

export type Slice = { readonly startBytes: number; readonly endBytes: number };

/**
 * The bytes that a header asks for; it may begin behind the file. Null without a header.
 * @throws RockpoolError INVALID_ARGUMENT for any other: the package would take the whole file for
 * its slice
 */
export function sliceOf(header: string, lengthBytes: number): Slice | null {
  if (header === "") return null;
  const [, first, last = ""] = /^bytes=(-?\d+)-(-?\d+)?$/.exec(header) ?? [];
  if (first === undefined)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Cannot read the range ${header}`,
      "Give integers as its start and end",
    );
  const placeOf = (index: number) => (index < 0 ? Math.max(0, lengthBytes + index) : index);
  const isOpen = last === "" || Number(last) === Number(first) - 2;
  const startBytes = placeOf(Number(first));
  const endBytes = isOpen ? lengthBytes : Math.min(placeOf(Number(last) + 1), lengthBytes);
  return { startBytes, endBytes: Math.max(startBytes, endBytes) };
}
