/**
 * Write leases. Pure.
 *
 * Invariant: bytes get a final name, in the namespace or an under store, only under a valid lease.
 *
 * A lease is valid while its file has a place to go, so any entry that deletes or replaces the file
 * revokes it. The row stays until its holder gives it up or it expires: it tells a displaced writer
 * from its successor, and where staged bytes are.
 * ```
 * 11 fileId:8                  → u8 version (1), lease
 * 12 inodeId:8 fileId:8        → nothing     (unnamed files, by overwritten file or staging directory)
 * 13 hash of path:8 fileId:8   → nothing     (leases of path-only clients; FNV-1a of UTF-16 units)
 * ```
 * @module
 */

import { ByteReader, ByteWriter } from "../../base/common/bytes.ts";
import { nullable, row, struct, text, uint } from "../../base/common/codec.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import { stagingPathIn } from "../../base/common/staging.ts";
import type { KeyValueTransaction } from "../../base/kv/kv.ts";
import { inodeId, path } from "./command.ts";
import type { FileInode, Inode } from "./inode.ts";
import type { NamespaceView } from "./inode_tree.ts";
import { idKey } from "./row_keys.ts";
import { holder, placement, writeType } from "./write_commands.ts";

export const LEASES = 0x11;
export const LEASES_BY_INODE = 0x12;
export const LEASES_BY_PATH = 0x13;

export const leaseRow = row(
  struct({
    fileId: inodeId,
    /** The path that was opened. */
    path,
    user: text,
    holder,
    writeType,
    placement,
    /** For a shadow: the file that it overwrites, as it was then. */
    shadowed: nullable(struct({ id: inodeId, owner: text, group: text, mode: uint })),
    /** For write-through: where the worker was told to stage the bytes. */
    staging: nullable(struct({ key: text, directoryId: inodeId, ufsPath: text })),
  }),
);
export type Lease = ReturnType<typeof leaseRow.decode>;

/** A file under a valid lease, and the path that it has or will get. */
export type OpenFile = { readonly lease: Lease; readonly file: FileInode; readonly path: Path };

/** The lease may be revoked. */
export function leaseOf(view: NamespaceView, fileId: InodeId): Lease | null {
  return view.cachedRow(LEASES, fileId, leaseRow);
}

/** @returns null unless the file has a valid lease */
export function openFileOf(view: NamespaceView, fileId: InodeId): OpenFile | null {
  const file = view.inode(fileId);
  if (file?.kind !== "file" || file.isCompleted) return null;
  const lease = leaseOf(view, fileId);
  const at = lease === null ? null : targetPathOf(view, lease);
  return lease === null || at === null ? null : { lease, file, path: at };
}

function targetPathOf(view: NamespaceView, lease: Lease): Path | null {
  if (lease.shadowed !== null) return view.pathOf(view.currentId(lease.shadowed.id));
  return lease.placement === "named" ? view.pathOf(lease.fileId) : lease.path;
}

/**
 * Where a staged file may be, most likely first. Its directory may have been renamed after the
 * worker opened the file, or before, which sends the worker to the mount's root.
 */
export function stagingPathsOf(
  view: NamespaceView,
  { fileId, staging }: Pick<Lease, "fileId" | "staging">,
): string[] {
  const mounts = view.mounts();
  const mount = staging && mounts.holding(staging.ufsPath);
  if (!staging || !mount) return [];
  const within = (directory: Path) =>
    stagingPathIn(mounts.resolve(directory).ufsPath, staging.key, fileId);
  const now = view.pathOf(staging.directoryId);
  const moved = now === null ? staging.ufsPath : within(now);
  return [...new Set([moved, staging.ufsPath, within(mount.path as Path)])];
}

export function allLeases({ rows }: NamespaceView): Lease[] {
  const range = rows.range({ start: Uint8Array.of(LEASES), end: Uint8Array.of(LEASES + 1) });
  return Array.from(range, ({ value }) => leaseRow.decode(value));
}

/** The shadow of a file, or the unnamed files that stage their bytes in a directory. */
export function openFilesOn(view: NamespaceView, inode: Inode): OpenFile[] {
  const ids =
    inode.kind === "file" && inode.formerId !== null ? [inode.id, inode.formerId] : [inode.id];
  return ids
    .flatMap((id) => indexed(view, LEASES_BY_INODE, id))
    .flatMap((id) => openFileOf(view, id) ?? []);
}

/** The leases, valid or revoked, of path-only clients that have opened a path; oldest first. */
export function leasesAt(view: NamespaceView, opened: Path): Lease[] {
  const leases = indexed(view, LEASES_BY_PATH, hashOf(opened)).flatMap(
    (id) => leaseOf(view, id) ?? [],
  );
  return leases.filter((lease) => lease.path === opened);
}

export function putLease(rows: KeyValueTransaction, lease: Lease): void {
  rows.put(idKey(LEASES, lease.fileId), leaseRow.encode(lease));
  for (const key of indexKeysOf(lease)) rows.put(key, new Uint8Array(0));
}

export function removeLease(rows: KeyValueTransaction, lease: Lease): void {
  for (const key of [idKey(LEASES, lease.fileId), ...indexKeysOf(lease)]) rows.remove(key);
}

function* indexKeysOf(lease: Lease): Generator<Uint8Array> {
  const anchor =
    lease.placement === "named" ? undefined : (lease.shadowed?.id ?? lease.staging?.directoryId);
  if (anchor !== undefined) yield indexKey(LEASES_BY_INODE, anchor, lease.fileId);
  if (lease.holder.isPathOnly) yield indexKey(LEASES_BY_PATH, hashOf(lease.path), lease.fileId);
}

const scratch = new ByteWriter(32);
function indexKey(table: number, prefix: bigint, fileId: InodeId): Uint8Array {
  scratch.u8(table);
  scratch.orderedU64(prefix);
  scratch.orderedU64(fileId);
  return scratch.take();
}

function indexed({ rows }: NamespaceView, table: number, prefix: bigint): InodeId[] {
  const range = rows.range({ start: idKey(table, prefix), end: idKey(table, prefix + 1n) });
  return Array.from(range, ({ key }) => new ByteReader(key, 9).orderedU64() as InodeId);
}

/** Paths can be longer than keys. */
function hashOf(opened: Path): bigint {
  let hash = 0x811c9dc5;
  for (let at = 0; at < opened.length; at++)
    hash = Math.imul(hash ^ opened.charCodeAt(at), 0x01000193);
  return BigInt(hash >>> 0);
}
