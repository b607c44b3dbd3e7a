/**
 * Checks whether other hosts can reach a daemon under the name that it announces. Pure.
 *
 * A loopback name always means the local machine, so there must be a warning as soon as the cluster
 * has a second host.
 * @module
 */
import { zookeeperServers } from "../../base/conf/cluster.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { WorkerKeys } from "../../base/conf/worker_keys.ts";

function isLoopback(host: string): boolean {
  return /^(localhost(\..*)?|127\.[\d.]+|::1)$/i.test(host);
}

/** Warnings for the log and for the user who starts the daemon; empty when the name is fine. */
export function nameWarnings(
  kind: "master" | "worker",
  configuration: Configuration,
): readonly string[] {
  const key = kind === "master" ? MasterKeys.hostname : WorkerKeys.hostname;
  const own = configuration.get(key);
  const masters = [
    ...(configuration.get(MasterKeys.journalAddresses) ?? []),
    ...(configuration.get(MasterKeys.rpcAddresses) ?? []),
    ...zookeeperServers(configuration),
  ].map(({ host }) => host);
  const remote = masters.find((host) => !isLoopback(host));
  if (own === null || !isLoopback(own) || remote === undefined) return [];
  return [
    `${key.key}=${own} (${configuration.origin(key)}) is a name of this machine alone, and ${remote} is another host: ` +
      `set ${key.key} to a name or address under which the others reach this one`,
  ];
}
