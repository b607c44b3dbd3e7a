/**
 * Keeps a file that asks for server-side encryption from reaching its bucket with less.
 * @module
 */
import {
  cannotEncrypt,
  type ServerEncryption,
  SSE_S3,
  usesKms,
} from "../../base/common/encryption.ts";
import type { EffectiveWriteType, FileStatus } from "../file_status.ts";

/** Other stores have no such encryption, and the stream reports none. */
const TAKES_ENCRYPTION = /^(s3[an]?|oss|cosn?|obs):/i;

/** The worker's answer to a write-through. */
export type EncryptionOutcome = {
  /** Null unless the store has confirmed one. */
  readonly algorithm: string | null;
};

/** Only the writer knows the encryption, so it cannot leave the upload to the leader. */
export function writeTypeWith(
  asked: ServerEncryption | undefined,
  usual: EffectiveWriteType,
): EffectiveWriteType {
  const isFromCache = usual === "ASYNC_THROUGH" || usual === "DEFAULT";
  return asked !== undefined && isFromCache ? "CACHE_THROUGH" : usual;
}

/**
 * To be called before the file is published.
 * @param outcome null: it was not written through
 */
export function requireEncryption(
  { ufsPath }: Pick<FileStatus, "ufsPath">,
  asked: ServerEncryption | undefined,
  outcome: EncryptionOutcome | null,
): void {
  if (asked === undefined || !usesKms(asked) || !TAKES_ENCRYPTION.test(ufsPath)) return;
  const refusal = (why: string) => cannotEncrypt(asked, why);
  if (outcome === null) throw refusal("it is only cached. Use the write type CACHE_THROUGH");
  if (outcome.algorithm === SSE_S3.algorithm)
    throw refusal("the store uses AES256 instead. Set up KMS there, or ask for AES256");
}
