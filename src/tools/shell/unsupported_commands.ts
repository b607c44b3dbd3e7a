/**
 * Names of commands of Alluxio 2.9.4 or 3.x that this version does not have, so that scripts get a
 * clear error.
 * @module
 */
import { plain } from "./command_groups.ts";

const words = (text: string): readonly string[] => text.split(" ");

/** Names by group; "" has those that come first on a command line. */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  "": [
    ...words(
      "job table extensions docGen confDocGen generate killAll upgradeJournal bootstrapConf",
    ),
    ...words("runHdfsMountTests runHmsTests runOperation logserver"),
  ],
  fs: [
    ...words("distributedCp distributedLoad distributedMv getSyncPathList"),
    ...words("needsSync startSync stopSync syncDirNextTime check-cached"),
    ...words("consistent-hash"),
  ],
  fsadmin: words("ufs"),
  exec: words("hdfsMountTest hmsTest"),
  process: words("remove-worker"),
};

/** The name in Alluxio's spelling; null for words that are no command of Alluxio either. */
export function notHere(group: string, word: string): string | null {
  return NAMES[group]?.find((name) => plain(name) === plain(word)) ?? null;
}
