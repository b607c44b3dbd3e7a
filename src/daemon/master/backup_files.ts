/**
 * The backups in the root's store, which the namespace must not show: they name all files, and
 * whoever could replace one would decide what a restore brings.
 * @module
 */
import { BACKUP_NAME } from "../../base/common/backup_name.ts";
import { rootUnderStore } from "../../base/conf/cluster.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import type { Journal } from "../../ufs/hidden_journal.ts";

export function backupFiles(configuration: Configuration): Journal {
  const root = rootUnderStore(configuration).replace(/\/+$/, "");
  return {
    folders: [root + configuration.get(MasterKeys.backupDirectory)],
    isOwn: (name) => BACKUP_NAME.test(name),
    isAlias: () => false,
    areBackups: true,
  };
}
