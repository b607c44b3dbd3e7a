/**
 * The locations of a master's journal, which the namespace must not show.
 * @module
 */
import { realpath } from "node:fs/promises";
import { ignoring, isRockpoolError } from "../../base/common/errors.ts";
import type { Path } from "../../base/common/path.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { hex64 } from "../../consensus/journal/api/member_ids.ts";
import { IDENTITY_NAME } from "../../consensus/ufs_journal/identity.ts";
import type { FileSystemMaster } from "../../master/model/api.ts";
import { type NamespaceView, targetOf } from "../../master/model/inode_tree.ts";
import { SYSTEM_CALL } from "../../master/services/ports.ts";
import { journalFolders } from "../../tools/local/state_folders.ts";
import type { MetastoreOwner } from "./metastore_owner.ts";

/** The folder of a shared journal may hold other data, too, or even be the root's store. */
export async function journalUris(
  configuration: Configuration,
  owner: MetastoreOwner,
): Promise<readonly string[]> {
  const resolved = await Promise.all(journalFolders(configuration).map((one) => realpath(one)));
  const folders = [configuration.get(MasterKeys.journalFolder), ...resolved];
  if (owner.kind !== "shared") return folders;
  const names = [IDENTITY_NAME, hex64(owner.groupId)];
  return folders.flatMap((folder) => names.map((name) => `${folder}/${name}`));
}

/** Syncs away what releases up to 0.6.0 have loaded of the journal. The next leader tries again. */
export async function dropLoadedJournal(
  view: NamespaceView,
  fileSystem: Pick<FileSystemMaster, "exists">,
  uris: readonly string[],
): Promise<void> {
  const call = { ...SYSTEM_CALL, syncIntervalMs: 0 };
  for (const uri of uris) {
    const path = loadedPath(view, uri);
    if (path !== null)
      await fileSystem.exists(call, path, { loadMetadata: "once" }).catch(ignoring());
  }
}

function loadedPath(view: NamespaceView, uri: string): Path | null {
  try {
    if (!view.isInitialized()) return null;
    const { path } = view.mounts().reverse(uri);
    return targetOf(view.walk(path)) === null ? null : path;
  } catch (error) {
    if (isRockpoolError(error)) return null; // no mount covers it
    throw error;
  }
}
