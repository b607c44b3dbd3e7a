/**
 * The tables of the metadata and the keys of their rows. inode.ts has the values, and the version
 * of both.
 *
 * Pure. Tables are told apart by the first byte of the key; numbers in keys are big-endian:
 * ```
 * 01 inodeId:8                 → inode
 * 02 parentId:8 name           → childId:8                    (directory entries, in byte order of names)
 * 03 blockId:8                 → varint length                (committed blocks of files not yet complete)
 * 04 mountId:8                 → mount
 * 05 fileId:8                  → persist task
 * 06 intentId:8                → under store intent
 * 07 high:8 low:8 kind:1 user  → dedupe: the first result of an operation
 * 08 number:8                  → key of table 07              (in log order: result_order.ts)
 * 09 inodeId:8                 → nothing                      (removed directories, to be deleted with all below)
 * 0a                           → state: last time, counters, cluster id
 * 0b fileId:8                  → nothing                      (pinned files)
 * 0c fileId:8                  → fileId:8                     (first id of a file → its current id)
 * 0d path                      → path configuration           (defaults of clients below this path)
 * 0e fromMs:8 fileId:8         → nothing                      (files to be persisted later: persist_wait_index.ts)
 * 0f, 10                       → quotas of folders and users: quota.ts
 * 11, 12, 13                   → write leases: lease.ts
 * 1d parentId:8 name           → nothing                      (ways to hard-linked files: posix/hard_links.ts)
 * 14                           → current versions of files: node_index.ts
 * 15, 16                       → client sessions and file locks: session.ts
 * f0                           → position: log index and term of this state
 * f1                           → restore: a backup that is being restored
 * f2                           → ids: which ids are used
 * f3, f4, f5                   → indexes that each master derives: store_indexes.ts
 * f6 id                        → load jobs: load_job.ts
 * f7                           → rules: rules.ts
 * f8 hash:32                   → tokens of users: login_token.ts
 * f9, fa, fb                   → sums for quotas, which each master derives: usage_index.ts
 * fc intentId:8                → refusals of removed intents: past_refusals.ts
 * fd                           → the end of the intents of rules 0: migration/first_intents.ts
 * fe                           → what is held back after a restore or a rewind: suspension.ts
 * ```
 * Tables from f0 on belong to this cluster, not to the namespace. They are not part of backups and
 * digests. Blocks of a complete file need no rows: all but the last have the block size.
 * @module
 */
import { ByteReader, ByteWriter } from "../../base/common/bytes.ts";
import type { InodeId } from "../../base/common/ids.ts";

const scratch = new ByteWriter(512);

export const TABLE = {
  inode: 1,
  dentry: 2,
  block: 3,
  mount: 4,
  persist: 5,
  intent: 6,
  dedupe: 7,
  dedupeOrder: 8,
  reclaim: 9,
  state: 10,
  pinned: 11,
  moved: 12,
  pathConfiguration: 13,
  position: 0xf0,
  restore: 0xf1,
  ids: 0xf2,
} as const;

/** The key of a row with a 64-bit id. */
export function idKey(table: number, id: bigint): Uint8Array {
  scratch.u8(table);
  scratch.orderedU64(BigInt.asUintN(64, id));
  return scratch.take();
}

export function idOfKey(key: Uint8Array): bigint {
  return new ByteReader(key, 1, 9).orderedU64();
}

const nameEncoder = new TextEncoder();
const DENTRY_PREFIX_BYTES = 9;

/** Writes ASCII names, which most are, by a loop that is several times faster than the encoder. */
function writeName(name: string): void {
  for (let i = 0; i < name.length; i++) {
    if (name.charCodeAt(i) < 0x80) continue;
    scratch.raw(nameEncoder.encode(name));
    return;
  }
  for (let i = 0; i < name.length; i++) scratch.u8(name.charCodeAt(i));
}

export function dentryKey(parentId: InodeId, name: string): Uint8Array {
  scratch.u8(TABLE.dentry);
  scratch.orderedU64(parentId);
  writeName(name);
  return scratch.take();
}

export function nameOfDentryKey(key: Uint8Array): string {
  return new ByteReader(key, DENTRY_PREFIX_BYTES).rawText(key.length - DENTRY_PREFIX_BYTES);
}

export function pathConfigurationKey(path: string): Uint8Array {
  scratch.u8(TABLE.pathConfiguration);
  writeName(path);
  return scratch.take();
}

export function pathOfConfigurationKey(key: Uint8Array): string {
  return new ByteReader(key, 1).rawText(key.length - 1);
}

export function dentryValue(childId: InodeId): Uint8Array {
  scratch.orderedU64(childId);
  return scratch.take();
}

export function idOfDentryValue(value: Uint8Array): InodeId {
  return new ByteReader(value).orderedU64() as InodeId;
}

export function dedupeKey(
  operationId: { readonly high: bigint; readonly low: bigint },
  kindTag: number,
  user: string,
): Uint8Array {
  scratch.u8(TABLE.dedupe);
  scratch.orderedU64(BigInt.asUintN(64, operationId.high));
  scratch.orderedU64(BigInt.asUintN(64, operationId.low));
  scratch.u8(kindTag);
  writeName(user.slice(0, 256));
  return scratch.take();
}

export const STATE_KEY = Uint8Array.of(TABLE.state);
/** The table of migration/first_intents.ts. */
export const FIRST_INTENTS = 0xfd;

export const POSITION_KEY = Uint8Array.of(TABLE.position);
export const RESTORE_KEY = Uint8Array.of(TABLE.restore);
export const IDS_KEY = Uint8Array.of(TABLE.ids);
/** Key range of the rows that backups and digests include; `end` is exclusive. */
export const NAMESPACE_KEYS = { start: Uint8Array.of(0), end: Uint8Array.of(TABLE.position) };
