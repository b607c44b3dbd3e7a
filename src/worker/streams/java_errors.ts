/**
 * Errors of streams, as Alluxio's client can take them.
 *
 * It uses the message as the pattern of `String.format`. With a path such as `ts=10%3A00` it would
 * throw a runtime exception that hides the reason, and would not try the read again.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";

export function forJava(error: unknown): unknown {
  if (!isRockpoolError(error) || !error.message.includes("%")) return error;
  const { status, message, remedy } = error;
  return new RockpoolError(status, message.replaceAll("%", "%%"), remedy, { cause: error });
}
