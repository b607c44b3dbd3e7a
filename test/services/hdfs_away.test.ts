/**
 * Others rename the folder of a store in a real HDFS away. It must not seem emptied, and is not
 * made again.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { HdfsUnderFileSystem } from "../../src/ufs/hdfs/hdfs_ufs.ts";
import { KnownDisks } from "../../src/ufs/local/known_disks.ts";
import type { UnderFileSystem } from "../../src/ufs/under_file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { HdfsServers } from "./hdfs_servers.ts";
import { HeldCalls } from "./held_calls.ts";

const why = HdfsServers.missing();
if (why !== null && process.env["ROCKPOOL_REQUIRE_JAVA"] === "1")
  throw new Error(`These tests need a JDK and Maven: ${why}`);
const OWNER = { owner: "", group: "", mode: 0o644 };
const IS_AWAY = { message: /is not there/ };
const BYTES = Buffer.from("bytes");

async function put(store: UnderFileSystem, path: string): Promise<void> {
  const writer = await store.create(path, OWNER);
  await writer.write(BYTES);
  await writer.commit();
}

describe("a folder of HDFS that is away", {
  skip: why === null ? false : `NOT RUN: ${why}`,
}, () => {
  let hdfs: HdfsServers;
  let others: HdfsUnderFileSystem;
  let held: HeldCalls;
  const storeAt = (root: string, disks: KnownDisks | null, nameNodes = hdfs.httpAddresses) => {
    const options = { nameNodes, user: "root", uri: hdfs.uri };
    return new HdfsUnderFileSystem(root, options, disks);
  };
  const namesIn = async (path: string) => (await others.list(path))?.map(({ name }) => name);

  before(async () => {
    hdfs = await HdfsServers.start(1);
    others = storeAt("/", null);
    held = await HeldCalls.start(Number(hdfs.httpAddresses[0]?.split(":")[1]));
  });
  after(() => {
    held?.stop();
    return hdfs?.stop();
  });

  test("is made by the first file, and by no later change", async () => {
    const store = storeAt("/new", new KnownDisks(null));
    await put(store, "/new/d/a");
    await others.rename("/new", "/new-away");
    const told = storeAt("/new", new KnownDisks(null));
    await told.expectDisk(await store.knownDisk());
    const known = { child: () => null };
    for (const one of [store, told]) {
      await assert.rejects(one.create("/new/b", OWNER), IS_AWAY);
      await assert.rejects(one.create("/new/b", { ...OWNER, makesParents: false }), IS_AWAY);
      await assert.rejects(one.create("/new/d/b", OWNER), IS_AWAY);
      await assert.rejects(one.createDirectory("/new/e", OWNER), IS_AWAY);
      await assert.rejects(one.rename("/new/d/a", "/new/b"), IS_AWAY);
      await assert.rejects(one.remove("/new/d/a", false), IS_AWAY);
      await assert.rejects(one.removeKnown("/new/d", known), IS_AWAY);
      await assert.rejects(one.setMode("/new/d/a", 0o600), IS_AWAY);
      await assert.rejects(one.setOwner("/new/d/a", "ann", ""), IS_AWAY);
      await assert.rejects(one.open("/new/d/a"), IS_AWAY);
    }
    assert.equal(await others.status("/new"), null);
    await store.beginAnew();
    await put(told, "/new/d/b");
  });

  test("fails a removal that is under way", async () => {
    const store = storeAt("/going", new KnownDisks(null));
    await put(store, "/going/a");
    const confirm = () => others.rename("/going", "/gone");
    await assert.rejects(store.remove("/going/a", false, { confirm }), IS_AWAY);
  });

  const MAKERS: Record<string, (store: UnderFileSystem, root: string) => Promise<void>> = {
    directory: (store, root) => store.createDirectory(`${root}/d/e`, { ...OWNER, mode: 0o750 }),
    file: (store, root) => put(store, `${root}/d/e`),
    rename: (store, root) => store.rename(`${root}/a`, `${root}/d/e`),
  };
  for (const [kind, make] of Object.entries(MAKERS))
    for (const how of ["renamed", "removed"])
      test(`is not made again when it is ${how} while a ${kind} gets its parents`, async () => {
        const root = `/${kind}-${how}`;
        const store = storeAt(root, null, [held.address]);
        await put(store, `${root}/a`);
        const meanwhile = async () => {
          if (how === "renamed") await others.rename(root, `${root}-away`);
          else await others.remove(root, true);
        };
        held.holdNext({ call: /op=(MKDIRS|CREATE)/, meanwhile });
        await assert.rejects(make(store, root), IS_AWAY);
        assert.equal(await others.status(root), null);
        if (how === "removed") return;
        await others.rename(`${root}-away`, root);
        await make(store, root);
        assert.deepEqual(await namesIn(`${root}/d`), ["e"]);
      });

  test("gets no directory from a leader that is deposed", async () => {
    const store = storeAt("/deposed", null);
    await put(store, "/deposed/a");
    const confirm = () => Promise.reject(new Error("no longer leads"));
    for (const one of [store, others]) {
      await assert.rejects(one.createDirectory("/deposed/d", { ...OWNER, confirm }), /no longer/);
      const options = { confirm };
      await assert.rejects(one.rename("/deposed/a", "/deposed/d/a", options), /no longer/);
    }
    await assert.rejects(store.create("/deposed/d/b", { ...OWNER, confirm }), /no longer/);
    assert.deepEqual(await namesIn("/deposed"), ["a"]);
  });

  test("gives the parents of a file the mode that HDFS gives them", async () => {
    await others.createDirectory("/modes/private", { ...OWNER, mode: 0o550 });
    await put(others, "/modes/private/a/b/file");
    await put(storeAt("/modes", null), "/modes/private/c/d/file");
    for (const path of ["a", "a/b", "c", "c/d"])
      assert.equal((await others.status(`/modes/private/${path}`))?.mode, 0o750);
  });

  test("keeps its files in a cluster, also under a leader that never used it", async (context) => {
    await put(others, "/root/old");
    await put(others, "/mounted/old");
    const cluster = await LocalCluster.start({
      masters: 3,
      workers: 1,
      definitions: [
        `alluxio.master.mount.table.root.ufs=${hdfs.uri}/root`,
        `alluxio.underfs.hdfs.configuration=${hdfs.siteFile}`,
        "rockpool.underfs.hdfs.user=root",
        // Otherwise write-back, too, waits for a store whose directory was never listed.
        "alluxio.user.file.metadata.sync.interval=-1",
      ],
    });
    context.after(() => cluster.stop());
    const { masters, user } = cluster;
    const files = await FileSystem.connect({ masters, user });
    context.after(() => files.close());
    await files.mount("/m", `${hdfs.uri}/mounted`);
    for (const folder of ["", "/m"]) await files.readFile(`${folder}/old`);
    for (const folder of ["/root", "/mounted"]) await others.rename(folder, `${folder}-away`);
    cluster.kill("master", await cluster.leader(), "SIGKILL");
    await files.getStatus("/old");

    const timeouts = { workerSearchMs: 0 };
    // With one address there is no search for the leader, in which the time could end.
    const leader = [await cluster.leaderAddress()];
    const hasty = await FileSystem.connect({
      masters: leader,
      user,
      callTimeoutMs: 1000,
      timeouts,
    });
    context.after(() => hasty.close());
    for (const folder of ["", "/m"]) {
      await assert.rejects(hasty.listStatus(folder || "/").next(), IS_AWAY);
      const written = hasty.writeFile(`${folder}/through`, BYTES, { writeType: "THROUGH" });
      await assert.rejects(written, IS_AWAY);
      await files.writeFile(`${folder}/later`, BYTES, { writeType: "ASYNC_THROUGH" });
      await assert.rejects(hasty.getStatus(`${folder}/old`, { loadMetadata: "ALWAYS" }), IS_AWAY);
    }
    assert.deepEqual([await namesIn("/root"), await namesIn("/mounted")], [undefined, undefined]);

    for (const folder of ["/root", "/mounted"]) await others.rename(`${folder}-away`, folder);
    for (const folder of ["/root", "/mounted"])
      await cluster.until("the waiting file is persisted", async () => {
        await cluster.cli("fsadmin", "retryChanges", "--all");
        return (await namesIn(folder))?.join() === "later,old";
      });
  });
});
