/**
 * The local folders in which the daemons of a host keep their state, by the configuration.
 * @module
 */
import { join } from "node:path";
import type { Configuration } from "../conf/configuration.ts";
import { MasterKeys } from "../conf/master_keys.ts";
import { TIER_KEYS, WorkerKeys } from "../conf/worker_keys.ts";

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
