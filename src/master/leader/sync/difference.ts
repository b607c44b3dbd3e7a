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
import { SINCE } from "../../model/rules.ts";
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
  /** Some servers list another etag than they serve. */
  readonly servedFingerprint?: string;
  /** The file that it replaces despite its fingerprint; see repeated_uploads.ts. */
  readonly replacedId?: InodeId;
};

/** A changed file has both parts. Its successor gets a new id, so no worker mixes the versions. */
export type Difference = {
  readonly remove?: Inode;
  readonly add?: UfsFact;
  /** A file that stays, and is renewed or gets its first ctime. */
  readonly keep?: { readonly file: Inode; readonly fact: UfsFact };
};

export const NONE: Difference = {};

/** Whether the store is the authority on an inode: no change is pending, except from a backup. */
export function isSettled(view: NamespaceView, inode: Inode): boolean {
  return inode.isInUfs ? inode.persistence === "PERSISTED" : isRestoredAhead(view, inode);
}

/** @param hasOwners false for a store that keeps neither owners nor modes */
export function differenceOf(
  view: NamespaceView,
  inode: Inode | null,
  finding: Finding,
  hasOwners: boolean,
): Difference {
  const { fact, onlyAdds = false, formerFingerprints = [], replacedId } = finding;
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
  const served = finding.servedFingerprint === undefined ? [] : [finding.servedFingerprint];
  const isSame = permits(known, { formerFingerprints: served, ...fact });
  if (!isOther && (isSame || permits(known, { formerFingerprints, ...fact })))
    return renewalOf(view, inode, fact, isSame);
  const { owner, group, mode } = hasOwners ? fact : inode;
  return { remove: inode, add: { ...fact, owner, group, mode } };
}

/** @param isSame false if only an object's metadata says that it has the known bytes */
function renewalOf(view: NamespaceView, file: Inode, fact: UfsFact, isSame: boolean): Difference {
  const { ctimeUs, linkOf, copied } = file.extras ?? {};
  const hasOtherCtime = fact.ctimeUs !== undefined && fact.ctimeUs !== ctimeUs;
  if ((isSame && !hasOtherCtime) || view.rules() < SINCE.renewals) return NONE;
  // A further name has no blocks. Uploads of other names need theirs until they end.
  if (!file.isInUfs || !isRegularFile(file) || (linkOf ?? copied) !== undefined) return NONE;
  return { keep: { file, fact: { ...fact, isRenewal: !isSame || ctimeUs !== undefined } } };
}
