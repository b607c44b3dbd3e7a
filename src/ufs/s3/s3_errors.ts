/**
 * Turns S3's errors into RockpoolErrors with a status, the location, the store's message in one
 * line, and a remedy. They never contain a credential.
 * @module
 */
import { RockpoolError, type StatusName } from "../../base/common/errors.ts";
import { parseXml, XmlSyntaxError } from "../../base/world/xml.ts";
import { isFinal, PROXY_REFUSED, StoreError, TOO_LARGE } from "../store_error.ts";

const STATUS_OF_CODE: Readonly<Record<string, StatusName>> = {
  NoSuchKey: "NOT_FOUND",
  NotFound: "NOT_FOUND",
  NoSuchUpload: "NOT_FOUND",
  NoSuchBucket: "FAILED_PRECONDITION",
  PreconditionFailed: "FAILED_PRECONDITION",
  FileAlreadyExists: "FAILED_PRECONDITION",
  ObjectAlreadyExists: "FAILED_PRECONDITION",
  // Conflicts that pass. The others, such as a retention policy, would meet the same call again.
  ConditionalRequestConflict: "ABORTED",
  ConcurrentModification: "ABORTED",
  PendingCopyOperation: "ABORTED",
  ContainerBeingDeleted: "ABORTED",
  OperationAborted: "UNAVAILABLE",
  RequestTimeout: "UNAVAILABLE",
  [PROXY_REFUSED]: "UNAVAILABLE",
  BadDigest: "UNAVAILABLE",
  IncompleteBody: "UNAVAILABLE",
  XAmzContentChecksumMismatch: "UNAVAILABLE",
  XAmzContentSHA256Mismatch: "UNAVAILABLE",
  // These codes are needed for bulk removals, where a single object's error has no HTTP status.
  AccessDenied: "PERMISSION_DENIED",
  MethodNotAllowed: "PERMISSION_DENIED",
  InvalidArgument: "INVALID_ARGUMENT",
  InvalidRequest: "INVALID_ARGUMENT",
  InvalidAccessKeyId: "PERMISSION_DENIED",
  SignatureDoesNotMatch: "PERMISSION_DENIED",
  ExpiredToken: "PERMISSION_DENIED",
  TokenRefreshRequired: "PERMISSION_DENIED",
  InvalidObjectState: "FAILED_PRECONDITION",
  InvalidToken: "PERMISSION_DENIED",
  // Alluxio's clients take FAILED_PRECONDITION from a removal for a directory that is not empty.
  LeaseIdMissing: "PERMISSION_DENIED",
  CredentialsProviderError: "PERMISSION_DENIED",
  RequestTimeTooSkewed: "PERMISSION_DENIED",
  BadRegion: "INVALID_ARGUMENT",
  PermanentRedirect: "INVALID_ARGUMENT",
  AuthorizationHeaderMalformed: "INVALID_ARGUMENT",
  QuotaExceeded: "RESOURCE_EXHAUSTED",
  EntityTooLarge: "RESOURCE_EXHAUSTED",
  XMinioStorageFull: "RESOURCE_EXHAUSTED",
  XMinioAdminBucketQuotaExceeded: "RESOURCE_EXHAUSTED",
  NotImplemented: "UNIMPLEMENTED",
};
const STATUS_OF_HTTP: Readonly<Record<number, StatusName>> = {
  301: "INVALID_ARGUMENT",
  400: "INVALID_ARGUMENT",
  401: "PERMISSION_DENIED",
  403: "PERMISSION_DENIED",
  404: "NOT_FOUND",
  405: "PERMISSION_DENIED",
  408: "UNAVAILABLE",
  412: "FAILED_PRECONDITION",
  429: "UNAVAILABLE",
  501: "UNIMPLEMENTED",
  507: "RESOURCE_EXHAUSTED",
};

/** The names of properties, as they stand in remedies. */
export type StoreSettings = { readonly keys: string; readonly endpoint: string };

const AMAZON: StoreSettings = {
  keys: "s3a.accessKeyId and s3a.secretKey",
  endpoint: "alluxio.underfs.s3.endpoint",
};
const TOKEN =
  "Renew the session token where the AWS chain of credentials finds it; what is in environment variables is read at the start";
const REGION =
  "Set alluxio.underfs.s3.endpoint.region to the bucket's region, and alluxio.underfs.s3.endpoint when it is not Amazon's";
const REMEDY_OF_CODE: Readonly<Record<string, string>> = {
  NoSuchBucket: "Make the bucket, or correct its name in the URI",
  ExpiredToken: TOKEN,
  TokenRefreshRequired: TOKEN,
  InvalidToken: TOKEN,
  InvalidObjectState:
    "It is archived: restore it in the store, or copy it there to another storage class, then try again",
  LeaseIdMissing: "Another program has leased the blob: try again when the lease has ended",
  RequestTimeTooSkewed: "Set the clock of this machine",
  PublicEndpointForbidden:
    "Set fs.oss.endpoint to the region's internal endpoint, or to a custom domain of the bucket together with rockpool.underfs.oss.cname.enabled=true",
  [PROXY_REFUSED]:
    "Allow the store at the proxy, log in by http://USER:PASSWORD@HOST:PORT, or list the store in NO_PROXY",
  EntityTooLarge: TOO_LARGE,
  KeyTooLongError: "S3 takes paths of up to 1024 bytes",
};
/** Errors about who asks, not about what he may. */
const ABOUT_KEYS = /^(InvalidAccessKeyId|SignatureDoesNotMatch|CredentialsProviderError)$/;
/** OpenSSL's codes for a certificate of an unknown CA. */
export const UNTRUSTED = /SELF_SIGNED_CERT|^UNABLE_TO_(GET_ISSUER_CERT|VERIFY_LEAF_SIGNATURE)/;
const CA_BUNDLE =
  "Name a readable PEM file with its CA in AWS_CA_BUNDLE, or in the profile's ca_bundle";

function remedyOf(code: string, status: StatusName, settings: StoreSettings | null): string {
  const { keys, endpoint } = settings ?? AMAZON;
  if (ABOUT_KEYS.test(code))
    return settings === null
      ? `Correct ${keys}, or leave both out for the AWS chain of credentials`
      : `Correct ${keys} where they are set`;
  if (UNTRUSTED.test(code))
    return settings === null ? CA_BUNDLE : "Name its CA in NODE_EXTRA_CA_CERTS";
  const ofCode = REMEDY_OF_CODE[code];
  if (ofCode !== undefined) return ofCode;
  switch (status) {
    case "PERMISSION_DENIED":
      return `Check ${keys}, and that their holder may list, read, write and delete in the bucket`;
    case "UNAVAILABLE":
      return `It is tried again; check the store and ${endpoint}`;
    case "INVALID_ARGUMENT":
      return settings === null ? REGION : `Check ${endpoint}`;
    case "RESOURCE_EXHAUSTED":
      return "Free space in the store, or raise its quota";
    default:
      return "";
  }
}

const LINE_MAX = 300;
/** Codes of a failed condition. They do not always come with the status 412. */
const UNMET = /^((File|Object)AlreadyExists|PreconditionFailed)$/;
/** A blob that another program has locked. Azure answers 412, as for a replaced one. */
export const LEASED = "LeaseIdMissing";
/** End of MinIO's InternalError when a disk fills up during a write. */
const NO_SPACE = /no space left on device\)$/;
const ARCHIVED = "InvalidObjectState";
const NO_CONNECTION = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN)$/;

/**
 * Errors that say nothing about the request itself: every call fails until somebody renews a token
 * or sets a clock.
 */
const PASSING =
  /^(ExpiredToken|TokenRefreshRequired|RequestExpired|RequestTimeTooSkewed|CredentialsProviderError)$/;

/** An error with S3's own code and HTTP status. */
export class S3Error extends StoreError {
  readonly code: string;
  readonly http: number;

  /**
   * Whether an object was in the way, was another version, or was being changed: whoever looks at
   * it knows more.
   */
  get isConflict(): boolean {
    return this.http === 412 || (this.http === 409 && !isFinal(this));
  }

  override get isUnsent(): boolean {
    return this.isPassing || this.code === PROXY_REFUSED || NO_CONNECTION.test(this.code);
  }

  override get isArchived(): boolean {
    return this.code === ARCHIVED;
  }

  constructor(status: StatusName, message: string, remedy: string, { code, http }: S3Reason) {
    super(status, message, remedy, PASSING.test(code));
    this.code = code;
    this.http = http;
  }
}

type ObjectError = {
  readonly Code?: string | undefined;
  readonly Message?: string | undefined;
};

/** Codes with which a store says that it cannot answer at the moment. */
const OF_STORE =
  /Internal|Unavailable|SlowDown|Busy|Time(d)?Out|Throttl|TooMany|Quorum|NotInitialized|Down$|(Request|Bandwidth)Limit|ServerError|Gateway|^5\d\d$/i;

/**
 * An error of one object in an answer about many, in the form of the SDK's. It has a code and no
 * HTTP status.
 */
export function errorOfObject({ Code = "", Message = "" }: ObjectError): unknown {
  const httpStatusCode = Code === "" || OF_STORE.test(Code) ? 503 : 409;
  return { name: Code, message: Message, $metadata: { httpStatusCode } };
}

const fieldIn = (body: string, name: string) =>
  new RegExp(`<${name}>([^<]+)<`).exec(body)?.[1]?.trim();

/** Only this element is parsed, since the body may be cut off. */
function messageIn(body: string): string | undefined {
  const escaped = fieldIn(body, "Message");
  try {
    return escaped && parseXml(`<Message>${escaped}</Message>`).text;
  } catch (error) {
    if (error instanceof XmlSyntaxError) return escaped;
    throw error;
  }
}

/** The error of an answer with another status than 2xx, in the form of the SDK's. */
export function errorOfStatus(httpStatusCode: number, body: string): Error {
  const name = fieldIn(body, "Code") ?? (httpStatusCode === 404 ? "NotFound" : "");
  const error = new Error(messageIn(body) ?? "");
  return Object.assign(error, { name, $metadata: { httpStatusCode } });
}

/** Whether an error of the SDK has nothing to do with its request. */
export const isPassingError = (error: unknown) => PASSING.test(reasonOf(error).code);

/** Headers of an object, or of a store itself. No store sends all of them. */
const HEADER_OF_STORE = /^(etag$|last-modified$|x-(amz|goog|oss|cos|obs)-)/i;

/** @param isOfObject whether it answers a GET or HEAD; the success of a change has no page */
export function isProxyPage(headers: ReadonlyMap<string, string>, isOfObject: boolean): boolean {
  const isOfStore = [...headers.keys()].some((name) => HEADER_OF_STORE.test(name));
  const type = headers.get("content-type");
  if (type === undefined) return false;
  if (isOfObject) return !isOfStore;
  return headers.get("content-length") !== "0" && (!isOfStore || /^text\/html\b/i.test(type));
}

/**
 * The error of an answer that has the status 200 and no result, in the form of the SDK's. An
 * unknown code is a refusal, unless it blames the store.
 */
export function errorOfAnswer(body: string): Error {
  const code = fieldIn(body, "Code") ?? "";
  const isRefusal =
    code !== "" && !(code in STATUS_OF_CODE) && !OF_STORE.test(code) && !PASSING.test(code);
  const error = new Error(messageIn(body) ?? "an answer with the status 200 and no result");
  return Object.assign(error, { name: code, $metadata: { httpStatusCode: isRefusal ? 409 : 503 } });
}

type S3Reason = { readonly code: string; readonly http: number; readonly text: string };

/**
 * @param secrets are masked where the store repeats them
 * @param settings of a store that is not Amazon's, but speaks its protocol
 */
export function s3Error(
  what: string,
  error: unknown,
  secrets: readonly string[],
  settings: StoreSettings | null = null,
): RockpoolError {
  if (error instanceof RockpoolError) return error;
  const reason = reasonOf(error);
  const { code, http } = reason;
  const status =
    STATUS_OF_CODE[code] ??
    (NO_SPACE.test(reason.text) ? "RESOURCE_EXHAUSTED" : null) ??
    STATUS_OF_HTTP[http] ??
    (http === 409 && code === "" ? "ABORTED" : null) ??
    (http >= 400 && http < 500 ? "FAILED_PRECONDITION" : "UNAVAILABLE");
  const said = [code, reason.text].filter((part) => part !== "").join(": ");
  let message = `Cannot ${what}: ${said === "" ? "no answer" : said}`;
  for (const secret of secrets) message = message.replaceAll(secret, "******");
  return new S3Error(status, message, remedyOf(code, status, settings), reason);
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  // Fields of any object may be read by name; missing ones are undefined.
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}

function reasonOf(error: unknown): S3Reason {
  const fields = fieldsOf(error);
  const http = Number(fieldsOf(fields["$metadata"])["httpStatusCode"] ?? 0);
  const name = typeof fields["name"] === "string" ? fields["name"] : "";
  const system = typeof fields["code"] === "string" ? fields["code"] : "";
  const named = /^(|Error|AggregateError|UnknownError|Unknown|S3ServiceException)$/.test(name);
  const [line = ""] = String(fields["message"] ?? error).split("\n");
  // The SDK's own errors about regions have no name.
  const unnamed = /^Region (is missing|not accepted)/.test(line) ? "BadRegion" : system;
  const code = http === 407 ? PROXY_REFUSED : named ? unnamed : name;
  const text = line === "UnknownError" || line === "" ? (http === 0 ? "" : `HTTP ${http}`) : line;
  const status = UNMET.test(code) ? 412 : code === LEASED ? 409 : http === 200 ? 500 : http;
  return { code, http: status, text: text.slice(0, LINE_MAX) };
}

/** Whether the store asks for fewer requests. @param error an S3Error, or one of the SDK */
export function isThrottling(error: unknown): boolean {
  const { code, http } = error instanceof S3Error ? error : reasonOf(error);
  // An answer to HEAD has no body, and so no code.
  return http === 429 || (http === 503 && /^(SlowDown|ServerBusy|503|)$/.test(code));
}

/** The bucket's region, if an error of the SDK may be due to another one, and names it. */
export function regionNamedBy(error: unknown): string | null {
  const { $response, Region } = fieldsOf(error);
  const named = fieldsOf(fieldsOf($response)["headers"])["x-amz-bucket-region"] ?? Region;
  const isMisdirected = [301, 307, 400].includes(reasonOf(error).http);
  return isMisdirected && typeof named === "string" && /^[\w-]+$/.test(named) ? named : null;
}

/** The error of a store for an object that is not the version of a condition. */
export function versionChanged(place: string): S3Error {
  const reason = { code: "PreconditionFailed", http: 412, text: "" };
  return new S3Error("FAILED_PRECONDITION", `${place} has changed`, "", reason);
}

export function rangeIgnored(place: string, first: number): RockpoolError {
  return new RockpoolError(
    "UNIMPLEMENTED",
    `Cannot read ${place} from byte ${first}: the store gives whole objects only`,
    "Use a store, and what lies before it, that keeps to the header Range",
  );
}
