/**
 * The locations of a master's journal, which the namespace must not show.
 * @module
 */
import { readdir, realpath } from "node:fs/promises";
import { ignoring, isRockpoolError } from "../../base/common/errors.ts";
import type { Path } from "../../base/common/path.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { hex64 } from "../../consensus/journal/api/member_ids.ts";
import { JOURNAL_FILE } from "../../consensus/journal/members/journal_folder.ts";
import { IDENTITY_NAME } from "../../consensus/ufs_journal/identity.ts";
import type { FileSystemMaster } from "../../master/model/api.ts";
import { type NamespaceView, targetOf } from "../../master/model/inode_tree.ts";
import { SYSTEM_CALL } from "../../master/services/ports.ts";
import { journalFolders } from "../../tools/local/state_folders.ts";
import { journalStoreOptions } from "../../ufs/configured/log_stores.ts";
import { locate, nameNodeHostsOf, type UnderStores } from "../../ufs/configured/under_stores.ts";
import type { Journal } from "../../ufs/hidden_journal.ts";
import type { MetastoreOwner } from "./metastore_owner.ts";

const HDFS = /^(?:s?web)?hdfs:\/\/[^/]*/i;

export type JournalFiles = Journal & {
  /** The files and folders that it had at the start. */
  readonly uris: readonly string[];
};

/** The journal's folder may hold other data, too, or even be the root's store. */
export async function journalFiles(
  configuration: Configuration,
  owner: MetastoreOwner,
  stores: Pick<UnderStores, "optionsOf">,
): Promise<JournalFiles> {
  const folder = configuration.get(MasterKeys.journalFolder);
  const resolved = await Promise.all(journalFolders(configuration).map((one) => realpath(one)));
  const folders = [folder, ...resolved];
  const urisOf = (names: readonly string[]) =>
    folders.flatMap((one) => names.map((name) => `${one}/${name}`));
  if (owner.kind !== "shared") {
    const isOwn = (name: string) => JOURNAL_FILE.test(name);
    const names = (await Promise.all(resolved.map((one) => readdir(one)))).flat().filter(isOwn);
    return { folders, uris: urisOf(names), isOwn, isAlias: () => false };
  }
  const names = [IDENTITY_NAME, hex64(owner.groupId)];
  const hosts = nameNodeHostsOf(folder, journalStoreOptions(configuration));
  return {
    folders,
    uris: urisOf(names),
    isOwn: (name) => names.includes(name),
    // Ports are not compared, since a name node has several.
    isAlias: (uri, properties) =>
      hosts.length > 0 &&
      nameNodeHostsOf(uri, stores.optionsOf(properties)).some((host) => hosts.includes(host)),
  };
}

/** Syncs away what releases up to 0.6.0 have loaded of the journal. The next leader tries again. */
export async function dropLoadedJournal(
  view: NamespaceView,
  fileSystem: Pick<FileSystemMaster, "exists">,
  uris: readonly string[],
): Promise<void> {
  const call = { ...SYSTEM_CALL, syncIntervalMs: 0 };
  for (const uri of uris.flatMap((one) => spellingsOf(view, one))) {
    const path = loadedPath(view, uri);
    if (path !== null)
      await fileSystem.exists(call, path, { loadMetadata: "once" }).catch(ignoring());
  }
}

/** A path in HDFS with the authority of each mount there. A needless sync does no harm. */
function spellingsOf(view: NamespaceView, uri: string): readonly string[] {
  if (!view.isInitialized() || !HDFS.test(uri)) return [uri];
  const stores = view.mounts().rows.flatMap(({ ufsUri }) => HDFS.exec(ufsUri) ?? []);
  return [...new Set(stores)].map((store) => store + locate(uri).path);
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
