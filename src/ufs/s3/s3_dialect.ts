/**
 * Stores of others that speak S3's protocol, and how each differs from Amazon's.
 *
 * - None knows the conditions of Amazon's writes. Each has a header of its own that forbids to
 *   replace an object. Google can also ask for a version, by its generation.
 * - They check bodies by `Content-MD5`, and do not know Amazon's newer checksums.
 * - Google refuses headers that begin with `x-amz-` beside its own: all are renamed
 *   (google_signer.ts).
 * - Google unpacks objects with `Content-Encoding: gzip`, unless the call accepts that encoding. It
 *   may stream them, and then tells their length in a header of its own.
 * @module
 */
import { createHash } from "node:crypto";
import type { S3Client } from "@aws-sdk/client-s3";
import type { StoreSettings } from "./s3_errors.ts";
import type { s3 } from "./s3_sdk.ts";

/** What a signer sees of a request, and may change. */
export type StoreRequest = {
  readonly method: string;
  readonly hostname: string;
  /** Percent-encoded. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string | readonly string[] | null>>;
  headers: Record<string, string>;
  readonly body?: unknown;
};

export type S3Dialect = {
  /** Scheme of the store's URIs. */
  readonly scheme: "gs" | "oss" | "cos" | "obs";
  /** Alluxio's name of the store. */
  readonly type: string;
  /** The header of a call that must not replace an object. */
  readonly newOnly: readonly [name: string, value: string];
  /** The header of a call that may only replace or remove this version; null: there is none. */
  readonly onlyVersion: string | null;
  /** What the store's own headers begin with, if it does not take Amazon's. */
  readonly prefix: string;
  /** Signs a request in the store's own way; null: as Amazon's. */
  readonly sign: ((request: StoreRequest) => Promise<void>) | null;
  /** The properties to name in errors. */
  readonly settings: StoreSettings;
};

const AMAZON = "x-amz-";

/** Alibaba Cloud's, Tencent Cloud's and Huawei Cloud's stores, which take Amazon's signatures. */
const AMAZON_LIKE = {
  onlyVersion: null,
  prefix: AMAZON,
  sign: null,
} as const;

export const OSS: S3Dialect = {
  ...AMAZON_LIKE,
  scheme: "oss",
  type: "oss",
  newOnly: ["x-oss-forbid-overwrite", "true"],
  settings: {
    keys: "fs.oss.accessKeyId and fs.oss.accessKeySecret",
    endpoint: "fs.oss.endpoint",
  },
};

export const COS: S3Dialect = {
  ...AMAZON_LIKE,
  scheme: "cos",
  type: "cos",
  newOnly: ["x-cos-forbid-overwrite", "true"],
  settings: {
    keys: "fs.cos.access.key and fs.cos.secret.key",
    endpoint: "fs.cos.region and fs.cos.app.id",
  },
};

export const OBS: S3Dialect = {
  ...AMAZON_LIKE,
  scheme: "obs",
  type: "obs",
  newOnly: ["x-amz-forbid-overwrite", "true"],
  settings: { keys: "fs.obs.accessKey and fs.obs.secretKey", endpoint: "fs.obs.endpoint" },
};

export function googleDialect(sign: NonNullable<S3Dialect["sign"]>): S3Dialect {
  return {
    scheme: "gs",
    type: "gcs",
    newOnly: ["x-goog-if-generation-match", "0"],
    onlyVersion: "x-goog-if-generation-match",
    prefix: "x-goog-",
    sign,
    settings: {
      keys: "fs.gcs.credential.path, or fs.gcs.accessKeyId and fs.gcs.secretAccessKey,",
      endpoint: "rockpool.underfs.gcs.endpoint",
    },
  };
}

/** The SDK's requests have these fields. */
const requestOf = (args: { readonly request: unknown }) => args.request as StoreRequest;

function renamed(headers: Readonly<Record<string, string>>, from: string, to: string) {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [
      name.toLowerCase().startsWith(from) ? to + name.slice(from.length) : name,
      value,
    ]),
  );
}

/** An error as the SDK throws it for the store's answer 412. */
function changed(): Error {
  const error = Object.assign(new Error("the object was replaced or removed"), {
    $metadata: { httpStatusCode: 412 },
  });
  error.name = "PreconditionFailed";
  return error;
}

/** Null for the SDK's error of a missing object. */
function nullIfMissing(error: unknown): null {
  const { $metadata } = error as { $metadata?: { httpStatusCode?: number } }; // as all of the SDK's
  if ($metadata?.httpStatusCode === 404) return null;
  throw error;
}

/** Makes a client of the SDK speak a dialect. */
export function speak(sdk: typeof s3, client: S3Client, dialect: S3Dialect): void {
  const { newOnly, onlyVersion, prefix, sign } = dialect;
  /** The version of the object with this etag. @throws 412 when it has another one */
  const versionOf = async (input: object, etag: string): Promise<string> => {
    const { Bucket, Key } = input as { Bucket: string; Key: string }; // as in all calls on objects
    const look = client.send(new sdk.HeadObjectCommand({ Bucket, Key }));
    const found = await look.catch(nullIfMissing);
    if (found?.VersionId === undefined || found.ETag !== etag) throw changed();
    return found.VersionId;
  };
  client.middlewareStack.add(
    (next) => async (args) => {
      const { method, headers, body } = requestOf(args);
      for (const name of Object.keys(headers))
        if (/^x-amz-(checksum-|sdk-checksum-)/.test(name)) delete headers[name];
      if (method === "GET" || method === "HEAD") return next(args);
      const etag = headers["if-match"];
      delete headers["if-match"];
      if (etag !== undefined && onlyVersion !== null)
        headers[onlyVersion] = await versionOf(args.input, etag);
      if (headers["if-none-match"] !== undefined) {
        delete headers["if-none-match"];
        headers[newOnly[0]] = newOnly[1];
      }
      // Amazon's signatures cover files' bytes by themselves.
      const isCovered = sign === null && typeof body !== "string";
      if (!isCovered && (typeof body === "string" || body instanceof Uint8Array))
        headers["content-md5"] = createHash("md5").update(body).digest("base64");
      if (sign !== null) headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD";
      return next(args);
    },
    { step: "build", name: "dialectMiddleware", priority: "low" },
  );
  if (sign === null) return;
  client.middlewareStack.add(
    (next) => async (args) => {
      const request = requestOf(args);
      request.headers = renamed(request.headers, AMAZON, prefix);
      const isRead = "Key" in args.input && /^(GET|HEAD)$/.test(request.method);
      if (isRead) request.headers["accept-encoding"] = "gzip";
      await sign(request);
      const result = await next(args);
      const response = result.response as { headers: Record<string, string> };
      const headers = renamed(response.headers, prefix, AMAZON);
      const version = headers[`${AMAZON}generation`];
      if (version !== undefined) headers[`${AMAZON}version-id`] = version;
      const length = headers[`${AMAZON}stored-content-length`];
      if (request.method === "HEAD" && length !== undefined) headers["content-length"] ??= length;
      response.headers = headers;
      return result;
    },
    { step: "deserialize", name: "dialectSigner", priority: "low" },
  );
}
