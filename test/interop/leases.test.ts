/**
 * Write leases with the unmodified Alluxio 2.9.4 client, in a folder and in a bucket.
 * @module
 */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { FakeS3 } from "../../src/ufs/s3/s3_fixture.ts";
import { JAVA_17 } from "../jdk.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { javaToolchain } from "./java_client.ts";

const java = javaToolchain();

test("Java writers under leases", { skip: java.kind === "missing" }, async (t) => {
  assert.ok(java.kind === "ready");
  const s3 = new FakeS3();
  await s3.start();
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const flags = [
    "-Xmx256m",
    "-XX:TieredStopAtLevel=1",
    "--add-opens=java.base/java.nio=ALL-UNNAMED",
    `-Dalluxio.master.rpc.addresses=${cluster.masters.join()}`,
  ];
  const jvm = spawn(JAVA_17, [...flags, "-cp", java.classpath, "test/interop/java/Leases.java"], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  t.after(async () => {
    jvm.kill("SIGKILL");
    await files.close();
    await cluster.stop();
    s3.stop();
  });
  const lines = createInterface({ input: jvm.stdout })[Symbol.asyncIterator]();
  const ask = async (line: string): Promise<string> => {
    jvm.stdin.write(`${line}\n`);
    return (await lines.next()).value as string;
  };
  const run = async (line: string) => assert.equal(await ask(line), "ok", line);
  const properties = new Map([
    ["alluxio.underfs.s3.endpoint", s3.options.endpoint],
    ["alluxio.underfs.s3.endpoint.region", "r"],
    ["alluxio.underfs.s3.disable.dns.buckets", "true"],
    ["s3a.accessKeyId", "key"],
    ["s3a.secretKey", "topsecret"],
  ]);
  await files.mount("/bucket", "s3://bucket/", { properties });
  const read = async (path: string) => Buffer.from(await files.readFile(path)).toString();
  const stored = (path: string) => {
    if (path.startsWith("/bucket/")) return s3.texts[path.slice("/bucket/".length)];
    const file = join(cluster.dir, "underFSStorage", path);
    return existsSync(file) ? readFileSync(file, "utf8") : undefined;
  };

  for (const top of ["/folder", "/bucket"])
    for (const [type, length] of [
      ["THROUGH", 0],
      ["CACHE_THROUGH", 5],
      ["THROUGH", 100_000],
      ["ASYNC_THROUGH", 5],
    ] as const)
      await t.test(`${length} bytes of ${type} in ${top}`, async () => {
        const [directory, path] = [`${top}/${type}-${length}`, `${top}/${type}-${length}/f`];
        const open = (name: string, at = path) => run(`open ${name} ${at} ${type} ${length}`);
        const holds = async (at: string, text: string) => {
          await files.getStatus(at, { awaitsPersist: true });
          assert.ok((await read(at)) === text && stored(at) === text, at);
        };
        await files.writeFile(path, "old", { writeType: "CACHE_THROUGH" });
        await open("a");
        await open("b");
        assert.notEqual(await ask("close a"), "ok");
        await holds(path, "old");
        await run("close b");
        await holds(path, "b".repeat(length));

        await open("c");
        await files.delete(path);
        assert.notEqual(await ask("close c"), "ok");
        assert.equal(stored(path), undefined);

        await open("d");
        await files.rename(directory, `${directory}-moved`);
        await run("close d");
        await holds(`${directory}-moved/f`, "d".repeat(length));
        assert.equal(stored(path), undefined);
        await cluster.until("no upload is left", () => s3.unfinishedCount === 0);
      });

  await t.test(
    "the second of two open streams of one process fails, and can be repeated",
    async () => {
      const open = (name: string, length: number) =>
        ask(`open ${name} /twice ASYNC_THROUGH ${length}`);
      assert.equal(await open("a", 0), "ok");
      assert.match(await open("b", 5), /another stream open/);
      await run("close a");

      for (const name of ["c", "d"]) assert.equal(await open(name, 3 << 20), "ok");
      assert.match(await ask("close d"), /another stream open/);
      assert.notEqual(await ask("close c"), "ok");
      assert.equal(await read("/twice"), "");

      assert.equal(await open("e", 5), "ok");
      await run("close e");
      assert.equal(await read("/twice"), "eeeee");
    },
  );
});
