/**
 * One request, with what its handler needs, and the answer that the handler gives.
 * @module
 */

import type { HeaderCache } from "../../base/world/header_cache.ts";
import type { ObjectAttributes } from "./attributes.ts";
import type { AccessKey } from "./auth/signature.ts";
import type { Body } from "./body.ts";
import { type Checksum, checksumHeader } from "./checksums/digests.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import type { Objects } from "./objects.ts";
import type { S3Request } from "./request.ts";
import type { SmallObjects } from "./small_objects.ts";
import type { Uploads } from "./uploads.ts";
import { type XmlValue, xmlDocument } from "./xml.ts";

export type S3Call = {
  readonly request: S3Request;
  readonly body: Body;
  /** "" for requests about all buckets. */
  readonly bucket: string;
  /** "" for requests about a bucket. */
  readonly key: string;
  /** The user whose permissions apply. */
  readonly user: string;
  readonly isAnonymous: boolean;
  readonly objects: Objects;
  readonly uploads: Uploads;
  readonly smallObjects: SmallObjects;
  readonly headerCache: HeaderCache;
  /** The time at which the request came. */
  readonly nowMs: number;
  /** The region that this service claims to be. */
  readonly region: string;
  /** Runs work on the same key one after the other, within this gateway. */
  readonly inTurn: <T>(key: string, work: () => Promise<T>) => Promise<T>;
  /** Fires when the client is gone. */
  readonly signal: AbortSignal;
};

export type S3Reply = {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string | number>>;
  readonly body?: string | Uint8Array | AsyncIterable<Uint8Array | string>;
};

export type Handler = (call: S3Call) => Promise<S3Reply>;

/** A request whose sender is known, with the operation that it asks for. */
export type Authenticated = Pick<S3Call, "request" | "body"> & {
  /** Null: the request is anonymous, and may be. */
  readonly accessKey: AccessKey | null;
  readonly handler: Handler;
};

export function xmlReply(root: string, content: { readonly [name: string]: XmlValue }): S3Reply {
  return {
    status: 200,
    headers: { "content-type": "application/xml" },
    body: xmlDocument(root, content),
  };
}

/** @throws S3Error InvalidArgument when the value cannot be sent */
export function checkHeaderValue(name: string, value: string): void {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they would end the header
  if (/[\u0000-\u0008\u000a-\u001f\u007f]/.test(value))
    throw new S3Error("InvalidArgument", `The value of ${name} has control characters`);
}

export const NO_CONTENT: S3Reply = { status: 204 };

export const quoted = (etag: string) => `"${etag}"`;

const DAY_MS = 86_400_000;
/** The last day that was written, up to its "T". */
let lastDay = { number: Number.NaN, text: "" };
const digits = (value: number, count: number) => `${Math.floor(value)}`.padStart(count, "0");

/**
 * In whole seconds, as S3's times and the header `Last-Modified`, which tools compare with them.
 * `toISOString` would take a tenth of a listing's time.
 */
export function isoTime(ms: number): string {
  const number = Math.floor(ms / DAY_MS);
  if (number !== lastDay.number)
    lastDay = { number, text: new Date(ms).toISOString().slice(0, -"00:00:00.000Z".length) };
  const rest = ms - number * DAY_MS;
  return `${lastDay.text}${digits(rest / 3_600_000, 2)}:${digits((rest / 60_000) % 60, 2)}:${digits((rest / 1000) % 60, 2)}.000Z`;
}

/** S3 shows the name of a user as the id of an account. */
export const ownerOf = (user: string) => ({ ID: user, DisplayName: user });

export function checksumHeaders(checksum: Checksum | null): Record<string, string> {
  if (checksum === null) return {};
  return {
    [checksumHeader(checksum.algorithm)]: checksum.value,
    "x-amz-checksum-type": checksum.type,
  };
}

/** The checksum as elements of a document. */
export function checksumElements(checksum: Checksum | null): { readonly [name: string]: XmlValue } {
  if (checksum === null) return {};
  return { [`Checksum${checksum.algorithm}`]: checksum.value, ChecksumType: checksum.type };
}

const INTEGER_MAX = 2 ** 31 - 1;

/**
 * The value of a parameter that limits an answer. @returns `most` when it is absent or larger
 * @throws S3Error InvalidArgument
 */
export function limitOf(name: string, text: string | null, most: number): number {
  if (text === null || text === "") return most;
  if (!/^[+-]?\d{1,18}$/.test(text) || Math.abs(Number(text)) > INTEGER_MAX)
    throw invalidArgument(name, text, `Provided ${name} not an integer or within integer range`);
  if (Number(text) < 0)
    throw invalidArgument(
      name,
      text,
      `Argument ${text} must be an integer between 0 and ${INTEGER_MAX}`,
    );
  return Math.min(Number(text), most);
}

/** Checks that a bucket belongs to whom the client expects. @throws S3Error AccessDenied */
export async function checkOwner(
  { request, objects }: S3Call,
  bucket: string,
  header = "x-amz-expected-bucket-owner",
): Promise<void> {
  const expected = request.headers.get(header) ?? "";
  if (expected !== "" && (await objects.bucket(bucket)).owner !== expected)
    throw new S3Error("AccessDenied");
}

/** Changes attributes of the object, one request after the other: none undoes another. */
export function describe(
  { bucket, key, objects, inTurn }: S3Call,
  changeOf: Parameters<Objects["describe"]>[2],
): Promise<void> {
  return inTurn(`attributes ${bucket}/${key}`, () => objects.describe(bucket, key, changeOf));
}

/** Changes attributes of the bucket, as `describe` does. */
export function describeBucket(
  { bucket, objects, inTurn }: S3Call,
  change: Partial<ObjectAttributes>,
): Promise<void> {
  return inTurn(`attributes ${bucket}/`, () => objects.describeBucket(bucket, change));
}
