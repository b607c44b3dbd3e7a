/**
 * The time of the leader's main thread for a small operation, which limits a cluster of any size.
 * Three masters and a worker have default settings, on MinIO. Needs root, FUSE, and MinIO or
 * micromamba.
 *
 * `node scripts/bench.mjs leader [--files=2000] [--rounds=3]`
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { mkdir, mkdtemp, rm, unlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { poll } from "../src/base/world/waiting.ts";
import { edgePackage } from "../test/process/edge_package.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { S3Proxy } from "../test/process/s3_proxy.ts";
import { BUCKET, bucketSettings } from "../test/services/cold_data.ts";
import { startMinio } from "../test/services/minio_server.ts";
import { type Defer, withCleanUp } from "./clean_up.ts";
import { inParallel, numberFlag, percentile, printTable, saveResults } from "./harness.ts";
import { S3Client } from "./small_files/s3_client.ts";

const FILE_COUNT = numberFlag("files", 2000);
const ROUNDS = numberFlag("rounds", 3);
const CONCURRENCY = 16;
const SMALL = randomBytes(4096);
const SECRET = randomBytes(32).toString("hex");

const mainThreadMs = (pid: number) =>
  Number.parseFloat(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8")) / 1e6;

type Minio = Awaited<ReturnType<typeof startMinio>>;

/** Asks the bucket, which costs the leader nothing. */
async function storedCount({ client }: Minio, Prefix: string): Promise<number> {
  let count = 0;
  for (let StartAfter: string | undefined; ;) {
    const page = await client.listObjectsV2({ Bucket: BUCKET, Prefix, StartAfter });
    count += page.Contents?.filter(({ Size }) => Size === SMALL.length).length ?? 0;
    if (page.IsTruncated !== true) return count;
    StartAfter = page.Contents?.at(-1)?.Key;
  }
}

async function startCluster(minio: Minio, defer: Defer): Promise<LocalCluster> {
  const folder = await mkdtemp(join(tmpdir(), "rockpool-leader-bench-"));
  defer(() => rm(folder, { recursive: true }));
  writeFileSync(join(folder, "secret"), SECRET, { mode: 0o600 });
  const settings = {
    ...bucketSettings(minio.endpoint),
    "rockpool.edge.secret.path": join(folder, "secret"),
  };
  const definitions = Object.entries(settings).map((pair) => pair.join("="));
  const cluster = await LocalCluster.start({ masters: 3, workers: 1, definitions });
  defer(() => cluster.stop());
  return cluster;
}

/** A mount, an S3 client and the options of edge clients. */
async function startClients(cluster: LocalCluster, defer: Defer) {
  const mounted = join(cluster.dir, "mount");
  mkdirSync(mounted);
  const { exit, stderr } = await cluster.cli("mount", "/", mounted);
  assert.equal(exit, 0, stderr);
  defer(() => cluster.cli("unmount", "--lazy", mounted));
  const proxy = await S3Proxy.start(cluster);
  defer(() => proxy.stop());
  const { endpoint, secret } = proxy;
  const s3 = new S3Client({ endpoint, accessKey: cluster.user, secret });
  defer(() => s3.close());
  await s3.send("PUT", "objects");
  const edge = await edgePackage();
  const site = {
    masters: `http://localhost:${cluster.node("master", await cluster.leader()).webPort}`,
    token: await edge.signToken({ secret: SECRET, user: cluster.user, ttlMs: 3_600_000 }),
  };
  return { mounted, s3, connect: () => edge.connect(site) };
}

/** The steps of one round, which must run in their order. */
function stepsOf(minio: Minio, clients: Awaited<ReturnType<typeof startClients>>, round: number) {
  const { mounted, s3, connect } = clients;
  const each = (work: (at: number) => Promise<unknown>) =>
    inParallel(FILE_COUNT, CONCURRENCY, work);
  // The kernel lets only one program change a directory at a time.
  const directoryOf = (at: number) => `/${round}-${at % CONCURRENCY}`;
  const pathOf = (at: number) => `${directoryOf(at)}/${at}`;
  const read = (client: ReturnType<typeof connect>, at: number) => client.read(pathOf(at));
  return {
    async "create on a mount, until the bucket has it"() {
      await inParallel(CONCURRENCY, 1, (at) => mkdir(mounted + directoryOf(at)));
      await each((at) => writeFile(mounted + pathOf(at), SMALL));
      const isStored = async () => (await storedCount(minio, `${round}-`)) === FILE_COUNT;
      assert.ok(await poll(isStored, { everyMs: 500, timeoutMs: 120_000 }), "all are stored");
    },
    "S3 PUT": () => each((at) => s3.send("PUT", `objects/${round}/${at}`, SMALL)),
    async "edge read, with a new client"() {
      await each((at) => {
        const client = connect();
        return read(client, at).finally(() => client.close());
      });
    },
    async "edge read, with an open client"() {
      const client = connect();
      await each((at) => read(client, at)).finally(() => client.close());
    },
    "delete on a mount": () => each((at) => unlink(mounted + pathOf(at))),
  };
}

await withCleanUp(async (defer) => {
  const minio = await startMinio(BUCKET);
  defer(() => minio.stop());
  const cluster = await startCluster(minio, defer);
  const clients = await startClients(cluster, defer);
  const pid = cluster.pid("master", await cluster.leader());
  const samples = new Map<string, number[]>();
  // One more round warms the code.
  for (let round = 0; round <= ROUNDS; round++)
    for (const [name, run] of Object.entries(stepsOf(minio, clients, round))) {
      const beforeMs = mainThreadMs(pid);
      await run();
      const costMs = (mainThreadMs(pid) - beforeMs) / FILE_COUNT;
      if (round > 0) samples.set(name, [...(samples.get(name) ?? []), costMs]);
    }
  const costs = Array.from(samples, ([name, all]) => [name, percentile(all, 0.5)] as const);
  printTable(["operation", "ms of the leader's main thread"], costs);
  saveResults("leader", { costMs: Object.fromEntries(costs) });
});
