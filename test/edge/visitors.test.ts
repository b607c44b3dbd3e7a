/**
 * Visitors who are not trusted, with real processes: their uploads, their tokens and their content.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import { chromium } from "playwright-core";
import { FileSystem } from "../../src/client/file_system.ts";
import { encodeLinkFile } from "../../src/master/model/posix/link_file.ts";
import { type EdgeClient, edgePackage } from "../process/edge_package.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { pausedDownloads } from "./downloads.ts";
import { CHROMIUM, missingRuntime } from "./runtimes.ts";

const MIB = 1 << 20;
const SECRET = randomBytes(32).toString("hex");
const DENIED = { status: "PERMISSION_DENIED" };
const edge = await edgePackage();
const folder = mkdtempSync(join(tmpdir(), "rockpool-edge-visitors-"));
const SECRET_FILE = join(folder, "secret");
const clients: EdgeClient[] = [];
let cluster: LocalCluster;
let files: FileSystem;
let masters: string[];

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();
const signed = (more = {}) => ({ secret: SECRET, user: cluster.user, ttlMs: 3_600_000, ...more });
const leader = async () => masters[(await cluster.leader()) - 1] ?? "";

const configure = (path: string, property: string) =>
  cluster.cli("fsadmin", "pathConf", "add", "--property", property, path);

async function connect(claims = {}, options = {}): Promise<EdgeClient> {
  const token = await edge.signToken(signed({ write: true, ...claims }));
  const client = edge.connect({ masters, token, budgetMs: 60_000, stallMs: 60_000, ...options });
  clients.push(client);
  return client;
}

/** So many MiB, and then the end or silence. `drained` resolves when all have been taken. */
function source(mebibytes: number, ends = true) {
  let left = mebibytes;
  const drained = new EventTarget();
  const pull = (to: ReadableStreamDefaultController) => {
    if (left-- > 0) to.enqueue(new Uint8Array(MIB).fill(left));
    else if (ends) to.close();
    else drained.dispatchEvent(new Event("end"));
  };
  return { stream: new ReadableStream({ pull }), drained: once(drained, "end") };
}

before(async () => {
  writeFileSync(SECRET_FILE, SECRET);
  const definitions = [`rockpool.edge.secret.path=${SECRET_FILE}`, "rockpool.edge.memory.max=96MB"];
  cluster = await LocalCluster.start({
    masters: 3,
    workers: 1,
    workerBytes: 64 * MIB,
    definitions,
  });
  await configure("/", "alluxio.user.block.size.bytes.default=2MB");
  files = await FileSystem.connect({ masters: cluster.masters });
  masters = [1, 2, 3].map((number) => `http://localhost:${cluster.node("master", number).webPort}`);
});
after(async () => {
  for (const client of clients) client.close();
  await files?.close();
  await cluster?.stop();
  rmSync(folder, { recursive: true, force: true });
});

describe("a folder's token", () => {
  const store = join(folder, "tenants");
  before(async () => {
    for (const name of ["a/deep/er", "a/plain", "b"])
      mkdirSync(join(store, name), { recursive: true });
    for (const name of ["a/plain/own", "b/private"]) writeFileSync(join(store, name), name);
    symlinkSync("../b", join(store, "a/shared"));
    symlinkSync("../b/private", join(store, "a/file"));
    symlinkSync("../../../b", join(store, "a/deep/er/out"));
    mkdirSync(join(store, "a/blobs"));
    mkdirSync(join(store, "a/snapshots/1"), { recursive: true });
    writeFileSync(join(store, "a/blobs/123"), "weights");
    symlinkSync("../../blobs/123", join(store, "a/snapshots/1/model"));
    symlinkSync("../../shared/private", join(store, "a/snapshots/1/chained"));
    symlinkSync("snapshots/1", join(store, "a/latest"));
    assert.equal((await cluster.cli("fs", "mount", "/tenants", store)).exit, 0);
  });

  test("follows, shows and moves no link that leaves the folder", async () => {
    const client = await connect({ folder: "/tenants/a" });
    const { id } = await (await connect()).status("/tenants/a/shared/private");
    for (const name of ["shared/private", "file", "deep/er/out/private", "shared/none"]) {
      const path = `/tenants/a/${name}`;
      await assert.rejects(client.read(path), DENIED);
      await assert.rejects(client.status(path), DENIED);
      await assert.rejects(edge.writeFile(client, path, "mine", { overwrite: true }), DENIED);
      await assert.rejects(edge.remove(client, path), DENIED);
      await assert.rejects(edge.rename(client, path, "/tenants/a/got"), DENIED);
      await assert.rejects(edge.rename(client, "/tenants/a/plain/own", path), DENIED);
    }
    await assert.rejects(client.call({ op: "locate", path: "/tenants/a/plain/own", id }), DENIED);
    await assert.rejects(client.list("/tenants/a/shared").next(), DENIED);
    await assert.rejects(edge.rename(client, "/tenants/a/deep", "/tenants/a/moved"), DENIED);
    for await (const { name, isDirectory, lengthBytes } of client.list("/tenants/a"))
      if (name === "file" || name === "shared")
        assert.deepEqual([isDirectory, lengthBytes], [false, 0]);
    await cluster.cli("fs", "ls", "-R", "/tenants/a/deep");
    await edge.remove(client, "/tenants/a/deep", { recursive: true });
    assert.equal(readFileSync(join(store, "b/private"), "utf8"), "b/private");
  });

  test("follows links that stay in the folder, but does not move them", async () => {
    for (const scope of ["/tenants/a", "/"]) {
      const client = await connect({ folder: scope });
      assert.equal(text(await client.read("/tenants/a/latest/model")), "weights");
    }
    const client = await connect({ folder: "/tenants/a" });
    const lengths: Record<string, number> = {};
    for await (const { name, lengthBytes } of client.list("/tenants/a/latest"))
      lengths[name] = lengthBytes;
    assert.deepEqual(lengths, { chained: 0, model: 7 });
    await assert.rejects(client.read("/tenants/a/latest/chained"), DENIED);
    for (const link of ["/tenants/a/latest", "/tenants/a/latest/model"])
      await assert.rejects(edge.rename(client, link, "/tenants/a/blobs/moved"), DENIED);
    const narrow = await connect({ folder: "/tenants/a/snapshots" });
    await assert.rejects(narrow.read("/tenants/a/snapshots/1/model"), DENIED);
  });

  test("moves other directories, and works where its own path is a link", async () => {
    const client = await connect({ folder: "/tenants/a" });
    await edge.rename(client, "/tenants/a/plain", "/tenants/a/renamed");
    assert.equal(text(await client.read("/tenants/a/renamed/own")), "a/plain/own");
    const path = "/tenants/a/shared/private";
    for (const claims of [{}, { folder: "/tenants/a/shared" }, { file: path }])
      assert.equal(text(await (await connect(claims)).read(path)), "b/private");
  });

  test("uploads no link, but other files of that length", async () => {
    const link = encodeLinkFile(Buffer.from("../b/private"));
    const client = await connect({ folder: "/tenants/a" });
    await assert.rejects(edge.writeFile(client, "/tenants/a/photo", link), DENIED);
    await edge.writeFile(client, "/tenants/a/photo", randomBytes(link.length));
    await edge.writeFile(client, "/tenants/a/longer", Buffer.concat([link, link]));
    await edge.writeFile(await connect(), "/tenants/a/restored", link);
  });

  test("is not signed for an empty name", async () => {
    for (const path of ["/users/", "/users/."]) {
      const made = await cluster.cli(
        "token",
        "sign",
        "ann",
        "--folder",
        path,
        "--secret",
        SECRET_FILE,
      );
      assert.match(made.stdout + made.stderr, /If you mean \/users, write that/);
    }
  });
});

describe("uploads", () => {
  test("a token limits their length", async () => {
    const flags = ["--write-max", "1MB", "--secret", SECRET_FILE];
    const made = await cluster.cli("token", "sign", cluster.user, ...flags);
    const client = await connect({}, { token: made.stdout.trim() });
    for (const content of [new Uint8Array(MIB + 1), source(2).stream])
      await assert.rejects(edge.writeFile(client, "/sized", content), /that the token allows/);
    assert.equal((await edge.writeFile(client, "/sized", source(1).stream)).lengthBytes, MIB);
  });

  test("a new file is announced, and a taken name is refused before its bytes", async () => {
    const client = await connect();
    await files.createDirectory("/inbox");
    const events = edge.watch(client, "/inbox");
    await events.next();
    await edge.writeFile(client, "/inbox/a", "first");
    for (const kind of ["created", "completed"])
      assert.deepEqual((await events.next()).value, { kind, path: "/inbox/a" });
    await events.return(undefined);
    const taken = edge.writeFile(client, "/inbox/a", source(0, false).stream);
    await assert.rejects(taken, { status: "ALREADY_EXISTS" });
    const race = await Promise.allSettled(
      [..."abc"].map((one) => edge.writeFile(client, "/won", one)),
    );
    const ends = race.map((one) => (one.status === "rejected" ? one.reason.status : "won"));
    assert.deepEqual(ends.toSorted(), ["ALREADY_EXISTS", "ALREADY_EXISTS", "won"]);
    assert.equal(text(await client.read("/won")), "abc"[ends.indexOf("won")]);
  });

  test("one whose directory is renamed meanwhile gets the path that it has named", async () => {
    const client = await connect();
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const source = writable.getWriter();
    const written = edge.writeFile(client, "/rotated/inbox/late", readable);
    await source.write(randomBytes(2 << 20));
    await cluster.until("it has begun", () =>
      client.status("/rotated/inbox").then(Boolean, () => false),
    );
    await edge.rename(client, "/rotated/inbox", "/rotated/batch");
    await source.close();
    await written;
    assert.equal((await client.status("/rotated/inbox/late")).lengthBytes, 2 << 20);
  });

  test("a burst of streams from more users than the leader keeps clients for", async () => {
    await files.createDirectory("/burst", { mode: 0o777 });
    const upload = async (_: unknown, at: number) =>
      edge.writeFile(await connect({ user: `user${at}` }), `/burst/${at}`, new Blob([`${at}`]));
    await Promise.all(Array.from({ length: 70 }, upload));
    assert.equal(text(await files.readFile("/burst/69")), "69");
  });

  test("one token's stalled uploads and downloads keep no other out", async () => {
    await files.writeFile("/film", randomBytes(16 * MIB));
    const flood = await connect({ folder: "/flood" });
    const stalled = Array.from({ length: 40 }, (_, at) =>
      edge.writeFile(flood, `/flood/${at}`, source(0, false).stream).catch(() => {}),
    );
    await flood.call({ op: "status", path: "/flood" }).catch(() => {});
    await edge.writeFile(await connect({ folder: "/other" }), "/other/note", new Blob(["note"]));
    const link = await edge.signUrl(await leader(), "/film", signed());
    const downloads = await pausedDownloads(link, 8);
    assert.deepEqual([...new Set(downloads.map(({ statusCode }) => statusCode))], [200]);
    for (const download of downloads) download.destroy();
    flood.close();
    await Promise.all(stalled);
  });

  test("one beyond the cache goes on to the store", async () => {
    const client = await connect();
    assert.equal((await edge.writeFile(client, "/long", source(80).stream)).lengthBytes, 80 * MIB);
    assert.deepEqual(
      [...(await client.read("/long", { offset: 79 * MIB - 1, length: 2 }))],
      [1, 0],
    );
  });

  test("one that may not leave the cache fails with the reason", async () => {
    await files.createDirectory("/cached", { mode: 0o777 });
    await configure("/cached", "alluxio.user.file.writetype.default=MUST_CACHE");
    const client = await connect({ user: "late" }, { budgetMs: 30_000 });
    const upload = edge.writeFile(client, "/cached/long", source(80).stream);
    await assert.rejects(upload, { status: "RESOURCE_EXHAUSTED" });
    await assert.rejects(client.status("/cached/long"), { status: "NOT_FOUND" });
  });

  test("what they keep for another worker counts against the budget", async () => {
    const counted = async () => {
      const metrics = await (await fetch(`${await leader()}/metrics/prometheus/`)).text();
      return Number(/^Master_EdgeMemoryBytes (\d+)/m.exec(metrics)?.[1]);
    };
    await files.createDirectory("/wide", { mode: 0o777 });
    await configure("/wide", "alluxio.user.block.size.bytes.default=32MB");
    for (const earlier of clients.splice(0)) earlier.close();
    await cluster.until("nothing is held", async () => (await counted()) === 0);
    const client = await connect({ user: "wide" });
    const upload = edge.writeFile(client, "/wide/open", source(12, false).stream).catch(() => {});
    await cluster.until("they count", async () => (await counted()) > 12 * MIB);
    client.close();
    await upload;
    await cluster.until("they are given back", async () => (await counted()) === 0);
  });
});

test("readDirect gives no mix of a file and its patch", async () => {
  await files.writeFile("/table", Buffer.alloc(4 * MIB), { writeType: "THROUGH" });
  const read = async () => {
    let isPatched = false;
    for await (const _ of edge.readDirect(await connect({}, { windowBytes: MIB / 4 }), "/table")) {
      const writes = [0, 4 * MIB - 3].map((offsetBytes) => ({ offsetBytes, content: "new" }));
      if (!isPatched) await files.patchFile("/table", { writes });
      isPatched = true;
    }
  };
  await assert.rejects(read(), { status: "ABORTED" });
});

describe("in a browser", { skip: missingRuntime("chromium") }, () => {
  async function open(t: TestContext) {
    const browser = await chromium.launch({ executablePath: CHROMIUM, args: ["--no-sandbox"] });
    t.after(() => browser.close());
    return browser.newPage();
  }

  /** A second of silence: 8,000 samples of one byte. */
  const WAV = Buffer.concat([
    Buffer.from("52494646641f000057415645666d74201000000001000100401f0000401f000001000800", "hex"),
    Buffer.from("64617461401f0000", "hex"),
    Buffer.alloc(8000, 128),
  ]);

  test("a link to a recording plays, and a page that poses as one runs no script", async (t) => {
    const [page, client, base] = [await open(t), await connect(), await leader()];
    await edge.writeFile(client, "/sound.wav", WAV);
    await page.goto(await edge.signUrl(base, "/sound.wav", signed()), { waitUntil: "commit" });
    const isLoaded = 'document.querySelector("video")?.readyState > 0';
    await cluster.until("it plays", () => page.evaluate<boolean>(isLoaded));
    const headers = { "content-type": "video/mp4;a=b, text/html" };
    const html = "<title>content</title><script>document.title = 'script'</script>";
    await edge.writeFile(client, "/posing.mp4", html, { headers });
    const answer = await page.goto(await edge.signUrl(base, "/posing.mp4", signed()));
    assert.match(answer?.headers()["content-security-policy"] ?? "", /default-src 'none'.*sandbox/);
    assert.equal(await page.title(), "content");
  });

  test("a page of another origin shows an image only by its link", async (t) => {
    const [page, base] = [await open(t), await leader()];
    await files.writeFile("/image.png", readFileSync("docs/images/overview.png"));
    const other = createServer((_, to) => to.setHeader("content-type", "text/html").end("<p>"));
    await once(other.listen(0, "127.0.0.1"), "listening");
    t.after(() => other.close());
    await page.goto(`http://localhost:${(other.address() as AddressInfo).port}/`); // it is TCP
    const shows = (src: string) =>
      page.evaluate(
        `Object.assign(new Image(), { src: "${src}" }).decode().then(() => 1, () => 0)`,
      );
    assert.equal(await shows(await edge.signUrl(base, "/image.png", signed())), 1);
    for (const route of ["/edge/files", "/api/v1/master/download?path="])
      assert.equal(await shows(`${base}${route}/image.png`), 0, route);
  });
});

test("the name of an upload that a failover has cut is free at once", async () => {
  const client = await connect();
  const { stream, drained } = source(8, false);
  const cut = edge.writeFile(client, "/photo", stream);
  await drained;
  cluster.kill("master", await cluster.leader(), "SIGKILL");
  await assert.rejects(cut, { status: "UNKNOWN" });
  await assert.rejects(client.call({ op: "status", path: "/photo" }), { status: "NOT_FOUND" });
  assert.equal((await edge.writeFile(client, "/photo", "again")).lengthBytes, 5);
});
