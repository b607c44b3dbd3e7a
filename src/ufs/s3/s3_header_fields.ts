/**
 * Converts an object's headers from a store's answers, and to the SDK's requests.
 * @module
 */
import { usesKms } from "../../base/common/encryption.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import {
  CONTENT_HEADERS,
  META,
  type ObjectHeaders,
  TAG_COUNT,
  TAGGING,
} from "../../base/common/object_headers.ts";
import { isFinal } from "../store_error.ts";
import { encryptionFields, encryptionIn, encryptionMark } from "./s3_encryption.ts";
import type { BucketTraits } from "./s3_traits.ts";

/** As Node gives them: in Latin-1. */
export type RawHeaders = Iterable<readonly [string, unknown]>;

/** The driver's own metadata, which clients neither see nor set. */
const OWN = `${META}rockpool-`;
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
  return Object.fromEntries(pairs);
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
 * Names what a refused write has asked for besides its bytes, since stores do not. The write is
 * not repeated without it: others rely on tags, and a key protects the bytes.
 */
export function blamingHeaders(headers: ObjectHeaders, encryption = encryptionIn(headers)) {
  return (error: unknown): never => {
    const needs = [
      ...(headers.get(TAGGING) ? ["s3:PutObjectTagging, for the object's tags"] : []),
      ...(usesKms(encryption)
        ? [`kms:GenerateDataKey for its key ${encryption?.keyId ?? ""}`]
        : []),
    ];
    if (needs.length === 0 || !isFinal(error) || error.status !== "PERMISSION_DENIED") throw error;
    throw new RockpoolError(
      error.status,
      `${error.message}. This write also needs ${needs.join(", and ")}`,
      "Allow the mount's credentials that, or write the bytes to a new file",
      { cause: error },
    );
  };
}
