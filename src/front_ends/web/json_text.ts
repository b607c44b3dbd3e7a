/**
 * JSON with 64-bit integers, because ids are numbers in Alluxio's REST interface.
 * @module
 */
import { randomUUID } from "node:crypto";

/** A random marker, so that no text can look like a number. */
const MARK = randomUUID();
const MARKED = new RegExp(`"${MARK}(-?\\d+)"`, "g");

export function jsonText(value: unknown): string {
  const text = JSON.stringify(value, (_key, inner: unknown) =>
    typeof inner === "bigint" ? `${MARK}${inner}` : inner,
  );
  return text.replace(MARKED, "$1");
}
