/**
 * Server-side encryption that a write asks of a bucket. Pure.
 * @module
 */
import { RockpoolError } from "./errors.ts";

/** The values of S3's `x-amz-server-side-encryption` headers. */
export type ServerEncryption = {
  /** `AES256`, `aws:kms`, `aws:kms:dsse`, or another one that the store knows. */
  readonly algorithm: string;
  readonly keyId?: string | undefined;
  /** A JSON object in Base64. */
  readonly context?: string | undefined;
  readonly usesBucketKey?: boolean | undefined;
};

/** With the store's own key, which every reader of the object may use. */
export const SSE_S3 = { algorithm: "AES256" } as const satisfies ServerEncryption;

/** A key of KMS restricts who can read, so such a write fails rather than go without. */
export function usesKms(encryption: ServerEncryption | undefined): boolean {
  return encryption !== undefined && encryption.algorithm !== SSE_S3.algorithm;
}

/** Final: no other worker is tried. @param why says what to do, as S3's clients get no remedy */
export function cannotEncrypt({ algorithm }: ServerEncryption, why: string) {
  return new RockpoolError("INVALID_ARGUMENT", `Cannot encrypt with ${algorithm}: ${why}`);
}
