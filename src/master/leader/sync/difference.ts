/**
 * The difference between the namespace and an under store at one name. Pure.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import { permits } from "../../../ufs/version.ts";
import type { UfsFact } from "../../model/command.ts";
import { isRestoredAhead } from "../../model/edits/revisions.ts";
import type { Inode } from "../../model/inode.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { isRegularFile } from "../../model/posix/attributes.ts";
import type { StoreFact } from "./ufs_facts.ts";

/** The answer of a store for one name. */
export type Finding = {
  readonly name: string;
  /** Null when the store has nothing there that the namespace can show. */
  readonly fact: StoreFact | null;
  /** True: it replaces nothing, since the name had no stored inode when the listing began. */
  readonly onlyAdds?: boolean;
  /** See moved_objects.ts. */
  readonly formerFingerprints?: readonly string[];
  /** The file that it replaces despite its fingerprint; see repeated_uploads.ts. */
  readonly replacedId?: InodeId;
};

/** A changed file has both parts. Its successor gets a new id, so no worker mixes the versions. */
export type Difference = { readonly remove?: Inode; readonly add?: UfsFact };

export const NONE: Difference = {};

/** Whether the store is the authority on an inode: no change is pending, except from a backup. */
export function isSettled(view: NamespaceView, inode: Inode): boolean {
  return inode.isInUfs ? inode.persistence === "PERSISTED" : isRestoredAhead(view, inode);
}

/** @param hasOwners false for a store that keeps neither owners nor modes */
export function differenceOf(
  view: NamespaceView,
  inode: Inode | null,
  { fact, onlyAdds = false, formerFingerprints = [], replacedId }: Finding,
  hasOwners: boolean,
): Difference {
  if (inode === null) return fact === null ? NONE : { add: fact };
  // Directories merge. Feature level 0 loaded those of buckets without a time.
  if (inode.kind === "directory" && fact?.isDirectory === true)
    return inode.isInUfs && inode.createdMs !== 0 ? NONE : { add: fact };
  if (onlyAdds || !isSettled(view, inode)) return NONE;
  if (fact === null) return { remove: inode };
  if (inode.kind === "directory" || fact.isDirectory) return { remove: inode, add: fact };
  const known = inode.isInUfs ? [inode] : inode.replaces;
  // A listing shows a link of s3fs as a file.
  const isOther = inode.id === replacedId || (Boolean(fact.linkTarget) && isRegularFile(inode));
  if (!isOther && permits(known, { formerFingerprints, ...fact })) return NONE;
  const { owner, group, mode } = hasOwners ? fact : inode;
  return { remove: inode, add: { ...fact, owner, group, mode } };
}
