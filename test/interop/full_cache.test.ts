/**
 * The unmodified Alluxio 2.9.4 client with `alluxio.user.file.ufs.tier.enabled`, while the cache is
 * full. On the worker's host the client writes into a file of the worker until there is no room,
 * and sends the rest.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { LocalCluster } from "../process/local_cluster.ts";
import { HadoopShell, javaToolchain } from "./java_client.ts";

const java = javaToolchain();
if (java.kind === "missing") {
  const line = `INTEROP NOT TESTED: ${java.why}`;
  console.error(`\n${"!".repeat(line.length)}\n${line}\n${"!".repeat(line.length)}\n`);
  if (process.env["ROCKPOOL_REQUIRE_JAVA"] === "1") throw new Error(line);
}

const MIB = 2 ** 20;

describe("the Java client while the cache is full", { skip: java.kind === "missing" }, () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-interop-"));
  const local = join(folder, "bytes");
  const bytes = randomBytes(24 * MIB);
  let cluster: LocalCluster;
  let shell: HadoopShell;

  before(async () => {
    assert.ok(java.kind === "ready");
    writeFileSync(local, bytes);
    cluster = await LocalCluster.start({ masters: 1, workers: 1, workerBytes: 80 * MIB });
    shell = new HadoopShell(java.classpath);
  });

  after(async () => {
    await shell?.close();
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  async function configure(settings: Readonly<Record<string, string>> = {}): Promise<void> {
    await shell.configure({
      "alluxio.master.rpc.addresses": cluster.masters.join(","),
      "alluxio.user.hostname": "localhost", // the worker's, so that the client writes by itself
      "alluxio.user.file.ufs.tier.enabled": "true",
      ...settings,
    });
  }

  async function isWhole(path: string): Promise<void> {
    const copy = join(folder, "copy");
    const { exit, stderr } = await shell.fs("-get", "-f", `alluxio://${path}`, copy);
    assert.equal(exit, 0, stderr);
    assert.ok(readFileSync(copy).equals(bytes), path);
  }

  test("files find room by and by", async () => {
    await configure();
    const paths = ["/a", "/b", "/c", "/d"];
    for (const path of paths) {
      const { exit, stderr } = await shell.fs("-put", local, `alluxio://${path}`);
      assert.equal(exit, 0, stderr);
    }
    for (const path of paths) await isWhole(path);
  });

  test("blocks without room go to the under store, until their file is there", async () => {
    const filler = join(folder, "filler");
    writeFileSync(filler, Buffer.alloc(70 * MIB));
    const type = "-Dalluxio.user.file.writetype.default=MUST_CACHE";
    const small = "-Dalluxio.user.block.size.bytes.default=10MB";
    const filled = await cluster.cli("fs", "copyFromLocal", type, small, filler, "/filler");
    assert.equal(filled.exit, 0, filled.stderr);
    const store = join(cluster.dir, "underFSStorage");
    const hidden = () => readdirSync(store).filter((name) => name.includes(".block-"));
    const ways = {
      atOnce: {},
      midway: {
        "alluxio.user.file.reserved.bytes": "1MB",
        "alluxio.user.file.buffer.bytes": "1MB",
      },
      sent: { "alluxio.user.short.circuit.enabled": "false" },
      inSmallBlocks: { "alluxio.user.block.size.bytes.default": "4MB" },
    };
    for (const [name, settings] of Object.entries(ways)) {
      await configure({ ...settings, "alluxio.user.file.persistence.initial.wait.time": "1h" });
      const put = await shell.fs("-put", "-d", local, `alluxio:///${name}`);
      assert.equal(put.exit, 0, put.stderr);
      assert.notDeepEqual(hidden(), [], name);
      await isWhole(`/${name}`);
      assert.equal((await cluster.cli("fs", "persist", `/${name}`)).exit, 0);
      await cluster.until("the hidden files are gone", () => hidden().length === 0);
      assert.ok(readFileSync(join(store, name)).equals(bytes), name);
      await isWhole(`/${name}`);
    }
  });
});
