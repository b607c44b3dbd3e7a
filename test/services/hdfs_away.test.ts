/**
 * Others rename the folder of a store in a real HDFS away. It must not seem emptied, and is not
 * made again.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { HdfsUnderFileSystem } from "../../src/ufs/hdfs_ufs.ts";
import { KnownDisks } from "../../src/ufs/known_disks.ts";
import type { UnderFileSystem } from "../../src/ufs/under_file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { HdfsServers } from "./hdfs_servers.ts";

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
  const storeAt = (root: string, disks: KnownDisks | null) => {
    const options = { nameNodes: hdfs.httpAddresses, user: "root", uri: hdfs.uri };
    return new HdfsUnderFileSystem(root, options, disks);
  };
  const namesIn = async (path: string) => (await others.list(path))?.map(({ name }) => name);

  before(async () => {
    hdfs = await HdfsServers.start(1);
    others = storeAt("/", null);
  });
  after(() => hdfs?.stop());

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

    const patience = { workerSearchMs: 0 };
    // With one address there is no search for the leader, in which the time could end.
    const leader = [await cluster.leaderAddress()];
    const hasty = await FileSystem.connect({
      masters: leader,
      user,
      callTimeoutMs: 1000,
      patience,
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
