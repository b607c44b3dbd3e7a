/**
 * Keeps commands for a local cluster that is stopped from reaching another one with the same ports.
 * All local clusters have the same ports unless `--port-offset` shifts them.
 * @module
 */
import { realpathSync } from "node:fs";
import { dirname } from "node:path";
import { RockpoolError } from "../common/errors.ts";
import { quote } from "../common/quote.ts";
import type { HostPort } from "../conf/key_spec.ts";
import { folderOf, isRunning, portOwner } from "../processes/process_table.ts";
import { isLocalCluster, readRunFile, readShape } from "./cluster_files.ts";
import { isSameFolder } from "./place.ts";
import { HOST, planNodes } from "./plan.ts";

/** The folder of the local cluster to which a process belongs; null for other processes. */
function clusterOf(pid: number): string | null {
  const home = folderOf(pid);
  const isMaster = home !== null && /\/master-\d+$/.test(home);
  return isMaster && isLocalCluster(dirname(home)) ? dirname(home) : null;
}

/** Spares the search for the owners of ports, which reads the descriptors of all processes. */
function hasMaster(dir: string): boolean {
  try {
    const shape = readShape(dir);
    return (shape === null ? [] : planNodes(shape)).some((node) => {
      const identity = readRunFile(dir, node);
      return identity !== null && isRunning(identity) && clusterOf(identity.pid) === dir;
    });
  } catch (error) {
    if (error instanceof RockpoolError) return false; // `local` reports damaged files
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
  if (!isLocalCluster(dir) || hasMaster(dir)) return;
  for (const { host, port } of masters) {
    const owner = host === HOST ? portOwner(port) : null;
    const other = owner === null ? null : clusterOf(owner.pid);
    if (other === null || isSameFolder(other, dir)) continue;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The cluster in ${dir} does not run, and the one in ${other} has its port ${port}`,
      `Stop that one and start this one, or use that one: export ALLUXIO_CONF_DIR=${quote(`${other}/conf`)}`,
    );
  }
}
