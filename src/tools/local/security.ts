/**
 * Keeps the security settings of a local cluster in its site files, so that no restart drops them.
 * @module
 */

import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { join } from "node:path";
import { decodeText } from "../../base/common/decode_text.ts";
import { isRockpoolError } from "../../base/common/errors.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import type { Assignment, Configuration } from "../../base/conf/configuration.ts";
import { EdgeKeys } from "../../base/conf/edge_keys.ts";
import { parseDefinition } from "../../base/conf/environment.ts";
import { loadConfiguration, SITE_FILE } from "../../base/conf/load.ts";
import { isSecuritySetting } from "../../base/conf/local_cluster.ts";
import { formatProperty, type Property, parseProperties } from "../../base/conf/properties_file.ts";
import { RestKeys } from "../../base/conf/rest_keys.ts";
import { S3Keys } from "../../base/conf/s3_keys.ts";
import { areLoginsRequired, SecurityKeys } from "../../base/conf/security_keys.ts";
import { makePrivate } from "../../base/world/folders.ts";
import { replaceFile } from "../../base/world/replace_file.ts";
import { ensureClusterKey } from "../../network/tls/cluster_key.ts";
import { clientConfiguration } from "./client_configuration.ts";
import { clientConfDir, nodeConfDir, nodeDir } from "./cluster_files.ts";
import { type LocalCluster, type LocalNode, TRIAL_USER } from "./plan.ts";

/** Removes and appends properties. Comments and the mode of the file stay. */
function editSiteFile(
  confDir: string,
  isRemoved: (property: Property) => boolean,
  added: readonly Assignment[] = [],
): void {
  const path = realpathSync(join(confDir, SITE_FILE));
  const text = decodeText(readFileSync(path));
  parseProperties(text, path); // refuses values that are not UTF-8, with their line in the file
  // Each piece is a line with its continuation lines.
  const lines = text.trimEnd().split(/(?<!\\\r?)\n/);
  const kept = lines.filter((line) => !parseProperties(line, path).properties.some(isRemoved));
  if (kept.length === lines.length && added.length === 0) return;
  const appended = added.map(({ name, value }) => formatProperty(name, value));
  replaceFile(path, `${[...kept, ...appended].join("\n")}\n`, statSync(path).mode & 0o777);
}

function nodeConfiguration(
  dir: string,
  node: LocalNode,
  definitions: readonly string[],
): Configuration {
  const places = { home: nodeDir(dir, node), confDir: nodeConfDir(dir, node) };
  return loadConfiguration({ kind: node.kind, definitions, variables: {}, ...places })
    .configuration;
}

function securitySettings({ definitions }: LocalCluster): readonly Assignment[] {
  return definitions.flatMap((text) => parseDefinition(text, "-D") ?? []).filter(isSecuritySetting);
}

/** The security settings among the cluster's definitions that a node's site files lack. */
export function unsavedSettings(cluster: LocalCluster, node: LocalNode): readonly Assignment[] {
  const given = securitySettings(cluster);
  if (given.length === 0) return [];
  const saved = nodeConfiguration(cluster.dir, node, []);
  const wanted = nodeConfiguration(cluster.dir, node, cluster.definitions);
  return given.filter(({ name }) => saved.text(name) !== wanted.text(name));
}

/**
 * Saves the security settings among the cluster's definitions.
 * @param only the one node for which they were given; left out: the whole cluster
 * @returns lines for the user
 */
export function saveSecurity(cluster: LocalCluster, only?: LocalNode): readonly string[] {
  const settings = only === undefined ? securitySettings(cluster) : unsavedSettings(cluster, only);
  if (settings.length === 0) return [];
  const isGiven = ({ key }: Property) => settings.some(({ name }) => name === key);
  const confDir = only === undefined ? clientConfDir(cluster.dir) : nodeConfDir(cluster.dir, only);
  editSiteFile(confDir, isGiven, settings);
  if (only === undefined)
    for (const node of cluster.nodes) editSiteFile(nodeConfDir(cluster.dir, node), isGiven);
  return [
    `Saved for later starts in ${join(confDir, SITE_FILE)}:`,
    ...settings.map(({ name, value }) => `  ${name}=${value}`),
  ];
}

/** Generates the cluster key, also for a cluster of a release that had none. */
export function ensureLocalKey({ dir, definitions }: LocalCluster, node: LocalNode): void {
  try {
    ensureClusterKey(nodeConfiguration(dir, node, definitions).get(SecurityKeys.securityDir));
  } catch (error) {
    if (!isRockpoolError(error, "INVALID_ARGUMENT")) throw error; // else the node will refuse to start
  }
}

/** Once logins are required, ends anonymous edge reads and closes the cluster's own under store. */
export function endTrialAccess({ dir, definitions }: LocalCluster, master: LocalNode): void {
  try {
    if (!areLoginsRequired(nodeConfiguration(dir, master, definitions))) return;
  } catch (error) {
    if (isRockpoolError(error, "INVALID_ARGUMENT")) return; // the master will refuse to start
    throw error;
  }
  const store = join(dir, "underFSStorage");
  if (existsSync(store)) makePrivate(store);
  editSiteFile(
    nodeConfDir(dir, master),
    ({ key, value }) => key === EdgeKeys.edgeAnonymousUser.key && value === TRIAL_USER,
  );
}

/** Definitions with which every port requires TLS and a login. */
export function secureDefinitions(cluster: LocalCluster): readonly string[] {
  const { tlsEnabled, securityDir, plainAccepted } = SecurityKeys;
  return [
    `${tlsEnabled.key}=true`,
    `${securityDir.key}=${clientConfiguration(cluster).get(securityDir)}`,
    `${plainAccepted.key}=false`,
    `${CommonKeys.authenticationType.key}=CUSTOM`,
    ...[EdgeKeys.edgeAnonymousUser, S3Keys.s3AnonymousUser, RestKeys.restUser].map(
      ({ key }) => `${key}=`,
    ),
  ];
}
