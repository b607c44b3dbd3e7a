/**
 * Signs requests by AWS Signature Version 4. The SDK's signer takes several times the CPU,
 * since it clones the request and hashes asynchronously.
 * @module
 */
import crypto from "node:crypto";
import { BoundedMap } from "../../base/common/bounded_map.ts";

export type Login = {
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
  /** How far the store's clock is ahead of this host's, once the store has objected. */
  readonly clockOffsetMs: number;
};
/** Path and query are in canonical form. */
export type RequestLine = {
  readonly method: "GET" | "HEAD" | "PUT" | "DELETE";
  readonly path: string;
  readonly query: string;
};
/** The names of headers are in lower case. */
export type UnsignedRequest = RequestLine & { readonly headers: Record<string, string> };
/** @returns the header `Authorization` */
export type Authorize = (line: RequestLine) => string;

export const BODY_HASH = "x-amz-content-sha256";
export const BODY_CRC = "x-amz-checksum-crc32c";
const ALGORITHM = "AWS4-HMAC-SHA256";
const BLOCK_BYTES = 64;

/** Node has `hash` since 20.12. It saves a native object, which costs more than a short hash. */
export const sha256: (data: string | Uint8Array, encoding?: "hex" | "binary") => string =
  crypto.hash === undefined
    ? (data, encoding = "hex") => crypto.createHash("sha256").update(data).digest(encoding)
    : (data, encoding = "hex") => crypto.hash("sha256", data, encoding);

const NO_BODY = sha256("");
/** By scope and secret. */
const signers = new BoundedMap<string, (text: string) => string>(256);

export function targetOf({ path, query }: RequestLine): string {
  return query === "" ? path : `${path}?${query}`;
}

export function base64OfCrc(crc: number): string {
  const digest = Buffer.allocUnsafe(4);
  digest.writeUInt32BE(crc);
  return digest.toString("base64");
}

/** Adds the signature to the request's headers, which have the hash of a body already. */
export function sign(request: UnsignedRequest, login: Login, nowMs: number): void {
  const authorization = authorizerOf(request.headers, login, nowMs)(request);
  request.headers["authorization"] = authorization;
}

/** Adds the time and the session's token to headers, which any number of requests may then have. */
export function authorizerOf(
  headers: Record<string, string>,
  { region, accessKeyId, secretAccessKey, sessionToken }: Login,
  nowMs: number,
): Authorize {
  const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, "");
  const scope = `${time.slice(0, 8)}/${region}/s3/aws4_request`;
  headers["x-amz-date"] = time;
  headers[BODY_HASH] ??= NO_BODY;
  if (sessionToken) headers["x-amz-security-token"] = sessionToken;
  const names = Object.keys(headers)
    .filter((name) => name !== "user-agent" && name !== "cache-control")
    .sort();
  const lines = names.map((name) => `${name}:${canonical(headers[name])}\n`).join("");
  const signed = names.join(";");
  const rest = `${lines}\n${signed}\n${headers[BODY_HASH]}`;
  const credential = `${ALGORITHM} Credential=${accessKeyId}/${scope}, SignedHeaders=${signed}`;
  const signatureOf = signerFor(secretAccessKey, scope);
  return ({ method, path, query }) => {
    const digest = sha256(`${method}\n${path}\n${query}\n${rest}`);
    return `${credential}, Signature=${signatureOf(`${ALGORITHM}\n${time}\n${scope}\n${digest}`)}`;
  };
}

function canonical(value = ""): string {
  return value.trim().replace(/\s+/g, " ");
}

function signerFor(secret: string, scope: string): (text: string) => string {
  const known = signers.get(`${scope} ${secret}`);
  if (known !== undefined) return known;
  let key = Buffer.from(`AWS4${secret}`);
  for (const part of scope.split("/")) key = crypto.createHmac("sha256", key).update(part).digest();
  const signer = hmacWith(key);
  signers.set(`${scope} ${secret}`, signer);
  return signer;
}

/** HMAC-SHA256 (RFC 2104) by two plain hashes, which take a third of the time of `createHmac`. */
function hmacWith(key: Buffer): (text: string) => string {
  const padded = (pad: number, moreBytes: number) => {
    const block = Buffer.alloc(BLOCK_BYTES + moreBytes, pad);
    for (const [at, byte] of key.entries()) block[at] = byte ^ pad;
    return block;
  };
  const outer = padded(0x5c, key.length);
  let inner = padded(0x36, 0);
  return (text) => {
    const textBytes = Buffer.byteLength(text);
    if (inner.length !== BLOCK_BYTES + textBytes) inner = padded(0x36, textBytes);
    inner.write(text, BLOCK_BYTES);
    outer.write(sha256(inner, "binary"), BLOCK_BYTES, "binary");
    return sha256(outer);
  };
}
