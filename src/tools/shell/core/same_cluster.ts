/**
 * Tells whether two clients belong to one cluster, whose masters paths may name differently.
 * @module
 */
import type { FileSystem } from "../../../client/file_system.ts";
import type { CallOptions } from "../../../client/options.ts";

export async function isSameCluster(
  one: FileSystem,
  other: FileSystem,
  options: CallOptions,
): Promise<boolean> {
  if (one === other) return true;
  const [a, b] = await Promise.all([one.clusterInfo(options), other.clusterInfo(options)]);
  // A cluster that was restored elsewhere has the same id, but masters of its own.
  const hasCommonMaster = a.masterAddresses.some((address) => b.masterAddresses.includes(address));
  return a.clusterId === b.clusterId && hasCommonMaster;
}
