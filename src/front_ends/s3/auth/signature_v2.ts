/**
 * AWS Signature Version 2, with which boto3 presigns URLs and forms by default.
 *
 * It covers the method, `Content-MD5`, `Content-Type`, a time, the `x-amz-` headers, the path, and
 * the parameters that choose an operation. It covers neither the body nor a listing's parameters.
 * @module
 */
import { createHmac } from "node:crypto";
import { checkHeaderValue } from "../call.ts";
import { S3Error } from "../errors.ts";
import { ALLUXIO_BASE, parameter, type S3Request, SUBRESOURCES } from "../request.ts";
import { UNSIGNED_PAYLOAD } from "./payload_hash.ts";
import {
  type AccessKey,
  checkSkew,
  isSame,
  missingDate,
  requireKey,
  type SignatureRules,
  type Signer,
  wrongSignature,
} from "./signature.ts";

const AUTHORIZATION = /^AWS ([^:\s]+):(\S+)$/;

type Claim = { readonly keyId: string; readonly signature: string; readonly time: string };

export const signV2 = ({ secret }: AccessKey, text: string) =>
  createHmac("sha1", secret).update(text).digest("base64");

export function isSignedV2(request: S3Request): boolean {
  const header = request.headers.get("authorization");
  if (header !== undefined) return AUTHORIZATION.test(header);
  return parameter(request, "AWSAccessKeyId") !== null;
}

function claimOfHeader({ headers }: S3Request, nowMs: number): Claim {
  const [, keyId = "", signature = ""] =
    AUTHORIZATION.exec(headers.get("authorization") ?? "") ?? [];
  const date = headers.get("x-amz-date") ?? headers.get("date") ?? "";
  const signedMs = Date.parse(date);
  if (Number.isNaN(signedMs)) throw missingDate();
  checkSkew(date, signedMs, nowMs);
  return { keyId, signature, time: headers.has("x-amz-date") ? "" : date };
}

function claimOfQuery(request: S3Request, nowMs: number): Claim {
  const given = (name: string) => parameter(request, name) ?? "";
  const time = given("Expires");
  if (!/^\d{1,12}$/.test(time) || given("Signature") === "")
    throw new S3Error("AccessDenied", "The URL needs AWSAccessKeyId, Signature and Expires.");
  const endMs = Number(time) * 1000;
  if (nowMs > endMs)
    throw new S3Error("AccessDenied", "Request has expired.", {
      Expires: new Date(endMs).toISOString(),
      ServerTime: new Date(nowMs).toISOString(),
    });
  return { keyId: given("AWSAccessKeyId"), signature: given("Signature"), time };
}

type Pair = readonly [name: string, value: string];
const byName = ([a]: Pair, [b]: Pair) => (a < b ? -1 : a > b ? 1 : 0);

/** Includes those in the query, with the precedence that `withQueryHeaders` gives them. */
function amzHeaders({ query, headers }: S3Request): ReadonlyMap<string, string> {
  const all = [...query.map(([name, value]): Pair => [name.toLowerCase(), value]), ...headers];
  return new Map(all.filter(([name]) => name.startsWith("x-amz-")).sort(byName));
}

/** This signature does not tell a header from a parameter, so both bind the body. */
export function withSignedHeaders(request: S3Request): S3Request {
  return { ...request, headers: new Map([...request.headers, ...amzHeaders(request)]) };
}

function headerLine([name, value]: Pair): string {
  const line = `${name}:${value.trim()}`;
  checkHeaderValue(name, line); // a line break would let one header pass for two
  return line;
}

function signedQuery({ query }: S3Request): string {
  const signed = query
    .filter(
      ([name]) => SUBRESOURCES.includes(name) || /^(partNumber$|versionId$|response-)/.test(name),
    )
    .sort(byName)
    .map(([name, value]) => (value === "" ? name : `${name}=${value}`));
  return signed.length === 0 ? "" : `?${signed.join("&")}`;
}

/** Clients differ in whether they sign the endpoint's path, and a slash after a bucket. */
function signedPaths({ resourcePath, signedPath, key }: S3Request): readonly string[] {
  const paths = key === null ? [resourcePath, `${resourcePath}/`] : [resourcePath];
  return signedPath === ALLUXIO_BASE + resourcePath ? [...paths, signedPath] : paths;
}

/** Finds out who signed a request. @throws S3Error when the signature is wrong or has expired */
export function checkSignatureV2(request: S3Request, rules: SignatureRules): Signer {
  const { method, headers } = request;
  const claimOf = headers.has("authorization") ? claimOfHeader : claimOfQuery;
  const { keyId, signature, time } = claimOf(request, rules.nowMs);
  const amz = amzHeaders(request);
  if (amz.has("x-amz-security-token")) throw new S3Error("InvalidToken");
  const key = requireKey(rules, keyId);
  const head = [
    method,
    headers.get("content-md5") ?? "",
    headers.get("content-type") ?? "",
    time,
    ...Array.from(amz, headerLine),
  ].join("\n");
  const isRight = (path: string) =>
    isSame(signV2(key, `${head}\n${path}${signedQuery(request)}`), signature);
  if (!signedPaths(request).some(isRight)) throw wrongSignature(key, signature);
  const payloadHash = amz.get("x-amz-content-sha256") ?? UNSIGNED_PAYLOAD;
  return { key, payloadHash, chunks: null };
}
