/**
 * Three real masters under many simulated workers: all register at once, send heartbeats, lose the
 * leader, and register with it again when it returns. A client works throughout. The blocks belong
 * to sparse files of the under store.
 *
 * `node scripts/bench.mjs scale [--workers=100] [--blocks=50000] [--interval=1000] [--seconds=15]`:
 * blocks of each worker, milliseconds between heartbeats, and the length of the steady phases.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { closeSync, ftruncateSync, mkdirSync, openSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { parentPort, Worker, workerData } from "node:worker_threads";
import { containerIdOf, type InodeId } from "../src/base/common/ids.ts";
import { FileSystem } from "../src/client/file_system.ts";
import { BlockMasterClientService } from "../src/network/proto/gen/block_master.ts";
import { openChannel } from "../src/network/rpc/channel.ts";
import { ENCODED } from "../src/network/rpc/service.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import {
  cpuMs,
  figure,
  inParallel,
  numberFlag,
  percentile,
  printTable,
  privateBytes,
  saveResults,
} from "./harness.ts";
import { FILE_BLOCKS, nthBlock, type ProbeData, probe, type Sample } from "./scale/probe.ts";
import { type Fleet, SimulatedWorker } from "./scale/simulated_worker.ts";

const WORKERS = numberFlag("workers", 100);
const BLOCKS_EACH = numberFlag("blocks", 50_000);
const STEADY_MS = 1000 * numberFlag("seconds", 15);
const BLOCK_BYTES = 64 * 1024 ** 2;
const MASTERS = [1, 2, 3];

/** Loads files with consecutive ids. @returns the container of the first */
async function loadFiles(cluster: LocalCluster): Promise<bigint> {
  const folder = join(cluster.dir, "underFSStorage/data");
  mkdirSync(folder);
  for (let at = 0; at * FILE_BLOCKS < WORKERS * BLOCKS_EACH; at++) {
    const file = openSync(join(folder, String(at).padStart(8, "0")), "w");
    ftruncateSync(file, FILE_BLOCKS * BLOCK_BYTES);
    closeSync(file);
  }
  const files = await FileSystem.connect({ masters: cluster.masters, callTimeoutMs: 600_000 });
  const { id } = await files.getStatus("/data/00000000");
  for await (const _ of files.listPages("/data", { pageEntries: 1 })) break;
  await files.close();
  return containerIdOf(id as InodeId);
}

/** Workers ask for the list of all workers while they serve cold reads. */
async function listWorkers({ leaderPort: port, user }: Fleet): Promise<void> {
  const auth = { kind: "simple", user } as const;
  const channel = openChannel({
    host: "127.0.0.1",
    port,
    auth,
    connectTimeoutMs: 60_000,
    windowBytes: 1 << 20,
  });
  const list = { ...BlockMasterClientService.methods.GetWorkerInfoList, response: ENCODED };
  await inParallel(WORKERS, 100, () => channel.unary(list, {}));
  channel.close();
}

async function runPhases(cluster: LocalCluster, fleet: Fleet, client: Worker, start: () => void) {
  const rows: Record<string, string | number>[] = [];
  let samples: Sample[] = [];
  client.on("message", (sample: Sample) => samples.push(sample));
  const findLeader = async () => {
    const leader = await cluster.leader();
    fleet.leaderPort = cluster.node("master", leader).rpcPort;
    return leader;
  };
  const registered = async (count: number) => {
    while (fleet.registrations < count) await delay(50);
  };
  /** @param work returns the master to report on */
  const phase = async (name: string, work: () => Promise<number>) => {
    const pids = MASTERS.filter((at) => cluster.isRunning("master", at)).map((at) =>
      cluster.pid("master", at),
    );
    const cpuBefore = new Map(pids.map((pid) => [pid, cpuMs(pid)]));
    const begunMs = performance.now();
    fleet.heartbeats = 0;
    samples = [];
    const master = await work();
    const pid = cluster.pid("master", master);
    await once(client, "message");
    const spread = (times: readonly number[]) =>
      [0.5, 0.99, 1].map((share) => figure(percentile(times, share))).join(" / ");
    rows.push({
      phase: name,
      master,
      seconds: (performance.now() - begunMs) / 1000,
      "CPU, s": (cpuMs(pid) - (cpuBefore.get(pid) ?? 0)) / 1000,
      "memory, MB": privateBytes(pid) / 1e6,
      heartbeats: fleet.heartbeats,
      "mkdir p50 / p99 / max, ms": spread(samples.map(({ changeMs }) => changeMs)),
      "block lookup, ms": spread(samples.map(({ lookupMs }) => lookupMs)),
      "blocks without location": samples.filter(({ isLocated }) => !isLocated).length,
    });
    console.error(JSON.stringify(rows.at(-1)));
  };

  await phase("no workers", () => delay(STEADY_MS / 3).then(findLeader));
  start();
  await phase("all register", () => registered(3 * WORKERS).then(findLeader));
  await phase("steady", () => delay(STEADY_MS).then(findLeader));
  await phase("each lists all workers", () => listWorkers(fleet).then(findLeader));
  const killed = await findLeader();
  await phase("leader killed", async () => {
    cluster.kill("master", killed, "SIGKILL");
    await findLeader();
    return delay(STEADY_MS / 3).then(findLeader);
  });
  await phase("it returns", async () => {
    await cluster.startProcess("master", killed);
    await registered(4 * WORKERS);
    return killed;
  });
  return rows;
}

async function main(): Promise<void> {
  const cluster = await LocalCluster.start({ masters: MASTERS.length, workers: 1 });
  const sink = createServer((socket) => socket.destroy())
    .listen(0, "127.0.0.1")
    .unref();
  await once(sink, "listening");
  const { user } = cluster;
  const fleet: Fleet = {
    user,
    dataPort: (sink.address() as AddressInfo).port,
    intervalMs: numberFlag("interval", 1000),
    leaderPort: 0,
    registrations: 0,
    heartbeats: 0,
    isStopped: false,
  };
  try {
    const firstContainer = await loadFiles(cluster);
    const workers = Array.from({ length: WORKERS }, (_, number) => {
      const blockIds = Array.from({ length: BLOCKS_EACH }, (_, at) =>
        nthBlock(firstContainer, at * WORKERS + number),
      );
      return new SimulatedWorker(fleet, number, blockIds);
    });
    const ports = MASTERS.map((at) => cluster.node("master", at).rpcPort);
    const data: ProbeData = { ports, user, firstContainer, blockCount: WORKERS * BLOCKS_EACH };
    const client = new Worker(new URL(import.meta.url), { workerData: data });
    const rows = await new Promise<Awaited<ReturnType<typeof runPhases>>>((resolve, reject) => {
      const start = () => {
        for (const worker of workers) for (const port of ports) worker.reportTo(port).catch(reject);
      };
      client.on("error", reject);
      runPhases(cluster, fleet, client, start).then(resolve, reject);
    }).finally(() => client.terminate());
    printTable(Object.keys(rows[0] ?? {}), rows.map(Object.values));
    saveResults(`scale_${WORKERS}x${BLOCKS_EACH}`, { rows });
    assert.equal(fleet.registrations, 4 * WORKERS, "no worker had to register twice");
  } catch (error) {
    for (const master of MASTERS) {
      const lines = cluster.log("master", master).split("\n");
      const notable = lines.filter((line) => !line.includes("workerRegistered"));
      console.error(notable.slice(-12).join("\n"));
    }
    throw error;
  } finally {
    fleet.isStopped = true;
    await cluster.stop();
  }
}

if (parentPort === null) await main();
else await probe(workerData, parentPort);
