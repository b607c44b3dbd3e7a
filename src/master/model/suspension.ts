/**
 * What a cluster holds back after a restore or a rewind of its journal, until an administrator
 * resumes it. Its metadata is then older than its stores: a TTL may have been removed since, and a
 * mount may belong to a cluster that still runs. Pure.
 * ```
 * fe                           → u8 version (1), suspension
 * ```
 * @module
 */
import { list, nullable, row, struct, uint } from "../../base/common/codec.ts";
import { containerIdOf } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import type { KeyValueReader } from "../../base/kv/kv.ts";
import type { Inode } from "./inode.ts";

export const SUSPENSION_KEY = Uint8Array.of(0xfe);

export const suspensionRow = row(
  struct({
    /** Restores and rewinds up to this time of day have been noted. */
    notedMs: uint,
    /** Null once it is resumed. */
    held: nullable(
      struct({
        /** The TTLs of inodes from before then, or with lower ids, remove nothing. */
        throughMs: uint,
        belowContainerId: uint,
        /** These mounts take no changes. */
        mountIds: list(uint),
      }),
    ),
  }),
);
export type SuspensionRow = ReturnType<typeof suspensionRow.decode>;

/** What waits for an administrator. */
export type Held = {
  readonly mountPaths: readonly string[];
  /** One of the paths whose TTL has ended; null when none has. */
  readonly expiredPath: Path | null;
};

export function suspensionOf(rows: KeyValueReader): SuspensionRow {
  const value = rows.get(SUSPENSION_KEY);
  return value === undefined ? { notedMs: 0, held: null } : suspensionRow.decode(value);
}

/** A rewritten file has a new id, but the date and the TTL of its first version. */
export function holdsTtlOf({ held }: SuspensionRow, { id, kind, createdMs }: Inode): boolean {
  if (held === null) return false;
  const containerId = kind === "file" ? containerIdOf(id) : id;
  return createdMs < held.throughMs || Number(containerId) < held.belowContainerId;
}
