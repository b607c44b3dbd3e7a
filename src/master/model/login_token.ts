/**
 * Tokens by which users and programs log in: their rows in the journaled state. Pure.
 *
 * Only the SHA-256 of a token is stored, and a look-up by it tells nothing about other tokens. It
 * is the token's password for SCRAM, so without TLS it must stay as secret as the token.
 *
 * ```
 * f8 hash:32                   → u8 version (1), then the fields of {@link loginToken} in their order
 * ```
 * Tokens belong to this cluster, so they are not part of backups and digests. Builds that do not
 * know them ignore the table.
 * @module
 */
import { bool, nullable, row, struct, text, uint, type ValueOf } from "../../base/common/codec.ts";
import type { KeyValueReader } from "../../base/kv/kv.ts";

export const loginToken = struct({
  user: text,
  /** False: the token only allows reading. */
  canWrite: bool,
  /** What it is for, such as the host that logged in. */
  label: text,
  createdMs: uint,
  /** Null: valid until it is removed. */
  endsMs: nullable(uint),
});
export type LoginToken = ValueOf<typeof loginToken>;

const TABLE = 0xf8;
const KEYS = { start: Uint8Array.of(TABLE), end: Uint8Array.of(TABLE + 1) };

export function loginTokenKey(hash: Uint8Array): Uint8Array {
  return Uint8Array.of(TABLE, ...hash);
}

export const loginTokenRow = row(loginToken);

export type StoredToken = LoginToken & { readonly hash: Uint8Array };

/** All tokens, in order of their hashes. */
export function loginTokens(rows: KeyValueReader): StoredToken[] {
  return [...rows.range(KEYS)].map(({ key, value }) => ({
    hash: key.slice(1),
    ...loginTokenRow.decode(value),
  }));
}

export function loginTokenOf(rows: KeyValueReader, hash: Uint8Array): LoginToken | null {
  const value = rows.get(loginTokenKey(hash));
  return value === undefined ? null : loginTokenRow.decode(value);
}

/** The first token whose hash begins with these bytes. */
export function loginTokenStartingWith(
  rows: KeyValueReader,
  start: Uint8Array,
): StoredToken | null {
  for (const { key, value } of rows.range({ start: loginTokenKey(start), end: KEYS.end })) {
    const hash = key.slice(1);
    return start.every((byte, at) => byte === hash[at])
      ? { hash, ...loginTokenRow.decode(value) }
      : null;
  }
  return null;
}
