/**
 * Numbers of copies: what files ask for, real workers have, also after one of them is killed and
 * under another leader; and files that are brought to the workers by command.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

const MB = 1024 * 1024;
const WORKERS = [1, 2, 3] as const;

describe("copies of blocks", () => {
  let cluster: LocalCluster;
  let files: FileSystem;

  before(async () => {
    cluster = await LocalCluster.start({
      masters: 3,
      workers: WORKERS.length,
      workerBytes: 128 * MB,
      definitions: [
        "alluxio.master.worker.timeout=2sec",
        "alluxio.master.replication.check.interval=1sec",
      ],
    });
    files = await FileSystem.connect({ masters: cluster.masters, blockSizeBytes: 2 * MB });
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
  });

  const only = (number: number) =>
    files.onWorkers([`localhost:${cluster.node("worker", number).rpcPort}`]);

  /** For each block of a file, the numbers of the workers that have it. */
  async function holders(path: string): Promise<readonly (readonly number[])[]> {
    const { blocks } = await files.getStatus(path);
    return blocks.map(({ locations }) => {
      const ports = locations.map(({ address }) => address.rpcPort);
      return WORKERS.filter((number) => ports.includes(cluster.node("worker", number).rpcPort));
    });
  }

  function untilCopies(path: string, count: number): Promise<void> {
    return cluster.until(`each block of ${path} has ${count} copies`, async () =>
      (await holders(path)).every((places) => places.length === count),
    );
  }

  async function fs(...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await cluster.cli("fs", ...words);
    assert.equal(exit, 0, stdout + stderr);
    return stdout;
  }

  const content = randomBytes(5 * MB);

  test("a file that was made with a minimum gets its copies, and they come back when a worker is killed", async () => {
    const options = { writeType: "MUST_CACHE", replicationMin: 2 } as const;
    await only(1).writeFile("/two", content, options);
    await only(1).writeFile("/plain", content, { writeType: "MUST_CACHE" });
    await untilCopies("/two", 2);
    assert.equal((await files.getStatus("/two")).isPinned, true);
    cluster.kill("worker", 1, "SIGKILL");
    await cluster.until("the killed worker's copies are made anew", async () =>
      (await holders("/two")).every((places) => places.join() === "2,3"),
    );
    assert.ok(content.equals(await files.readFile("/two")));
    await cluster.startProcess("worker", 1);
    assert.deepEqual(await holders("/plain"), [[1], [1], [1]], "it asked for nothing");
  });

  test("fs setReplication makes copies and takes them away, one of what is nowhere else stays", async () => {
    await fs("setReplication", "--min", "3", "/plain");
    await untilCopies("/plain", 3);
    await fs("setReplication", "--min", "0", "--max", "0", "/plain");
    await untilCopies("/plain", 1);
    assert.ok(content.equals(await files.readFile("/plain")));
    await fs("persist", "/plain");
    await untilCopies("/plain", 0);
    assert.ok(content.equals(await files.readFile("/plain")), "it comes from the under store");
  });

  test("fs load brings what lies in the under store to the workers, and goes on past what fails", async () => {
    const folder = join(cluster.dir, "underFSStorage/data");
    mkdirSync(join(folder, "sub"), { recursive: true });
    for (const name of ["a.bin", "gone.bin", "sub/b.bin"])
      writeFileSync(join(folder, name), content);
    const isCached = async (path: string) =>
      (await files.getStatus(path)).inAlluxioPercentage === 100;
    for await (const { path } of files.listStatus("/data", { isRecursive: true }))
      if (path.endsWith(".bin")) assert.equal(await isCached(path), false);
    rmSync(join(folder, "gone.bin"));
    const { exit, stdout, stderr } = await cluster.cli("fs", "load", "/data");
    const lines = (stdout + stderr).trimEnd().split("\n");
    const [one, two, three, four = "", ...rest] = lines;
    assert.deepEqual(
      [one, two, three, rest],
      ["/data/a.bin loaded", "/data/sub/b.bin loaded", "/data/sub loaded", []],
    );
    assert.match(four, /^\/data\/gone\.bin: /);
    assert.equal(exit, 255);
    for (const path of ["/data/a.bin", "/data/sub/b.bin"]) assert.equal(await isCached(path), true);
    assert.equal(await fs("load", "/data/a.bin"), "/data/a.bin already in Alluxio fully\n");
    assert.equal(await fs("load", "--local", "/data/sub/*"), "/data/sub/b.bin loaded\n");
    assert.ok(content.equals(await files.readFile("/data/sub/b.bin")));
  });

  test("a file has its durable copies when it is complete, also if a worker was killed meanwhile", async () => {
    const local = join(cluster.dir, "local.bin");
    writeFileSync(local, content);
    const properties = ["replication.durable=3", "persistence.initial.wait.time=-1"];
    const definitions = properties.map((one) => `-Dalluxio.user.file.${one}`);
    const copy = (path: string) =>
      cluster.cliProcess("fs", ...definitions, "copyFromLocal", local, path);
    assert.equal((await copy("/thrice")).stderr, "");
    assert.deepEqual(await holders("/thrice"), [[1, 2, 3]]);
    const out = await files.createFile("/durable", { replicationDurable: 2, persistWaitMs: -1 });
    await new Promise((resolve) => out.write(content.subarray(0, MB), resolve));
    cluster.kill("worker", 1, "SIGKILL");
    await finished(out.end(content.subarray(MB)));
    assert.deepEqual((await holders("/durable")).map(String), ["2,3", "2,3", "2,3"]);
    const { exit, stderr } = await copy("/twice");
    assert.equal(exit, 0);
    assert.match(stderr, / \/twice was written with 2 of 3 copies/);
    cluster.kill("worker", 2, "SIGKILL");
    assert.ok(content.equals(await files.readFile("/durable")));
    for (const number of [1, 2]) await cluster.startProcess("worker", number);
  });

  test("a new leader goes on with what is wanted", async () => {
    const leader = await cluster.leader();
    cluster.kill("master", leader, "SIGKILL");
    cluster.kill("worker", 2, "SIGKILL");
    await cluster.until("the copies are on the workers that are left", async () =>
      (await holders("/two")).every((places) => places.join() === "1,3"),
    );
    await cluster.startProcess("master", leader);
    await cluster.startProcess("worker", 2);
    assert.ok(content.equals(await files.readFile("/two")));
  });
});
