/**
 * A client that stays open while its cluster is formatted. Promise under test: its old files have
 * other ids than the new ones, so no worker caches their bytes for these.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

test("a read of a file that was opened before a format changes no other file", async (t) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  t.after(async () => {
    await files.close();
    await cluster.stop();
  });
  const store = join(cluster.dir, "underFSStorage");
  mkdirSync(store, { recursive: true });
  for (const name of ["old", "new"]) writeFileSync(join(store, name), name);
  const old = await files.openFile("/old");

  cluster.kill("master", 1, "SIGKILL");
  await cluster.until("the master ends", () => !cluster.isRunning("master", 1));
  await cluster.wipe(1);
  await cluster.startProcess("master", 1);
  await cluster.untilHealthy();
  assert.notEqual((await files.getStatus("/new")).id, old.status.id);
  await old.readAt(0, 3).catch(() => null); // it may be refused
  assert.equal(Buffer.from(await files.readFile("/new")).toString(), "new");
});
