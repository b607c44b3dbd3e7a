/**
 * Keeps a local cluster from running in another folder than the one in which it was made, and from
 * formatting the folders of others.
 *
 * Its journal names the under store by an absolute path. So a copy of the folder would change the
 * files of the original, and a moved cluster would take its own files for removed. A link from the
 * old place to the new one lets a moved cluster go on.
 * @module
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { quote } from "../../base/common/quote.ts";
import { canonicalLocation, isLocationWithin } from "../../base/common/store_location.ts";
import { loadConfiguration } from "../../base/conf/load.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { isLocalCluster, madeIn, nodeConfDir, nodeDir } from "./cluster_files.ts";
import type { LocalNode } from "./plan.ts";
import { cacheFolders, journalFolders } from "./state_folders.ts";

/** Whether two paths lead to the same folder, by links or by a bind mount. */
export function isSameFolder(one: string, other: string): boolean {
  if (one === other) return true;
  if (!existsSync(one) || !existsSync(other)) return false;
  const [first, second] = [one, other].map((path) => statSync(path, { bigint: true }));
  return first?.dev === second?.dev && first?.ino === second?.ino;
}

/** Whether the under store lies outside of the cluster, which can then be moved without it. */
function isStoreElsewhere(folders: readonly string[], dir: string, definitions: readonly string[]) {
  const home = join(dir, "master-1");
  const confDir = join(home, "conf");
  const given = { kind: "master", definitions, variables: {}, home, confDir } as const;
  const store = canonicalLocation(loadConfiguration(given).configuration.get(MasterKeys.rootUfs));
  return !folders.some((folder) => isLocationWithin(canonicalLocation(folder), store));
}

/** The steps after which a moved cluster finds its files. */
function linkSteps(dir: string, made: string): string {
  const link = `ln -s ${quote(dir)} ${quote(made)}`;
  if (existsSync(made))
    return `Bring what is in ${made}/underFSStorage to ${dir}/underFSStorage, move ${made} away, and link the old place to the new one: ${link}`;
  const parent = dirname(made);
  const steps = existsSync(parent) ? link : `mkdir -p ${quote(parent)} && ${link}`;
  return `Link the old place to the new one, and start it again: ${steps}`;
}

/**
 * @param dir absolute path of the folder; nothing is required of a new cluster
 * @throws RockpoolError FAILED_PRECONDITION for a cluster that was copied, or moved away from its
 * files
 */
export function requireOwnPlace(dir: string, definitions: readonly string[]): void {
  const made = madeIn(dir);
  if (made === null || isSameFolder(made, dir)) return;
  if (isLocalCluster(made))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The cluster in ${dir} was made in ${made}, where another one is now: it would change the files of that one`,
      `Start the one in ${made}. A copy works under the path of the original only: on another machine, or in a container. A cluster that was moved has to go back there`,
    );
  if (isStoreElsewhere([made, dir], dir, definitions)) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The cluster in ${dir} was made in ${made}, and looks for its files in ${made}/underFSStorage`,
    linkSteps(dir, made),
  );
}

/**
 * Called before a new node is formatted.
 * @throws RockpoolError FAILED_PRECONDITION when its properties name a journal or a cache outside
 * of the cluster's folder that is not empty
 */
export function requireUnused(dir: string, node: LocalNode, definitions: readonly string[]): void {
  const { kind, number } = node;
  const places = { home: nodeDir(dir, node), confDir: nodeConfDir(dir, node) };
  const { configuration } = loadConfiguration({ kind, definitions, variables: {}, ...places });
  const used = (kind === "master" ? journalFolders : cacheFolders)(configuration)
    .map((folder) => resolve(folder))
    .filter((folder) => !folder.startsWith(`${dir}/`))
    .find((folder) => existsSync(folder) && readdirSync(folder).length > 0);
  if (used === undefined) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `${used} is not empty, and a new ${kind} ${number} would format it`,
    "Name another folder, or empty this one if no cluster needs what is in it",
  );
}
