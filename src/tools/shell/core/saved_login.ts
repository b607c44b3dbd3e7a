/**
 * Logins that `rockpool login` keeps for this user, in `~/.rockpool/logins`.
 *
 * Each line has the masters of a cluster, the user, and the token, separated by spaces.
 * @module
 */
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { masterRpcAddresses } from "../../../base/conf/cluster.ts";
import type { Configuration } from "../../../base/conf/configuration.ts";
import { formatHostPort } from "../../../base/conf/key_spec.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { ZooKeeperKeys } from "../../../base/conf/zookeeper_keys.ts";
import { makeFolder } from "../../../base/world/folders.ts";
import { replaceFile } from "../../../base/world/replace_file.ts";

export type SavedLogin = { readonly user: string; readonly token: string };

const fileOf = () => join(homedir(), ".rockpool", "logins");

/** The name of a cluster in the file. */
function clusterOf(configuration: Configuration): string {
  if (configuration.get(MasterKeys.zookeeperEnabled))
    return `zk@${configuration.get(ZooKeeperKeys.address) ?? ""}`.replaceAll(/\s/g, "");
  return masterRpcAddresses(configuration).map(formatHostPort).sort().join(",");
}

/** @throws RockpoolError FAILED_PRECONDITION when the file cannot be read */
function readLines(): readonly string[] {
  const path = fileOf();
  if (!existsSync(path)) return [];
  try {
    return readFileSync(path, "utf8")
      .split("\n")
      .filter((line) => line !== "");
  } catch (error) {
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot read the logins in ${path}: ${messageOf(error)}`,
      "Make the file readable for this user, or remove it and log in again",
    );
  }
}

/** The login for the configured cluster; null when there is none. */
export function savedLogin(configuration: Configuration): SavedLogin | null {
  const cluster = clusterOf(configuration);
  for (const line of readLines()) {
    const [masters, user = "", token = ""] = line.split(" ");
    if (masters === cluster && token !== "") return { user, token };
  }
  return null;
}

/** Replaces the login for the configured cluster. @param login null: there is none from now on */
export function saveLogin(configuration: Configuration, login: SavedLogin | null): void {
  const cluster = clusterOf(configuration);
  const others = readLines().filter((line) => line.split(" ", 1)[0] !== cluster);
  const own = login === null ? [] : [`${cluster} ${login.user} ${login.token}`];
  const path = fileOf();
  makeFolder(dirname(path), "logins", "Set HOME to a folder that this user may write");
  replaceFile(path, [...others, ...own].map((line) => `${line}\n`).join(""), 0o600);
}
