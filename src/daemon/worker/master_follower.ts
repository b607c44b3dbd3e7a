/**
 * Chooses where a worker learns of its masters: in ZooKeeper, or from the masters themselves.
 * @module
 */
import { join } from "node:path";
import { masterRpcAddresses } from "../../base/conf/cluster.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { openChannel } from "../../network/rpc/channel.ts";
import { Membership, type MembershipOptions } from "../../worker/masters/membership.ts";
import { MASTERS_FILE } from "../../worker/masters/remembered_masters.ts";
import type { MasterFollower } from "../../worker/worker_process.ts";
import { type DaemonContext, processCredentials } from "../daemon.ts";
import { followMasters } from "../zookeeper_masters.ts";

/** Ends the connection to a master whose host has vanished. */
const KEEPALIVE = { timeMs: 5000, timeoutMs: 5000 };

export function masterFollower(
  context: DaemonContext,
  onMasters: MembershipOptions["onMasters"],
): MasterFollower {
  const { configuration, world } = context;
  if (configuration.get(MasterKeys.zookeeperEnabled))
    return followMasters(configuration, world, onMasters);
  const auth = processCredentials(context);
  return new Membership({
    configured: masterRpcAddresses(configuration),
    // The first tier may be a RAM disk, which is empty after a reboot.
    file: join(configuration.get(CommonKeys.logsDir), MASTERS_FILE),
    open: (address) => openChannel({ ...address, auth, keepalive: KEEPALIVE }),
    timers: world.timers,
    onMasters,
  });
}
