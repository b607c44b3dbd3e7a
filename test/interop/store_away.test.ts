/**
 * Renames while the under store is away for longer than the clients repeat a call.
 * @module
 */
import assert from "node:assert/strict";
import { readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { HadoopShell, javaToolchain } from "./java_client.ts";

const java = javaToolchain();
const skip = java.kind === "missing";
const IMPATIENT = "-Dalluxio.user.rpc.retry.max.duration=1s";

test("Hadoop's rename waits for the store, and our shell's is withdrawn at its timeout", {
  skip,
}, async (t) => {
  assert.ok(java.kind === "ready");
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const hadoop = new HadoopShell(java.classpath, [IMPATIENT]);
  t.after(async () => {
    await hadoop.close();
    await files.close();
    await cluster.stop();
  });
  await hadoop.configure({ "fs.defaultFS": `alluxio://${cluster.masters.join(",")}` });
  for (const name of ["a", "b"])
    await files.writeFile(`/d/${name}`, name, { writeType: "THROUGH" });
  assert.equal((await hadoop.fs("-ls", "/", "/d")).exit, 0);

  const store = join(cluster.dir, "underFSStorage");
  renameSync(store, `${store}-away`);
  const moved = hadoop.fs("-mv", "/d/a", "/d/hadoop");
  await cluster.until("it is journaled", async () =>
    /hadoop/.test((await cluster.cli("fsadmin", "report", "changes")).stdout),
  );
  const ours = await cluster.cli("fs", IMPATIENT, "mv", "/d/b", "/d/ours");
  assert.match(ours.stderr, /has not done this/);

  renameSync(`${store}-away`, store);
  const { exit, stderr } = await moved;
  assert.equal(exit, 0, stderr);
  assert.deepEqual(readdirSync(join(store, "d")).sort(), ["b", "hadoop"]);
});
