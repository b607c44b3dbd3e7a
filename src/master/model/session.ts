/**
 * Client sessions and their file locks, as rows. Pure.
 *
 * ```
 * 15 sessionId:8               → u8 version (1), text user, text label, varint timeoutMs
 * 16 nodeId:8                  → u8 version (1), list of {@link fileLock}; never empty
 * ```
 * Heartbeats are not journaled: a new leader gives every session its full timeout.
 * @module
 */
import {
  branded,
  type Codec,
  i64,
  list,
  nullable,
  oneOf,
  row,
  struct,
  text,
  uint,
  type ValueOf,
} from "../../base/common/codec.ts";
import type { FileLock } from "../../base/common/file_lock.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../base/kv/kv.ts";
import { idKey, idOfKey } from "./row_keys.ts";

export const SESSIONS = 0x15;
export const LOCKS = 0x16;

export const fileLock: Codec<FileLock> = struct({
  sessionId: i64,
  owner: i64,
  family: oneOf("flock", "posix"),
  type: oneOf("shared", "exclusive", "unlock"),
  startBytes: uint,
  endBytes: uint,
  pid: uint,
});

/** Conditions that any journal entry can carry. */
export const guard = struct({
  /** The session must not have ended. */
  sessionId: nullable(i64),
  /** Each path must lead to that file or directory, in any version. */
  nodes: list(struct({ path: branded<Path, string>(text), nodeId: branded<InodeId, bigint>(i64) })),
});
export type Guard = ValueOf<typeof guard>;

export const sessionRow = row(struct({ user: text, label: text, timeoutMs: uint }));
export type SessionRow = ReturnType<typeof sessionRow.decode>;
export const locksRow = row(list(fileLock));

function idsIn(rows: KeyValueReader, table: number): bigint[] {
  const range = rows.range({ start: Uint8Array.of(table), end: Uint8Array.of(table + 1) });
  return [...range].map(({ key }) => idOfKey(key));
}

export function sessionIds(rows: KeyValueReader): bigint[] {
  return idsIn(rows, SESSIONS);
}

export function sessionOf(rows: KeyValueReader, id: bigint): SessionRow | null {
  const value = rows.get(idKey(SESSIONS, id));
  return value === undefined ? null : sessionRow.decode(value);
}

export function lockedNodes(rows: KeyValueReader): InodeId[] {
  return idsIn(rows, LOCKS) as InodeId[];
}

export function locksOf(rows: KeyValueReader, nodeId: InodeId): readonly FileLock[] {
  const value = rows.get(idKey(LOCKS, nodeId));
  return value === undefined ? [] : locksRow.decode(value);
}

export function putLocks(
  rows: KeyValueTransaction,
  nodeId: InodeId,
  locks: readonly FileLock[],
): void {
  if (locks.length === 0) rows.remove(idKey(LOCKS, nodeId));
  else rows.put(idKey(LOCKS, nodeId), locksRow.encode(locks));
}
