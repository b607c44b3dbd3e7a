/**
 * Formats the folders of a master or worker, for `init format` and the first start of a local
 * cluster.
 *
 * A master loses its journal and its metadata, a worker the blocks that it cached. The under store
 * is never accessed.
 * @module
 */

import { existsSync, readdirSync, rmSync } from "node:fs";
import { isIP } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { join, relative, sep } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { journalMembership, rootUnderStore } from "../../base/conf/cluster.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { formatHostPort } from "../../base/conf/key_spec.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { hasSharedJournal } from "../../base/conf/shared_journal.ts";
import { TIER_KEYS, WorkerKeys } from "../../base/conf/worker_keys.ts";
import { crc32c } from "../../base/kernels/fallback.ts";
import { lockLmdb, requireUnlockedLmdb } from "../../base/kv/lmdb_lock.ts";
import { makeFolder } from "../../base/world/folders.ts";
import { isDiskFull } from "../../base/world/full_disk.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import { isFormatUnfinished } from "../../consensus/journal/members/journal_folder.ts";
import { formatJournal } from "../../consensus/journal/tools/journal_format.ts";
import { requireCacheAlone } from "../../tools/local/state_folders.ts";
import type { JournalContent } from "../../tools/shell/hosts/process_commands.ts";
import { lockFolders } from "../../worker/folder_locks.ts";
import { MASTERS_FILE } from "../../worker/masters/remembered_masters.ts";
import { metadataFiles } from "./metastore_files.ts";
import { formatSharedJournal, lookAtShared } from "./shared_journal.ts";

/** Whether a host name is this machine, as far as can be decided without a name server. */
export function isLocalHost(host: string): boolean {
  if (host === "localhost" || host === hostname()) return true;
  if (isIP(host) === 0) return false;
  return Object.values(networkInterfaces()).some((list) =>
    (list ?? []).some(({ address }) => address === host),
  );
}

function makeJournalFolder(configuration: Configuration): void {
  const { key } = MasterKeys.journalFolder;
  const remedy = `Make it for the user that runs the master, or set ${key} to a folder of its own`;
  makeFolder(configuration.get(MasterKeys.journalFolder), `the journal (${key})`, remedy);
}

/** The state that `formatMaster` would find. */
export async function lookAtJournal(configuration: Configuration): Promise<JournalContent> {
  if (hasSharedJournal(configuration)) return lookAtShared(configuration);
  const folder = configuration.get(MasterKeys.journalFolder);
  const names = existsSync(folder) ? readdirSync(folder) : [];
  const isFormatted = !isFormatUnfinished(names);
  return { folder, isFormatted, isUsed: isFormatted };
}

/**
 * @param mayErase false: a journal that masters share, and have begun to use, stays
 * @returns the folders that were formatted
 * @throws RockpoolError when a running master uses them
 */
export async function formatMaster(
  configuration: Configuration,
  nowMs: number,
  mayErase = true,
): Promise<readonly string[]> {
  rootUnderStore(configuration);
  const metastore = configuration.get(MasterKeys.metastoreDir);
  // A master may run with this metadata and another journal. The lock is not held on, since the
  // two may share a folder, in which the journal allows no other file.
  withMetastore(metastore, () => {});
  const folder = hasSharedJournal(configuration)
    ? await formatSharedJournal(configuration, nodeWorld(), mayErase)
    : await formatEmbedded(configuration, nowMs);
  withMetastore(metastore, () => {
    for (const name of metadataFiles(metastore)) rmSync(join(metastore, name), { force: true });
  });
  return [folder, metastore];
}

/** Does something under the lock of a folder with metadata, if that exists. */
function withMetastore(folder: string, action: () => void): void {
  if (!existsSync(folder)) return;
  let unlock = () => {};
  try {
    unlock = lockLmdb(folder);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    // Without the lock, a master that starts meanwhile is not kept out.
    requireUnlockedLmdb(folder);
  }
  try {
    action();
  } finally {
    unlock();
  }
}

async function formatEmbedded(configuration: Configuration, nowMs: number): Promise<string> {
  const folder = configuration.get(MasterKeys.journalFolder);
  const { members, self } = journalMembership(configuration, isLocalHost);
  makeJournalFolder(configuration);
  await formatJournal(folder, {
    address: formatHostPort(self),
    addresses: members.map(formatHostPort),
    crc32c,
    nowMs,
  });
  return folder;
}

/**
 * The folders of blocks, one for each directory of each tier.
 * @throws RockpoolError INVALID_ARGUMENT when one is not inside its directory, since other files
 * there do not belong to the worker
 */
export function blockFolders(configuration: Configuration): readonly string[] {
  const { dataFolder, tierLevels } = WorkerKeys;
  const data = configuration.get(dataFolder);
  return TIER_KEYS.slice(0, configuration.get(tierLevels))
    .flatMap((tier) => configuration.get(tier.path) ?? [])
    .map((path) => {
      const folder = join(path, data);
      const [first = ""] = relative(path, folder).split(sep);
      if (first !== "" && first !== "..") return folder;
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `${dataFolder.key}=${data} (${configuration.origin(dataFolder)}) is no folder inside of ${path}`,
        `Name a folder of its own, such as ${dataFolder.defaultText}`,
      );
    });
}

/**
 * Removes all cached blocks: everything inside the data folders, nothing outside.
 * @throws RockpoolError when a running worker uses them, they are not inside the directories of
 * the tiers, or they hold the under store or a master's folders
 */
export function formatWorker(configuration: Configuration): readonly string[] {
  const folders = blockFolders(configuration);
  requireCacheAlone(configuration);
  const unlock = lockFolders(folders);
  try {
    for (const folder of folders)
      for (const name of existsSync(folder) ? readdirSync(folder) : [])
        rmSync(join(folder, name), { recursive: true, force: true });
    // It would lead the worker back to its former cluster.
    rmSync(join(configuration.get(CommonKeys.logsDir), MASTERS_FILE), { force: true });
  } finally {
    unlock();
  }
  return folders;
}
