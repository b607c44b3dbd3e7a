/**
 * Limits for the bytes, and for the files and directories, below a folder or of a user. Pure.
 *
 * ```
 * 0f directoryId:8             → u8 version (1), then the fields of {@link quota} in their order
 *                                or version 2: the same, and the folder's share of the cache
 * 10 user                      → version 1
 * ```
 * A folder's row is removed with its inode. Rows without any limit are not kept. The tables are
 * part of backups. What is used is not stored here, but derived (usage_index.ts).
 * @module
 */
import { ByteWriter } from "../../base/common/bytes.ts";
import { nullable, row, struct, uint, type ValueOf } from "../../base/common/codec.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../base/kv/kv.ts";
import { idKey, idOfKey } from "./row_keys.ts";

export const FOLDER_QUOTAS = 0x0f;
export const USER_QUOTAS = 0x10;

export const quota = struct({
  bytesMax: nullable(uint),
  /** For files and directories together; the folder itself does not count. */
  filesMax: nullable(uint),
});
export type Quota = ValueOf<typeof quota> & {
  /** A folder's share of the cache, for all workers together. */
  readonly cacheBytes?: number;
};

const SHARE_VERSION = 2;
const limitsRow = row(quota);
const shareRow = row(struct({ limits: quota, cacheBytes: uint }), SHARE_VERSION);
export const quotaRow = {
  encode: ({ cacheBytes, ...limits }: Quota): Uint8Array =>
    cacheBytes === undefined ? limitsRow.encode(limits) : shareRow.encode({ limits, cacheBytes }),
  decode(bytes: Uint8Array): Quota {
    if (bytes[0] !== SHARE_VERSION) return limitsRow.decode(bytes);
    const { limits, cacheBytes } = shareRow.decode(bytes);
    return { ...limits, cacheBytes };
  },
};

/** Users with longer names have no quota of their own, since keys are short. */
export const QUOTA_USER_CHARS_MAX = 256;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const scratch = new ByteWriter(300);

/** The key of a row that belongs to a user. */
export function userKey(table: number, user: string): Uint8Array {
  scratch.u8(table);
  scratch.raw(encoder.encode(user));
  return scratch.take();
}

export function userOfKey(key: Uint8Array): string {
  return decoder.decode(key.subarray(1));
}

export function folderQuota(rows: KeyValueReader, directoryId: InodeId): Quota | null {
  const value = rows.get(idKey(FOLDER_QUOTAS, directoryId));
  return value === undefined ? null : quotaRow.decode(value);
}

export function userQuota(rows: KeyValueReader, user: string): Quota | null {
  const value = rows.get(userKey(USER_QUOTAS, user));
  return value === undefined ? null : quotaRow.decode(value);
}

/** Whether any folder or user has a quota. */
export function hasQuotas(rows: KeyValueReader): boolean {
  const start = Uint8Array.of(FOLDER_QUOTAS);
  const end = Uint8Array.of(USER_QUOTAS + 1);
  for (const _ of rows.range({ start, end, limit: 1 })) return true;
  return false;
}

/** Quotas of folders, in order of their ids. @param afterId null: from the first */
export function folderQuotas(
  rows: KeyValueReader,
  afterId: InodeId | null,
  limit: number,
): { readonly id: InodeId; readonly quota: Quota }[] {
  const start = idKey(FOLDER_QUOTAS, afterId === null ? 0n : afterId + 1n);
  const found = rows.range({ start, end: Uint8Array.of(FOLDER_QUOTAS + 1), limit });
  return [...found].map(({ key, value }) => ({
    id: idOfKey(key) as InodeId,
    quota: quotaRow.decode(value),
  }));
}

/** Quotas of users, in order of their names. @param after null: from the first */
export function userQuotas(
  rows: KeyValueReader,
  after: string | null,
  limit: number,
): { readonly user: string; readonly quota: Quota }[] {
  const start =
    after === null ? Uint8Array.of(USER_QUOTAS) : Uint8Array.of(...userKey(USER_QUOTAS, after), 0);
  const found = rows.range({ start, end: Uint8Array.of(USER_QUOTAS + 1), limit });
  return [...found].map(({ key, value }) => ({
    user: userOfKey(key),
    quota: quotaRow.decode(value),
  }));
}

/** Stores a quota; removes the row when nothing is limited. */
export function putQuota(transaction: KeyValueTransaction, key: Uint8Array, value: Quota): void {
  const { bytesMax, filesMax, cacheBytes } = value;
  if (bytesMax === null && filesMax === null && cacheBytes === undefined) transaction.remove(key);
  else transaction.put(key, quotaRow.encode(value));
}
