/**
 * A bucket's error as a message, for a request that one process has sent on behalf of another.
 * @module
 */
import { STATUS_CODES, statusName } from "../../base/common/errors.ts";
import { S3Error } from "./s3_errors.ts";

export type Failure = Pick<S3Error, "message" | "remedy" | "code" | "http"> & {
  readonly status: number;
};

/** Throws any other error. */
export function failureOf(error: unknown): Failure {
  if (!(error instanceof S3Error)) throw error;
  const { status, message, remedy, code, http } = error;
  return { status: STATUS_CODES[status], message, remedy, code, http };
}

/** The error as if this process had sent the request itself. */
export function storeErrorOf({ status, message, remedy, code, http }: Failure): S3Error {
  return new S3Error(statusName(status), message, remedy, { code, http, text: "" });
}
