/**
 * AWS Signature Version 4: checks who signed a request, by header or by presigned URL.
 *
 * The signature covers method, path, query, the listed headers, and the hash of the body or the way
 * in which the body is signed (`chunked.ts`). Everything that S3 acts on must be signed, so an
 * unsigned `x-amz-` header is refused.
 * @module
 */
import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import { uriEncode } from "../../../base/common/uri_encode.ts";
import { invalidArgument, S3Error, type S3ErrorCode } from "../errors.ts";
import { parameter, type S3Request } from "../request.ts";
import { checkPayloadHash, UNSIGNED_PAYLOAD } from "./payload_hash.ts";

const ALGORITHM = "AWS4-HMAC-SHA256";
const TERMINAL = "aws4_request";
/** How far the clocks of client and service may differ. */
const SKEW_MAX_MS = 15 * 60_000;
const EXPIRES_MAX_SECONDS = 7 * 24 * 3600;

export type AccessKey = { readonly id: string; readonly user: string; readonly secret: string };

export type SignatureRules = {
  /** Null: there is no such key. */
  readonly keyOf: (accessKeyId: string) => AccessKey | null;
  /** Null: clients may name any region. */
  readonly region: string | null;
  readonly nowMs: number;
};

/** What the signatures of the body's chunks continue from. */
export type ChunkSigner = {
  /** The signature of a text of two or more lines, in hexadecimal digits. */
  readonly sign: (text: string) => string;
  readonly timestamp: string;
  readonly scope: string;
  /** The signature of the request's head, to which the first chunk refers. */
  readonly seed: string;
};

export type Signer = {
  readonly key: AccessKey;
  /** The value of `x-amz-content-sha256` that was signed. */
  readonly payloadHash: string;
  /** Null: the signature is of version 2, which has no signed chunks. */
  readonly chunks: ChunkSigner | null;
};

type Credential = {
  readonly accessKeyId: string;
  readonly date: string;
  readonly region: string;
  readonly scope: string;
};

/** The key that each access key signs with: it changes once a day, and takes four digests. */
const signingKeys = new WeakMap<AccessKey, { readonly scope: string; readonly bytes: Buffer }>();

function signingKeyOf(key: AccessKey, scope: string): Buffer {
  const known = signingKeys.get(key);
  if (known?.scope === scope) return known.bytes;
  const bytes = signingKey(key.secret, scope.split("/"));
  signingKeys.set(key, { scope, bytes });
  return bytes;
}

/** What a client claims, from the header or from the query. */
type Claim = {
  readonly credential: Credential;
  readonly signedHeaders: readonly string[];
  readonly signature: string;
  readonly timestamp: string;
  readonly payloadHash: string;
};

export const sha256Hex = (bytes: string | Uint8Array) =>
  createHash("sha256").update(bytes).digest("hex");
const hmac = (key: string | Uint8Array, text: string) =>
  createHmac("sha256", key).update(text).digest();

/** The path in the one encoding that is signed, however the client has encoded it. */
function canonicalPath(signedPath: string): string {
  return signedPath
    .split("/")
    .map((part) => uriEncode(decodeURIComponent(part))) // the request was decoded before
    .join("/");
}

function canonicalQuery(query: S3Request["query"]): string {
  return query
    .filter(([name]) => name !== "X-Amz-Signature")
    .map(([name, value]) => [uriEncode(name), uriEncode(value)] as const)
    .sort(([a, x], [b, y]) => (a < b ? -1 : a > b ? 1 : x < y ? -1 : x > y ? 1 : 0))
    .map(([name, value]) => `${name}=${value}`)
    .join("&");
}

export function canonicalRequest(
  request: S3Request,
  signedHeaders: readonly string[],
  payloadHash: string,
): string {
  const { headers } = request;
  const lines = signedHeaders.map(
    (name) => `${name}:${(headers.get(name) ?? "").trim().replace(/ +/g, " ")}\n`,
  );
  return [
    request.method,
    canonicalPath(request.signedPath),
    canonicalQuery(request.query),
    lines.join(""),
    signedHeaders.join(";"),
    payloadHash,
  ].join("\n");
}

/** @param credential date, region and service of the key */
export function signingKey(secret: string, [date, region, service]: readonly string[]): Buffer {
  const ofDay = hmac(`AWS4${secret}`, date ?? "");
  return hmac(hmac(hmac(ofDay, region ?? ""), service ?? ""), TERMINAL);
}

/** Refuses a credential, in the words of the header or of the query. */
type Refuse = (reason: string, details?: Readonly<Record<string, string>>) => S3Error;

function refusal(code: S3ErrorCode, prefix: string): Refuse {
  return (reason, details = {}) => new S3Error(code, `${prefix}${reason}`, details);
}

const ofHeader = refusal("AuthorizationHeaderMalformed", "The authorization header is malformed; ");
const ofQuery = refusal("AuthorizationQueryParametersError", "");
const ofQueryCredential = refusal(
  "AuthorizationQueryParametersError",
  "Error parsing the X-Amz-Credential parameter; ",
);

function parseCredential(text: string, wantedRegion: string | null, refuse: Refuse): Credential {
  const parts = text.split("/");
  const [terminal = "", service = "", region = "", date = ""] = parts.slice(-4).reverse();
  const accessKeyId = parts.slice(0, -4).join("/");
  if (parts.length !== 5 || accessKeyId === "")
    throw refuse(
      'the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".',
    );
  if (terminal !== TERMINAL)
    throw refuse(`incorrect terminal "${terminal}". This endpoint uses "${TERMINAL}".`);
  if (service !== "s3")
    throw refuse(`incorrect service "${service}". This endpoint belongs to "s3".`);
  if (wantedRegion !== null && region !== wantedRegion)
    throw refuse(`the region "${region}" is wrong; expecting "${wantedRegion}"`, {
      Region: wantedRegion,
    });
  if (!/^\d{8}$/.test(date))
    throw refuse(
      `incorrect date format "${date}". This date in the credential must be in the format "yyyyMMdd".`,
    );
  return { accessKeyId, date, region, scope: `${date}/${region}/s3/${TERMINAL}` };
}

/** The time of `20130524T000000Z`; null for other texts. */
function timeOf(timestamp: string): number | null {
  const match = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/.exec(timestamp);
  if (match === null) return null;
  const [, year, month, day, hour, minute, second] = match;
  const ms = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  return Number.isNaN(ms) ? null : ms;
}

const timestampOf = (ms: number) => `${new Date(ms).toISOString().replace(/[-:]|\.\d+/g, "")}`;

export const missingDate = () =>
  new S3Error("AccessDenied", "AWS authentication requires a valid Date or x-amz-date header.");

/** The time of the signature: `x-amz-date`, or an HTTP date in `Date`. */
function headerTimestamp({ headers }: S3Request): string {
  const given = headers.get("x-amz-date");
  if (given !== undefined && timeOf(given) !== null) return given;
  const date = given === undefined ? Date.parse(headers.get("date") ?? "") : Number.NaN;
  if (Number.isNaN(date)) throw missingDate();
  return timestampOf(date);
}

function claimOfHeader(request: S3Request, region: string | null): Claim {
  const header = request.headers.get("authorization") ?? "";
  const space = header.indexOf(" ");
  if (space < 0)
    throw invalidArgument(
      "Authorization",
      header,
      "Authorization header is invalid -- one and only one ' ' (space) required.",
    );
  const algorithm = header.slice(0, space);
  if (algorithm === "AWS") throw unsupportedMechanism();
  if (algorithm !== ALGORITHM)
    throw invalidArgument("Authorization", algorithm, "Unsupported Authorization Type");
  const components = header
    .slice(space + 1)
    .split(",")
    .map((one) => one.trim())
    .filter((one) => one !== "");
  if (components.length !== 3)
    throw ofHeader(
      "the authorization header requires three components: Credential, SignedHeaders, and Signature.",
    );
  const named = new Map<string, string>();
  for (const component of components) {
    const at = component.indexOf("=");
    if (at < 0) throw ofHeader(`the authorization component "${component}" is malformed.`);
    named.set(component.slice(0, at), component.slice(at + 1));
  }
  const required = (name: string) => {
    const value = named.get(name);
    if (value === undefined || value === "") throw ofHeader(`missing ${name}.`);
    return value;
  };
  const credentialText = required("Credential");
  const signedHeaders = required("SignedHeaders").split(";");
  const signature = required("Signature");
  const credential = parseCredential(credentialText, region, ofHeader);
  const timestamp = headerTimestamp(request);
  const payloadHash = request.headers.get("x-amz-content-sha256");
  if (payloadHash === undefined)
    throw new S3Error(
      "InvalidRequest",
      "Missing required header for this request: x-amz-content-sha256",
    );
  checkPayloadHash(payloadHash);
  return { credential, signedHeaders, signature, timestamp, payloadHash };
}

const unsupportedMechanism = () =>
  new S3Error(
    "InvalidRequest",
    "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.",
  );

/** @throws S3Error when the URL's time is over, or has not come */
function checkExpiry(request: S3Request, timestamp: string, nowMs: number): void {
  const text = parameter(request, "X-Amz-Expires") ?? "";
  if (!/^[+-]?\d+$/.test(text)) throw ofQuery("X-Amz-Expires should be a number");
  const seconds = Number(text);
  if (seconds < 0) throw ofQuery("X-Amz-Expires must be non-negative");
  if (seconds > EXPIRES_MAX_SECONDS)
    throw ofQuery(
      "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds",
    );
  const signedMs = timeOf(timestamp);
  if (signedMs === null)
    throw ofQuery(`X-Amz-Date must be in the ISO8601 Long Format "yyyyMMdd'T'HHmmss'Z'"`);
  if (signedMs > nowMs + SKEW_MAX_MS)
    throw new S3Error("AccessDenied", "Request is not valid yet.");
  const endMs = signedMs + seconds * 1000;
  if (nowMs > endMs)
    throw new S3Error("AccessDenied", "Request has expired.", {
      "X-Amz-Expires": seconds,
      Expires: new Date(endMs).toISOString(),
      ServerTime: new Date(nowMs).toISOString(),
    });
}

function claimOfQuery(request: S3Request, { region, nowMs }: SignatureRules): Claim {
  const given = (name: string) => parameter(request, name) ?? "";
  const algorithm = given("X-Amz-Algorithm");
  const names = ["Credential", "Signature", "Date", "SignedHeaders", "Expires"];
  if (algorithm === "" || names.some((name) => given(`X-Amz-${name}`) === ""))
    throw ofQuery(
      "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.",
    );
  if (algorithm === "AWS4-ECDSA-P256-SHA256")
    throw ofQuery(`X-Amz-Algorithm only supports "${ALGORITHM}"`);
  if (algorithm !== ALGORITHM)
    throw ofQuery(`X-Amz-Algorithm only supports "${ALGORITHM} and AWS4-ECDSA-P256-SHA256"`);
  const credential = parseCredential(given("X-Amz-Credential"), region, ofQueryCredential);
  const timestamp = given("X-Amz-Date");
  if (!timestamp.startsWith(credential.date))
    throw ofQuery(
      `Invalid credential date "${credential.date}". This date is not the same as X-Amz-Date: "${timestamp.slice(0, 8)}".`,
    );
  checkExpiry(request, timestamp, nowMs);
  return {
    credential,
    signedHeaders: given("X-Amz-SignedHeaders").split(";"),
    signature: given("X-Amz-Signature"),
    timestamp,
    payloadHash: request.headers.get("x-amz-content-sha256") ?? UNSIGNED_PAYLOAD,
  };
}

/** Headers that change what S3 does. */
const mustBeSigned = (name: string) => name === "host" || name.startsWith("x-amz-");
/** A presigned URL may come with these: they are what its body is checked against. */
const ABOUT_BODY = /^x-amz-(content-sha256|date|decoded-content-length|trailer|checksum-.*)$/;

function checkSignedHeaders({ headers }: S3Request, claim: Claim, isPresigned: boolean): void {
  const unsigned = [...headers.keys()].filter(
    (name) =>
      mustBeSigned(name) &&
      !claim.signedHeaders.includes(name) &&
      !(isPresigned && ABOUT_BODY.test(name)),
  );
  if (unsigned.length === 0) return;
  throw new S3Error(
    "AccessDenied",
    "There were headers present in the request which were not signed",
    { HeadersNotSigned: unsigned.sort().join(", ") },
  );
}

/** True when a request has a signature to check here. See also `isSignedV2`. */
export function isSigned(request: S3Request): boolean {
  return (
    request.headers.has("authorization") ||
    request.query.some(([name]) => /^X-Amz-(Algorithm|Signature|Credential)$/.test(name))
  );
}

/** Finds out who signed a request. @throws S3Error when nobody did who may */
export function checkSignature(request: S3Request, rules: SignatureRules): Signer {
  const isPresigned = !request.headers.has("authorization");
  const claim = isPresigned ? claimOfQuery(request, rules) : claimOfHeader(request, rules.region);
  const { credential, timestamp } = claim;
  // Keys of this service come without one.
  const token = parameter(request, "X-Amz-Security-Token") ?? "";
  if (token !== "" || request.headers.has("x-amz-security-token"))
    throw new S3Error("InvalidToken");
  const key = requireKey(rules, credential.accessKeyId);
  if (!isPresigned) {
    if (!timestamp.startsWith(credential.date))
      throw ofHeader(
        "The authorization header is malformed; Invalid credential date. Date is not the same as X-Amz-Date.",
      );
    checkSkew(timestamp, timeOf(timestamp) ?? 0, rules.nowMs);
  }
  checkSignedHeaders(request, claim, isPresigned);
  const secretKey = signingKeyOf(key, credential.scope);
  const sign = (text: string) => hmac(secretKey, text).toString("hex");
  const canonical = canonicalRequest(request, claim.signedHeaders, claim.payloadHash);
  const wanted = sign([ALGORITHM, timestamp, credential.scope, sha256Hex(canonical)].join("\n"));
  if (!isSame(wanted, claim.signature)) throw wrongSignature(key, claim.signature);
  const { scope } = credential;
  return {
    key,
    payloadHash: claim.payloadHash,
    chunks: { sign, timestamp, scope, seed: wanted },
  };
}

/** The signature that the policy of a form must have. @throws S3Error for a wrong credential */
export function signPolicy(
  policy: string,
  credential: string,
  rules: SignatureRules,
): { readonly key: AccessKey; readonly signature: string } {
  const refuse = refusal("InvalidArgument", "Error parsing the x-amz-credential field; ");
  const { accessKeyId, scope } = parseCredential(credential, rules.region, refuse);
  const key = requireKey(rules, accessKeyId);
  return { key, signature: hmac(signingKeyOf(key, scope), policy).toString("hex") };
}

/** @throws S3Error InvalidAccessKeyId */
export function requireKey(rules: SignatureRules, id: string): AccessKey {
  const key = rules.keyOf(id);
  if (key === null) throw new S3Error("InvalidAccessKeyId", null, { AWSAccessKeyId: id });
  return key;
}

/** @throws S3Error RequestTimeTooSkewed */
export function checkSkew(timeText: string, signedMs: number, nowMs: number): void {
  if (Math.abs(signedMs - nowMs) <= SKEW_MAX_MS) return;
  throw new S3Error("RequestTimeTooSkewed", null, {
    RequestTime: timeText,
    ServerTime: new Date(nowMs).toISOString(),
    MaxAllowedSkewMilliseconds: SKEW_MAX_MS,
  });
}

export const wrongSignature = ({ id }: AccessKey, given: string) =>
  new S3Error("SignatureDoesNotMatch", null, { AWSAccessKeyId: id, SignatureProvided: given });

/** Compares texts in constant time. */
export function isSame(wanted: string, given: string): boolean {
  const [a, b] = [Buffer.from(wanted), Buffer.from(given)];
  return a.length === b.length && timingSafeEqual(a, b);
}
