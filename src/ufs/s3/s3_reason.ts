/**
 * Finds out why a store of objects refuses to tell of one.
 *
 * An answer to HEAD has no body. When a session token has expired, Amazon's store says only "400"
 * there, as for an invalid request, which nobody would try again.
 * @module
 */
import { S3Error } from "./s3_errors.ts";

/**
 * @param list lists the object: the store's answer has a code
 * @throws the error of `list` in place of a HEAD's "400"
 */
export async function withReason<T>(
  head: Promise<T>,
  list: () => AsyncIterator<unknown>,
): Promise<T> {
  try {
    return await head;
  } catch (error) {
    if (error instanceof S3Error && error.http === 400) await list().next();
    throw error;
  }
}
