/**
 * A model of fan-out on more hosts than one machine can run. The product's own code chooses the
 * owners and builds the distribution trees; links and time are arithmetic.
 *
 * All hosts read a loaded file in lockstep, a window of blocks at a time. A window takes as long as
 * its busiest link, and each hop of the deepest tree adds a delay. Hosts join each tree in the same
 * order, which is the worst case for links, or in a random one, which is that for connections.
 * @module
 */
import { blockIdOf } from "../src/common/ids.ts";
import { byOwnership, mixBits } from "../src/common/placement.ts";
import { DistributionTrees } from "../src/worker/peers/distribution_trees.ts";
import { listTtlMs } from "../src/worker/peers/members.ts";
import { printTable, saveResults } from "./harness.ts";

/** 16 GiB on links of 10 Gbit/s. */
const BLOCK_COUNT = 256;
const BLOCK_SECONDS = 2 ** 26 / 1.25e9;
const WINDOW_BLOCKS = 2;
/** A chunk of 512 KiB among those of 16 ranges. */
const HOP_SECONDS = (16 * 2 ** 19) / 1.25e9;
/** A heartbeat, and the list of pinned files. */
const PERIODIC_CALLS_PER_SECOND = 2;
/** The client's status, defaults and workers, and the worker's lookup of the file. */
const CALLS_PER_HOST = 4;

function fanOut(hostCount: number, isShuffled: boolean) {
  const hosts = Array.from({ length: hostCount }, (_, port) => {
    const counts = { sent: 0, inWindow: 0, depth: 0, connections: new Set<string>() };
    return { id: mixBits(BigInt(port + 1)) >> 1n, capacityBytes: 1, host: "", port, ...counts };
  });
  type Host = (typeof hosts)[number];
  const most = (of: (host: Host) => number) => Math.max(...hosts.map(of));
  const connect = (from: Host, to: Host, use: string) => {
    for (const { connections } of [from, to]) connections.add(`${from.port} ${to.port} ${use}`);
  };
  const trees = new DistributionTrees();
  let [seconds, depth] = [0, 0];
  for (let index = 0; index < BLOCK_COUNT; index++) {
    const id = blockIdOf(1n, index);
    const [owner, ...others] = byOwnership(id, hosts) as [Host, ...Host[]];
    owner.depth = 0;
    for (const host of isShuffled ? others : others.sort((a, b) => a.port - b.port)) {
      const parent = hosts[trees.join(id, host, 0).parent?.port ?? -1] ?? owner;
      connect(host, owner, "control");
      connect(host, parent, "blocks");
      parent.sent++;
      parent.inWindow++;
      host.depth = parent.depth + 1;
      depth = Math.max(depth, host.depth);
    }
    if ((index + 1) % WINDOW_BLOCKS > 0) continue;
    seconds +=
      BLOCK_SECONDS *
      Math.max(
        WINDOW_BLOCKS,
        most(({ inWindow }) => inWindow),
      );
    for (const host of hosts) host.inWindow = 0;
  }
  seconds += depth * HOP_SECONDS;
  const calls = PERIODIC_CALLS_PER_SECOND + 1000 / listTtlMs(hostCount) + CALLS_PER_HOST / seconds;
  return [
    seconds / (BLOCK_COUNT * BLOCK_SECONDS),
    most(({ sent }) => sent) / BLOCK_COUNT,
    depth,
    most(({ connections }) => connections.size),
    hostCount * calls,
  ];
}

const head = [
  "hosts",
  "order",
  "time ÷ ideal",
  "busiest link ÷ file",
  "hops",
  "connections",
  "leader's calls/s",
];
const rows = [10, 100, 1000].flatMap((count) =>
  ["same", "random"].map((order) => [count, order, ...fanOut(count, order === "random")]),
);
printTable(head, rows);
saveResults("fleet_model", { head, rows });
