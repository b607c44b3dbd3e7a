/**
 * Reads of objects: GetObject, HeadObject, GetObjectAttributes.
 * @module
 */

import { backoffMs } from "../../base/common/backoff.ts";
import { withStatus } from "../../base/common/errors.ts";
import { CONTENT_HEADERS, DEFAULT_TYPE } from "../../base/common/object_headers.ts";
import { retry } from "../../base/world/waiting.ts";
import { bytesOfEach } from "../../data_plane/payload.ts";
import type { PartRun } from "./attributes.ts";
import {
  checkHeaderValue,
  checksumElements,
  checksumHeaders,
  type Handler,
  quoted,
  type S3Call,
  type S3Reply,
  xmlReply,
} from "./call.ts";
import {
  type ByteRange,
  isRangeOutdated,
  preconditionFailed,
  rangeOf,
  readRefusal,
} from "./conditions.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import { headersOfLock } from "./locks.ts";
import { isDirectoryKey } from "./names.ts";
import type { StoredObject } from "./objects.ts";
import { CHANGED_TRIES } from "./publish.ts";
import { parameter } from "./request.ts";
import { storedHeaders } from "./stored_headers.ts";
import { PARTS_MAX } from "./uploads.ts";

const DIRECTORY_TYPE = "application/x-directory";

/** @throws S3Error InvalidArgument */
export function partNumberOf(text: string): number {
  const number = /^-?\d{1,9}$/.test(text) ? Number(text) : Number.NaN;
  if (number >= 1 && number <= PARTS_MAX) return number;
  throw invalidArgument(
    "partNumber",
    text,
    "Part number must be an integer between 1 and 10000, inclusive.",
  );
}

/** The bytes of a part of an object that was uploaded in parts. Others have one part. */
export function partRange(
  runs: readonly PartRun[],
  number: number,
  lengthBytes: number,
): ByteRange & { readonly partCount: number } {
  const all = runs.length === 0 ? ([[1, lengthBytes]] as const) : runs;
  const partCount = all.reduce((sum, [count]) => sum + count, 0);
  let startBytes = 0;
  let before = 0;
  for (const [count, partBytes] of all) {
    if (number <= before + count)
      return {
        startBytes: startBytes + (number - before - 1) * partBytes,
        lengthBytes: partBytes,
        partCount,
      };
    before += count;
    startBytes += count * partBytes;
  }
  throw new S3Error("InvalidPartNumber", null, {
    ActualPartCount: partCount,
    PartNumberRequested: number,
  });
}

function descriptionOf(call: S3Call, object: StoredObject): Record<string, string | number> {
  const { attributes, key } = object;
  const overrides = CONTENT_HEADERS.flatMap((name) => {
    const value = parameter(call.request, `response-${name}`);
    return value === null ? [] : [[name, value] as const];
  });
  if (overrides.length > 0 && call.isAnonymous)
    throw new S3Error(
      "InvalidRequest",
      "Request specific response headers cannot be used for anonymous GET requests.",
    );
  // An answer that fails after the first bytes are read would leave the object's blocks open.
  for (const [name, value] of overrides) checkHeaderValue(name, value);
  const tagCount = Object.keys(attributes.tags).length;
  return {
    "content-type": isDirectoryKey(key) ? DIRECTORY_TYPE : DEFAULT_TYPE,
    ...attributes.headers,
    ...Object.fromEntries(overrides),
    ...Object.fromEntries(
      Object.entries(attributes.meta).map(([name, value]) => [`x-amz-meta-${name}`, value]),
    ),
    ...(tagCount === 0 ? {} : { "x-amz-tagging-count": tagCount }),
    ...headersOfLock(attributes.lock),
    "x-amz-storage-class": "STANDARD",
    "accept-ranges": "bytes",
  };
}

const versionHeaders = ({ etag, modifiedMs }: StoredObject) => ({
  etag: quoted(etag),
  "last-modified": new Date(modifiedMs).toUTCString(),
});

/** What to send of an object, without its bytes. */
function answerTo(call: S3Call, object: StoredObject): S3Reply & { readonly range: ByteRange } {
  const { headers } = call.request;
  const { attributes, lengthBytes } = object;
  const numberText = parameter(call.request, "partNumber");
  const range = isRangeOutdated(headers, object)
    ? null
    : rangeOf(headers.get("range"), lengthBytes);
  const part =
    numberText === null ? null : partRange(attributes.parts, partNumberOf(numberText), lengthBytes);
  const chosen = part ?? range;
  const whole = { startBytes: 0, lengthBytes };
  const { startBytes, lengthBytes: sentBytes } = chosen ?? whole;
  const isPart = chosen !== null && sentBytes > 0;
  // The checksum is that of all parts together.
  const isWhole = range === null && (part === null || attributes.parts.length === 0);
  const hasChecksum = isWhole && headers.get("x-amz-checksum-mode")?.toUpperCase() === "ENABLED";
  return {
    status: isPart ? 206 : 200,
    headers: {
      ...descriptionOf(call, object),
      ...versionHeaders(object),
      ...(hasChecksum ? checksumHeaders(attributes.checksum) : {}),
      ...(isPart
        ? { "content-range": `bytes ${startBytes}-${startBytes + sentBytes - 1}/${lengthBytes}` }
        : {}),
      ...(part === null || attributes.parts.length === 0
        ? {}
        : { "x-amz-mp-parts-count": part.partCount }),
      "content-length": sentBytes,
    },
    range: { startBytes, lengthBytes: sentBytes },
  };
}

/** Begins to read, so that a failure becomes an error and not a broken answer. */
async function begun(bytes: AsyncGenerator<Uint8Array>): Promise<AsyncGenerator<Uint8Array>> {
  const body = pausedAtFirst(bytes);
  await body.next();
  return body;
}

/** Yields nothing once the first piece is there. From then on, its end is that of the source. */
async function* pausedAtFirst(bytes: AsyncGenerator<Uint8Array>) {
  try {
    const first = await bytes.next();
    yield new Uint8Array(0);
    if (first.done !== true) yield first.value;
    yield* bytes;
  } finally {
    await bytes.return(undefined);
  }
}

/** Pauses before an object is looked up again that was replaced while it was read. */
const REPLACED_PAUSE = { minMs: 1, maxMs: 250 };

/** Reads the object that is there, also while others replace it again and again. */
function read(call: S3Call, isHead: boolean): Promise<S3Reply> {
  const retryIf = withStatus("OUT_OF_RANGE"); // the object went before its first byte was read
  const delayMs = (attempt: number) => backoffMs(attempt, REPLACED_PAUSE);
  return retry({ attemptsMax: CHANGED_TRIES, retryIf, delayMs, signal: call.signal }, (attempt) =>
    readVersion(call, isHead, attempt === 1),
  );
}

async function readVersion(call: S3Call, isHead: boolean, mayBeLeased: boolean): Promise<S3Reply> {
  const { request, objects, bucket, key } = call;
  const numberText = parameter(request, "partNumber");
  if (numberText !== null) partNumberOf(numberText);
  if (numberText !== null && request.headers.has("range"))
    throw new S3Error(
      "InvalidRequest",
      "Cannot specify both Range header and partNumber query parameter",
    );
  const leasedFor = isHead ? "status" : "bytes";
  const object = await objects.get(bucket, key, mayBeLeased ? { leasedFor } : {});
  const refusal = readRefusal(request.headers, object);
  if (refusal === "failed") throw preconditionFailed("If-Match");
  if (refusal === "notModified") return { status: 304, headers: versionHeaders(object) };
  const { range, ...reply } = answerTo(call, object);
  const body = isHead ? null : await bodyOf(call, object, range);
  // After the first bytes, with which a worker has got the headers.
  const headers = { ...reply.headers };
  try {
    const stored = await storedHeaders(objects.files, object.status, call.headerCache);
    for (const [name, value] of stored ?? [])
      if (parameter(request, `response-${name}`) === null) headers[name] = value;
    for (const [name, value] of Object.entries(headers)) checkHeaderValue(name, `${value}`);
  } catch (error) {
    if (!(body instanceof Uint8Array)) await body?.return(undefined);
    throw error;
  }
  return { status: reply.status, headers, ...(body !== null && { body }) };
}

async function bodyOf({ smallObjects, signal }: S3Call, object: StoredObject, range: ByteRange) {
  const { file, status, lengthBytes } = object;
  if (file === null || range.lengthBytes === 0) return null;
  const isOfDataset = status.isLeased === true && range.lengthBytes === lengthBytes;
  const small =
    (await smallObjects.read(file, signal)) ?? (isOfDataset ? await file.readWhole() : null);
  if (small !== null) return small.subarray(range.startBytes, range.startBytes + range.lengthBytes);
  return begun(bytesOfEach(file.payloads({ ...range, signal })));
}

export const getObject: Handler = (call) => read(call, false);
export const headObject: Handler = (call) => read(call, true);

const ATTRIBUTE_NAMES = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"];

export const getObjectAttributes: Handler = async ({ request, objects, bucket, key }) => {
  const header = request.headers.get("x-amz-object-attributes") ?? "";
  const wanted = header
    .split(",")
    .map((name) => name.trim())
    .filter((name) => name !== "");
  const unknown = wanted.find((name) => !ATTRIBUTE_NAMES.includes(name));
  if (unknown !== undefined)
    throw invalidArgument("x-amz-object-attributes", unknown, "Invalid attribute name specified.");
  const object = await objects.get(bucket, key);
  if (wanted.length === 0)
    throw new S3Error(
      "InvalidRequest",
      "The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty",
    );
  const has = (name: string) => wanted.includes(name);
  const { attributes, etag, lengthBytes, modifiedMs } = object;
  const partCount = attributes.parts.reduce((sum, [count]) => sum + count, 0);
  const reply = xmlReply("GetObjectAttributesResponse", {
    ETag: has("ETag") ? etag : null,
    Checksum:
      has("Checksum") && attributes.checksum !== null
        ? checksumElements(attributes.checksum)
        : null,
    ObjectParts: has("ObjectParts") && partCount > 0 ? { TotalPartsCount: partCount } : null,
    StorageClass: has("StorageClass") ? "STANDARD" : null,
    ObjectSize: has("ObjectSize") ? lengthBytes : null,
  });
  return {
    ...reply,
    headers: { ...reply.headers, "last-modified": new Date(modifiedMs).toUTCString() },
  };
};
