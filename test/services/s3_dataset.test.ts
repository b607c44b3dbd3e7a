/**
 * What epochs over many small files cost: requests to a real S3 server, and calls to the leader.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { open, readdir, readFile, statfs, utimes, writeFile } from "node:fs/promises";
import { constants } from "node:os";
import { basename, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { GetObjectCommand, ListObjectsV2Command } from "@aws-sdk/client-s3";
import { parsePath } from "../../src/base/common/path.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { DirectoryCache } from "../../src/client/session/directory_cache.ts";
import { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import { useMount } from "../process/mounted_cluster.ts";
import { S3Proxy } from "../process/s3_proxy.ts";
import { reasonNotToMount } from "../process/this_host.ts";
import { BUCKET, bucketOptions, bucketSettings, ColdData, MiB } from "./cold_data.ts";
import { type Counts, DistantStore } from "./distant_store.ts";
import { S3Server } from "./s3_servers.ts";

const COUNT = 500;
const CONTENT = randomBytes(1024);
const SHUFFLED = Array.from({ length: COUNT }, (_, at) => (at * 193) % COUNT);
/** Heartbeats depend on the time that passes, not on the files that are read. */
const CALLS =
  /^Rockpool_Calls\{method="(?:GetStatus|GetFileInfo|GetBlockInfo|CommitBlock|LeaseDirectory|RenewDirectories|ReportListed|ListStatus\w*)".* (\d+)$/gm;
const WORKER_CALLS = /^Rockpool_Calls\{method="(?:GetFileInfo|CommitBlock)".* (\d+)$/gm;

describe("a dataset in a bucket", { skip: S3Server.missing() ?? reasonNotToMount() }, () => {
  const mounted = useMount(["-o", "attr_timeout=600"]);
  let server: S3Server;
  let store: DistantStore;
  let data: ColdData;
  let fresh: () => string;
  let proxy: S3Proxy;
  let client: ReturnType<S3Proxy["connect"]>;

  before(async () => {
    server = await S3Server.start(BUCKET);
    store = await DistantStore.start(server.port);
    data = new ColdData(server);
    fresh = await data.copies(CONTENT, COUNT);
    const settings = Object.entries(bucketSettings(store.endpoint));
    const properties = new Map(settings.filter(([name]) => !name.endsWith("root.ufs")));
    fresh();
    await mounted.files.mount("/data", `s3://${BUCKET}/data`, { properties });
    proxy = await S3Proxy.start(mounted.cluster);
    client = proxy.connect();
  });
  after(async () => {
    client?.destroy();
    await proxy?.stop();
    store?.stop();
    await server?.stop();
  });

  async function callCount(calls = CALLS): Promise<number> {
    const url = `http://localhost:${mounted.cluster.node("master", 1).webPort}/metrics/prometheus/`;
    const counts = (await (await fetch(url)).text()).matchAll(calls);
    return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
  }

  async function epoch(path: string, names = SHUFFLED) {
    await readdir(mounted.at(path));
    return counted(names, (name) => readFile(mounted.at(`${path}/${name}`)));
  }

  async function counted(names: readonly number[], read: (name: number) => Promise<Buffer>) {
    await store.takeCounts();
    const before = await callCount();
    for (const name of names) assert.deepEqual(await read(name), CONTENT);
    return { calls: (await callCount()) - before, ...(await store.takeCounts()) };
  }
  const atMost = (value: number, limit: number) => assert.ok(value <= limit, `${value} > ${limit}`);

  /** On a slow host the sync of the directory becomes due, which takes a lookup and a listing. */
  function assertCached({ reads, requests }: Counts): void {
    assert.equal(reads, 0);
    atMost(requests, COUNT / 100);
  }

  test("an epoch makes one call for 20 files, and fetches each once", async () => {
    const path = fresh();
    const cold = await epoch(path);
    atMost(cold.calls, COUNT / 20);
    assert.ok(cold.reads >= COUNT);
    atMost(cold.requests, 1.02 * COUNT); // slow requests are hedged
    await mounted.mountAgain(0);
    const cached = await epoch(path);
    atMost(cached.calls, COUNT / 20);
    assertCached(cached);
  });

  test("S3 reads of files that were written to a folder take one call for 10", async () => {
    const names = SHUFFLED.slice(0, 50);
    for (const name of names) await mounted.files.writeFile(`/written/d/${name}`, CONTENT);
    const { calls } = await counted([...names, ...names, ...names, ...names], async (name) => {
      const get = new GetObjectCommand({ Bucket: "written", Key: `d/${name}` });
      return Buffer.from((await (await client.send(get)).Body?.transformToByteArray()) ?? []);
    });
    atMost(calls, 20);
  });

  test("an epoch through the S3 API does the same, and a GET sees a change", async () => {
    const path = fresh();
    const Prefix = `${basename(path)}/`;
    const get = async (name: number) => {
      const { Body } = await client.send(
        new GetObjectCommand({ Bucket: "data", Key: Prefix + name }),
      );
      return Buffer.from((await Body?.transformToByteArray()) ?? []);
    };
    await client.send(new ListObjectsV2Command({ Bucket: "data", Prefix }));
    const cold = await counted(SHUFFLED, get);
    atMost(cold.calls, COUNT / 20);
    atMost(cold.requests, 1.02 * COUNT);
    await mounted.files.writeFile(`${path}/7`, "new", { isOverwrite: true, writeType: "THROUGH" });
    assert.equal(String(await get(7)), "new");
  });

  test("a leased page equals a listing, in a fraction of its memory", async (t) => {
    const { files } = mounted;
    const path = fresh();
    await files.setAttribute(`${path}/1`, { mode: 0o640 });
    await files.setAttribute(`${path}/2`, { ttlMs: 2 ** 45, xattr: new Map([["a", CONTENT]]) });
    for (const name of ["\uff5e", "\u{1f41a}"])
      await files.writeFile(`${path}/${name}`, name, { writeType: "MUST_CACHE" });
    const session = await files.sessions.open();
    t.after(() => session.close());
    const page = await files.sessions.leasePage(path, "", session.watch(60_000), "LISTING");
    assert.equal(page?.length, COUNT + 2);
    for await (const status of files.listStatus(path))
      assert.deepEqual(page.at(page.positionOf(status.name)), { ...status, isLeased: true });
    atMost(page.memoryBytes, 250 * COUNT);
  });

  test("a lease is renewed without its children, and ends when the sync finds a change", async (t) => {
    const defaults = { syncIntervalMs: 2000 };
    const files = await FileSystem.connect({ masters: mounted.cluster.masters, defaults });
    t.after(() => files.close());
    const session = await files.sessions.open();
    const leases = new DirectoryCache({ session: () => session, as: (_, call) => call(files) });
    const [path, user] = [parsePath(fresh()), { key: "" }];
    let step = 0;
    const find = (name = step++ % COUNT) => leases.find(user, path, String(name));
    const until = mounted.cluster.until.bind(mounted.cluster);
    const requests = t.mock.method(files.sessions, "renewLeases");
    const last = () => requests.mock.calls.at(-1);
    await until("it is leased", async () =>
      Boolean((await leases.list(user, path, "")) && (await find())),
    );
    await until("it is renewed", async () => (await find()) !== null && last() !== undefined);
    assert.equal((await last()?.result)?.[0]?.length, 0);
    await new S3Bucket(bucketOptions(server.endpoint)).put(`${path.slice(1)}/9`, Buffer.from("x"));
    await until("the change shows", async () => {
      if ((await find()) === null) await files.getStatus(`${path}/${step % COUNT}`);
      // No lease covers a new version before somebody has read it.
      const status = (await find(9))?.status ?? (await files.getStatus(`${path}/9`));
      return status.lengthBytes === 1;
    });
  });

  test("one call renews several leases, and refuses each by itself", async (t) => {
    const { sessions } = mounted.files;
    const session = await sessions.open();
    t.after(() => session.close());
    const [path, watch] = [fresh(), session.watch(60_000)];
    await sessions.leasePage(path, "", watch, "LISTING");
    const [missing, stored, root] = await sessions.renewLeases(["/missing", path, "/"], watch);
    assert.deepEqual([missing, stored?.childCount], [null, COUNT]);
    assert.notEqual(stored?.mountId, root?.mountId ?? assert.fail());
    await assert.rejects(sessions.renewLeases(Array(33).fill(path), watch), /at most 32/);
  });

  test("the hits of a recalled lease pay for the next one", async (t) => {
    const { files } = mounted;
    const session = await files.sessions.open();
    t.after(() => session.close());
    const leases = new DirectoryCache({ session: () => session, as: (_, call) => call(files) });
    const [path, user] = [parsePath(fresh()), { key: "" }];
    const requests = t.mock.method(files.sessions, "leasePage");
    await leases.list(user, path, "");
    for (const name of SHUFFLED) await leases.find(user, path, String(name));
    // The second lease has had too few hits.
    for (const pageCount of [1, 0]) {
      await files.setAttribute(`${path}/1`, { mode: 0o640 + pageCount });
      requests.mock.resetCalls();
      for (const name of ["2", "3"]) await leases.find(user, path, name);
      assert.equal(requests.mock.callCount(), pageCount);
    }
  });

  test("in a busy directory, a file that no lease covers takes no call of the worker", async () => {
    const path = fresh();
    for (let n = 0; n < 1000; n++) await assert.rejects(readFile(mounted.at(`${path}/missing`)));
    const before = await callCount(WORKER_CALLS);
    assert.deepEqual(await readFile(mounted.at(`${path}/7`)), CONTENT);
    assert.equal(await callCount(WORKER_CALLS), before);
  });

  test("a sample has other files prefetched, but no more than it reads", async () => {
    assert.equal((await epoch(fresh(), [7])).requests, 1);
    const { requests } = await epoch(fresh(), SHUFFLED.slice(0, 50));
    assert.ok(requests > 50 && requests <= 100, `${requests} requests`);
    atMost((await epoch(fresh(), SHUFFLED.slice(0, COUNT / 3))).requests, (2 * COUNT) / 3 + 5);
  });

  test("a walk takes one call for a directory, and leaves those beyond its end unlisted", async () => {
    const nameOf = (n: number) => `${100 + (n % 200)}/${n}`;
    const path = (await data.copies(CONTENT, 2000, nameOf))();
    await store.takeCounts();
    const before = await callCount();
    for (const name of (await readdir(mounted.at(path))).slice(0, 150))
      assert.equal((await readdir(mounted.at(`${path}/${name}`))).length, 10);
    // Up to 64 directories are leased in vain.
    atMost((await callCount()) - before, 150 + 64 + 50);
    atMost((await store.takeCounts()).requests, 16);
    const bucket = new S3Bucket(bucketOptions(server.endpoint));
    await bucket.put(`${path.slice(1)}/250/new`, CONTENT);
    const names: string[] = [];
    for await (const { name } of mounted.files.listStatus(`${path}/250`)) names.push(name);
    assert.equal(names.at(-1), "new");
  });

  test("an open fetches the header or footer that the last file had read, and finds a new version", async () => {
    const content = randomBytes(4 * MiB);
    const path = (await data.copies(content, 6))();
    await readdir(mounted.at(path));
    const use = async (name: number, positionBytes: number | null) => {
      const file = await open(mounted.at(`${path}/${name}`));
      const { requests: ofOpen } = await store.takeCounts();
      const found = positionBytes === null ? null : await file.read({ position: positionBytes });
      await file.close();
      return { ofOpen, ofRead: (await store.takeCounts()).requests, bytes: found?.buffer };
    };
    const footerAt = content.length - 16_384;
    await store.takeCounts();
    assert.equal((await use(0, 0)).ofOpen, 1);
    const bytes = content.subarray(footerAt);
    assert.deepEqual(await use(1, footerAt), { ofOpen: 1, ofRead: 1, bytes });
    assert.deepEqual(await use(2, footerAt), { ofOpen: 1, ofRead: 0, bytes });
    const changed = randomBytes(content.length);
    await new S3Bucket(bucketOptions(server.endpoint)).put(`${path.slice(1)}/3`, changed);
    assert.deepEqual((await use(3, footerAt)).bytes, changed.subarray(footerAt));
    assert.equal((await use(4, 0)).ofRead, 1);
    const header = content.subarray(0, 16_384);
    assert.deepEqual(await use(5, 0), { ofOpen: 1, ofRead: 0, bytes: header });
  });

  test("the footers of leased files take two requests with a column, and no call", async () => {
    const content = randomBytes(16 * MiB);
    const path = (await data.copies(content, 10))();
    await readdir(mounted.at(path));
    const read = async (name: number) => {
      await using file = await open(mounted.at(`${path}/${name}`));
      for (const position of [content.length - 16_384, 4 * MiB]) {
        const { buffer } = await file.read({ position });
        assert.deepEqual(buffer, content.subarray(position, position + 16_384));
      }
    };
    await read(0);
    await store.takeCounts();
    const before = await callCount();
    for (let name = 1; name < 10; name++) await read(name);
    assert.equal(await callCount(), before);
    atMost((await store.takeCounts()).requests, 2 * 9 + 1); // one slow request may be hedged
  });

  test("eight footers have the next eight prefetched, of which no version is mixed", async () => {
    // Each footer lies in two blocks.
    const content = randomBytes(64 * MiB + 4096);
    const path = (await data.copies(content, 20, (n) => String(10 + n)))();
    await readdir(mounted.at(path));
    const footerAt = content.length - 16_384;
    const read = async (name: number, ...positions: number[]) => {
      await using file = await open(mounted.at(`${path}/${name}`));
      const parts: Buffer[] = [];
      for (const position of positions) parts.push((await file.read({ position })).buffer);
      return parts;
    };
    const footerReads = async (...names: number[]) => {
      await store.takeCounts();
      for (const name of names)
        assert.deepEqual(await read(name, footerAt), [content.subarray(footerAt)]);
      return (await store.takeCounts()).reads;
    };
    await footerReads(10, 11, 12, 13, 14, 15);
    // Each slow request may be hedged.
    atMost(await footerReads(16), 2 * 2);
    let reads = await footerReads(17);
    await mounted.cluster.until("the footers are fetched", async () => {
      reads += (await store.takeCounts()).reads;
      return reads >= 9 * 2;
    });
    atMost(reads, 2 * 9 * 2);
    assert.equal(await footerReads(18, 19, 20, 21, 22), 0);
    const changed = randomBytes(content.length);
    await new S3Bucket(bucketOptions(server.endpoint)).put(`${path.slice(1)}/23`, changed);
    // The first attempt fails, unless a sync has found the change.
    const attempt = () => read(23, footerAt, 0);
    const parts = await attempt().catch((error: { errno: number }) => {
      assert.equal(error.errno, -constants.errno.ESTALE);
      return attempt();
    });
    assert.deepEqual(parts, [changed.subarray(footerAt), changed.subarray(0, 16_384)]);
  });

  test("an unaligned column opens no stream, and a long read after a seek gets long ranges", async () => {
    const content = randomBytes(96 * MiB);
    const path = (await data.copies(content, 5))();
    const position = 10 * MiB + 12_345;
    const read = async (name: number, length: number) => {
      await using file = await open(mounted.at(`${path}/${name}`));
      const { buffer } = await file.read(Buffer.alloc(length), { position });
      assert.ok(buffer.equals(content.subarray(position, position + length)));
    };
    await store.takeCounts();
    for (const name of [0, 1, 2, 3]) await read(name, MiB);
    // The kernel asks for 3 MiB, and the worker reads ahead by about as much. A stream takes 15.
    atMost((await store.takeCounts()).bytes, 4 * 9 * MiB);
    await read(4, 80 * MiB);
    atMost((await store.takeCounts()).requests, 60);
  });

  test("the first column of a sampled table opens no stream", async () => {
    const content = randomBytes(48 * MiB);
    const path = (await data.copies(content, 5))();
    const read = async (name: number) => {
      await using file = await open(mounted.at(`${path}/${name}`));
      await file.read({ position: content.length - 16_384 });
      const { buffer } = await file.read(Buffer.alloc(MiB), { position: 4 });
      assert.ok(buffer.equals(content.subarray(4, 4 + MiB)));
    };
    await read(0);
    await store.takeCounts();
    for (const name of [1, 2, 3, 4]) await read(name);
    // About 5 MiB a file. A stream takes 16, and one may open if a close reaches the mount late.
    atMost((await store.takeCounts()).bytes, 4 * 12 * MiB);
  });

  test("a file of 8 MiB costs one request once whole files are read, and a header stays small", async () => {
    const content = randomBytes(8 * MiB);
    const path = (await data.copies(content, 16))();
    await readdir(mounted.at(path));
    const costOf = async (names: readonly number[], read: (file: string) => Promise<unknown>) => {
      await store.takeCounts();
      for (const name of names) await read(mounted.at(`${path}/${name}`));
      return store.takeCounts();
    };
    const whole = async (file: string) => assert.ok(content.equals(await readFile(file)));
    const header = async (name: string) => {
      await using file = await open(name);
      assert.deepEqual((await file.read(Buffer.alloc(8))).buffer, content.subarray(0, 8));
    };
    await costOf([0], whole);
    // One slow request may be hedged.
    atMost((await costOf([1, 2, 3, 4, 5, 6, 7, 8], whole)).requests, 9);
    await costOf([9], header);
    atMost((await costOf([10, 11, 12, 13, 14, 15], header)).bytes, 6 * 70_000);

    // A later epoch over more data than the caches hold.
    const evict = async (names: readonly number[]) => {
      for (const name of names) {
        const file = `${path}/${name}`;
        const copies = async () =>
          (await mounted.files.getStatus(file)).blocks[0]?.locations.length;
        await mounted.cluster.until("its block is known", async () => (await copies()) === 1);
        await mounted.files.free(file);
        await mounted.cluster.until("its block is gone", async () => (await copies()) === 0);
        execFileSync("dd", [`if=${mounted.at(`${path}/${name}`)}`, "iflag=nocache", "count=0"], {
          stdio: "ignore",
        });
      }
    };
    await evict([1, 2, 3, 4, 5, 6, 7, 8]);
    await costOf([1], whole);
    atMost((await costOf([2, 3, 4], whole)).requests, 4);
    await costOf([5], header);
    atMost((await costOf([6, 7, 8], header)).bytes, 3 * 70_000);
  });

  test("a long cold read on the worker's host takes the bytes from the cache's file", async () => {
    const content = randomBytes(100 * MiB + 3);
    const path = (await data.copies(content, 2))();
    const sentBytes = async () => {
      const url = `http://localhost:${mounted.cluster.node("worker", 1).webPort}/metrics/json/`;
      const text = await (await fetch(url)).text();
      return Number(
        /"Worker\.BytesReadRemote[^"]*"\s*:\s*\{\s*"count"\s*:\s*(\d+)/.exec(text)?.[1],
      );
    };
    assert.ok(content.equals(await readFile(mounted.at(`${path}/0`))));
    await store.takeCounts();
    const before = await sentBytes();
    assert.ok(content.equals(await readFile(mounted.at(`${path}/1`))));
    atMost((await sentBytes()) - before, 2 * MiB);
    atMost((await store.takeCounts()).bytes, 1.1 * content.length);
  });

  test("fs load makes one call for 20 files, and fetches each once", async () => {
    const path = fresh();
    await readdir(mounted.at(path));
    await store.takeCounts();
    const before = await callCount();
    assert.equal((await mounted.cluster.cli("fs", "load", path)).exit, 0);
    atMost((await callCount()) - before, COUNT / 20);
    atMost((await store.takeCounts()).requests, 1.02 * COUNT);
    assertCached(await epoch(path));
  });

  test("an open sees each change of a leased directory", async () => {
    const { files, at } = mounted;
    const changes: Record<string, (path: string) => Promise<unknown>> = {
      new: (path) => files.writeFile(`${path}/0`, "new", { isOverwrite: true }),
      oldmore: (path) => files.appendFile(`${path}/0`, "more"),
      ENOENT: (path) => files.rename(`${path}/0`, "/elsewhere"),
    };
    for (const [expected, change] of Object.entries(changes)) {
      const paths = Array.from({ length: 10 }, (_, name) => `/${expected}/${name}`);
      for (const path of paths) await files.writeFile(path, "old", { writeType: "MUST_CACHE" });
      for (const path of [...paths, ...paths]) await readFile(at(path));
      await change(`/${expected}`);
      const found = await readFile(at(`/${expected}/0`), "utf8").catch(({ code }) => code);
      assert.equal(found, expected);
    }
  });

  test("once the sync is due, one listing renews all files, and finds a changed one", async () => {
    const { files, cluster } = mounted;
    const path = fresh();
    await readdir(mounted.at(path));
    await new S3Bucket(bucketOptions(server.endpoint)).put(
      `${path.slice(1)}/499`,
      Buffer.from("x"),
    );
    // A new leader knows no times of listings.
    cluster.kill("master", 1, "SIGKILL");
    await cluster.until("it has ended", () => !cluster.isRunning("master", 1));
    await cluster.startProcess("master", 1);
    await files.getStatus(path);
    await store.takeCounts();
    let bytes = 0;
    for (const name of SHUFFLED)
      bytes += (await files.getStatus(`${path}/${name}`, { syncIntervalMs: 600_000 })).lengthBytes;
    assert.equal(bytes, (COUNT - 1) * CONTENT.length + 1);
    // The changed file is confirmed by a lookup.
    atMost((await store.takeCounts()).requests, COUNT / 100 + 1);
  });

  test("a reader cannot name a replaced version to a new worker, though its ETag has stayed", async () => {
    const { files, cluster } = mounted;
    const content = randomBytes(16 * MiB);
    const path = `${(await data.copies(content, 1))()}/0`;
    const opened = await files.openFile(path, { readType: "NO_CACHE" });
    assert.deepEqual(Buffer.from(await opened.readAt(0, 8)), content.subarray(0, 8));
    const behindGateway = join(server.folder(BUCKET), path);
    await writeFile(behindGateway, Buffer.alloc(content.length));
    const later = new Date(Date.now() + 60_000);
    await utimes(behindGateway, later, later);
    const now = await files.getStatus(path, { syncIntervalMs: 0 });
    assert.equal(now.ufsFingerprint, opened.status.ufsFingerprint);
    assert.notEqual(now.id, opened.status.id);
    cluster.kill("worker", 1, "SIGKILL");
    await cluster.until("it has ended", () => !cluster.isRunning("worker", 1));
    await cluster.startProcess("worker", 1);
    await assert.rejects(opened.readAt(8 * MiB, 8), { status: "OUT_OF_RANGE" });
  });

  test("df does not show the cache's size as the bucket's limit", async () => {
    await mounted.unmount(0);
    assert.equal((await mounted.cli("mount", "/data", mounted.at(""))).exit, 0);
    const { bavail, bsize } = await statfs(mounted.at(""));
    assert.ok(bavail * bsize > 2 ** 49);
  });
});
