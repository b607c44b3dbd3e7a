/**
 * The oldest and the newest client of Alluxio that Rockpool supports write to a real S3 server.
 * @module
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { FileSystem } from "../../src/client/file_system.ts";
import { fetchJars, isRunnable } from "../interop/java_client.ts";
import { JAVA_17 } from "../jdk.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { ACCESS_KEY, S3Server, SECRET_KEY } from "./s3_servers.ts";

const POMS = { "2.9.0": "oldest/pom.xml", "2.9.4": "pom.xml" };
const why = S3Server.missing() ?? (isRunnable("mvn", "-version") ? null : "there is no Maven");

describe("clients of Alluxio", { skip: why === null ? false : `NOT RUN: ${why}` }, () => {
  let s3: S3Server;
  let cluster: LocalCluster;
  let files: FileSystem;
  before(async () => {
    s3 = await S3Server.start("lake");
    cluster = await LocalCluster.start({ masters: 1, workers: 2 });
    files = await FileSystem.connect({ masters: cluster.masters });
    const properties = new Map([
      ["alluxio.underfs.s3.endpoint", s3.endpoint],
      ["alluxio.underfs.s3.disable.dns.buckets", "true"],
      ["s3a.accessKeyId", ACCESS_KEY],
      ["s3a.secretKey", SECRET_KEY],
    ]);
    await files.mount("/lake", "s3://lake", { properties });
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
    await s3?.stop();
  });

  for (const [version, pom] of Object.entries(POMS))
    test(`${version} writes empty, small and large files with each write type`, async () => {
      const keys = ["CACHE_THROUGH", "THROUGH", "ASYNC_THROUGH"].flatMap((type) =>
        [0, 4096, 1 << 20, 2 << 20].map((length) => ({
          key: `${version}/${type}-${length}`,
          length,
        })),
      );
      await promisify(execFile)(JAVA_17, [
        "-XX:TieredStopAtLevel=1",
        "--add-opens=java.base/java.nio=ALL-UNNAMED",
        "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
        "--add-exports=java.management/sun.management=ALL-UNNAMED",
        `-Dalluxio.master.rpc.addresses=${cluster.masters.join()}`,
        `--class-path=${fetchJars(resolve("test/interop/java", pom), "hadoop-alluxio")}/*`,
        "test/interop/java/oldest/WriteTypes.java",
        ...keys.map(({ key }) => `/lake/${key}`),
      ]);
      for (const { key, length } of keys) {
        await files.getStatus(`/lake/${key}`, { awaitsPersist: true });
        assert.ok(readFileSync(join(s3.folder("lake"), key), "utf8") === "x".repeat(length), key);
      }
    });
});
