/**
 * Whether a worker's CPU for a small block grows with their number: caching, random reads and a
 * restart of the block store, at 10,000 blocks of 1 KiB and at `--blocks=N` (a million).
 * @module
 */
import { nodeDisk } from "../src/worker/store/disk.ts";
import { cache, id, inFolder, open, pattern, read } from "../src/worker/store/store_fixture.ts";
import { numberFlag } from "./harness.ts";

const SAMPLE = 10_000;
const AT_ONCE = 32;
const BYTES = pattern(1024, 1);

/** @returns µs of CPU for each call */
async function cpuOf(count: number, call: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  let left = count;
  const work = async () => {
    while (left-- > 0) await call();
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
  const { user, system } = process.cpuUsage(before);
  return Math.round((user + system) / count);
}

// The first round warms the code.
for (const blocks of [SAMPLE, SAMPLE, numberFlag("blocks", 1_000_000)])
  await inFolder(async (folder) => {
    const start = () => open(folder, nodeDisk(), blocks * BYTES.length);
    const store = await start();
    let count = 0;
    const add = () => cache(store, id(count++), BYTES);
    const cacheUs = await cpuOf(blocks, add);
    const readUs = await cpuOf(5 * SAMPLE, () =>
      read(store, id(Math.floor(Math.random() * blocks))),
    );
    const replaceUs = await cpuOf(SAMPLE, add);
    const heapMb = Math.round(process.memoryUsage().heapUsed / 1e6);
    await store.close();
    const restartUs = Math.round((await cpuOf(1, async () => (await start()).close())) / blocks);
    console.log(JSON.stringify({ blocks, cacheUs, readUs, replaceUs, restartUs, heapMb }));
  });
