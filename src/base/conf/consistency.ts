/**
 * Finds differences between the configurations of a cluster's processes, and the edits that would
 * remove them.
 *
 * Pure. A property is compared among the processes that read it. Where all must agree (voters,
 * permissions, defaults for clients), a difference is an error. Properties of a single process or
 * host (names, folders, ports) are not compared. Any other difference is a warning if the property
 * is set anywhere.
 * @module
 */
import { CommonKeys } from "./common_keys.ts";
import { isHandedToClients } from "./dynamic_keys.ts";
import { type KeySpec, parseHostPort, type Scope } from "./key_spec.ts";
import { defaultTextOf, keyOf } from "./keys.ts";
import { MasterKeys } from "./master_keys.ts";
import { UserKeys } from "./user_keys.ts";
import { ZooKeeperKeys } from "./zookeeper_keys.ts";

export type ReportedProperty = {
  /** Null when unset. Secrets are masked. */
  readonly value: string | null;
  /** Name of the source, followed by file and line in parentheses if known. */
  readonly source: string;
};

export type NodeConfiguration = {
  readonly kind: "master" | "worker";
  /** "host:rpcPort". */
  readonly address: string;
  readonly properties: ReadonlyMap<string, ReportedProperty>;
};

export type Inconsistency = {
  readonly key: string;
  readonly scope: Scope;
  readonly isError: boolean;
  /** The nodes' addresses, grouped by value, largest group first. "" stands for unset. */
  readonly values: readonly { readonly value: string; readonly nodes: readonly string[] }[];
};

/** If masters differed in these, they would decide differently. */
const SAME_ON_MASTERS: ReadonlySet<string> = new Set(
  [
    MasterKeys.journalAddresses,
    MasterKeys.journalType,
    MasterKeys.rootUfs,
    MasterKeys.rootReadonly,
    MasterKeys.rootShared,
    MasterKeys.backupDirectory,
    MasterKeys.dailyBackupEnabled,
    MasterKeys.dailyBackupTime,
    MasterKeys.dailyBackupsRetained,
    MasterKeys.initFromBackup,
    CommonKeys.supergroup,
    CommonKeys.permissionEnabled,
    CommonKeys.umask,
    UserKeys.blockSize,
  ].map(({ key }) => key),
);
/** If processes differ in these, they cannot work together. */
const SAME_EVERYWHERE: ReadonlySet<string> = new Set([
  CommonKeys.authenticationType.key,
  CommonKeys.version.key,
  // Masters that differ in these would elect separate leaders.
  MasterKeys.zookeeperEnabled.key,
  ZooKeeperKeys.address.key,
  ZooKeeperKeys.electionPath.key,
  ZooKeeperKeys.leaderPath.key,
]);
/** Properties of one process, its host, folders or ports, which may differ. */
const OWN =
  /(hostname|bind\.host|\.ports?|\.dirs?|\.dirs\.(path|quota|mediumtype)|\.folder|\.path|\.home|\.log\.(level|format)|ramdisk\.size|\.username|^alluxio\.(home|debug)|^rockpool\.(core|test\..*)|^alluxio\.locality\..*)$/;

function scopeOf(name: string): Scope {
  const spec = keyOf(name);
  if (spec !== undefined) return spec.scope;
  if (name.startsWith("alluxio.master.")) return "MASTER";
  if (name.startsWith("alluxio.worker.")) return "WORKER";
  return name.startsWith("alluxio.user.") ? "CLIENT" : "ALL";
}

/**
 * True when processes of this kind use the property. Defaults for clients are compared on masters.
 */
function isReadBy(kind: NodeConfiguration["kind"], name: string, scope: Scope): boolean {
  if (SAME_ON_MASTERS.has(name) || isHandedToClients(name)) return kind === "master";
  if (scope === "MASTER") return kind === "master";
  if (scope === "WORKER") return kind === "worker";
  return scope !== "CLIENT";
}

const isDefault = ({ source }: ReportedProperty) => source.startsWith("DEFAULT");

/** Equal for texts with the same meaning, such as 60s and 1min. */
function meaningOf(name: string, text: string): string {
  const value = keyOf(name)?.type.parse(text.trim()) ?? null;
  return value === null ? text.trim() : JSON.stringify(value);
}

function valuesOf(name: string, nodes: readonly NodeConfiguration[]): Inconsistency["values"] {
  const byMeaning = new Map<string, { readonly value: string; readonly nodes: string[] }>();
  for (const { address, properties } of nodes) {
    const value = properties.get(name)?.value ?? defaultTextOf(name) ?? "";
    const meaning = meaningOf(name, value);
    const known = byMeaning.get(meaning);
    if (known === undefined) byMeaning.set(meaning, { value, nodes: [address] });
    else known.nodes.push(address);
  }
  return [...byMeaning.values()]
    .map((one) => ({ value: one.value, nodes: one.nodes.sort() }))
    .sort((one, other) => other.nodes.length - one.nodes.length);
}

function isCompared(name: string, nodes: readonly NodeConfiguration[]): boolean {
  if (SAME_ON_MASTERS.has(name) || SAME_EVERYWHERE.has(name)) return true;
  // If nobody has set the property, differing defaults are normal: they may contain a host's own
  // folders.
  const isSet = nodes.some(({ properties }) => {
    const property = properties.get(name);
    return property !== undefined && !isDefault(property);
  });
  return isSet && !OWN.test(name);
}

/** Errors first, then sorted by key. */
export function inconsistencies(nodes: readonly NodeConfiguration[]): readonly Inconsistency[] {
  const found: Inconsistency[] = [];
  for (const name of new Set(nodes.flatMap(({ properties }) => [...properties.keys()]))) {
    const scope = scopeOf(name);
    const readers = nodes.filter(({ kind }) => isReadBy(kind, name, scope));
    if (readers.length < 2 || !isCompared(name, readers)) continue;
    const values = valuesOf(name, readers);
    const isError = SAME_ON_MASTERS.has(name) || SAME_EVERYWHERE.has(name);
    if (values.length > 1) found.push({ key: name, scope, isError, values });
  }
  return found.sort(
    (one, other) => Number(other.isError) - Number(one.isError) || (one.key < other.key ? -1 : 1),
  );
}

export type Edit = {
  /** "host:rpcPort" of the process. */
  readonly node: string;
  readonly host: string;
  /** The edit in words, with file and line if known. */
  readonly text: string;
};

const siteFileOf = ({ properties }: NodeConfiguration) => {
  const dir = properties.get(CommonKeys.confDir.key)?.value;
  return dir === undefined || dir === null
    ? "its alluxio-site.properties"
    : `${dir}/alluxio-site.properties`;
};

/**
 * The part in parentheses of a source such as "SITE_PROPERTY
 * (/etc/alluxio/alluxio-site.properties:7)".
 */
function placeOf(source: string): string | null {
  return /\((.*)\)$/.exec(source)?.[1] ?? null;
}

function editText(node: NodeConfiguration, key: string, wanted: string): string {
  const property = node.properties.get(key);
  const place = property === undefined ? null : placeOf(property.source);
  if (property === undefined || isDefault(property) || property.value === null)
    return `add the line ${key}=${wanted} to ${siteFileOf(node)}`;
  const change =
    wanted === ""
      ? `take out ${key}=${property.value}`
      : `change ${key}=${property.value} to ${key}=${wanted}`;
  const inFile = place === null ? null : /^(.*):(\d+)$/.exec(place);
  if (inFile !== null) return `in ${inFile[1]}, line ${inFile[2]}: ${change}`;
  return `in ${place ?? property.source}: ${change}`;
}

/**
 * Edits that give all nodes the most frequent value. If two values are equally frequent, the first
 * node's value is used: that is the leader's.
 */
export function editsFor(
  { key, values }: Inconsistency,
  nodes: readonly NodeConfiguration[],
): readonly Edit[] {
  const most = values[0]?.nodes.length ?? 0;
  const candidates = values.filter((one) => one.nodes.length === most);
  const leader = nodes[0]?.address ?? "";
  const wanted =
    (candidates.find((one) => one.nodes.includes(leader)) ?? candidates[0])?.value ?? "";
  const wrong = new Set(
    values.filter(({ value }) => value !== wanted).flatMap((one) => [...one.nodes]),
  );
  return nodes
    .filter(({ address }) => wrong.has(address))
    .map((node) => ({
      node: node.address,
      host: parseHostPort(node.address)?.host ?? node.address,
      text: editText(node, key, wanted),
    }));
}

/** The value of a key in a node's report. */
export function reported(
  properties: ReadonlyMap<string, ReportedProperty>,
  spec: KeySpec<unknown>,
): string | null {
  return properties.get(spec.key)?.value ?? spec.defaultText;
}
