/**
 * Keeps commands for a local cluster from reaching another one, which has the port of a stopped
 * master. All local clusters have the same ports unless `--port-offset` shifts them, and an offset
 * of 1000 gives master 1 the ports of another cluster's master 2.
 * @module
 */
import { realpathSync } from "node:fs";
import { dirname } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { quote } from "../../base/common/quote.ts";
import type { HostPort } from "../../base/conf/key_spec.ts";
import { folderOf, isRunning, portOwner } from "../../base/world/process_table.ts";
import { isLocalCluster, readRunFile, readShape } from "./cluster_files.ts";
import { isSameFolder } from "./place.ts";
import { HOST, planNodes } from "./plan.ts";

/** The folder of the local cluster to which a process belongs; null for other processes. */
function clusterOf(pid: number): string | null {
  const home = folderOf(pid);
  const isMaster = home !== null && /\/master-\d+$/.test(home);
  return isMaster && isLocalCluster(dirname(home)) ? dirname(home) : null;
}

/**
 * RPC ports of the masters that run. Spares the search for their owners, which reads the
 * descriptors of all processes.
 */
function ownPorts(dir: string): readonly number[] {
  try {
    const shape = readShape(dir);
    return (shape === null ? [] : planNodes(shape))
      .filter((node) => {
        const identity = readRunFile(dir, node);
        return identity !== null && isRunning(identity) && clusterOf(identity.pid) === dir;
      })
      .map(({ rpcPort }) => rpcPort);
  } catch (error) {
    if (error instanceof RockpoolError) return []; // `local` reports damaged files
    throw error;
  }
}

/**
 * @param masters the addresses in that site file
 * @throws RockpoolError FAILED_PRECONDITION when the file is that of a local cluster, and a master
 * of another one listens there
 */
export function requireNoOtherCluster(siteFile: string, masters: readonly HostPort[]): void {
  const dir = dirname(realpathSync(dirname(siteFile)));
  if (!isLocalCluster(dir)) return;
  const own = ownPorts(dir);
  for (const { host, port } of masters) {
    const owner = host === HOST && !own.includes(port) ? portOwner(port) : null;
    const other = owner === null ? null : clusterOf(owner.pid);
    if (other === null || isSameFolder(other, dir)) continue;
    const state = own.length === 0 ? "does not run" : "runs in part";
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The cluster in ${dir} ${state}, and the one in ${other} has its port ${port}`,
      `Stop that one and start this one, or use that one: export ALLUXIO_CONF_DIR=${quote(`${other}/conf`)}`,
    );
  }
}
