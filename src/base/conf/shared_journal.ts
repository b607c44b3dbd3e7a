/**
 * Tells whether the masters share a journal on an under store. Pure.
 * @module
 */
import type { Configuration } from "./configuration.ts";
import { MasterKeys } from "./master_keys.ts";

/** True when the journal's type is UFS. With ZooKeeper that is the default. */
export function hasSharedJournal(configuration: Configuration): boolean {
  if (configuration.isSet(MasterKeys.journalType))
    return configuration.get(MasterKeys.journalType) === "UFS";
  return configuration.get(MasterKeys.zookeeperEnabled);
}
