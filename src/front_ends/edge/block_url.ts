/**
 * Signed URLs for reading a block from a worker for a limited time. Whoever has such a URL may read
 * the block without a token.
 *
 *     /edge/block/<block id>?expires=<ms since 1970>&signature=<base64url of HMAC-SHA256 of "<block id> <expires>">
 *
 * With `&sums=1` the body is a row of stretches with their checksums (`stretches.ts`).
 * @module
 */
import { createHmac, timingSafeEqual } from "node:crypto";

export const BLOCK_PATH = "/edge/block/";

function signatureOf(blockId: bigint, expiresMs: number, secret: Uint8Array): Buffer {
  // The prefix "block" keeps these signatures apart from those of tokens, which use the same
  // secret.
  return createHmac("sha256", secret).update(`block ${blockId} ${expiresMs}`).digest();
}

export function blockUrlPath(blockId: bigint, expiresMs: number, secret: Uint8Array): string {
  const signature = signatureOf(blockId, expiresMs, secret).toString("base64url");
  return `${BLOCK_PATH}${blockId}?expires=${expiresMs}&signature=${signature}`;
}

/** The block that a signed URL allows to read; null when the URL is invalid or expired. */
export function allowedBlock(
  path: string,
  query: URLSearchParams,
  secret: Uint8Array,
  nowMs: number,
): bigint | null {
  const id = path.slice(BLOCK_PATH.length);
  const expiresMs = Number(query.get("expires") ?? "");
  if (!/^\d{1,19}$/.test(id) || !Number.isSafeInteger(expiresMs) || expiresMs <= nowMs) return null;
  const given = Buffer.from(query.get("signature") ?? "", "base64url");
  const wanted = signatureOf(BigInt(id), expiresMs, secret);
  if (given.length !== wanted.length || !timingSafeEqual(given, wanted)) return null;
  return BigInt(id);
}
