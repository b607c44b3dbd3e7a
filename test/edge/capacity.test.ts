/**
 * Edge clients are limited by memory, and work with the last release in both directions.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, type TestContext, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { type EdgePackage, edgePackage } from "../process/edge_package.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { buildRelease, hasRelease } from "../process/released_build.ts";
import { pausedDownloads } from "./downloads.ts";

const LAST_RELEASE = "3efe416";
const SECRET = randomBytes(32).toString("hex");
/** More than the kernel buffers for a connection. */
const FILM = randomBytes(16 << 20);
const edge = await edgePackage();
const folder = mkdtempSync(join(tmpdir(), "rockpool-edge-capacity-"));
writeFileSync(join(folder, "secret"), SECRET);
after(() => rmSync(folder, { recursive: true, force: true }));

async function start(t: TestContext, definitions: readonly string[] = [], more = {}) {
  const cluster = await LocalCluster.start({
    ...{ masters: 1, workers: 1, ...more },
    definitions: [`rockpool.edge.secret.path=${join(folder, "secret")}`, ...definitions],
  });
  t.after(() => cluster.stop());
  const files = await FileSystem.connect({ masters: cluster.masters });
  await files.writeFile("/film", FILM).finally(() => files.close());
  const masters = `http://localhost:${cluster.node("master", 1).webPort}`;
  const signed = { secret: SECRET, user: cluster.user, ttlMs: 3_600_000 };
  const token = await edge.signToken({ ...signed, write: true });
  const connect = (options = {}, from: EdgePackage = edge) => {
    const client = from.connect({ masters, token, budgetMs: 60_000, ...options });
    t.after(() => client.close());
    return client;
  };
  return { cluster, connect, signed, link: await edge.signUrl(masters, "/film", signed) };
}

// The bench has 1,000, whose socket buffers would put other tests under pressure.
test("slow downloads of one token exceed the limit of the web port's connections", async (t) => {
  const { connect, link } = await start(t);
  const downloads = await pausedDownloads(link, 270);
  try {
    assert.deepEqual([...new Set(downloads.map(({ statusCode }) => statusCode))], [200]);
    for (const http of [true, false])
      assert.equal((await connect({ http }).status("/film")).lengthBytes, FILM.length);
    // The port closes a connection after a silent minute, which only the last ones are sure to beat.
    assert.ok(FILM.equals(await buffer(downloads.at(-1) ?? assert.fail())));
  } finally {
    for (const download of downloads) download.destroy();
  }
});

test("without a wait, a token beyond its share learns why at once, and recovers", async (t) => {
  const settings = ["rockpool.edge.memory.max=32MB", "rockpool.edge.admission.timeout=0"];
  const { cluster, connect, link } = await start(t, settings);
  const token = new URL(link).searchParams.get("token");
  const downloads = [];
  do downloads.push(...(await pausedDownloads(link, 1)));
  while (downloads.at(-1)?.statusCode === 200);
  const refusal = await buffer(downloads.at(-1) ?? assert.fail());
  assert.match(refusal.toString(), /fill the 32 MiB/);
  for (const http of [true, false]) {
    const client = connect({ token, http, direct: false, hedgeMs: 60_000 });
    await assert.rejects(client.read("/film"), { remedy: /rockpool\.edge\.memory\.max/ });
    assert.equal((await client.status("/film")).name, "film");
    assert.equal(client.counts.retries, 0);
  }
  assert.ok(FILM.equals(await connect({ direct: false }).read("/film")), "another token is served");
  for (const download of downloads) download.destroy();
  await cluster.until("there is room", async () => (await fetch(link, { method: "HEAD" })).ok);
  const client = connect({ token, direct: false });
  await cluster.until("a download fits", () =>
    client.read("/film").then(
      (bytes) => FILM.equals(bytes),
      () => false,
    ),
  );
});

async function use(from: EdgePackage, client: ReturnType<EdgePackage["connect"]>) {
  assert.ok(FILM.equals(await client.read("/film")));
  const request = new Request("http://x/", { headers: { range: "bytes=-9" } });
  const part = await from.respond(client, request, "/film");
  assert.ok(FILM.subarray(-9).equals(Buffer.from(await part.arrayBuffer())));
  await from.writeFile(client, "/a", FILM.subarray(0, 3_000_000), { overwrite: true });
  await from.rename(client, "/a", "/b");
  assert.equal((await client.status("/b")).lengthBytes, 3_000_000);
}

const skip = !hasRelease(LAST_RELEASE);

test("the client of the last release uses this cluster", { skip }, async (t) => {
  const old = await edgePackage(dirname(dirname(buildRelease(LAST_RELEASE))));
  const client = (await start(t, ["rockpool.edge.memory.max=32MB"])).connect({}, old);
  await use(old, client);
  // Most of these wait for admission.
  const upload = (_: unknown, at: number) => old.writeFile(client, `/${at}`, FILM.subarray(-4e6));
  await Promise.all(Array.from({ length: 12 }, upload));
  assert.ok(FILM.subarray(-4e6).equals(await client.read("/11")));
});

test("this client uses a cluster of the last release", { skip }, async (t) => {
  const { connect } = await start(t, [], { cli: buildRelease(LAST_RELEASE) });
  await use(edge, connect());
  assert.ok(FILM.subarray(-9).equals(await connect().read("/film", { suffix: 9 })));
});
