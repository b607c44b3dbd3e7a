/**
 * Signs requests by AWS Signature Version 4. The SDK's signer takes several times the CPU,
 * since it clones the request and hashes asynchronously.
 * @module
 */
import { createHash, createHmac } from "node:crypto";
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";

export type Login = {
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
  /** How far the store's clock is ahead of this host's, once the store has objected. */
  readonly clockOffsetMs: number;
};
/** Path and query are in canonical form, and the names of headers in lower case. */
export type UnsignedRequest = {
  readonly method: "GET" | "HEAD" | "PUT" | "DELETE";
  readonly path: string;
  readonly query: string;
  readonly headers: Record<string, string>;
};
/** All that a thread needs to sign a request. */
export type SmallRequest = UnsignedRequest & {
  /** Null for a public bucket. */
  readonly login: Login | null;
};

export const BODY_HASH = "x-amz-content-sha256";
export const BODY_CRC = "x-amz-checksum-crc32c";
const ALGORITHM = "AWS4-HMAC-SHA256";
const sha256 = (data: string | Uint8Array) => createHash("sha256").update(data).digest("hex");
const hmac = (key: string | Buffer, text: string) => createHmac("sha256", key).update(text);
const NO_BODY = sha256("");
/** By scope and secret. */
const derivedKeys = new BoundedMap<string, string | Buffer>(256);

/** Completes the request's headers. @param body null also if they describe it already */
export function signed(request: SmallRequest, body: Uint8Array | null) {
  const { path, query, headers, login } = request;
  if (body !== null) {
    headers["content-length"] = `${body.length}`;
    headers[BODY_CRC] = base64OfCrc(dataPlane().kernel.crc32c(body));
    headers[BODY_HASH] = sha256(body);
  }
  if (login !== null) sign(request, login, Date.now() + login.clockOffsetMs);
  return { target: query === "" ? path : `${path}?${query}`, headers };
}

export function base64OfCrc(crc: number): string {
  const digest = Buffer.allocUnsafe(4);
  digest.writeUInt32BE(crc);
  return digest.toString("base64");
}

/** Adds the signature to the request's headers, which have the hash of a body already. */
export function sign(
  { method, path, query, headers }: UnsignedRequest,
  login: Login,
  nowMs: number,
) {
  const { region, accessKeyId, secretAccessKey, sessionToken } = login;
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
  const digest = sha256(`${method}\n${path}\n${query}\n${lines}\n${signed}\n${headers[BODY_HASH]}`);
  const key = keyFor(secretAccessKey, scope);
  const signature = hmac(key, `${ALGORITHM}\n${time}\n${scope}\n${digest}`).digest("hex");
  headers["authorization"] =
    `${ALGORITHM} Credential=${accessKeyId}/${scope}, SignedHeaders=${signed}, Signature=${signature}`;
}

function canonical(value = ""): string {
  return value.trim().replace(/\s+/g, " ");
}

function keyFor(secret: string, scope: string): string | Buffer {
  let key = derivedKeys.get(`${scope} ${secret}`);
  if (key !== undefined) return key;
  key = `AWS4${secret}`;
  for (const part of scope.split("/")) key = hmac(key, part).digest();
  derivedKeys.set(`${scope} ${secret}`, key);
  return key;
}
