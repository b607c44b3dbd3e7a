/**
 * The table of all keys, and look-ups for names that are not in it.
 * @module
 */

import { distance } from "fastest-levenshtein";
import { ACCEPTED_NAMES, isAcceptedName } from "./accepted_names.ts";
import { CommonKeys } from "./common_keys.ts";
import { CsiKeys } from "./csi_keys.ts";
import { EdgeKeys } from "./edge_keys.ts";
import type { KeySpec } from "./key_spec.ts";
import { LdapKeys } from "./ldap_keys.ts";
import { MasterKeys } from "./master_keys.ts";
import { MountKeys } from "./mount_keys.ts";
import { AZURE_SECRET, ObjectStoreKeys } from "./object_store_keys.ts";
import { RestKeys } from "./rest_keys.ts";
import { S3Keys } from "./s3_keys.ts";
import { SecurityKeys } from "./security_keys.ts";
import { UfsKeys } from "./ufs_keys.ts";
import { UserKeys } from "./user_keys.ts";
import { TIER_KEYS, WorkerKeys } from "./worker_keys.ts";
import { ZooKeeperKeys } from "./zookeeper_keys.ts";

/** By the titles of their sections in the manual. */
export const KEY_TABLES: Readonly<Record<string, readonly KeySpec<unknown>[]>> = {
  "All processes": Object.values(CommonKeys),
  Masters: Object.values(MasterKeys),
  Workers: Object.values(WorkerKeys),
  "Storage tiers": TIER_KEYS.flatMap((tier) => Object.values(tier)),
  Clients: Object.values(UserKeys),
  "S3 and HDFS as under stores": Object.values(UfsKeys),
  "Other under stores": Object.values(ObjectStoreKeys),
  "Edge clients": Object.values(EdgeKeys),
  "REST and Python": Object.values(RestKeys),
  "S3 API": Object.values(S3Keys),
  "FUSE mounts": Object.values(MountKeys),
  "CSI driver": Object.values(CsiKeys),
  "TLS and logins": Object.values(SecurityKeys),
  LDAP: Object.values(LdapKeys),
  ZooKeeper: Object.values(ZooKeeperKeys),
};

export const ALL_KEYS: readonly KeySpec<unknown>[] = Object.values(KEY_TABLES).flat();

const BY_NAME = new Map<string, KeySpec<unknown>>();
for (const spec of ALL_KEYS) for (const alias of spec.aliases) BY_NAME.set(alias, spec);
for (const spec of ALL_KEYS) BY_NAME.set(spec.key, spec);

/** The key with this name or alias. */
export function keyOf(name: string): KeySpec<unknown> | undefined {
  return BY_NAME.get(name);
}

/**
 * The default of any name, with unresolved references. Rockpool's own default comes first. Null
 * when there is none.
 */
export function defaultTextOf(name: string): string | null {
  const spec = keyOf(name);
  return spec === undefined ? (ACCEPTED_NAMES.get(name) ?? null) : spec.defaultText;
}

export function isKnownName(name: string): boolean {
  return BY_NAME.has(name) || isAcceptedName(name) || AZURE_SECRET.test(name);
}

/** All names that a user may mean: keys, aliases, and those of Alluxio. */
export function knownNames(): readonly string[] {
  return [...new Set([...BY_NAME.keys(), ...ACCEPTED_NAMES.keys()])];
}

const SECRET =
  /secret|passw(?:or)?d|passphrase|credential|(?:access|account|api|private)[._-]?key|(?:^|\.)fs\.azure\.sas\.|(?<![a-z])token(?![a-z])|(?:access|auth|api|id|session)token/i;

/**
 * True when the name's value must be masked. Switches and paths that concern credentials are not
 * secret.
 */
export function isSecretName(name: string): boolean {
  return SECRET.test(name) && !/\.(enabled|credential|path|endpoint)$/.test(name);
}

/** Like `isSecretName`, and also true for the address of a proxy with a login. */
export function holdsSecret(name: string, value: string | null): boolean {
  return isSecretName(name) || (/proxy([._]host)?$/i.test(name) && value?.includes("@") === true);
}

/** The most similar known name; null when none is similar enough. */
export function nearestName(name: string): string | null {
  let nearest: string | null = null;
  let limit = Math.max(3, Math.ceil(name.length / 4));
  for (const candidate of knownNames()) {
    const edits = distance(name, candidate);
    if (edits < limit) [nearest, limit] = [candidate, edits];
  }
  return nearest;
}
