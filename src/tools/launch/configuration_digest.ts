/**
 * Computes a digest of sixteen digits of a configuration, to compare settings.
 *
 * A master reports the digest of the configuration with which it was started. Comparing it with the
 * digest of its files shows whether it runs with them. The digest includes all properties that were
 * set, also secrets, but not defaults, and not the option for a single start (a backup to restore).
 * @module
 */
import { createHash } from "node:crypto";
import type { Configuration } from "../../base/conf/configuration.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";

export function configurationDigest(configuration: Configuration): string {
  const hash = createHash("sha256");
  for (const { key, source } of configuration.entries()) {
    if (["DEFAULT", "CLUSTER_DEFAULT", "PATH_DEFAULT", "RUNTIME"].includes(source)) continue;
    if (key === MasterKeys.initFromBackup.key) continue;
    hash.update(`${key}=${configuration.text(key)}\n`);
  }
  return hash.digest("hex").slice(0, 16);
}
