/**
 * Tokens by which users log in to the cluster. Its journal has only their SHA-256.
 * @module
 */
import { createHash, randomBytes } from "node:crypto";

/** Tells these tokens from others, so that only they need a look-up in the journal. */
const PREFIX = "rpt_";
const RANDOM_BYTES = 32;
/** Characters of the hash that tell tokens apart in lists. */
const ID_CHARS = 12;

export function newLoginToken(): string {
  return `${PREFIX}${randomBytes(RANDOM_BYTES).toString("base64url")}`;
}

/** The SHA-256 by which the cluster knows a token; null for tokens of other kinds. */
export function loginTokenHash(token: string): Uint8Array | null {
  return token.startsWith(PREFIX) ? createHash("sha256").update(token).digest() : null;
}

/** The name of a token in lists. */
export function loginTokenId(hash: Uint8Array): string {
  return Buffer.from(hash).toString("hex").slice(0, ID_CHARS);
}

/** A signed token up to its signature. */
const SIGNED_CLAIMS = /^rp\d\.[\w-]+(?=\.)/;
const SCRAM_PREFIX = "token.";

/** A token of any kind as a secret of SCRAM: a name by which servers find it, and a password. */
export function tokenSecret(token: string): { readonly name: string; readonly password: string } {
  const hash = createHash("sha256").update(token).digest();
  const name = SIGNED_CLAIMS.exec(token)?.[0] ?? `${SCRAM_PREFIX}${loginTokenId(hash)}`;
  return { name, password: hash.toString("hex") };
}

/** The id in the name of such a secret; null for a signed token, and for other names. */
export function tokenIdIn(name: string): string | null {
  return new RegExp(`^${SCRAM_PREFIX}([0-9a-f]{${ID_CHARS}})$`).exec(name)?.[1] ?? null;
}
