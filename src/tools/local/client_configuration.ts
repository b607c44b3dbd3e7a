/**
 * How clients reach a local cluster, by the configuration that it made for them.
 * @module
 */
import { dirname, join } from "node:path";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import type { Variables } from "../../base/conf/environment.ts";
import { defaultHome, loadConfiguration, localConfDirs, SITE_FILE } from "../../base/conf/load.ts";
import { dialTls } from "../../base/conf/security_keys.ts";
import { clientConfDir } from "./cluster_files.ts";
import { HOST, type LocalCluster, type LocalNode } from "./plan.ts";

type Place = Pick<LocalCluster, "dir" | "definitions">;

export function clientConfiguration({ dir, definitions }: Place): Configuration {
  const options = { kind: "client", definitions, variables: {}, home: dir } as const;
  return loadConfiguration({ ...options, confDir: clientConfDir(dir) }).configuration;
}

/** Whether commands that are typed in a folder read the cluster's site file, and no other. */
export function isFoundFrom(
  { dir, mainScript }: Pick<LocalCluster, "dir" | "mainScript">,
  cwd: string,
  variables: Variables,
): boolean {
  const home = defaultHome(dirname(dirname(mainScript)), cwd);
  const options = { kind: "client", definitions: [], variables, home } as const;
  try {
    const { siteFile } = loadConfiguration({ ...options, moreConfDirs: localConfDirs([cwd]) });
    return siteFile === join(clientConfDir(dir), SITE_FILE);
  } catch (error) {
    if (isRockpoolError(error)) return false; // about the files of another cluster
    throw error;
  }
}

export type WebUrlOf = (node: Pick<LocalNode, "webPort">) => string;

/** Addresses of the nodes' web pages. */
export function webUrls(cluster: Place): WebUrlOf {
  const scheme = dialTls(clientConfiguration(cluster)) === undefined ? "http" : "https";
  return ({ webPort }) => `${scheme}://${HOST}:${webPort}`;
}
