/**
 * Headers that a request has in its query. AWS's SDK for JavaScript moves those of a presigned URL
 * there, also the source of a copy and the conditions of a deletion.
 * @module
 */
import { checkHeaderValue } from "../call.ts";
import { S3Error } from "../errors.ts";
import { isHeaderName, type S3Request } from "../request.ts";

/** The SDK presigns a write with the checksum of no bytes, whatever body is sent later. */
const MOVED = /^x-amz-(?!(sdk-)?checksum-|content-sha256$)/;

/**
 * The request as its operation reads it. A real header comes before one in the query.
 * @throws S3Error InvalidArgument for what no header can hold
 */
export function withQueryHeaders(request: S3Request): S3Request {
  const moved = request.query
    .map(([name, value]) => [name.toLowerCase(), value] as const)
    .filter(([name]) => MOVED.test(name));
  if (moved.length === 0) return request;
  for (const [name, value] of moved) {
    if (!isHeaderName(name))
      throw new S3Error("InvalidArgument", "The query has a header with an invalid name");
    checkHeaderValue(name, value);
  }
  return { ...request, headers: new Map([...moved, ...request.headers]) };
}
