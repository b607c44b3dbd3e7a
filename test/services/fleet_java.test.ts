/**
 * The bytes that each worker sends while Alluxio's Java clients read a cached file on several hosts.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { pipeline } from "node:stream";
import { after, before, describe, test } from "node:test";
import { crc32 } from "node:zlib";
import { FileSystem } from "../../src/client/file_system.ts";
import { javaToolchain } from "../interop/java_client.ts";
import { BUCKET, bucketSettings, MiB, Reader } from "./cold_data.ts";
import { Fleet, type FleetHost } from "./fleet.ts";
import { S3Server } from "./s3_servers.ts";

const WRITER: FleetHost = { address: "127.0.0.2" };
const READERS = [3, 4, 5].map((number): FleetHost => ({ address: `127.0.0.${number}` }));
const MODEL = randomBytes(16 * MiB);
const BLOCK_COUNT = 4;
const RELAYING = "rockpool.user.file.java.relay.enabled=true";
const java = javaToolchain();
const missing = java.kind === "missing" ? java.why : S3Server.missing();
const skip = process.platform === "linux" ? (missing ?? false) : "needs 127.0.0.0/8";

describe("Java clients on three hosts", { skip }, () => {
  let server: S3Server;
  let fleet: Fleet;
  let files: FileSystem;
  let readers: Reader[] = [];
  const forwarders: Server[] = [];

  /** A JVM cannot choose its source address, so a forwarder gives it that of its host. */
  async function startReader({ address }: FleetHost, flag = ""): Promise<Reader> {
    assert.ok(java.kind === "ready");
    const [host, port] = fleet.masterAddress.split(":") as [string, string];
    const forwarder = createServer((client) => {
      const master = connect({ host, port: Number(port), localAddress: address });
      pipeline(client, master, client, () => {});
    }).listen(0, host);
    forwarders.push(forwarder);
    await once(forwarder, "listening");
    const masters = `${host}:${(forwarder.address() as AddressInfo).port}`;
    const flags = `-Dalluxio.user.hostname=${address} -XX:TieredStopAtLevel=1 ${flag}`;
    return Reader.java(java.classpath, masters, ["env", `JDK_JAVA_OPTIONS=${flags}`]);
  }

  before(async () => {
    server = await S3Server.start(BUCKET);
    const settings = {
      ...bucketSettings(`http://127.0.0.1:${server.port}`),
      "alluxio.user.block.size.bytes.default": MODEL.length / BLOCK_COUNT,
      "alluxio.worker.ramdisk.size": "64MB",
    };
    fleet = await Fleet.create({ address: "127.0.0.1" }, settings);
    await fleet.start([WRITER, ...READERS]);
    files = await FileSystem.connect({ masters: [fleet.masterAddress], hostName: WRITER.address });
    for (const path of ["/model/0", "/dataset/0"])
      await files.writeFile(path, MODEL, { writeType: "CACHE_THROUGH" });
    await fleet.run(WRITER, "fsadmin", "pathConf", "add", "--property", RELAYING, "/model");
    readers = await Promise.all(READERS.map((host) => startReader(host)));
  });

  after(async () => {
    for (const reader of readers) reader.stop();
    for (const forwarder of forwarders) forwarder.close();
    await files?.close();
    await fleet?.stop();
    await server?.stop();
  });

  function runAll(work: string, expected: number, folder = "/model", chosen = readers) {
    const workload = { work, expected, count: 1, bytes: MODEL.length, fresh: () => folder };
    return Promise.all(chosen.map((reader) => reader.run(workload, folder)));
  }

  /** A metric of these hosts together, as a multiple of the model's length. */
  async function copies(name: string, hosts = [WRITER, ...READERS]): Promise<number> {
    const values = await Promise.all(hosts.map((host) => fleet.metric(host, name)));
    return values.reduce((a, b) => a + b) / MODEL.length;
  }

  test("a status has the remote locations, by which engines schedule", async () => {
    await runAll("located", BLOCK_COUNT);
  });

  test("NO_CACHE reads come from the holder, and leave no replica", async () => {
    await runAll("uncached", crc32(MODEL));
    assert.equal(await copies("BytesReadPerUfs"), 0);
    assert.equal(await copies("CapacityUsed", READERS), 0);
    assert.equal(await copies("CapacityUsed"), 2, "one replica of each file");
  });

  test("by default, a client without passive caching leaves no replica", async (t) => {
    const flag = "-Dalluxio.user.file.passive.cache.enabled=false";
    const reader = await startReader(READERS[0] as FleetHost, flag);
    t.after(() => reader.stop());
    await runAll("same", crc32(MODEL), "/dataset", [reader]);
    assert.equal(await copies("CapacityUsed", READERS), 0);
    assert.equal(await copies("CapacityUsed"), 2, "one replica of each file");
  });

  test("with the relay, a model leaves its holder once", async () => {
    const before = await copies("BytesReadRemote", [WRITER]);
    await runAll("same", crc32(MODEL));
    const sent = (await copies("BytesReadRemote", [WRITER])) - before;
    assert.ok(sent <= 1.25, `it has sent ${sent} copies`);
    assert.equal(await copies("BytesReadPerUfs"), 0);
  });
});
