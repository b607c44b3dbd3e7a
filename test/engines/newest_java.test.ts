/**
 * The jar and settings of `client setup` on Java 25, which has no security manager.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { fetchJars } from "../interop/java_client.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { canRunMinio, mountOptionsFor, startMinio } from "../services/minio_server.ts";
import { ACCESS_KEY, SECRET_KEY } from "../services/s3_servers.ts";
import { canRun } from "./engine.ts";
import { jvmSetup, s3aSettings } from "./setup.ts";

const skip = !(canRun("JAVA 25", { java: "-version", mvn: "-version" }) && canRunMinio());

test("Hadoop reads through both schemes on Java 25", { skip }, async (t) => {
  const minio = await startMinio("lake");
  t.after(() => minio.stop());
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  t.after(() => cluster.stop());
  await minio.client.putObject({ Bucket: "lake", Key: "f", Body: "rows" });
  const mount = [...mountOptionsFor(minio.endpoint), "/cached", "s3://lake/"];
  assert.equal((await cluster.cli("fs", "mount", ...mount)).exit, 0);
  const { jar, options, hadoop } = await jvmSetup(cluster);
  const settings = { ...hadoop, ...s3aSettings(minio.endpoint, ACCESS_KEY, SECRET_KEY) };
  writeFileSync(`${cluster.dir}/core-site.xml`, "<configuration/>");
  const hadoopJars = fetchJars("test/engines/newest_java/pom.xml", "newest-java");
  const { stdout } = await promisify(execFile)("java", [
    ...["-cp", `${jar}:${cluster.dir}:${hadoopJars}/*`],
    ...options,
    "org.apache.hadoop.fs.FsShell",
    ...Object.entries(settings).map(([key, value]) => `-D${key}=${value}`),
    ...["-cat", "s3a://lake/f", `alluxio://${cluster.masters[0]}/cached/f`],
  ]);
  assert.equal(stdout, "rowsrows");
});
