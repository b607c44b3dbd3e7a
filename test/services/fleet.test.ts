/**
 * The bytes that a bucket and each worker send while several hosts read.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, type TestContext, test } from "node:test";
import { mixBits } from "../../src/base/common/placement.ts";
import { type ConnectOptions, FileSystem } from "../../src/client/file_system.ts";
import { BUCKET, bucketSettings, ColdData, MiB } from "./cold_data.ts";
import { DistantStore } from "./distant_store.ts";
import { Fleet, type FleetHost, until } from "./fleet.ts";
import { S3Server } from "./s3_servers.ts";

const hostAt = (number: number): FleetHost => ({ address: `127.0.0.${number}` });
const HOSTS = [2, 3, 4, 5].map(hostAt);
const CACHE_MIB = 24;
const MODEL = randomBytes(16 * MiB);
const SAMPLE = randomBytes(MiB / 4);
const sum = (values: readonly number[]) => values.reduce((a, b) => a + b, 0);
const atMost = (value: number, limit: number) => assert.ok(value <= limit, `${value} > ${limit}`);
const skip = process.platform === "linux" ? (S3Server.missing() ?? false) : "needs 127.0.0.0/8";

describe("a fleet of four hosts", { skip }, () => {
  let server: S3Server;
  let store: DistantStore;
  let data: ColdData;
  let fleet: Fleet;

  before(async () => {
    server = await S3Server.start(BUCKET);
    store = await DistantStore.start(server.port);
    data = new ColdData(server);
    fleet = await Fleet.create(hostAt(1), {
      ...bucketSettings(store.endpoint),
      "alluxio.user.block.size.bytes.default": "4MB",
      "alluxio.user.worker.list.refresh.interval": "1ms",
      "alluxio.worker.ramdisk.size": `${CACHE_MIB}MB`,
    });
    await fleet.start(HOSTS);
  });

  after(async () => {
    await fleet?.stop();
    store?.stop();
    await server?.stop();
  });

  const metrics = (name: string) => Promise.all(HOSTS.map((host) => fleet.metric(host, name)));

  /** A client on each host. */
  async function connect(context: TestContext, options: Partial<ConnectOptions> = {}) {
    const masters = [fleet.masterAddress];
    const clients = await Promise.all(
      HOSTS.map(({ address: hostName }) => FileSystem.connect({ masters, hostName, ...options })),
    );
    context.after(() => Promise.all(clients.map((client) => client.close())));
    return clients as [FileSystem, ...FileSystem[]];
  }

  async function emptyCaches(files: FileSystem): Promise<void> {
    await until("the caches are empty", async () => {
      await files.free("/");
      return sum(await metrics("CapacityUsed")) === 0;
    });
  }

  /** @returns the bytes that the bucket sends meanwhile, as a multiple of `bytes` */
  async function fetched(bytes: number, work: () => Promise<unknown>): Promise<number> {
    await store.takeCounts();
    await work();
    return (await store.takeCounts()).bytes / bytes;
  }

  /** All read the model. @returns how often the bucket has sent it, and each worker to others */
  async function fanOut(clients: readonly FileSystem[], path: string) {
    const before = await metrics("BytesReadRemote");
    const files = await Promise.all(clients.map((client) => client.openFile(path)));
    const bucket = await fetched(MODEL.length, () =>
      Promise.all(
        files.map(async (file) => assert.ok(MODEL.equals(await file.readAt(0, MODEL.length)))),
      ),
    );
    const now = await metrics("BytesReadRemote");
    return { bucket, sent: now.map((bytes, at) => (bytes - (before[at] ?? 0)) / MODEL.length - 1) };
  }

  /** @returns a function that reads a new shuffle, and gives the share that the bucket has sent */
  async function dataset(files: FileSystem, shareOfCaches: number) {
    const count = Math.round((shareOfCaches * HOSTS.length * CACHE_MIB * MiB) / SAMPLE.length);
    const folder = (await data.copies(SAMPLE, count))();
    await emptyCaches(files);
    let number = 0;
    const epoch = (clients: readonly FileSystem[]) => {
      const salt = count * ++number;
      const rank = (name: number) => Number(mixBits(BigInt(salt + name)));
      const names = [...Array(count).keys()].sort((a, b) => rank(a) - rank(b));
      const read = async (client: FileSystem, at: number) => {
        for (const name of names.filter((_, place) => place % clients.length === at))
          assert.ok(SAMPLE.equals(await client.readFile(`${folder}/${name}`)));
      };
      return fetched(count * SAMPLE.length, () => Promise.all(clients.map(read)));
    };
    return { epoch, bytes: count * SAMPLE.length };
  }

  test("the activity report has the requests and bytes that the bucket has served", async (context) => {
    const [files] = await connect(context);
    const folder = (await data.copies(SAMPLE, 20))();
    for await (const { path } of files.listStatus(folder)) await files.readFile(path);
    await files.writeFile(`${folder}/new`, MODEL, { writeType: "THROUGH" });
    await files.rename(`${folder}/new`, `${folder}/renamed`);
    let requests = 0;
    await until("the counts agree", async () => {
      requests += (await store.takeCounts()).requests;
      const {
        stores,
        directories: [row],
      } = await files.admin.activity({ last: "1h", path: folder });
      return (
        stores[0]?.requests === requests &&
        row?.storeBytes === 20 * SAMPLE.length &&
        row.writtenBytes === MODEL.length
      );
    });
    await emptyCaches(files);
  });

  test("a cold model leaves the bucket once, crosses each link once, and then stays", async (context) => {
    const clients = await connect(context);
    const path = `${(await data.copies(MODEL, 1))()}/0`;
    const { bucket, sent } = await fanOut(clients, path);
    atMost(bucket, 1.1);
    atMost(sum(sent), 1.1 * (HOSTS.length - 1));
    atMost(Math.max(...sent), 1.25);
    await until("all have it", async () => sum(await metrics("CapacityUsed")) === 4 * MODEL.length);
    assert.deepEqual((await fanOut(clients, path)).sent, [0, 0, 0, 0]);
  });

  test("a written model leaves its host once", async (context) => {
    const clients = await connect(context);
    await emptyCaches(clients[0]);
    await clients[0].writeFile("/written", MODEL, { writeType: "CACHE_THROUGH" });
    const { bucket, sent } = await fanOut(clients, "/written");
    atMost(bucket, 0.01);
    atMost(Math.max(...sent), 1.25);
  });

  test("without passive caching, each block is cached once", async (context) => {
    const clients = await connect(context, { defaults: { cachesPassively: false } });
    await emptyCaches(clients[0]);
    await fanOut(clients, `${(await data.copies(MODEL, 1))()}/0`);
    atMost(sum(await metrics("CapacityUsed")), MODEL.length);
  });

  test("a dataset of 70 % of all caches is fetched once, and sent at most once", async (context) => {
    const clients = await connect(context);
    const { epoch, bytes } = await dataset(clients[0], 0.7);
    await epoch(clients);
    const before = sum(await metrics("BytesReadRemote"));
    atMost(await epoch(clients), 0.05);
    atMost((sum(await metrics("BytesReadRemote")) - before) / bytes - 1, 0.9);
  });

  test("a dataset of 150 % keeps a stable part", async (context) => {
    const clients = await connect(context);
    const { epoch } = await dataset(clients[0], 1.5);
    await epoch(clients);
    await epoch(clients);
    atMost(await epoch(clients), 0.47);
  });

  test("nothing is fetched again after a worker has joined, moved and left", async (context) => {
    const newClients = () => connect(context, { hostName: "elsewhere" });
    const [clients, newcomer, moved] = [await newClients(), hostAt(6), hostAt(7)];
    const { epoch, bytes } = await dataset(clients[0], 0.4);
    const placementOf = async ({ address }: FleetHost) =>
      (await clients[0].workers()).find((one) => one.address.host === address)?.placementId;
    await epoch(clients);
    await fleet.startWorker(newcomer);
    await until(
      "it has a share",
      async () => (await fleet.metric(newcomer, "CapacityUsed")) > bytes / 20,
    );
    atMost(await epoch(await newClients()), 0.01);

    const placementId = await placementOf(newcomer);
    await fleet.stopWorker(newcomer);
    await fleet.startWorker(moved, newcomer);
    assert.equal(await placementOf(moved), placementId ?? assert.fail());
    atMost(await epoch(await newClients()), 0.01);

    await fleet.run(hostAt(1), "fsadmin", "decommissionWorker", "-a", hostAt(2).address);
    await fleet.stopWorker(hostAt(2), "SIGKILL");
    atMost(await epoch(await newClients()), 0.01);
  });
});
