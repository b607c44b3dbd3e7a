/**
 * The network faults. Each one begins, checks what must work meanwhile, and is healed by its caller.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import type { FileSystem } from "../../src/client/file_system.ts";
import { until } from "../chaos/chaos_cluster.ts";
import type { Host, Network } from "./network.ts";
import type { Hosts } from "./network_cluster.ts";

export type Scene = {
  readonly network: Network;
  readonly hosts: Hosts;
  readonly leader: Host;
  /** A client that is connected to the leader. */
  readonly files: FileSystem;
  /** A directory for this fault's own files. */
  readonly directory: string;
  /** The usual silence after which a leader is replaced. */
  readonly timeoutMs: number;
};

export type Fault = {
  readonly name: string;
  readonly isInShortRun: boolean;
  /** @returns how long the client waited; null when the fault permits no progress */
  readonly run: (scene: Scene) => Promise<number | null>;
};

/** Lengths of the outages of a flapping link, in timeouts. */
const FLAPS = [0.3, 0.9, 0.5, 1.6, 0.2, 1.1];
const FLAP_UP_MS = 400;

function allBut({ clients, zookeeper, masters, workers }: Hosts, host: Host): Host[] {
  return [clients, zookeeper, ...masters, ...workers].filter((other) => other !== host);
}

/** The hosts with which a master elects. */
function peersOf({ hosts, leader }: Scene): Host[] {
  return [hosts.zookeeper, ...hosts.masters.filter((master) => master !== leader)];
}

/** A fault during which a client must come to write through another master. */
function failover(begin: (scene: Scene) => void): Fault["run"] {
  return async (scene) => {
    const { files, directory } = scene;
    const before = files.leaderAddress();
    const begunMs = performance.now();
    begin(scene);
    let count = 0;
    await until("the client has another leader", async () => {
      await files.writeFile(`${directory}/${count++}`, "written");
      return files.leaderAddress() !== before;
    });
    return performance.now() - begunMs;
  };
}

/** The masters see no fault, so the leader stays, and calls wait until the link is back. */
async function cutFromClients({ network, hosts, leader, files, directory }: Scene) {
  network.cut(leader, [hosts.clients]);
  // Long enough for clients to give up their connections, with requests in them.
  const healed = delay(7000).then(() => network.heal());
  await Promise.all([files.writeFile(`${directory}/waiting`, "written"), healed]);
  return null;
}

async function flap({ network, hosts, leader, timeoutMs }: Scene) {
  for (const share of FLAPS) {
    network.cut(leader, allBut(hosts, leader));
    await delay(share * timeoutMs);
    network.heal();
    await delay(FLAP_UP_MS);
  }
  return null;
}

async function silenceWorker({ network, hosts, files, directory }: Scene) {
  const [worker] = hosts.workers;
  const path = `${directory}/persisted`;
  const isOffered = async () => {
    const [block] = (await files.getStatus(path)).blocks;
    return block?.locations.some(({ address }) => address.host === worker.address) === true;
  };
  await files.onWorkers([worker.address]).writeFile(path, path, { writeType: "CACHE_THROUGH" });
  await until("the worker has the block", isOffered);
  network.cut(worker, allBut(hosts, worker));
  const begunMs = performance.now();
  assert.equal(String(Buffer.from(await files.readFile(path))), path);
  await files.writeFile(`${directory}/new`, "written");
  const waitedMs = performance.now() - begunMs;
  await until("the masters stop offering the worker", async () => !(await isOffered()));
  assert.equal((await files.workers()).length, 2, "it is not lost");
  network.heal();
  await until("the worker is offered again, with its block", isOffered);
  return waitedMs;
}

export const FAULTS: readonly Fault[] = [
  {
    name: "leader-from-all",
    isInShortRun: true,
    run: failover(({ network, hosts, leader }) => network.cut(leader, allBut(hosts, leader))),
  },
  {
    name: "leader-from-peers",
    isInShortRun: true,
    run: failover((scene) => scene.network.cut(scene.leader, peersOf(scene))),
  },
  { name: "leader-from-clients", isInShortRun: false, run: cutFromClients },
  {
    name: "leader-cannot-send",
    isInShortRun: false,
    run: failover((scene) => scene.network.drop([scene.leader], peersOf(scene))),
  },
  {
    name: "leader-cannot-receive",
    isInShortRun: false,
    run: failover((scene) => scene.network.drop(peersOf(scene), [scene.leader])),
  },
  { name: "silent-worker", isInShortRun: true, run: silenceWorker },
  { name: "flapping-leader", isInShortRun: false, run: flap },
];
