/**
 * The encryption of new objects: the mount's, one that their writer has asked for, or the KMS key
 * of the object whose copy or next version they are.
 *
 * An object whose writer has asked for one has the metadata `rockpool-encryption`: "1", then a
 * blank and the context if there is one, which Amazon's HEAD does not tell. It is always written
 * and copied as a multipart upload, whose ETag shows that it must be looked at before a copy.
 * @module
 */
import type { HeadObjectCommandOutput, ServerSideEncryption } from "@aws-sdk/client-s3";
import { type ServerEncryption, SSE_S3, usesKms } from "../../base/common/encryption.ts";
import { ENCRYPTION, NO_HEADERS, type ObjectHeaders } from "../../base/common/object_headers.ts";

const KEY_ID = `${ENCRYPTION}-aws-kms-key-id`;
const CONTEXT = `${ENCRYPTION}-context`;
const BUCKET_KEY = `${ENCRYPTION}-bucket-key-enabled`;
const MARK = "rockpool-encryption";

/** The answer to a HEAD. */
type Look = {
  readonly found: HeadObjectCommandOutput;
  readonly headers: Readonly<Record<string, string>>;
};

export type MountEncryption = {
  readonly isEncrypted?: boolean;
  /** Encrypts new objects with this key of KMS, whatever `isEncrypted` says. */
  readonly kmsKeyId?: string | null;
};

/** The stronger of both. The mount's key serves where the writer names none. */
function strongerOf(
  { isEncrypted = false, kmsKeyId = null }: MountEncryption,
  own: ServerEncryption | undefined,
): ServerEncryption | undefined {
  if (kmsKeyId === null) return own ?? (isEncrypted ? SSE_S3 : undefined);
  if (own === undefined || !usesKms(own)) return { algorithm: "aws:kms", keyId: kmsKeyId };
  return { ...own, keyId: own.keyId ?? kmsKeyId };
}

/** The fields of a request that makes an object. */
export function encryptionFields(mount: MountEncryption, own?: ServerEncryption) {
  const chosen = strongerOf(mount, own);
  if (chosen === undefined) return {};
  return {
    ServerSideEncryption: chosen.algorithm as ServerSideEncryption, // the store checks it
    SSEKMSKeyId: chosen.keyId,
    SSEKMSEncryptionContext: chosen.context,
    BucketKeyEnabled: chosen.usesBucketKey,
  };
}

export function encryptionMark({ context }: ServerEncryption): Record<string, string> {
  return { [MARK]: context === undefined ? "1" : `1 ${context}` };
}

export const hasEncryptionMark = ({ found }: Look) => found.Metadata?.[MARK] !== undefined;

/**
 * What a copy must keep. Algorithm and key are those that the store reports, since others may have
 * changed them. Amazon reports `AES256` for any object, so that counts only if it was asked for.
 */
export function ownEncryptionOf({ found, headers }: Look): ServerEncryption | undefined {
  const { ServerSideEncryption: algorithm, SSEKMSKeyId: keyId, BucketKeyEnabled } = found;
  const mark = found.Metadata?.[MARK];
  if (algorithm === undefined) return undefined;
  if (!usesKms({ algorithm })) return mark === undefined ? undefined : SSE_S3;
  const context = mark?.split(" ")[1] ?? headers[CONTEXT];
  return { algorithm, keyId, context, usesBucketKey: BucketKeyEnabled };
}

/**
 * An object's KMS key as headers, in which form it reaches the worker that sends the next version.
 */
export function kmsHeadersOf(look: Look): ObjectHeaders {
  const own = ownEncryptionOf(look);
  if (own === undefined || !usesKms(own)) return NO_HEADERS;
  const all = {
    [ENCRYPTION]: own.algorithm,
    [KEY_ID]: own.keyId,
    [CONTEXT]: own.context,
    [BUCKET_KEY]: own.usesBucketKey?.toString(),
  };
  return new Map(Object.entries(all).filter((pair): pair is [string, string] => !!pair[1]));
}

export function encryptionIn(headers: ObjectHeaders): ServerEncryption | undefined {
  const algorithm = headers.get(ENCRYPTION);
  if (algorithm === undefined) return undefined;
  const usesBucketKey = headers.has(BUCKET_KEY) ? headers.get(BUCKET_KEY) === "true" : undefined;
  return { algorithm, keyId: headers.get(KEY_ID), context: headers.get(CONTEXT), usesBucketKey };
}
