/**
 * Other programs change files in a real HDFS while a cluster uses them, or hold them open.
 * @module
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { isWrittenByOthers } from "../../src/ufs/hdfs/hdfs_open_files.ts";
import { HdfsUnderFileSystem } from "../../src/ufs/hdfs/hdfs_ufs.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { append, clientOf, create, hold } from "./hdfs_programs.ts";
import { HdfsServers } from "./hdfs_servers.ts";
import { HeldCalls } from "./held_calls.ts";
import { testSlowChanges } from "./slow_changes.ts";

const why = HdfsServers.missing();
if (why !== null && process.env["ROCKPOOL_REQUIRE_JAVA"] === "1")
  throw new Error(`These tests need a JDK and Maven: ${why}`);
const MIB = 1024 * 1024;
const OURS = Buffer.from("ours");
const IS_OPEN = { status: "FAILED_PRECONDITION", message: /being written by others/ };

describe("others in HDFS", { skip: why === null ? false : `NOT RUN: ${why}` }, () => {
  let hdfs: HdfsServers;
  let cluster: LocalCluster;
  let store: HdfsUnderFileSystem;
  let files: FileSystem;
  let proxy: HeldCalls;
  let held: HdfsUnderFileSystem;
  before(async () => {
    hdfs = await HdfsServers.start(1);
    const { httpAddresses: nameNodes, uri } = hdfs;
    store = new HdfsUnderFileSystem("/", { nameNodes, user: "root", uri });
    proxy = await HeldCalls.start(Number(nameNodes[0]?.split(":")[1]));
    held = new HdfsUnderFileSystem("/", { nameNodes: [proxy.address], user: "root", uri });
    cluster = await LocalCluster.start({
      masters: 1,
      workers: 1,
      definitions: [
        `alluxio.master.mount.table.root.ufs=${uri}/`,
        `alluxio.underfs.hdfs.configuration=${hdfs.siteFile}`,
        "rockpool.underfs.hdfs.user=root",
      ],
    });
    files = await FileSystem.connect({ masters: cluster.masters, user: cluster.user });
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
    proxy?.stop();
    await hdfs?.stop();
  });

  testSlowChanges(() => ({ uri: hdfs.uri, held, others: store, proxy }), "atOnce");

  test("the removal of a version spares what others append while its call is lost", async () => {
    await create(hdfs, "/expired", OURS);
    const meanwhile = () => append(hdfs, "/expired", OURS);
    proxy.holdNext({ call: /^DELETE /, meanwhile, isLost: true });
    await assert.rejects(
      held.remove("/expired", false, {
        versions: [{ ufsFingerprint: "", lengthBytes: OURS.length }],
      }),
    );
    assert.equal((await store.status("/expired"))?.lengthBytes, 2 * OURS.length);
  });

  test("an open stream gives no bytes that were appended after a truncation", async () => {
    // The last window begins before 19 MiB, and reaches further than sockets hold.
    const [changedAt, keptBytes, lengthBytes] = [20 * MIB, 56 * MIB, 64 * MIB];
    await create(hdfs, "/regrown", Buffer.alloc(lengthBytes, "a"));
    const reader = await store.open("/regrown");
    const into = Buffer.alloc(MIB);
    const readOld = async (first: number, end: number) => {
      for (let at = first; at < end; at += MIB) {
        await reader.read(into, at);
        assert.equal(into.includes("b"), false, `new bytes at ${at}`);
      }
    };
    await readOld(0, changedAt);
    await clientOf(hdfs).call("POST", "/regrown", "TRUNCATE", { newlength: keptBytes });
    await cluster.until(
      "the block is cut",
      async () => !(await isWrittenByOthers(clientOf(hdfs), "/regrown")),
    );
    await append(hdfs, "/regrown", Buffer.alloc(lengthBytes - keptBytes, "b"));
    await assert.rejects(readOld(changedAt, lengthBytes), { status: "FAILED_PRECONDITION" });
    await reader.close();
  });

  test("a read from the store goes on when its file is renamed here", async () => {
    const bytes = Buffer.alloc(64 * MIB, "abc");
    await create(hdfs, "/read", bytes);
    const chunks: Buffer[] = [];
    let readBytes = 0;
    for await (const chunk of await files.createReadStream("/read")) {
      chunks.push(Buffer.from(chunk));
      const isDue = readBytes < 20 * MIB && readBytes + chunk.length >= 20 * MIB;
      if (isDue) await files.rename("/read", "/renamed");
      readBytes += chunk.length;
    }
    assert.equal(Buffer.concat(chunks).compare(bytes), 0);
  });

  test("a write beyond a quota of names is not tried again", async (context) => {
    await create(hdfs, "/counted/only", OURS);
    await clientOf(hdfs).call("PUT", "/counted", "SETQUOTA", { namespacequota: 2 });
    const onRetry = context.mock.fn();
    const writer = await FileSystem.connect({
      masters: cluster.masters,
      user: cluster.user,
      onRetry,
    });
    context.after(() => writer.close());
    await assert.rejects(writer.writeFile("/counted/more", OURS, { writeType: "THROUGH" }), {
      status: "RESOURCE_EXHAUSTED",
      message: /^Quota exceeded: .*NameSpace quota/,
    });
    assert.equal(onRetry.mock.callCount(), 0);
  });

  test("a write beyond a quota of space waits for room", async (context) => {
    const setQuota = (storagespacequota: number) =>
      clientOf(hdfs).call("PUT", "/tight", "SETQUOTA", { storagespacequota });
    await create(hdfs, "/tight/first", OURS);
    await setQuota(1000);
    let raised: Promise<unknown> | undefined;
    const writer = await FileSystem.connect({
      masters: cluster.masters,
      user: cluster.user,
      onRetry: () => {
        raised ??= setQuota(2 ** 40);
      },
    });
    context.after(() => writer.close());
    await writer.writeFile("/tight/more", OURS, { writeType: "THROUGH" });
    assert.notEqual(raised, undefined);
    await raised;
  });

  test("a read of a corrupt block names the damage in HDFS", async () => {
    const lengthBytes = 12_345;
    await create(hdfs, "/corrupt", Buffer.alloc(lengthBytes, "a"));
    for (const path of hdfs.blockFiles(lengthBytes))
      writeFileSync(path, Buffer.alloc(lengthBytes, "b"));
    await assert.rejects(files.readFile("/corrupt"), {
      status: "DATA_LOSS",
      message: /^Damaged in the under store: \/corrupt /,
    });
  });

  async function textAt(path: string): Promise<string> {
    await files.getStatus(path, { syncIntervalMs: 0 });
    return String(Buffer.from(await files.readFile(path)));
  }

  test("a change with a condition leaves a file that others hold open", async () => {
    const path = "/if/log";
    const close = await hold(hdfs, path);
    await files.writeFile("/if/ours", OURS, { writeType: "MUST_CACHE" });
    const ifUnchanged = { path, id: (await files.getStatus(path)).id };
    await assert.rejects(files.delete(path, { ifUnchanged }), IS_OPEN);
    await assert.rejects(
      files.rename("/if/ours", path, { isOverwrite: true, ifUnchanged }),
      IS_OPEN,
    );
    await close();
    assert.equal(await textAt(path), "theirs");
    await files.delete(path, { ifUnchanged: { path, id: (await files.getStatus(path)).id } });
    assert.equal(await store.status(path), null);
  });

  test("a file that is moved into a tree has arrived, whatever its time", async () => {
    for (const path of ["/arrivals/old", "/arrivals/top/tree/d/f"]) await create(hdfs, path, OURS);
    const sinceMs = Date.now();
    assert.equal(await store.findArrived?.("/arrivals/top/tree", sinceMs), null);
    await store.rename("/arrivals/old", "/arrivals/top/tree/d/old");
    assert.equal(await store.findArrived?.("/arrivals/top/tree", sinceMs), "/arrivals/top/tree/d");
  });

  test("an open file stays in a removed tree, and goes when it is named", async () => {
    await create(hdfs, "/tree/closed", OURS);
    const close = await hold(hdfs, "/tree/log");
    for await (const { name } of files.listStatus("/tree")) assert.match(name, /closed|log/);
    await assert.rejects(files.delete("/tree", { isRecursive: true }), /log stays in the under/);
    assert.deepEqual(
      (await store.list("/tree"))?.map(({ name }) => name),
      ["log"],
    );
    await files.delete("/tree/log");
    assert.equal(await store.status("/tree/log"), null);
    await assert.rejects(close());
  });

  test("a file that waits to replace an open one is renamed without it", async () => {
    const close = await hold(hdfs, "/waits/log");
    await files.writeFile("/waits/log", OURS, { writeType: "ASYNC_THROUGH", isOverwrite: true });
    await cluster.until("the store has refused it", async () =>
      /being written/.test((await cluster.cli("fsadmin", "report", "changes")).stdout),
    );
    await files.rename("/waits/log", "/waits/ours");
    assert.notEqual(await store.status("/waits/log"), null);
    await cluster.until(
      "it is persisted",
      async () => (await files.getStatus("/waits/ours")).isPersisted,
    );
    await close();
    assert.deepEqual([await textAt("/waits/log"), await textAt("/waits/ours")], ["theirs", "ours"]);
  });
});
