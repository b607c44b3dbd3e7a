/**
 * Errors of workers, as the unmodified Alluxio 2.9.4 client shows them.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LocalCluster } from "../process/local_cluster.ts";
import { HadoopShell, javaToolchain } from "./java_client.ts";

const java = javaToolchain();
const skip = java.kind === "missing";

test("the reason of a failed read names a path with a percent sign", { skip }, async (t) => {
  assert.ok(java.kind === "ready");
  const cluster = await LocalCluster.start({
    masters: 1,
    workers: 1,
    definitions: ["rockpool.data.threads=2"],
  });
  const hadoop = new HadoopShell(java.classpath);
  t.after(async () => {
    await hadoop.close();
    await cluster.stop();
  });
  await hadoop.configure({ "fs.defaultFS": `alluxio://${cluster.masters.join(",")}` });
  const folder = join(cluster.dir, "underFSStorage", "ts=10%3A00");
  mkdirSync(folder);
  writeFileSync(join(folder, "rows"), "old");
  assert.equal((await hadoop.fs("-ls", "-R", "/")).exit, 0);
  writeFileSync(join(folder, "rows"), "longer");

  const { stderr } = await hadoop.fs("-cat", "/ts=10%3A00/rows");
  assert.match(stderr, /ts=10%3A00\/rows was changed or removed/);
});
