/**
 * What a new version of a file takes over from the old one.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { Attributes } from "../client/file_system.ts";
import { allAclEntries } from "../common/acl.ts";
import { isRockpoolError } from "../common/errors.ts";
import { keptXattr } from "./object_attributes.ts";
import type { Upload } from "./upload.ts";

/** How a new version is kept: as the old one. */
export function copyRules({ ttlMs, ttlAction, replicationMin, replicationMax }: FileStatus) {
  return { ttlMs, ttlAction, replicationMin, replicationMax };
}

/** The new version gets the group of the old one, and its owner if this user may give it away. */
export async function inherit(upload: Upload, old: FileStatus): Promise<void> {
  const { files, path } = upload;
  const { acl, isPinned, mode, ttlMs, ttlAction } = old;
  const xattr = keptXattr(old.xattr);
  // Others may have changed either file since the upload began.
  const now = await files.getStatus(path, { syncIntervalMs: -1 });
  const hasOtherTtl = ttlMs !== now.ttlMs || (ttlMs >= 0 && ttlAction !== now.ttlAction);
  if (isPinned || hasOtherTtl || xattr.size > 0 || mode !== now.mode)
    await upload.setAttribute({
      // To unpin a file would also take its minimum number of copies.
      ...(isPinned ? { isPinned } : {}),
      ...(hasOtherTtl ? { ttlMs, ttlAction } : {}),
      ...{ mode, xattr },
    });
  // The new version has got the default list of its directory, which the old one may lack.
  if (acl.length > 0 || now.acl.length > 0)
    await files.setAcl(path, { action: "REPLACE", entries: allAclEntries(old) });
  if (old.owner === now.owner && old.group === now.group) return;
  if (await tryToGive(upload, { owner: old.owner, group: old.group })) return;
  // Only the superuser may name an owner, even the present one. An owner may change the group.
  if (old.group !== now.group) await tryToGive(upload, { group: old.group });
}

/** Changes owner or group. @returns false when this user may not */
async function tryToGive({ files, path }: Upload, to: Attributes): Promise<boolean> {
  try {
    await files.setAttribute(path, to);
    return true;
  } catch (error) {
    if (!isRockpoolError(error, "PERMISSION_DENIED")) throw error;
    return false;
  }
}
