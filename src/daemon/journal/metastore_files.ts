/**
 * Names of the files in the metadata folder that belong to Rockpool.
 * @module
 */
import { readdirSync } from "node:fs";
import { LMDB_LOCK } from "../../base/kv/lmdb_lock.ts";

/** The file of `src/ufs/local/known_disks.ts`. */
export const DISKS_FILE = "disks.json";

/** Matches files of the metadata store; other files in its folder are never touched. */
const METASTORE_FILE =
  /^((store(\.version-\d+|\.suspect)?|incoming)\.mdb(-lock)?|store\.lock|opened\.(json(\.new)?|trial)|journal\.(group|incarnation)|disks\.json(\.new)?)$/;

/**
 * The files of a folder that hold what a journal gave. Disks belong to the host: one that is
 * missing now must be missed with the next journal, too.
 */
export function metadataFiles(folder: string): string[] {
  return readdirSync(folder).filter(
    (name) => METASTORE_FILE.test(name) && name !== LMDB_LOCK && name !== DISKS_FILE,
  );
}
