/**
 * Listings of the TypeScript client that go on: with the next leader, or the next page.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

/** With these paths, a listing is larger than what a client buffers. */
const COUNT = 12_000;
const PARENT = `/${"p".repeat(250)}`.repeat(12);

test("a listing goes on with the next leader, but not in another directory", async (context) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  context.after(() => files.close().finally(() => cluster.stop()));
  const path = `${PARENT}/current`;
  const folder = join(cluster.dir, "underFSStorage", path);
  mkdirSync(folder, { recursive: true });
  for (let number = 0; number < COUNT; number++) writeFileSync(join(folder, `${number}`), "");

  async function countAcrossKill(meanwhile = async () => {}): Promise<number> {
    let count = 0;
    for await (const _ of files.listStatus(path)) {
      if (++count > 1) continue;
      const leader = await cluster.leader();
      cluster.kill("master", leader, "SIGKILL");
      await cluster.until("the leader has ended", () => !cluster.isRunning("master", leader));
      await cluster.startProcess("master", leader);
      await meanwhile();
    }
    return count;
  }

  assert.equal(await countAcrossKill(), COUNT);
  const replace = async () => {
    await files.rename(path, `${PARENT}/former`);
    await files.createDirectory(path);
  };
  await assert.rejects(countAcrossKill(replace), /current was replaced while it was listed/);
});

test("a tree that is listed in pages is whole", async (context) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  context.after(() => files.close().finally(() => cluster.stop()));
  for (const name of ["a", "a-1", "b"]) {
    const folder = join(cluster.dir, "underFSStorage", "tree", name);
    mkdirSync(folder, { recursive: true });
    for (let number = 0; number < 1100; number++) writeFileSync(join(folder, `z${number}`), "");
  }
  const list = async (startAfter: string) => {
    const found: string[] = [];
    for await (const { path } of files.listStatus("/tree", { isRecursive: true, startAfter }))
      found.push(path);
    return found;
  };

  const paths = await list("");
  assert.equal(new Set(paths).size, 3303);
  assert.deepEqual(await list(paths[500] ?? ""), paths.slice(501));
});
