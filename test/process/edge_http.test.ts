/**
 * Edge clients over plain HTTP, tokens for a folder, links and uploads, with real processes.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import type { EdgePlaces } from "../../src/front_ends/edge/words.ts";
import { type EdgeClient, edgePackage } from "./edge_package.ts";
import { LocalCluster } from "./local_cluster.ts";

const edge = await edgePackage();
const SECRET = `${randomBytes(32).toString("hex")}\n`;
const SMALL = randomBytes(4096);
const LARGE = randomBytes(5_000_000);
const DENIED = { status: "PERMISSION_DENIED" };
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();

describe("the edge over HTTP", () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-edge-http-"));
  const SECRET_FILE = join(folder, "secret");
  const clients: EdgeClient[] = [];
  let cluster: LocalCluster;
  let files: FileSystem;
  let [leader, standby, token] = ["", "", ""];
  let workers: string[];

  const signed = (more = {}) => ({ secret: SECRET, user: cluster.user, ttlMs: 3_600_000, ...more });
  function connect(options = {}): EdgeClient {
    // Hedging depends on the speed of the machine.
    const patient = { hedgeMs: 60_000, stallMs: 60_000, budgetMs: 60_000 };
    const client = edge.connect({ masters: leader, token, ...patient, ...options });
    clients.push(client);
    return client;
  }

  before(async () => {
    writeFileSync(SECRET_FILE, SECRET);
    const definitions = [`rockpool.edge.secret.path=${SECRET_FILE}`];
    cluster = await LocalCluster.start({ masters: 3, workers: 2, definitions });
    await cluster.untilHealthy();
    const first = await cluster.leader();
    const urlOf = (kind: "master" | "worker", number: number) =>
      `http://localhost:${cluster.node(kind, number).webPort}`;
    [leader, standby] = [urlOf("master", first), urlOf("master", (first % 3) + 1)];
    workers = [urlOf("worker", 1), urlOf("worker", 2)];
    token = await edge.signToken(signed({ write: true }));
    files = await FileSystem.connect({ masters: cluster.masters });
    await files.writeFile("/small", SMALL);
    await files.writeFile("/large", LARGE, { blockSizeBytes: 1 << 20 });
    await files.writeFile("/private", "secret", { mode: 0o600 });
  });
  after(async () => {
    for (const client of clients) client.close();
    await files?.close();
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  /** @returns gives the origins that were fetched from since its last call */
  function requests(context: TestContext): () => string[] {
    const { mock } = context.mock.method(globalThis, "fetch");
    return () => {
      const origins = mock.calls.map((call) => new URL(String(call.arguments[0])).origin);
      mock.resetCalls();
      return origins;
    };
  }

  test("a file, a range and a condition each take one request of a new client", async (context) => {
    const asked = requests(context);
    const { etag } = await connect().status("/large");
    asked();
    for (const [path, headers, status, bytes] of [
      ["/small", {}, 200, SMALL],
      ["/large", { range: "bytes=-65536", "if-range": etag }, 206, LARGE.subarray(-65_536)],
      ["/large", { "if-none-match": etag }, 304, Buffer.alloc(0)],
    ] as const) {
      const client = connect();
      const response = await edge.respond(client, new Request("http://x/", { headers }), path);
      assert.equal(response.status, status);
      assert.ok(bytes.equals(Buffer.from(await response.arrayBuffer())));
      assert.deepEqual([asked(), client.counts.retries], [[leader], 0]);
    }
  });

  test("a standby answers the first client, and the next one asks the leader", async (context) => {
    const asked = requests(context);
    for (const expected of [standby, leader]) {
      assert.ok(SMALL.equals(await connect({ masters: standby }).read("/small")));
      assert.deepEqual(asked(), [expected]);
    }
  });

  test("a long range comes from the workers, or from the leader if they cannot be reached", async (context) => {
    const asked = requests(context);
    assert.ok(LARGE.equals(await connect().read("/large")));
    const [first, ...others] = asked();
    assert.deepEqual([first, others.filter((one) => workers.includes(one)).length], [leader, 5]);
    const plain = globalThis.fetch;
    context.mock.method(globalThis, "fetch", async (url: string, init: RequestInit) => {
      if (url.includes("/edge/block/")) throw new TypeError("fetch failed");
      return plain(url, init);
    });
    const walled = { masters: [leader, standby] };
    for (const count of [2, 1]) {
      assert.ok(LARGE.equals(await connect(walled).read("/large")));
      assert.equal(asked().length, count);
    }
  });

  test("the leader relays no byte of a long range that is not cached", async (context) => {
    await files.writeFile("/cold", LARGE, { blockSizeBytes: 2 << 20, writeType: "THROUGH" });
    assert.equal((await connect().status("/cold")).cachedPercent, 0);
    const asked = requests(context);
    assert.ok(LARGE.subarray(7).equals(await connect().read("/cold", { offset: 7 })));
    assert.deepEqual(
      asked().map((origin) => workers.includes(origin)),
      [false, true, true, true],
    );
  });

  test("a download from a worker or a standby outlasts its link", async () => {
    const film = Buffer.concat(Array.from({ length: 8 }, () => LARGE));
    await files.writeFile("/film", film, { blockSizeBytes: 8 << 20 });
    const finish = async (base: string) => {
      let url = "";
      let download = new Response(null, { status: 401 });
      for (let ttlMs = 200; download.status === 401; ttlMs *= 2) {
        url = await edge.signUrl(base, "/film", signed({ ttlMs }));
        download = await fetch(url);
      }
      await cluster.until("it has expired", async () => !(await fetch(url, { method: "HEAD" })).ok);
      assert.ok(film.equals(Buffer.from(await download.arrayBuffer())));
    };
    await Promise.all([standby, ...workers].map(finish));
  });

  test("behind a proxy, every master and worker serves with the leader's permissions", async () => {
    const guest = await edge.signToken(signed({ user: "guest" }));
    for (const masters of [leader, standby, ...workers]) {
      const client = connect({ masters, follow: false, token: guest });
      await files.writeFile("/fresh", masters, { isOverwrite: true });
      assert.equal(text(await client.read("/fresh")), masters);
      assert.ok(LARGE.subarray(7).equals(await client.read("/large", { offset: 7 })));
      await assert.rejects(client.read("/private"), DENIED);
      await assert.rejects(connect({ masters, follow: false, token: "wrong" }).status("/"), {
        status: "UNAUTHENTICATED",
      });
      assert.equal(client.counts.retries, 0);
    }
    const proxied = connect({ masters: standby, follow: false, http: false });
    await edge.writeFile(proxied, "/tunnelled", "yes");
    assert.equal(text(await proxied.read("/tunnelled")), "yes");
  });

  test("a link gives one file at every process, until it expires", async () => {
    const path = "/links/a ?#%é.txt";
    await files.writeFile(path, LARGE, { blockSizeBytes: 1 << 20 });
    for (const base of [leader, standby, ...workers]) {
      const url = await edge.signUrl(base, path, signed());
      assert.ok(LARGE.equals(Buffer.from(await (await fetch(url)).arrayBuffer())));
      const other = await fetch(`${base}/edge/files/small${new URL(url).search}`);
      assert.deepEqual([other.status, await other.text()], [403, "Forbidden\n"]);
      assert.equal((await fetch(url, { headers: { origin: "https://other" } })).status, 403);
    }
    const brief = await edge.signUrl(leader, "/small", signed({ ttlMs: 1 }));
    await cluster.until("it has expired", async () => (await fetch(brief)).status === 401);
    const made = await cluster.cli("token", "link", cluster.user, path, "--secret", SECRET_FILE);
    assert.equal((await fetch(made.stdout.trim(), { method: "HEAD" })).status, 200, made.stderr);
  });

  test("no URL of a worker outlasts the token that asked for it", async () => {
    const client = connect({ token: await edge.signToken(signed({ ttlMs: 120_000 })) });
    const untilMs = Date.now() + 121_000;
    const { blocks } = await client.call<EdgePlaces>({ op: "locate", path: "/large" });
    const expires = new URL(blocks[0]?.urls[0] ?? "").searchParams.get("expires");
    assert.ok(Number(expires) <= untilMs, `${expires}`);
  });

  test("pages of other origins can embed a file only by a link", async () => {
    const policyOf = async (url: string) =>
      (await fetch(url, { method: "HEAD" })).headers.get("cross-origin-resource-policy");
    assert.equal(await policyOf(`${leader}/edge/files/small`), "same-origin");
    assert.equal(await policyOf(await edge.signUrl(leader, "/small", signed())), null);
  });

  test("a folder's token holds on every route", async () => {
    await files.writeFile("/tenants/a/own", "own");
    await files.writeFile("/tenants/ab/other", "other");
    await files.posix.symlink("/tenants/ab/other", "/tenants/a/to-file");
    await files.posix.symlink("/tenants/ab", "/tenants/a/to-folder");
    const flags = ["--folder", "/tenants/a", "--secret", SECRET_FILE];
    const made = await cluster.cli("token", "sign", cluster.user, ...flags);
    const scoped = made.stdout.trim();
    const session = connect({ token: scoped, http: false });
    const outside = ["ab/other", "a/../ab/other", "a/to-file", "a/to-folder/other"];
    const readers = [leader, standby, ...workers].map((masters) => ({ masters, follow: false }));
    for (const client of [session, ...readers.map((at) => connect({ ...at, token: scoped }))]) {
      assert.equal(text(await client.read("/tenants/a/own")), "own");
      await assert.rejects(client.status("/tenants/ab/other"), DENIED);
      for (const name of outside) await assert.rejects(client.read(`/tenants/${name}`), name);
    }
    const [piece] = await session.readMany([{ path: "/tenants/ab/other", offset: 0, length: 5 }]);
    assert.equal(Object(piece).status, DENIED.status);
    const { id } = await connect().status("/tenants/ab/other");
    const located = await session.call<EdgePlaces>({ op: "locate", path: "/tenants/a/own", id });
    assert.equal(located.status.path, "/tenants/a/own");
    await assert.rejects(session.list("/tenants").next(), DENIED);
    await assert.rejects(edge.watch(session, "/tenants").next(), DENIED);
    await assert.rejects(edge.rename(session, "/tenants/a/own", "/tenants/ab/own"), DENIED);
    await assert.rejects(edge.rename(session, "/tenants/ab/other", "/tenants/a/got"), DENIED);
    await assert.rejects(edge.remove(session, "/tenants/a", { recursive: true }), DENIED);
    for (const name of outside)
      await edge.writeFile(session, `/tenants/${name}`, "x", { overwrite: true }).catch(() => {});
    assert.equal(text(await files.readFile("/tenants/ab/other")), "other");

    const events = edge.watch(session, "/tenants/a", { recursive: true });
    await events.next();
    await files.rename("/tenants/a/own", "/tenants/ab/hidden");
    assert.deepEqual((await events.next()).value, { kind: "deleted", path: "/tenants/a/own" });
    await files.rename("/tenants", "/elsewhere");
    assert.deepEqual((await events.next()).value, { kind: "deleted", path: "/tenants" });
    await events.return(undefined);
  });

  test("a stream is stored with its headers, and replaces only the version that it names", async () => {
    const client = connect();
    const headers = { "Content-Type": "text/x-own", "x-amz-meta-by": "ann" };
    const content = Buffer.concat([LARGE, LARGE, LARGE, LARGE]);
    const first = await edge.writeFile(client, "/up", new Response(content).body, { headers });
    assert.ok(content.equals(await files.readFile("/up")));
    const opened = await client.open("/up", { length: 0, headers: true });
    assert.deepEqual(opened.headers, { "content-type": "text/x-own", "x-amz-meta-by": "ann" });

    const { etag: ifMatch } = first;
    const race = await Promise.allSettled(
      ["a", "b", "c"].map((name) => edge.writeFile(client, "/up", name, { ifMatch })),
    );
    const outcomes = race.map((one) => (one.status === "rejected" ? one.reason.status : "won"));
    assert.deepEqual(outcomes.toSorted(), ["ABORTED", "ABORTED", "won"]);
    const winner = "abc"[outcomes.indexOf("won")];
    await assert.rejects(edge.writeFile(client, "/none", "", { ifMatch }), { status: "ABORTED" });

    let pulls = 0;
    const failing = new ReadableStream({
      pull: (to) => (++pulls < 3 ? to.enqueue(LARGE) : to.error(new Error("source broke"))),
    });
    await assert.rejects(edge.writeFile(client, "/up", failing, { overwrite: true }), /broke/);
    assert.equal(text(await files.readFile("/up")), winner);
    await assert.rejects(edge.writeFile(client, "/bad", "", { headers: { "set-cookie": "a" } }), {
      status: "INVALID_ARGUMENT",
    });
  });

  test("links at workers and standbys turn from a frozen leader to the next one", async (context) => {
    const pid = cluster.pid("master", await cluster.leader());
    process.kill(pid, "SIGSTOP");
    context.after(() => process.kill(pid, "SIGCONT"));
    const read = async (base: string) => {
      const url = await edge.signUrl(base, "/small", signed());
      await cluster.until("the link is served", async () => (await fetch(url)).ok);
    };
    await Promise.all([standby, ...workers].map(read));
  });
});
