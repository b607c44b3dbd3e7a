/**
 * Converts an object's headers from a store's answers, and to the SDK's requests.
 * @module
 */
import { type ServerEncryption, usesKms } from "../../base/common/encryption.ts";
import { messageOf } from "../../base/common/errors.ts";
import {
  CONTENT_HEADERS,
  isEncryptionHeader,
  META,
  type ObjectHeaders,
  TAG_COUNT,
  TAGGING,
  withoutHeaders,
} from "../../base/common/object_headers.ts";
import { isFinal } from "../store_error.ts";
import { encryptionFields, encryptionIn, encryptionMark } from "./s3_encryption.ts";
import type { BucketTraits } from "./s3_traits.ts";

/** As Node gives them: in Latin-1. */
export type RawHeaders = Iterable<readonly [string, unknown]>;

/** The driver's own metadata, which clients neither see nor set. */
const OWN = `${META}rockpool-`;
/** S3 takes 2 KiB, of which the notes of later renames need the rest. */
const METADATA_BYTES_MAX = 1600;
const PRINTABLE = /^[ -~]*$/;
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
const REFUSALS = ["PERMISSION_DENIED", "INVALID_ARGUMENT", "UNIMPLEMENTED"];

const isMetadata = (name: string) => name.startsWith(META) && !name.startsWith(OWN);

export function headersIn(answer: RawHeaders): Map<string, string> {
  const headers = new Map<string, string>();
  for (const [given, value] of answer) {
    const name = given.replace(/^x-goog-meta-/, META);
    if (CONTENT_HEADERS.includes(name) || isMetadata(name) || name === TAG_COUNT)
      headers.set(name, Buffer.from(String(value), "latin1").toString());
  }
  return headers;
}

/** Other text than ASCII is encoded as S3 returns it (RFC 2047). */
function metadataOf(headers: ObjectHeaders): Record<string, string> {
  const encoded = (text: string) =>
    PRINTABLE.test(text) ? text : `=?UTF-8?B?${Buffer.from(text).toString("base64")}?=`;
  const pairs = [...headers]
    .filter(([name]) => isMetadata(name) && TOKEN.test(name))
    .map(([name, value]) => [name.slice(META.length), encoded(value)] as const);
  return pairs.flat().join("").length > METADATA_BYTES_MAX ? {} : Object.fromEntries(pairs);
}

export function dateOf(text = ""): Date | undefined {
  return /GMT$/.test(text) && !Number.isNaN(Date.parse(text)) ? new Date(text) : undefined;
}

/** Leaves out what no request could carry. */
export function headerFields(headers: ObjectHeaders, { hasTags, unpacks }: BucketTraits) {
  const field = (name: string) =>
    PRINTABLE.test(headers.get(name) ?? "") ? headers.get(name) || undefined : undefined;
  const encryption = encryptionIn(headers);
  const hasContext = encryption?.context !== undefined;
  return {
    ...encryptionFields({}, encryption),
    ContentType: field("content-type"),
    CacheControl: field("cache-control"),
    ContentDisposition: field("content-disposition"),
    ContentEncoding: unpacks ? undefined : field("content-encoding"),
    ContentLanguage: field("content-language"),
    Expires: dateOf(field("expires")),
    Tagging: hasTags ? field(TAGGING) : undefined,
    Metadata: { ...metadataOf(headers), ...(hasContext && encryptionMark(encryption)) },
  };
}

/** Whether the store lacks a feature, or the credentials the right to use it. */
const isRefusal = (error: unknown) => isFinal(error) && REFUSALS.includes(error.status);

export const nullIfRefused = (error: unknown) => (isRefusal(error) ? null : Promise.reject(error));

/**
 * A copy or next version keeps the KMS key of its original if the credentials may encrypt with
 * that. Otherwise it gets the encryption of the mount or the bucket, with a warning.
 * @param place that of the new object
 */
export async function withUsableKey<T>(
  place: string,
  inherited: ServerEncryption | undefined,
  send: (encryption: ServerEncryption | undefined) => Promise<T>,
): Promise<T> {
  try {
    return await send(inherited);
  } catch (error) {
    if (!usesKms(inherited) || !isRefusal(error)) throw error;
    const result = await send(undefined);
    const message = `${place} does not keep the KMS key ${inherited?.keyId ?? "of its original"}: ${messageOf(error)}`;
    process.emitWarning(message, { code: "ROCKPOOL_KMS_KEY_REFUSED" });
    return result;
  }
}

/**
 * The bytes matter more: a refused write is repeated without tags, and then without headers. Only
 * if it fails even so is the inherited key given up.
 */
export function withAcceptedHeaders<T>(
  place: string,
  headers: ObjectHeaders,
  send: (headers: ObjectHeaders) => Promise<T>,
): Promise<T> {
  return withUsableKey(place, encryptionIn(headers), (encryption) =>
    withFewerHeaders(encryption ? headers : withoutHeaders(headers, isEncryptionHeader), send),
  );
}

async function withFewerHeaders<T>(
  headers: ObjectHeaders,
  send: (headers: ObjectHeaders) => Promise<T>,
): Promise<T> {
  try {
    return await send(headers);
  } catch (error) {
    const isPlain = [...headers].every(
      ([name, value]) =>
        isEncryptionHeader(name) || (name === "content-type" && value.length < 256),
    );
    if (!isRefusal(error) || isPlain) throw error;
    if (!headers.has(TAGGING))
      return send(withoutHeaders(headers, (name) => !isEncryptionHeader(name)));
    return withFewerHeaders(
      withoutHeaders(headers, (name) => name === TAGGING),
      send,
    );
  }
}
