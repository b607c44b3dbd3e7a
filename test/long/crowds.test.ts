/**
 * Writers that want more at once than a cluster has: none is refused, and no byte is wrong.
 * `ROCKPOOL_MINUTES` says how long the cache stays full.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type FileStatus, FileSystem } from "../../src/library.ts";
import { type ClusterOptions, LocalCluster } from "../process/local_cluster.ts";

const MIB = 2 ** 20;
const MINUTES = Number(process.env["ROCKPOOL_MINUTES"] ?? 2);
const WRITE_TYPES = ["ASYNC_THROUGH", "CACHE_THROUGH", "THROUGH"] as const;

async function start(t: TestContext, options: ClusterOptions) {
  const cluster = await LocalCluster.start(options);
  const files = await FileSystem.connect({ masters: cluster.masters });
  t.after(async () => {
    await files.close();
    await cluster.stop();
  });
  /** The bytes of a file in the under store, once it is persisted. */
  const stored = async (path: string) => {
    await cluster.until(
      `${path} is persisted`,
      async () => (await files.getStatus(path)).isPersisted,
    );
    return readFile(join(cluster.dir, "underFSStorage", path));
  };
  return { files, stored };
}

test("10,000 files that are written at once on three masters all reach the store", async (t) => {
  const { files, stored } = await start(t, { masters: 3, workers: 2 });
  const paths = Array.from({ length: 10_000 }, (_, number) => `/crowd/${number}`);
  await Promise.all(paths.map((path) => files.writeFile(path, Buffer.from(path))));
  // In the order of the persist queue, so that no single wait spans thousands of uploads.
  const queued: FileStatus[] = [];
  for await (const status of files.listStatus("/crowd")) queued.push(status);
  queued.sort((one, other) => Number(one.id - other.id));
  assert.deepEqual(queued.map(({ path }) => path).sort(), paths.sort());
  for (const { path } of queued) assert.equal(String(await stored(path)), path);
});

test("writers of every type go on while the cache is full", async (t) => {
  const workerBytes = 64 * MIB;
  const definitions = ["alluxio.user.block.size.bytes.default=4MB"];
  const shape = { masters: 1, workers: 2, workerBytes, definitions };
  const { files, stored } = await start(t, shape);
  const pattern = randomBytes(17 * MIB);
  const keptCount = 60;
  // Every third file is large, so that those of one writer alone are more than the cache holds.
  const contentOf = (number: number) =>
    pattern.subarray(number % MIB).subarray(0, number % 3 === 0 ? 16 * MIB : number % 5000);
  const endMs = performance.now() + MINUTES * 60_000;

  const write = async (writeType: (typeof WRITE_TYPES)[number]) => {
    const pathOf = (number: number) => `/${writeType}/${number}`;
    let count = 0;
    for (; count < 2 * keptCount || performance.now() < endMs; count++) {
      await files.writeFile(pathOf(count), contentOf(count), { writeType });
      const oldest = count - keptCount;
      if (oldest < 0) continue;
      assert.ok(contentOf(oldest).equals(await files.readFile(pathOf(oldest))), pathOf(oldest));
      await files.delete(pathOf(oldest));
    }
    for (let number = count - keptCount; number < count; number++)
      assert.ok(contentOf(number).equals(await stored(pathOf(number))), pathOf(number));
    t.diagnostic(`${writeType}: ${count} files`);
  };
  await Promise.all(WRITE_TYPES.map(write));
});
