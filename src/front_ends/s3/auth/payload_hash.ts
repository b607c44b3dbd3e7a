/**
 * What `x-amz-content-sha256` may say: the hash of the body, that nobody signed it, or how its
 * pieces are signed.
 * @module
 */
import { invalidArgument, S3Error } from "../errors.ts";

export const UNSIGNED_PAYLOAD = "UNSIGNED-PAYLOAD";
export const UNSIGNED_TRAILER = "STREAMING-UNSIGNED-PAYLOAD-TRAILER";
export const SIGNED_CHUNKS = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD";
const SIGNED_TRAILER = `${SIGNED_CHUNKS}-TRAILER`;
const ELLIPTIC = /^STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD(-TRAILER)?$/;
const HASH = /^[0-9a-f]{64}$/i;

export const isPayloadHash = (kind: string) => HASH.test(kind);

/** Whether the body comes in pieces with a signature or a trailer. */
export const isChunkedPayload = (kind: string) =>
  kind === UNSIGNED_TRAILER || kind === SIGNED_CHUNKS || kind === SIGNED_TRAILER;

/** @throws S3Error InvalidArgument, NotImplemented */
export function checkPayloadHash(kind: string): void {
  if (ELLIPTIC.test(kind))
    throw new S3Error("NotImplemented", "Signatures with elliptic curves are not supported.");
  if (kind !== UNSIGNED_PAYLOAD && !isChunkedPayload(kind) && !isPayloadHash(kind))
    throw invalidArgument(
      "x-amz-content-sha256",
      kind,
      "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER or a valid sha256 value.",
    );
}
