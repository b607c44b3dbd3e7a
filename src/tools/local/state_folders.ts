/**
 * The local folders in which the daemons of a host keep their state, by the configuration.
 * @module
 */
import { existsSync, readdirSync, realpathSync } from "node:fs";
import { join, relative } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { TIER_KEYS, WorkerKeys } from "../../base/conf/worker_keys.ts";

/** The path of a location on this machine; none for one of another store. */
export function localFolders(location: string): readonly string[] {
  const path = location.replace(/^file:(\/\/(localhost)?)?(?=\/)/i, "");
  return /^[a-z][a-z0-9+.-]*:/i.test(path) ? [] : [path];
}

export function journalFolders(configuration: Configuration): readonly string[] {
  return localFolders(configuration.get(MasterKeys.journalFolder));
}

export function cacheFolders(configuration: Configuration): readonly string[] {
  const data = configuration.get(WorkerKeys.dataFolder);
  return TIER_KEYS.slice(0, configuration.get(WorkerKeys.tierLevels))
    .flatMap((tier) => configuration.get(tier.path) ?? [])
    .map((path) => join(path, data));
}

/** The path from a folder to another one in it, whatever links name them; none otherwise. */
export function pathsWithin(folder: string, other: string): readonly string[] {
  if (!existsSync(folder) || !existsSync(other)) return [];
  const path = relative(realpathSync(folder), realpathSync(other));
  return path.split("/")[0] === ".." ? [] : [path];
}

/**
 * Called before the folders of blocks are emptied.
 * @throws RockpoolError FAILED_PRECONDITION when one holds the root's under store, a journal or
 * metadata
 */
export function requireCacheAlone(configuration: Configuration): void {
  const { rootUfs, journalFolder, metastoreDir } = MasterKeys;
  for (const spec of [rootUfs, journalFolder, metastoreDir])
    for (const other of localFolders(configuration.get(spec))) {
      const cache = cacheFolders(configuration).find((one) => pathsWithin(one, other).length > 0);
      if (cache === undefined || readdirSync(other).length === 0) continue;
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${other} (${spec.key}) lies in the cache ${cache}: formatting would delete it`,
        `Set ${WorkerKeys.dataFolder.key} to a folder of its own`,
      );
    }
}
