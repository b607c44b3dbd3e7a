/**
 * Other programs change files in a real HDFS while a cluster uses them, or hold them open.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { isWrittenByOthers } from "../../src/ufs/hdfs_open_files.ts";
import { HdfsUnderFileSystem } from "../../src/ufs/hdfs_ufs.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { append, clientOf, create } from "./hdfs_programs.ts";
import { HdfsServers } from "./hdfs_servers.ts";

const why = HdfsServers.missing();
if (why !== null && process.env["ROCKPOOL_REQUIRE_JAVA"] === "1")
  throw new Error(`These tests need a JDK and Maven: ${why}`);
const MIB = 1024 * 1024;

describe("others in HDFS", { skip: why === null ? false : `NOT RUN: ${why}` }, () => {
  let hdfs: HdfsServers;
  let cluster: LocalCluster;
  let store: HdfsUnderFileSystem;
  let files: FileSystem;
  before(async () => {
    hdfs = await HdfsServers.start(1);
    const { httpAddresses: nameNodes, uri } = hdfs;
    store = new HdfsUnderFileSystem("/", { nameNodes, user: "root", uri });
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
    await hdfs?.stop();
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
});
