/**
 * Lists the properties that may change while a process runs, and those that masters give to
 * clients.
 *
 * Pure. A key is dynamic only if its reader asks for it each time, so every accepted change takes
 * effect.
 * @module
 */
import { CommonKeys } from "./common_keys.ts";
import type { Configuration } from "./configuration.ts";
import { isKnownName, keyOf } from "./keys.ts";
import { MasterKeys } from "./master_keys.ts";
import { UserKeys } from "./user_keys.ts";
import { WorkerKeys } from "./worker_keys.ts";

/** Masters read these whenever they need them. */
const DYNAMIC: ReadonlySet<string> = new Set(
  [
    CommonKeys.debug,
    CommonKeys.rockpoolLogLevel,
    CommonKeys.supergroup,
    CommonKeys.umask,
    MasterKeys.backupDirectory,
    MasterKeys.dailyBackupsRetained,
    MasterKeys.journalSpaceInterval,
    MasterKeys.journalSpaceThreshold,
    MasterKeys.lostWorkerDeletionTimeout,
    MasterKeys.lostWorkerDetectionInterval,
    MasterKeys.persistenceSchedulerInterval,
    MasterKeys.shutdownGrace,
    MasterKeys.userCallsPerSecond,
    MasterKeys.workerTimeout,
  ].map(({ key }) => key),
);

/** Properties of a single client, which are of no use to others. */
const OWN_TO_A_CLIENT = /^alluxio\.user\.(hostname|app\.id|logs\.dir)$/;

/** True when masters give the property's value to their clients. */
export function isHandedToClients(name: string): boolean {
  if (name === CommonKeys.umask.key || name === CommonKeys.permissionEnabled.key) return true;
  if (OWN_TO_A_CLIENT.test(name)) return false;
  return name.startsWith("alluxio.user.") && isKnownName(name);
}

/** True when `fsadmin updateConf` may change the property. Accepts names and aliases. */
export function isDynamic(name: string): boolean {
  const key = keyOf(name)?.key ?? name;
  return DYNAMIC.has(key) || (isHandedToClients(key) && key !== CommonKeys.permissionEnabled.key);
}

/**
 * Defaults for clients, unless they or the masters' configuration set other values. With these,
 * clients find a new leader sooner. An unmodified client asks one master after another, waits up to
 * 30 s for each, and pauses up to 3 s.
 *
 * Alluxio's client builds its search for the leader before it reads these defaults, so the polling
 * settings work only when they are set on the client, too. `client settings` prints them.
 */
export const CLIENT_ADVICE: readonly (readonly [string, string])[] = [
  [UserKeys.masterPollingConcurrent.key, "true"],
  [UserKeys.masterPollingTimeout.key, "3s"],
  [UserKeys.rpcRetryMaxSleep.key, "500ms"],
  // grpc-java raises shorter times to 10 s.
  ["alluxio.user.network.rpc.keepalive.time", "10s"],
  ["alluxio.user.network.rpc.keepalive.timeout", "3s"],
  // Without pings, a read from a silent worker waits three minutes. A Java writer cannot change its
  // worker, so this limit is longer.
  ["alluxio.user.network.streaming.keepalive.time", "10s"],
  ["alluxio.user.network.streaming.keepalive.timeout", "5s"],
  // The masters leave silent workers out of this list.
  ["alluxio.user.worker.list.refresh.interval", "5s"],
];

/**
 * The defaults that masters give to clients. They are equal on all masters with equal settings for
 * clients.
 */
export function clusterDefaultsOf(configuration: Configuration): ReadonlyMap<string, string> {
  const defaults = new Map(CLIENT_ADVICE);
  // Unless this mode says otherwise, only the worker's own account can open block files.
  if (((configuration.get(WorkerKeys.dataFolderMode) ?? 0) & 0o011) === 0)
    defaults.set(UserKeys.shortCircuitEnabled.key, "false");
  for (const name of configuration.setNames()) {
    const text = isHandedToClients(name) ? configuration.text(name) : null;
    if (text !== null) defaults.set(name, text);
  }
  return defaults;
}
