/**
 * The cluster key: the first line of `secrets.key`. Its holders are the members of the cluster.
 *
 * Each use has its own key, derived with HKDF. Later lines only open credentials that they have
 * sealed (sealed_options.ts), so a new first line revokes the old one.
 * @module
 */

import { hkdfSync, randomUUID } from "node:crypto";
import { accessSync, constants, existsSync, linkSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { codeOf } from "../../base/common/errors.ts";
import { makeFolder, syncNames } from "../../base/world/folders.ts";
import { WatchedFile } from "../../base/world/watched_file.ts";
import { newKeyFile, parseKeyFile, SECRETS_FILE, type SealingKey } from "./sealed_options.ts";

export type ClusterKey = {
  /** Names the key without revealing it. */
  readonly id: string;
  /** The pre-shared key of TLS. */
  readonly psk: Buffer;
  /** The password of SCRAM. */
  readonly password: string;
  /** Signs logins on the web ports. */
  readonly webSecret: Buffer;
};

/** The only cipher suite for a pre-shared key. It has forward secrecy, and no certificate. */
export const PSK_CIPHER = "ECDHE-PSK-CHACHA20-POLY1305";

function derived({ id, key }: SealingKey): ClusterKey {
  const forUse = (use: string) => Buffer.from(hkdfSync("sha256", key, "", `rockpool ${use}`, 32));
  const password = forUse("scram").toString("hex");
  return { id, psk: forUse("tls"), password, webSecret: forUse("web") };
}

const files = new Map<string, WatchedFile<readonly ClusterKey[]>>();

/**
 * The key in a folder, read again after each change.
 * @returns null when there is none, or this account may not read it
 * @throws RockpoolError INVALID_ARGUMENT for a damaged file
 */
export function clusterKeyIn(folder: string): ClusterKey | null {
  const path = join(folder, SECRETS_FILE);
  try {
    accessSync(path, constants.R_OK);
  } catch {
    return null;
  }
  const parse = (bytes: Buffer) => parseKeyFile(bytes.toString("utf8"), path).map(derived);
  return files.getOrInsertComputed(path, () => new WatchedFile(path, parse)).get()[0] ?? null;
}

/** @throws RockpoolError when the folder cannot be made */
export function makeKeyFolder(folder: string): void {
  const key = "rockpool.security.dir";
  makeFolder(folder, `the cluster key (${key})`, `Set ${key} to a folder that this user may make`);
}

/** Generates a key, unless the folder has the file. Of several processes, the first one wins. */
export function ensureClusterKey(folder: string): void {
  const path = join(folder, SECRETS_FILE);
  if (existsSync(path)) return;
  makeKeyFolder(folder);
  const own = `${path}.${randomUUID()}`;
  try {
    writeFileSync(own, newKeyFile(), { flag: "wx", mode: 0o600, flush: true });
    linkSync(own, path);
  } catch (error) {
    if (codeOf(error) !== "EEXIST") throw error;
  } finally {
    rmSync(own, { force: true });
  }
  syncNames(folder);
}
