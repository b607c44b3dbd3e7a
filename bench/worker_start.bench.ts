/**
 * How fast a worker with many blocks comes back after kill -9: until it serves a cached block, until
 * it has registered with three masters, and the heap that each block takes. `--blocks=N` (a
 * million). The kernel's caches are not dropped.
 * @module
 */
import { closeSync, ftruncateSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { blockIdOf } from "../src/common/ids.ts";
import { dataPlane } from "../src/data_plane/current_plane.ts";
import { BlockWorker } from "../src/proto/gen/block_worker.ts";
import { openChannel } from "../src/rpc/channel.ts";
import { encodePageChecksums } from "../src/worker/store/page_checksums.ts";
import { start } from "../src/worker/store/store_fixture.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { machineFacts, numberFlag } from "./harness.ts";

const blockCount = numberFlag("blocks", 1_000_000);
const lengthBytes = 100;
const idOf = (number: number) => blockIdOf(BigInt(2 ** 30 + number), 0);

function fill(folder: string): void {
  const crcs = Uint32Array.of(dataPlane().kernel.crc32c(new Uint8Array(lengthBytes)));
  for (let number = 0; number < blockCount; number++) {
    const blockId = idOf(number);
    const side = encodePageChecksums({ blockId, lengthBytes, crcs });
    writeFileSync(`${folder}/checksums/${blockId}`, side);
    const data = openSync(`${folder}/${blockId}`, "w");
    ftruncateSync(data, lengthBytes);
    closeSync(data);
  }
}

async function heapBytesPerBlock(path: string): Promise<number> {
  const heapBytes = () => {
    globalThis.gc?.();
    return process.memoryUsage().heapUsed;
  };
  const beforeBytes = heapBytes();
  const store = await start({ path, events: [], nowMs: 1 });
  await store.recovery.listed;
  await store.close();
  store.setPinned(new Set(), 1);
  return Math.round((heapBytes() - beforeBytes) / store.blockCount);
}

async function servesLastBlock(port: number): Promise<boolean> {
  const channel = openChannel({ host: "localhost", port, auth: { kind: "simple", user: "bench" } });
  try {
    const call = await channel.bidi(BlockWorker.methods.ReadBlock);
    call.send({ blockId: idOf(blockCount - 1), offset: 0, length: lengthBytes });
    return (await call.responses.next()).value?.chunk?.data?.length === lengthBytes;
  } catch {
    return false; // not listening yet
  } finally {
    channel.close();
  }
}

const machine = machineFacts();
const cluster = await LocalCluster.start({ masters: 3, workers: 1 });
try {
  cluster.kill("worker", 1, "SIGKILL");
  const cache = join(cluster.dir, "worker-1/cache");
  fill(join(cache, "alluxioworker"));
  const bytesPerBlock = await heapBytesPerBlock(cache);
  const registered = RegExp(`masterRegistered.*\\b${blockCount}\\b`, "g");
  const begunMs = performance.now();
  const secondsUntil = async (what: string, holds: () => boolean | Promise<boolean>) => {
    await cluster.until(what, holds);
    return Math.round((performance.now() - begunMs) / 100) / 10;
  };
  const [servesSeconds, registeredSeconds] = await Promise.all([
    secondsUntil("it serves", () => servesLastBlock(cluster.node("worker", 1).rpcPort)),
    secondsUntil(
      "it has registered",
      () => cluster.log("worker", 1).match(registered)?.length === 3,
    ),
    cluster.startProcess("worker", 1),
  ]);
  const results = { blockCount, servesSeconds, registeredSeconds, bytesPerBlock };
  console.table(results);
  writeFileSync(
    "bench/results/worker_start.json",
    `${JSON.stringify({ machine, ...results }, null, 2)}\n`,
  );
} finally {
  await cluster.stop();
}
