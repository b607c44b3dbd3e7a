/**
 * An HTTP request as S3 reads it: bucket and key from path or host, decoded query, and headers.
 * @module
 */
import { S3Error } from "./errors.ts";

/** The path below which Alluxio's proxy serves S3. */
export const ALLUXIO_BASE = "/api/v1/s3";

export const METHODS = ["GET", "HEAD", "PUT", "POST", "DELETE"];

/** Parameters that choose another operation. Those without a handler answer NotImplemented. */
export const SUBRESOURCES = [
  ...["abac", "accelerate", "acl", "analytics", "attributes", "cors", "delete", "encryption"],
  ...["intelligent-tiering", "inventory", "legal-hold", "lifecycle", "location", "logging"],
  ...["metadataConfiguration", "metadataTable", "metrics", "notification", "object-lock"],
  ...["ownershipControls", "policy", "policyStatus", "publicAccessBlock", "renameObject"],
  ...["replication", "requestPayment", "restore", "retention", "select", "session", "tagging"],
  ...["torrent", "uploads", "versioning", "versions", "website", "uploadId", "annotation"],
];

export const isHeaderName = (name: string) => /^[\w!#$%&'*+.^`|~-]+$/.test(name);

export type S3Request = {
  readonly method: string;
  /** The path as the client sent and signed it, still encoded, without the query. */
  readonly signedPath: string;
  /** `/bucket/key` in the client's encoding, also when the bucket is in the host name. */
  readonly resourcePath: string;
  /** Decoded, in the client's order. */
  readonly query: readonly (readonly [name: string, value: string])[];
  /** Names in lower case. Repeated headers are joined by commas. */
  readonly headers: ReadonlyMap<string, string>;
  /** Null: the request is about all buckets. */
  readonly bucket: string | null;
  /** Null: the request is about the bucket. */
  readonly key: string | null;
};

/** @throws S3Error InvalidURI */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (error) {
    if (error instanceof URIError) throw new S3Error("InvalidURI");
    throw error;
  }
}

/** HTTP headers arrive as Latin-1; clients send UTF-8. */
function headerText(value: string): string {
  const isPlain = !/[\u0080-\u00ff]/.test(value);
  return isPlain ? value : Buffer.from(value, "latin1").toString("utf8");
}

/** @param raw names and values by turns, as Node has them */
export function headersOf(raw: readonly string[]): ReadonlyMap<string, string> {
  const headers = new Map<string, string>();
  for (let at = 0; at + 1 < raw.length; at += 2) {
    const name = (raw[at] ?? "").toLowerCase();
    const value = headerText(raw[at + 1] ?? "");
    const before = headers.get(name);
    headers.set(name, before === undefined ? value : `${before},${value}`);
  }
  return headers;
}

function queryOf(text: string): (readonly [string, string])[] {
  return text
    .split("&")
    .filter((part) => part !== "")
    .map((part) => {
      const at = part.indexOf("=");
      const [name, value] = at < 0 ? [part, ""] : [part.slice(0, at), part.slice(at + 1)];
      const plain = (one: string) => decoded(one.replaceAll("+", " "));
      return [plain(name), plain(value)] as const;
    });
}

/** The bucket in a host name such as `photos.s3.example.com`; null in path style. */
function bucketOfHost(host: string, domains: readonly string[]): string | null {
  const name = host.replace(/:\d+$/, "").toLowerCase();
  const domain = domains.find((one) => name.endsWith(`.${one.toLowerCase()}`));
  return domain === undefined ? null : name.slice(0, -domain.length - 1);
}

/**
 * Reads the parts of a request.
 * @param domains names of this service below which the name of a bucket may stand
 * @throws S3Error InvalidURI
 */
export function parseRequest(
  method: string,
  url: string,
  rawHeaders: readonly string[],
  domains: readonly string[],
): S3Request {
  // A proxy's form of the URL begins with the scheme.
  const target = url.replace(/^https?:\/\/[^/?]*/i, "");
  const at = target.indexOf("?");
  const signedPath = at < 0 ? target : target.slice(0, at);
  const headers = headersOf(rawHeaders);
  const isBelowBase = signedPath === ALLUXIO_BASE || signedPath.startsWith(`${ALLUXIO_BASE}/`);
  const path = isBelowBase ? signedPath.slice(ALLUXIO_BASE.length) : signedPath;
  const ofHost = bucketOfHost(headers.get("host") ?? "", domains);
  const whole = path.replace(/^\//, "");
  const slash = whole.indexOf("/");
  const bucket = ofHost ?? (slash < 0 ? whole : whole.slice(0, slash));
  const key = ofHost === null ? (slash < 0 ? "" : whole.slice(slash + 1)) : whole;
  return {
    method,
    signedPath,
    resourcePath: ofHost === null ? path : `/${ofHost}${path}`,
    query: queryOf(at < 0 ? "" : target.slice(at + 1)),
    headers,
    bucket: bucket === "" ? null : decoded(bucket),
    key: key === "" || bucket === "" ? null : decoded(key),
  };
}

/** The value of a parameter; null when it is absent. */
export function parameter({ query }: Pick<S3Request, "query">, name: string): string | null {
  return query.find(([one]) => one === name)?.[1] ?? null;
}

/**
 * The headers that are about the body. The request that ends an upload in parts has the checksum of
 * the whole object, not that of its document.
 */
export function headersOfBody(request: S3Request): S3Request["headers"] {
  const endsUpload = request.method === "POST" && parameter(request, "uploadId") !== null;
  if (!endsUpload) return request.headers;
  return new Map([...request.headers].filter(([name]) => !name.startsWith("x-amz-checksum-")));
}
