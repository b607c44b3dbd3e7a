/**
 * Tells for each property whether it is honoured here, handed to clients, without effect, or
 * refused, and why.
 *
 * Pure. If it would be dangerous to ignore a value (who may connect, where the journal is), the
 * process refuses to start.
 * @module
 */
import { RockpoolError } from "../common/errors.ts";
import { CommonKeys } from "./common_keys.ts";
import { type Configuration, isOurs, MASKED } from "./configuration.ts";
import { isHandedToClients } from "./dynamic_keys.ts";
import type { KeySpec } from "./key_spec.ts";
import { holdsSecret, isKnownName, keyOf, nearestName } from "./keys.ts";
import { LdapKeys } from "./ldap_keys.ts";
import { MasterKeys } from "./master_keys.ts";
import { AZURE_SECRET } from "./object_store_keys.ts";
import { S3Keys } from "./s3_keys.ts";
import { SecurityKeys } from "./security_keys.ts";
import { hasSharedJournal } from "./shared_journal.ts";
import { isStoreOption } from "./ufs_keys.ts";
import { UserKeys } from "./user_keys.ts";
import { reasonWithoutEffect } from "./without_effect.ts";
import { ZooKeeperKeys } from "./zookeeper_keys.ts";

export type PropertySupport =
  /** A Rockpool process or client uses it. */
  | { readonly kind: "honoured" }
  /**
   * Rockpool's own programs do not use it, but masters hand it to clients, and Alluxio's clients
   * do.
   */
  | { readonly kind: "handed" }
  | { readonly kind: "withoutEffect"; readonly why: string };

/** In the tables only so that their values are checked; read only by Alluxio's clients. */
const FOR_OTHER_CLIENTS: ReadonlySet<string> = new Set(
  [
    UserKeys.metadataLoadType,
    UserKeys.includeOperationId,
    UserKeys.writeTier,
    UserKeys.writeInitMaxDuration,
    UserKeys.writePolicy,
    UserKeys.ufsReadPolicy,
    UserKeys.blockReadRetryMaxDuration,
    UserKeys.rpcRetryBaseSleep,
    UserKeys.rpcRetryMaxSleep,
    UserKeys.masterPollingTimeout,
    UserKeys.masterPollingConcurrent,
    UserKeys.streamReadTimeout,
    UserKeys.streamWriteTimeout,
    UserKeys.readChunkSize,
    UserKeys.writeChunkSize,
    UserKeys.workerListRefresh,
    UserKeys.confSyncInterval,
    UserKeys.shortCircuitEnabled,
    UserKeys.dateFormat,
  ].map(({ key }) => key),
);
/** Names that are read as text, without a table. */
const HONOURED_TEXTS: readonly RegExp[] = [
  AZURE_SECRET,
  /^alluxio\.worker\.container\.hostname$/,
  /^alluxio\.worker\.master\.connect\.retry\.timeout$/,
  /^alluxio\.master\.security\.impersonation\..+\.(users|groups)$/,
  /^alluxio\.master\.(zookeeper\.)?nameservices\.[^.]+$/,
  /^alluxio\.master\.(rpc|zookeeper)\.address\.[^.]+\.[^.]+$/,
];
/** Descriptions of those names, and of the options of single stores. */
export const UNTYPED_PROPERTIES: readonly { readonly key: string; readonly doc: string }[] =
  Object.entries({
    "alluxio.master.mount.table.root.option.<property>":
      "A property of under stores, for the root's store alone",
    "alluxio.master.journal.ufs.option.<property>":
      "A property of under stores, for the store of a shared journal alone",
    "alluxio.master.security.impersonation.<user>.users": "Whom this user may act for; * for all",
    "alluxio.master.security.impersonation.<user>.groups":
      "Groups whose members this user may act for; * for all",
    "alluxio.master.nameservices.<name>": "Ids of the masters behind `alluxio://ebj@<name>/`",
    "alluxio.master.rpc.address.<name>.<id>": "host:port of one of these masters",
    "alluxio.master.zookeeper.nameservices.<name>":
      "Ids of the ZooKeeper servers behind `alluxio://zk@<name>/`",
    "alluxio.master.zookeeper.address.<name>.<id>": "host:port of one of these servers",
    "alluxio.worker.container.hostname":
      "The name of a worker's container, which clients dial instead of its host name",
    "alluxio.worker.master.connect.retry.timeout":
      "The default of alluxio.worker.block.heartbeat.timeout",
    "fs.azure.account.key.<account>.blob.core.windows.net": "Key of an Azure storage account",
    "fs.azure.sas.<container>.<account>.blob.core.windows.net":
      "Shared access signature for an Azure container",
  }).map(([key, doc]) => ({ key, doc }));

const NOT_READ = "nothing here reads it";

export function supportOf(name: string): PropertySupport {
  const key = keyOf(name)?.key ?? name;
  if (FOR_OTHER_CLIENTS.has(key)) return { kind: "handed" };
  const withoutEffect = (why: string): PropertySupport => ({ kind: "withoutEffect", why });
  // This key is in the tables only to be refused and reported.
  if (key === CommonKeys.impersonationUsername.key)
    return withoutEffect(reasonWithoutEffect(key) ?? NOT_READ);
  if (keyOf(name) !== undefined) return { kind: "honoured" };
  if (HONOURED_TEXTS.some((pattern) => pattern.test(key)) || isStoreOption(key))
    return { kind: "honoured" };
  if (isHandedToClients(key)) return { kind: "handed" };
  return withoutEffect(reasonWithoutEffect(key) ?? NOT_READ);
}

/** Why a name that is set has no effect; null when it has one, or may belong to another program. */
export function whyIgnored(name: string): string | null {
  const support = supportOf(name);
  if (support.kind !== "withoutEffect") return null;
  if (isKnownName(name)) return support.why;
  const nearest = nearestName(name);
  return nearest === null ? null : `did you mean ${nearest}?`;
}

/**
 * Sorted names that are set and have no effect. Unknown names are left out, because the
 * configuration itself warns about them.
 */
export function namesWithoutEffect(configuration: Configuration): readonly string[] {
  return configuration
    .setNames()
    .filter((name) => supportOf(name).kind === "withoutEffect")
    .filter((name) => isKnownName(name) || !isOurs(name))
    .filter((name) => !configuration.isReferredTo(name))
    .sort();
}

/** One line for each name without effect. */
export function withoutEffectLines(configuration: Configuration): readonly string[] {
  return namesWithoutEffect(configuration).map((name) => {
    const value = holdsSecret(name, configuration.text(name))
      ? MASKED
      : (configuration.text(name) ?? "");
    return `${name}=${value} has no effect here: ${whyIgnored(name) ?? NOT_READ}`;
  });
}

/** Values with which no process starts, and the reasons shown to users. */
export const REFUSED_VALUES: ReadonlyMap<string, string> = new Map([
  [CommonKeys.authenticationType.key, "`KERBEROS`, and `CUSTOM` without TLS"],
  [CommonKeys.groupMapping.key, "other classes: they are Java's"],
  [
    MasterKeys.zookeeperEnabled.key,
    "`true` without `alluxio.zookeeper.address`, and with the embedded journal",
  ],
  [ZooKeeperKeys.address.key, "without `alluxio.zookeeper.enabled=true`"],
  [LdapKeys.url.key, "without TLS, or without `rockpool.security.ldap.user.base`"],
  [LdapKeys.bindDn.key, "without `rockpool.security.ldap.bind.password.path`"],
  [S3Keys.s3DeleteType.key, "other values, by processes that serve S3"],
  [MasterKeys.journalFolder.key, "a URI, with the embedded journal: it lies on a local disk"],
  [
    MasterKeys.rootUfs.key,
    "a store that is not among the [under stores](../guide/under_stores.md)",
  ],
]);

type Refusal = {
  readonly spec: KeySpec<unknown>;
  readonly isRefused: (configuration: Configuration) => boolean;
  readonly why: string;
  readonly remedy: string;
};

const REFUSALS: readonly Refusal[] = [
  {
    spec: CommonKeys.authenticationType,
    isRefused: (configuration) =>
      configuration.get(CommonKeys.authenticationType) === "CUSTOM" &&
      !configuration.get(SecurityKeys.tlsEnabled),
    why: "Java clients would send their tokens and passwords unencrypted",
    remedy: `Set ${SecurityKeys.tlsEnabled.key}=true, after bin/alluxio security init`,
  },
  {
    spec: LdapKeys.url,
    isRefused: (configuration) =>
      configuration.isSet(LdapKeys.url) && !configuration.get(SecurityKeys.tlsEnabled),
    why: "passwords would cross the network unencrypted",
    remedy: `Set ${SecurityKeys.tlsEnabled.key}=true, after bin/alluxio security init`,
  },
  {
    spec: LdapKeys.url,
    isRefused: (configuration) =>
      configuration.isSet(LdapKeys.url) && !configuration.isSet(LdapKeys.userBase),
    why: `${LdapKeys.userBase.key} does not say where the users are`,
    remedy: `Set it to the entry above them, such as ${LdapKeys.userBase.key}=ou=people,dc=example,dc=com`,
  },
  {
    spec: LdapKeys.bindDn,
    isRefused: (configuration) =>
      configuration.isSet(LdapKeys.bindDn) && !configuration.isSet(LdapKeys.bindPasswordPath),
    why: "its password is missing",
    remedy: `Write it into a file that only this user can read, and set ${LdapKeys.bindPasswordPath.key} to that`,
  },
  {
    spec: MasterKeys.zookeeperEnabled,
    isRefused: (configuration) =>
      configuration.get(MasterKeys.zookeeperEnabled) && !configuration.isSet(ZooKeeperKeys.address),
    why: `${ZooKeeperKeys.address.key} is not set, so that nobody knows where ZooKeeper is`,
    remedy: `Set ${ZooKeeperKeys.address.key} to host:port of ZooKeeper's servers, or take out ${MasterKeys.zookeeperEnabled.key}`,
  },
  {
    spec: ZooKeeperKeys.address,
    isRefused: (configuration) =>
      configuration.isSet(ZooKeeperKeys.address) && !configuration.get(MasterKeys.zookeeperEnabled),
    why: `${MasterKeys.zookeeperEnabled.key} is not true, so that nobody would ask ZooKeeper`,
    remedy: `Set ${MasterKeys.zookeeperEnabled.key}=true, or take out ${ZooKeeperKeys.address.key}`,
  },
];

const MASTER_REFUSALS: readonly Refusal[] = [
  {
    spec: MasterKeys.journalType,
    isRefused: (configuration) =>
      configuration.get(MasterKeys.zookeeperEnabled) && !hasSharedJournal(configuration),
    why: `with ${MasterKeys.zookeeperEnabled.key}=true the journal lies on a store that the masters share; those of the embedded one choose their leader themselves`,
    remedy: `Set ${MasterKeys.journalType.key}=UFS, or take out ${MasterKeys.zookeeperEnabled.key} and ${ZooKeeperKeys.address.key}`,
  },
  {
    spec: MasterKeys.journalFolder,
    isRefused: (configuration) =>
      !hasSharedJournal(configuration) &&
      /^[a-z][a-z0-9+.-]*:/i.test(configuration.get(MasterKeys.journalFolder)),
    why: "the embedded journal lies in a folder of a local disk",
    remedy: `Set ${MasterKeys.journalFolder.key} to the path of one, or ${MasterKeys.journalType.key}=UFS for a journal on a store that the masters share`,
  },
];

const S3_REFUSALS: readonly Refusal[] = [
  {
    spec: S3Keys.s3DeleteType,
    isRefused: (configuration) => configuration.get(S3Keys.s3DeleteType) !== "ALLUXIO_AND_UFS",
    why: "the S3 API would remove objects from the under store all the same",
    remedy: "Take it out. To keep the files of a store, mount it read-only",
  },
];

/** A process, or the S3 API within one. */
type Runner = "master" | "worker" | "client" | "s3";

const OWN_REFUSALS: Partial<Record<Runner, readonly Refusal[]>> = {
  master: MASTER_REFUSALS,
  s3: S3_REFUSALS,
};

function refusedBy(configuration: Configuration, rules: readonly Refusal[]): RockpoolError[] {
  return rules
    .filter(({ isRefused }) => isRefused(configuration))
    .map(
      ({ spec, why, remedy }) =>
        new RockpoolError(
          "INVALID_ARGUMENT",
          `${spec.key}=${configuration.text(spec.key)} (${configuration.origin(spec)}) is refused: ${why}`,
          remedy,
        ),
    );
}

/** All reasons for which a process of this kind must not start. */
export function refusals(
  configuration: Configuration,
  kind: Runner = "master",
): readonly RockpoolError[] {
  return refusedBy(configuration, [...REFUSALS, ...(OWN_REFUSALS[kind] ?? [])]);
}

/** The reasons that keep only the S3 API from starting. */
export function s3Refusals(configuration: Configuration): readonly RockpoolError[] {
  return refusedBy(configuration, S3_REFUSALS);
}

/** @throws RockpoolError INVALID_ARGUMENT that names every property that prevents the start */
export function requireSafe(configuration: Configuration, kind: Runner): void {
  const found = refusals(configuration, kind);
  const [first] = found;
  if (first === undefined) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    found.map(({ message }) => message).join("\n"),
    [...new Set(found.map(({ remedy }) => remedy))].join("; "),
  );
}
