/**
 * Fields that the commands of writers share with their leases (lease.ts). Pure.
 * @module
 */
import { bool, oneOf, struct, text } from "../../base/common/codec.ts";

/**
 * How a new file relates to its path until it is published:
 * - "named": it has the name, as an incomplete file.
 * - "shadow": the complete file that it overwrites keeps the name. It follows that file's renames,
 *   and is revoked when that file goes.
 * - "staged": it has no name, and replaces whatever is at its target then.
 * - "rewrite": the same, as the next version of an existing file.
 */
export const placement = oneOf("named", "shadow", "staged", "rewrite");

export const writeType = oneOf("cache", "async", "through");

export const holder = struct({
  /** "host:port" of the connection that opened the file. */
  peer: text,
  /** The operation id of that call; "" for none. */
  operation: text,
  /** The client names its file by path alone, and never renews the lease. */
  isPathOnly: bool,
});
