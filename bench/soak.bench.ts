/**
 * Whether a worker, a mount or a gateway grows under a steady load of large reads and writes. It
 * fails if one has grown by more than a tenth after the first third of the time.
 *
 *     npm run bench -- soak [--minutes=9] [--threads=4]
 *
 * Needs root or fusermount3.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { prepareLoad, residentMib, runLoad } from "../test/process/mixed_load.ts";
import { useMount } from "../test/process/mounted_cluster.ts";
import { S3Proxy } from "../test/process/s3_proxy.ts";
import { numberFlag, printTable } from "./harness.ts";

const CLIENTS = 6;
const GROWTH_MAX = 1.1;
const thirdMs = (numberFlag("minutes", 9) * 60_000) / 3;
const threads = `rockpool.data.threads=${numberFlag("threads", 4)}`;
const mounted = useMount([`-D${threads}`, "-o", "stream", "-Dalluxio.locality.node=far"], 1, {
  definitions: [threads],
});

test("no process grows", async (t) => {
  const { cluster, files, at } = mounted;
  const proxy = await S3Proxy.start(cluster, threads);
  t.after(() => proxy.stop());
  const pids = {
    worker: cluster.pid("worker", 1),
    mount: await mounted.pid(0),
    gateway: proxy.pid,
  };
  await files.createDirectory("/bucket");
  const ways = { folder: at("/bucket"), s3: proxy.connect({ maxAttempts: 1 }), Bucket: "bucket" };
  t.after(() => ways.s3.destroy());
  await prepareLoad(ways);
  const peaks: number[][] = [];
  for (let third = 0; third < 3; third++) {
    const endMs = performance.now() + thirdMs;
    await runLoad(ways, CLIENTS, () => performance.now() < endMs);
    peaks.push(Object.values(pids).map((pid) => residentMib(pid, "VmHWM")));
  }
  const rows = peaks.map((row, third) => [`${third + 1}/3`, ...row.map(String)]);
  printTable(["peak MiB after", ...Object.keys(pids)], rows);
  const [first = [], , last = []] = peaks;
  assert.ok(last.every((mib, at) => mib <= GROWTH_MAX * (first[at] ?? 0)));
});
