/**
 * Encrypts and decrypts secret options of mounts with the keys that the masters share.
 * @module
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Configuration } from "../../base/conf/configuration.ts";
import { holdsSecret } from "../../base/conf/keys.ts";
import { SecurityKeys } from "../../base/conf/security_keys.ts";
import { WatchedFile } from "../../base/world/watched_file.ts";
import {
  openOptions,
  parseKeyFile,
  SECRETS_FILE,
  type SealingKey,
  sealOptions,
} from "../../network/tls/sealed_options.ts";

export type MountSecrets = {
  /** Does nothing without a key. */
  readonly seal: (options: ReadonlyMap<string, string>) => ReadonlyMap<string, string>;
  /** @throws RockpoolError FAILED_PRECONDITION without the key that sealed an option */
  readonly open: (options: ReadonlyMap<string, string>) => ReadonlyMap<string, string>;
};

export function mountSecrets(configuration: Configuration): MountSecrets {
  const path = join(configuration.get(SecurityKeys.securityDir), SECRETS_FILE);
  const file = new WatchedFile<readonly SealingKey[]>(path, (bytes) =>
    parseKeyFile(bytes.toString("latin1"), path),
  );
  const keys = () => (existsSync(path) ? file.get() : []);
  return {
    seal: (options) => sealOptions(options, keys(), holdsSecret),
    open: (options) => openOptions(options, keys, path),
  };
}
