/**
 * The locations of a master's journal, which the namespace must not show.
 * @module
 */
import { readdir, realpath } from "node:fs/promises";
import type { Configuration } from "../../base/conf/configuration.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { hex64 } from "../../consensus/journal/api/member_ids.ts";
import { JOURNAL_FILE } from "../../consensus/journal/members/journal_folder.ts";
import { IDENTITY_NAME } from "../../consensus/ufs_journal/identity.ts";
import { journalFolders } from "../../tools/local/state_folders.ts";
import { journalStoreOptions } from "../../ufs/configured/log_stores.ts";
import { nameNodeHostsOf, type UnderStores } from "../../ufs/configured/under_stores.ts";
import type { Journal } from "../../ufs/hidden_journal.ts";
import type { MetastoreOwner } from "./metastore_owner.ts";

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
