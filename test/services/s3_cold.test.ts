/**
 * The requests and bytes that cold reads of Alluxio's client cost at a real S3 server. There are two
 * workers, among which the client chooses at random.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { javaToolchain } from "../interop/java_client.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { BUCKET, bucketSettings, ColdData, MiB, Reader, type Workload } from "./cold_data.ts";
import { DistantStore } from "./distant_store.ts";
import { S3Server } from "./s3_servers.ts";

const java = javaToolchain();
const missing = java.kind === "missing" ? java.why : S3Server.missing();
if (process.env["ROCKPOOL_REQUIRE_JAVA"] === "1") assert.equal(missing, null);

describe("cold reads", { skip: missing ?? false }, () => {
  let server: S3Server;
  let store: DistantStore;
  let cluster: LocalCluster;
  let data: ColdData;
  let reader: Reader;
  let footers: Workload;

  before(async () => {
    assert.ok(java.kind === "ready");
    server = await S3Server.start(BUCKET);
    store = await DistantStore.start(server.port);
    data = new ColdData(server);
    footers = await data.footers();
    const definitions = Object.entries(bucketSettings(store.endpoint)).map((pair) =>
      pair.join("="),
    );
    // On a slow machine, a sync would add to the counts.
    definitions.push("alluxio.user.file.metadata.sync.interval=1h");
    cluster = await LocalCluster.start({ masters: 1, workers: 2, definitions });
    reader = Reader.java(java.classpath, cluster.masters.join());
  });
  after(async () => {
    reader?.stop();
    await cluster?.stop();
    store?.stop();
    await server?.stop();
  });

  async function costOf(workload: Workload, path = workload.fresh()) {
    await store.takeCounts();
    await reader.run(workload, path);
    return store.takeCounts();
  }
  const atMost = (value: number, limit: number) => assert.ok(value <= limit, `${value} > ${limit}`);

  test("parts of files cost little more than their bytes, survive kill -9, and can be freed", async (t) => {
    const path = footers.fresh();
    atMost((await costOf(footers, path)).bytes, 1.2 * footers.bytes);
    assert.equal((await costOf(footers, path)).requests, 0);

    for (const number of [1, 2]) {
      cluster.kill("worker", number, "SIGKILL");
      await cluster.until("it has ended", () => !cluster.isRunning("worker", number));
      await cluster.startProcess("worker", number);
    }
    reader.stop();
    reader = Reader.java(java.kind === "ready" ? java.classpath : "", cluster.masters.join());
    assert.equal((await costOf(footers, path)).requests, 0);

    const files = await FileSystem.connect({ masters: cluster.masters });
    t.after(() => files.close());
    const isEmpty = async () => (await files.workers()).every(({ usedBytes }) => usedBytes === 0);
    assert.equal(await isEmpty(), false);
    assert.equal((await cluster.cli("fs", "free", path)).exit, 0);
    await cluster.until("the pages are freed", isEmpty);
  });

  test("a stream that seeks fetches at most four times what it reads", async () => {
    const [seeks, path] = [{ ...footers, work: "seeks" }, footers.fresh()];
    atMost((await costOf(seeks, path)).bytes, 4 * seeks.bytes);
    assert.equal((await costOf(footers, path)).requests, 0);
  });

  test("eight readers of a file fetch it once", async () => {
    const readers = (await data.oneFile(160 * MiB))(8);
    atMost((await costOf(readers)).bytes, 1.1 * readers.bytes);
  });

  test("a recursive listing of 300 folders takes at most ten requests", async () => {
    atMost((await costOf(await data.tree())).requests, 10);
  });

  test("a small file costs two requests, and one after a listing", async () => {
    const small = await data.smallFiles(100);
    const unlisted = small.fresh();
    assert.equal((await cluster.cli("fs", "test", "-d", unlisted)).exit, 0);
    atMost((await costOf(small, unlisted)).requests, 2 * small.count);
    const listed = small.fresh();
    await reader.run({ ...small, work: "list", expected: small.count }, listed);
    assert.equal((await costOf(small, listed)).requests, small.count);
  });
});
