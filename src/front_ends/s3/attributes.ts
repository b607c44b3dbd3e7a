/**
 * What S3 knows of an object besides its bytes, kept in an extended attribute of its file or
 * directory.
 *
 * The attribute `rockpool.s3` holds a JSON object:
 *
 *     v        1
 *     etag     32 hexadecimal digits; after an upload in parts "-" and their number
 *     headers  Content-Type and others that are returned as they came; names in lower case
 *     meta     what the client sent as x-amz-meta-…
 *     tags     names and values
 *     sum      [algorithm, value, type] of the checksum
 *     parts    [count, length] of each run of parts with equal lengths
 *     upload   id of the upload in parts that the object comes from
 *     retain   [mode, milliseconds since 1970]: its retention
 *     hold     whether it is under legal hold
 *     locks    of a bucket: [], or [mode, unit, count] of the retention for new objects
 *     implied  true: the directory exists only because of the objects below it
 *
 * Absent fields are empty. Readers ignore fields that they do not know. `attributes.test.ts` has
 * values that must decode for ever.
 * @module
 */
import { createHash } from "node:crypto";
import { CONTENT_HEADERS, META } from "../../base/common/object_headers.ts";
import { lockModeOf, lockOf, NO_LOCK, type ObjectLock } from "../../base/common/object_lock.ts";
import type { FileStatus } from "../../client/file_status.ts";
import { algorithmOf, type Checksum } from "./checksums/digests.ts";
import { S3Error } from "./errors.ts";
import type { BucketLocks } from "./locks.ts";
import type { S3Request } from "./request.ts";
import type { Tags } from "./tags.ts";

export const ATTRIBUTE = "rockpool.s3";
const VERSION = 1;
const DECODER = new TextDecoder();

export type PartRun = readonly [count: number, lengthBytes: number];

export type ObjectAttributes = {
  readonly etag: string | null;
  readonly headers: Readonly<Record<string, string>>;
  readonly meta: Readonly<Record<string, string>>;
  readonly tags: Tags;
  readonly checksum: Checksum | null;
  readonly parts: readonly PartRun[];
  /** Shows a client that repeats the end of an upload that it has ended. */
  readonly uploadId: string | null;
  readonly isImplied: boolean;
  readonly lock: ObjectLock;
  /** The locks of a bucket. Null: its objects cannot be locked. */
  readonly locks: BucketLocks | null;
};

export const NO_ATTRIBUTES: ObjectAttributes = {
  etag: null,
  headers: {},
  meta: {},
  tags: {},
  checksum: null,
  parts: [],
  uploadId: null,
  isImplied: false,
  lock: NO_LOCK,
  locks: null,
};

export type Xattr = ReadonlyMap<string, Uint8Array>;

export function encodeAttributes(attributes: Partial<ObjectAttributes>): Xattr {
  const all = { ...NO_ATTRIBUTES, ...attributes };
  const { etag, headers, meta, tags, checksum, parts, uploadId, isImplied } = all;
  const { retention, isHeld } = all.lock;
  const usual = all.locks?.retention;
  const full = <T extends object>(value: T) =>
    Object.keys(value).length === 0 ? undefined : value;
  const json = JSON.stringify({
    v: VERSION,
    etag: etag ?? undefined,
    headers: full(headers),
    meta: full(meta),
    tags: full(tags),
    sum: checksum === null ? undefined : [checksum.algorithm, checksum.value, checksum.type],
    parts: full(parts),
    upload: uploadId ?? undefined,
    implied: isImplied || undefined,
    retain: retention === null ? undefined : [retention.mode, retention.untilMs],
    hold: isHeld ?? undefined,
    locks: all.locks === null ? undefined : usual ? [usual.mode, usual.unit, usual.count] : [],
  });
  return new Map([[ATTRIBUTE, Buffer.from(json)]]);
}

function textsOf(value: unknown): Readonly<Record<string, string>> {
  if (typeof value !== "object" || value === null) return {};
  return Object.fromEntries(Object.entries(value).map(([name, text]) => [name, String(text)]));
}

function checksumOf(value: unknown): Checksum | null {
  if (!Array.isArray(value)) return null;
  const [name, text, type] = value as unknown[];
  const algorithm = algorithmOf(String(name));
  if (algorithm === null) return null; // of a newer release
  return {
    algorithm,
    value: String(text),
    type: type === "COMPOSITE" ? "COMPOSITE" : "FULL_OBJECT",
  };
}

function bucketLocksOf(value: unknown): BucketLocks | null {
  if (!Array.isArray(value)) return null;
  const [name, unit, count] = value as unknown[];
  const mode = lockModeOf(name);
  if (mode === null) return { retention: null };
  return { retention: { mode, unit: unit === "Years" ? unit : "Days", count: Number(count) } };
}

/** Attributes that others have damaged count as absent, since the bytes can still be read. */
export function decodeAttributes(xattr: Xattr): ObjectAttributes {
  const bytes = xattr.get(ATTRIBUTE);
  if (bytes === undefined) return NO_ATTRIBUTES;
  let found: Readonly<Record<string, unknown>>;
  try {
    found = Object(JSON.parse(DECODER.decode(bytes)));
  } catch (error) {
    if (error instanceof SyntaxError) return NO_ATTRIBUTES;
    throw error;
  }
  const { etag, parts, upload } = found;
  return {
    etag: typeof etag === "string" ? etag : null,
    headers: textsOf(found["headers"]),
    meta: textsOf(found["meta"]),
    tags: textsOf(found["tags"]),
    checksum: checksumOf(found["sum"]),
    parts: Array.isArray(parts) ? parts.map((run) => [Number(run[0]), Number(run[1])]) : [],
    uploadId: typeof upload === "string" ? upload : null,
    isImplied: found["implied"] === true,
    lock: lockOf(found["retain"], found["hold"]),
    locks: bucketLocksOf(found["locks"]),
  };
}

const EMPTY_MD5 = "d41d8cd98f00b204e9800998ecf8427e";

/**
 * The ETag, without quotes. Files that were not written through S3 have one that changes with the
 * file; its "-" tells clients that it is no MD5 of the content.
 */
export function etagOf(file: FileStatus, { etag }: ObjectAttributes): string {
  if (etag !== null) return etag;
  if (file.isDirectory) return EMPTY_MD5;
  // Stores keep whole seconds, and a file that others have changed there gets another id.
  const edited = file.revision > 0 ? ` ${file.revision}` : "";
  const version = `${file.id} ${file.lengthBytes} ${file.modifiedMs}${edited}`;
  return `${createHash("md5").update(version).digest("hex")}-0`;
}

/** Equal neighbours are counted, so that 10,000 parts usually take a few bytes. */
export function runsOf(lengths: readonly number[]): readonly PartRun[] {
  const runs: [number, number][] = [];
  for (const length of lengths) {
    const last = runs.at(-1);
    if (last?.[1] === length) last[0] += 1;
    else runs.push([1, length]);
  }
  return runs;
}

/** More runs would not fit; then the object is read as one part. */
export const PART_RUNS_MAX = 1000;

/** Headers that are stored and returned as they came. */
export const KEPT_HEADERS = [...CONTENT_HEADERS, "x-amz-website-redirect-location"];
const META_BYTES_MAX = 2048;

/** Without `aws-chunked`, which is of the transfer only. SDKs write it first or last. */
function ownEncodings(value: string): string {
  const names = value.split(",").map((name) => name.trim());
  return names.filter((name) => name.toLowerCase() !== "aws-chunked").join(",");
}

/** Reads the headers that describe an object. @throws S3Error MetadataTooLarge */
export function describedBy(headers: S3Request["headers"]): {
  readonly headers: Readonly<Record<string, string>>;
  readonly meta: Readonly<Record<string, string>>;
} {
  const redirect = headers.get("x-amz-website-redirect-location");
  if (redirect !== undefined && !/^(https?:\/\/|\/)/.test(redirect))
    throw new S3Error(
      "InvalidRedirectLocation",
      "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.",
    );
  const kept = KEPT_HEADERS.flatMap((name) => {
    const value = headers.get(name) ?? "";
    const own = name === "content-encoding" ? ownEncodings(value) : value;
    return own === "" ? [] : [[name, own] as const];
  });
  const meta = [...headers]
    .filter(([name]) => name.startsWith(META))
    .map(([name, value]) => [name.slice(META.length), value] as const);
  const sizeBytes = meta.reduce((sum, pair) => sum + Buffer.byteLength(pair.join("")), 0);
  if (sizeBytes > META_BYTES_MAX)
    throw new S3Error("MetadataTooLarge", null, {
      Size: sizeBytes,
      MaxSizeAllowed: META_BYTES_MAX,
    });
  return { headers: Object.fromEntries(kept), meta: Object.fromEntries(meta) };
}
