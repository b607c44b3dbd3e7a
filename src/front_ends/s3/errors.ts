/**
 * S3's errors: code, HTTP status and message, and how errors of the file system become them.
 *
 * Clients decide by the code; the messages are those that users know from S3.
 * @module
 */
import { isRockpoolError, type RockpoolError } from "../../base/common/errors.ts";
import { isQuotaExceeded } from "../../base/common/quota_error.ts";

const STANDARD = {
  AccessDenied: [403, "Access Denied."],
  AccessControlListNotSupported: [400, "The bucket does not allow ACLs."],
  AccessForbidden: [403, "No CORS rule of the bucket allows this origin, method and headers."],
  AuthorizationHeaderMalformed: [400, "The authorization header is malformed."],
  AuthorizationQueryParametersError: [400, "The query parameters of the signature are invalid."],
  BadDigest: [400, "The Content-MD5 you specified did not match what we received."],
  BadRequest: [400, "An error occurred when parsing the HTTP request."],
  BucketAlreadyExists: [
    409,
    "The requested bucket name is not available. Please select a different name and try again.",
  ],
  BucketAlreadyOwnedByYou: [
    409,
    "Your previous request to create the named bucket succeeded and you already own it.",
  ],
  BucketNotEmpty: [409, "The bucket you tried to delete is not empty."],
  EntityTooLarge: [400, "Your proposed upload exceeds the maximum allowed object size."],
  EntityTooSmall: [400, "Your proposed upload is smaller than the minimum allowed size"],
  IncompleteBody: [400, "The request body terminated unexpectedly"],
  InternalError: [500, "We encountered an internal error, please try again."],
  InvalidAccessKeyId: [403, "The AWS Access Key Id you provided does not exist in our records."],
  InvalidArgument: [400, "An argument is invalid."],
  InvalidBucketAclWithObjectOwnership: [
    400,
    "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting",
  ],
  InvalidBucketName: [400, "The specified bucket is not valid."],
  InvalidChunkSizeError: [
    400,
    "Only the last chunk is allowed to have a size less than 8192 bytes",
  ],
  InvalidDigest: [400, "The Content-Md5 you specified is not valid."],
  InvalidLocationConstraint: [400, "The specified location-constraint is not valid"],
  InvalidObjectState: [403, "The object is archived: restore it in its under store."],
  InvalidPart: [
    400,
    "One or more of the specified parts could not be found.  The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.",
  ],
  InvalidPartNumber: [416, "The requested partnumber is not satisfiable."],
  InvalidPartOrder: [
    400,
    "The list of parts was not in ascending order. Parts must be ordered by part number.",
  ],
  InvalidPolicyDocument: [400, "The policy of the form is invalid."],
  InvalidRange: [416, "The requested range is not satisfiable"],
  InvalidRedirectLocation: [400, "The website redirect location is invalid."],
  InvalidRequest: [400, "Invalid Request."],
  InvalidTag: [400, "The TagKey you have provided is invalid"],
  InvalidToken: [400, "The provided token is malformed or otherwise invalid."],
  InvalidURI: [400, "The specified URI couldn't be parsed."],
  KeyTooLongError: [400, "Your key is too long."],
  MalformedPOSTRequest: [
    400,
    "The body must be complete multipart/form-data with a part named file.",
  ],
  MalformedTrailerError: [
    400,
    "The request contained trailing data that was not well-formed or did not conform to our published schema.",
  ],
  MalformedXML: [
    400,
    "The XML you provided was not well-formed or did not validate against our published schema.",
  ],
  MaxMessageLengthExceeded: [400, "Your request was too big."],
  MaxPostPreDataLengthExceededError: [400, "The fields before the file are too large."],
  MetadataTooLarge: [400, "Your metadata headers exceed the maximum allowed metadata size"],
  MethodNotAllowed: [405, "The specified method is not allowed against this resource."],
  MissingContentLength: [411, "You must provide the Content-Length HTTP header."],
  NoSuchBucket: [404, "The specified bucket does not exist."],
  NoSuchCORSConfiguration: [404, "The CORS configuration does not exist."],
  NoSuchKey: [404, "The specified key does not exist."],
  NoSuchObjectLockConfiguration: [
    400,
    "The specified object does not have a ObjectLock configuration.",
  ],
  NoSuchTagSet: [404, "The TagSet does not exist."],
  NoSuchUpload: [
    404,
    "The specified multipart upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.",
  ],
  NoSuchVersion: [404, "The specified version does not exist."],
  NotImplemented: [501, "A header you provided implies functionality that is not implemented."],
  OperationAborted: [
    409,
    "A conflicting conditional operation is currently in progress against this resource. Try again.",
  ],
  /** Not in S3: a directory cannot be replaced by an object, nor an object lie below another. */
  ObjectParentIsFile: [409, "Object parent already exists as a file."],
  ExistingObjectIsDirectory: [409, "Existing Object is a directory."],
  DirectoryObjectContainsData: [400, "Directory object contains data payload."],
  ObjectLockConfigurationNotFoundError: [
    404,
    "Object Lock configuration does not exist for this bucket.",
  ],
  PreconditionFailed: [412, "At least one of the pre-conditions you specified did not hold."],
  /** Not in S3: the code and status of Ceph's gateway, after which clients do not try again. */
  QuotaExceeded: [403, "Quota exceeded."],
  RequestTimeTooSkewed: [
    403,
    "The difference between the request time and the current time is too large.",
  ],
  SignatureDoesNotMatch: [
    403,
    "The request signature we calculated does not match the signature you provided. Check your key and signing method.",
  ],
  ServiceUnavailable: [503, "Please reduce your request rate."],
  SlowDown: [503, "Please reduce your request rate."],
  XAmzContentSHA256Mismatch: [
    400,
    "The provided 'x-amz-content-sha256' header does not match what was computed.",
  ],
} as const satisfies Readonly<Record<string, readonly [status: number, message: string]>>;

export type S3ErrorCode = keyof typeof STANDARD;

/** Further elements of an error's document, in order. */
export type S3ErrorDetails = Readonly<Record<string, string | number>>;

export class S3Error extends Error {
  override readonly name = "S3Error";
  readonly code: S3ErrorCode;
  readonly status: number;
  readonly details: S3ErrorDetails;

  constructor(
    code: S3ErrorCode,
    message: string | null = null,
    details: S3ErrorDetails = {},
    cause?: unknown,
  ) {
    super(message ?? STANDARD[code][1], { cause });
    this.code = code;
    this.status = STANDARD[code][0];
    this.details = details;
  }
}

/** An invalid argument, with its name and value, as S3 reports it. */
export function invalidArgument(name: string, value: string, message: string): S3Error {
  return new S3Error("InvalidArgument", message, { ArgumentName: name, ArgumentValue: value });
}

/** What clients are told of an error of the file system. The remedy is for operators: logs only. */
function fromFileSystem(error: RockpoolError): S3Error {
  const told = (code: S3ErrorCode, message: string | null = error.message) =>
    new S3Error(code, message, {}, error);
  if (isQuotaExceeded(error)) return told("QuotaExceeded");
  if (error.reason === "ARCHIVED") return told("InvalidObjectState", null);
  // Some clients repeat a request after 409 by themselves.
  if (error.reason === "UNSHOWN_VERSION") return told("PreconditionFailed");
  switch (error.status) {
    case "NOT_FOUND":
      return told("NoSuchKey", null);
    case "PERMISSION_DENIED":
    case "UNAUTHENTICATED":
      return told("AccessDenied", null);
    case "INVALID_ARGUMENT":
      return told("InvalidArgument");
    case "FAILED_PRECONDITION":
    case "ALREADY_EXISTS":
      return told("InvalidRequest");
    case "ABORTED":
      return told("OperationAborted", null);
    case "UNIMPLEMENTED":
      return told("NotImplemented");
    case "RESOURCE_EXHAUSTED":
      return told("SlowDown");
    case "UNAVAILABLE":
    case "DEADLINE_EXCEEDED":
    case "OUT_OF_RANGE": // A file was replaced while it was read.
      return told("ServiceUnavailable");
    default:
      return told("InternalError", null);
  }
}

export function s3ErrorOf(error: unknown): S3Error {
  if (error instanceof S3Error) return error;
  if (isRockpoolError(error)) return fromFileSystem(error);
  return new S3Error("InternalError", null, {}, error);
}
