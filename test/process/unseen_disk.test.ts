/**
 * A master is replaced while the disk is away whose mount point is a store.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readMounts } from "../../src/base/world/mount_table.ts";
import { DISKS_FILE } from "../../src/daemon/journal/metastore_files.ts";
import { FileSystem } from "../../src/library.ts";
import { LocalCluster } from "./local_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

test("a new master keeps a rename for a disk that it has never seen", {
  skip: reasonNotToMount(),
}, async (t) => {
  const cluster = await LocalCluster.start({ masters: 3, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const disk = join(cluster.dir, "disk");
  const store = join(cluster.dir, "store");
  const attach = () => execFileSync("mount", ["--bind", disk, store]);
  const detach = () => execFileSync("umount", ["--lazy", store]);
  t.after(async () => {
    if (readMounts().some(({ folder }) => folder === store)) detach();
    await files.close();
    await cluster.stop();
  });
  for (const folder of [disk, store]) mkdirSync(folder);
  writeFileSync(join(disk, "old"), "x");
  attach();
  await files.mount("/store", store);
  for await (const _ of files.listStatus("/store"));
  detach();

  const number = (await cluster.leader()) === 1 ? 2 : 1;
  cluster.kill("master", number, "SIGKILL");
  await cluster.until("it has ended", () => !cluster.isRunning("master", number));
  await cluster.wipe(number);
  await cluster.startProcess("master", number);
  const notes = join(cluster.dir, `master-${number}`, "metastore", DISKS_FILE);
  const isNoted = () => existsSync(notes) && readFileSync(notes, "utf8").includes(store);
  await cluster.until("it has asked the leader", isNoted);
  const elect = ["quorum", "elect", "--address", cluster.journalAddress(number)];
  await cluster.until("it leads", async () => (await cluster.cli(...elect)).exit === 0);

  const renamed = files.rename("/store/old", "/store/new");
  await cluster.until(
    "the rename waits",
    async () => (await files.admin.storeChanges()).length > 0,
  );
  attach();
  await renamed;
  assert.deepEqual(readdirSync(disk), ["new"]);
});
