/**
 * Digests of the pieces of the listings that directories agree with. A piece that comes again need
 * not be compared with the inodes, which costs several times as much as fetching it.
 *
 * Any change of a directory or of a child drops its digests. They are not replicated.
 * @module
 */
import { createHash } from "node:crypto";
import { BoundedMap } from "../../../common/bounded_map.ts";
import type { InodeId } from "../../../common/ids.ts";
import type { PageValidator, UfsStatus } from "../../../ufs/under_file_system.ts";
import type { SyncParts } from "./sync_parts.ts";

const DIRECTORIES_MAX = 100_000;

type Agreed = {
  readonly digests: readonly string[];
  /** With these, the next listing need not be parsed. If it differs, it is requested twice. */
  validators?: readonly PageValidator[] | undefined;
  /** Consecutive validations that have failed, although no change was found. */
  failedCount: number;
};

export type ListingDigests = Pick<BoundedMap<InodeId, Agreed>, "get" | "set">;

/** Covers all that `differenceOf` compares. */
export function digestOf(piece: readonly UfsStatus[]): string {
  const lines = piece.map(({ name, isDirectory, lengthBytes, lastModifiedMs, fingerprint }) =>
    isDirectory ? `${name}/` : `${name}/${lengthBytes}/${lastModifiedMs}/${fingerprint}`,
  );
  return createHash("sha256").update(lines.join("\0")).digest("base64");
}

export function listingDigests({ state, journal }: SyncParts): ListingDigests {
  const digests = new BoundedMap<InodeId, Agreed>(DIRECTORIES_MAX);
  journal.onLeadership(() => digests.clear());
  state.onChanges(({ inodes }) => {
    for (const [id, inode] of inodes) {
      digests.delete(id); // a directory's own inode changes when it loses a child
      if (inode !== null) digests.delete(inode.parentId);
    }
  });
  return digests;
}
