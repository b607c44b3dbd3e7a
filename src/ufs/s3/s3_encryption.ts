/**
 * The encryption of new objects: the mount's, or one of their own that their writer has asked for.
 *
 * An object with its own has the metadata `rockpool-encryption`: "1", then a blank and the context
 * if there is one, which no HEAD tells otherwise. It is always written and copied as a multipart
 * upload. Its ETag then makes a rename look at it first, so other objects need no such request.
 * @module
 */
import type { HeadObjectCommandOutput, ServerSideEncryption } from "@aws-sdk/client-s3";
import { type ServerEncryption, SSE_S3, usesKms } from "../../common/encryption.ts";

const MARK = "rockpool-encryption";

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

/** Algorithm and key are those that the store reports, since others may have changed them. */
export function ownEncryptionOf(found: HeadObjectCommandOutput): ServerEncryption | undefined {
  const { ServerSideEncryption: algorithm, SSEKMSKeyId: keyId, BucketKeyEnabled } = found;
  const mark = found.Metadata?.[MARK];
  if (mark === undefined || algorithm === undefined) return undefined;
  if (!usesKms({ algorithm })) return SSE_S3;
  return { algorithm, keyId, context: mark.split(" ")[1], usesBucketKey: BucketKeyEnabled };
}
