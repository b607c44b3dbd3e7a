/**
 * A worker with data threads, in this process, and threads that fail.
 * @module
 */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import * as fc from "fast-check";
import { blockIdOf } from "../../src/base/common/ids.ts";
import { CHUNK_BYTES, LONG_CHUNK_BYTES } from "../../src/base/common/limits.ts";
import { Semaphore } from "../../src/base/world/concurrency.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { NextChunk } from "../../src/client/write/next_chunk.ts";
import { dataPlane, useDataPlane } from "../../src/data_plane/current_plane.ts";
import { DataPlane } from "../../src/data_plane/data_plane.ts";
import { threadForRequests } from "../../src/data_plane/request_thread.ts";
import { BlockWorker } from "../../src/network/proto/gen/block_worker.ts";
import { WorkerControl } from "../../src/network/proto/gen/rockpool_internal.ts";
import { type Credentials, openChannel, type RpcChannel } from "../../src/network/rpc/channel.ts";
import { type ReadMessageInit, readBlockCall } from "../../src/network/rpc/read_messages.ts";
import { TestCertificates } from "../../src/network/tls/certificate_fixture.ts";
import type { BulkConnection } from "../../src/ufs/http_connection.ts";
import { HttpPool } from "../../src/ufs/http_pool.ts";
import { directConnectors, s3Agents } from "../../src/ufs/s3/s3_agents.ts";
import { type Asking, Dispatcher } from "../../src/ufs/s3/s3_dispatcher.ts";
import { StoreClock } from "../../src/ufs/store_clock.ts";
import { readBlock, writeBlock } from "../../src/worker/streams/block_calls_fixture.ts";
import { type Fixture, until, withWorker } from "../../src/worker/worker_fixture.ts";
import { LocalCluster } from "./local_cluster.ts";

const SCRIPT = pathToFileURL("dist/data_thread.js");
const USER = { kind: "simple", user: "tester" } as const;
const LENGTH_0 = { "content-length": 0 };
const content = randomBytes(13 * CHUNK_BYTES + 17);
const blockId = blockIdOf(1n, 0);
const whole = { blockId, length: content.length };

const store = ({ channel }: Fixture) => writeBlock(channel, { id: blockId }, content);
const countersOf = ({ worker }: Fixture) => worker.status().counters;
const openPlane = (threadCount: number) =>
  DataPlane.open({ flavour: "wasm", budgetBytes: 512 * CHUNK_BYTES, threadCount, poisons: true });

function connected<T>(
  { port }: Fixture,
  auth: Credentials,
  work: (channel: RpcChannel) => Promise<T>,
) {
  const channel = openChannel({ host: "127.0.0.1", port, auth, connectTimeoutMs: 60_000 });
  return work(channel).finally(() => channel.close());
}

/** Reads as Rockpool's clients do, and compares the bytes. @returns the MiB of each chunk */
async function longChunks(channel: RpcChannel, request: ReadMessageInit & typeof whole) {
  const call = await channel.bidi(readBlockCall);
  call.send({ chunkSize: LONG_CHUNK_BYTES, ...request });
  const { offset = 0, length } = request;
  const lengths: number[] = [];
  let at = offset;
  for await (const response of call.responses) {
    using chunk = response.payload;
    assert.ok(content.subarray(at, at + chunk.length).equals(chunk.bytes));
    at += chunk.length;
    lengths.push(Math.round(chunk.length / CHUNK_BYTES));
  }
  assert.equal(at, Math.min(offset + length, content.length));
  return lengths;
}

describe("a worker with data threads", () => {
  before(async () => {
    const plane = openPlane(2);
    useDataPlane(() => plane);
    await plane.startThreads({ script: SCRIPT, onFailure: assert.fail });
  });

  test("sends no byte of a block from its main thread", () =>
    withWorker(async (fixture) => {
      await store(fixture);
      const written = () =>
        Number(/wchar: (\d+)/.exec(readFileSync("/proc/thread-self/io", "utf8"))?.[1]);
      const earlier = written();
      for (let client = 0; client < 4; client++)
        assert.ok(content.equals(await connected(fixture, USER, (one) => readBlock(one, whole))));
      assert.ok(written() - earlier < CHUNK_BYTES);
      await until(() => countersOf(fixture).readsActive === 0);
      assert.equal(countersOf(fixture).bytesReadLocal, 4 * content.length);
    }));

  test("serves ranges, and refuses what it refuses without threads", () =>
    withWorker(async (fixture) => {
      const { channel } = fixture;
      await store(fixture);
      for (const [offset, length] of [
        [0, 9],
        [65_535, 200_000],
        [content.length - 3, 9],
        [content.length, 1],
      ] as const) {
        const bytes = await readBlock(channel, { blockId, offset, length, chunkSize: 1000 });
        assert.ok(bytes.equals(content.subarray(offset, offset + length)));
      }
      await assert.rejects(readBlock(channel, { blockId, length: 0 }), {
        status: "INVALID_ARGUMENT",
      });
      await assert.rejects(
        connected(fixture, { kind: "none" }, (one) => readBlock(one, whole)),
        { status: "UNAUTHENTICATED" },
      );
      await channel.unary(BlockWorker.methods.RemoveBlock, { blockId });
      await assert.rejects(readBlock(channel, whole), { status: "NOT_FOUND" });
    }));

  test("sends long chunks, but not just after a seek, when memory is short, or to Alluxio", () =>
    withWorker(async (fixture) => {
      const { channel } = fixture;
      await store(fixture);
      assert.deepEqual(await longChunks(channel, whole), [8, 5]);
      const afterSeek = await longChunks(channel, { ...whole, offset: CHUNK_BYTES });
      assert.deepEqual(afterSeek, [1, 1, 1, 1, 1, 1, 1, 1, 4]);
      const call = await channel.bidi(BlockWorker.methods.ReadBlock);
      call.send({ ...whole, chunkSize: LONG_CHUNK_BYTES });
      for await (const { chunk } of call.responses)
        assert.ok((chunk?.data?.length ?? Infinity) <= CHUNK_BYTES);
      using _ = dataPlane().pool.allocate(300 * CHUNK_BYTES);
      assert.equal(Math.max(...(await longChunks(channel, whole))), 1);
    }));

  test("sends any ranges of a partly cached block in long chunks", () =>
    withWorker(async ({ channel, ufsFolder }) => {
      const ufsPath = join(ufsFolder, "file");
      mkdirSync(ufsFolder, { recursive: true });
      writeFileSync(ufsPath, content);
      const openUfsBlockOptions = { ufsPath, mountId: 1n, blockSize: content.length };
      const range = fc.record({
        offset: fc.oneof(fc.constant(0), fc.nat(content.length - 1)),
        length: fc.integer({ min: 1, max: content.length }),
      });
      let fileId = 1n;
      const property = fc.property(fc.array(range, { maxLength: 4 }), async (ranges) => {
        const block = { blockId: blockIdOf(++fileId, 0), openUfsBlockOptions };
        await Promise.all(ranges.map((one) => longChunks(channel, { ...block, ...one })));
        await longChunks(channel, { ...whole, ...block });
      });
      await fc.assert(property, { numRuns: 10, seed: 1 });
    }));

  test("goes on from the under store after a damaged page, or reports the loss", () =>
    withWorker(async (fixture) => {
      const storeDamaged = async () => {
        await store(fixture);
        const damaged = Buffer.from(content).fill(0, 3 * CHUNK_BYTES, 3 * CHUNK_BYTES + 64);
        writeFileSync(join(fixture.blocksFolder, `${blockId}`), damaged);
      };
      await storeDamaged();
      await assert.rejects(readBlock(fixture.channel, whole), { status: "DATA_LOSS" });
      assert.equal(countersOf(fixture).blocksQuarantined, 1);

      await storeDamaged();
      const ufsPath = join(fixture.ufsFolder, "file");
      mkdirSync(fixture.ufsFolder, { recursive: true });
      writeFileSync(ufsPath, content);
      const openUfsBlockOptions = { ufsPath, mountId: 1n, blockSize: content.length };
      assert.ok(
        content.equals(await readBlock(fixture.channel, { openUfsBlockOptions, ...whole })),
      );
    }));

  test("releases a block and its buffers when its client cancels", () =>
    withWorker(async (fixture) => {
      await store(fixture);
      const call = await fixture.channel.bidi(BlockWorker.methods.ReadBlock);
      call.send(whole);
      await call.responses.next();
      call.cancel();
      await until(() => countersOf(fixture).readsActive === 0 && fixture.heldBytes() === 0);
    }));

  test("gets the later bytes of a file in long chunks, which end with their blocks", async () => {
    const lengths: number[] = [];
    for (let at = 0; at < content.length;) {
      const [next, startBytes] = [new NextChunk(at, 11.5 * CHUNK_BYTES), at];
      while (!next.isFull && at < content.length)
        at += next.add(content.subarray(at, at + 700_000));
      using chunk = await next.take();
      const expected = content.subarray(startBytes, at);
      assert.ok(chunk?.bytes.equals(expected));
      assert.deepEqual(chunk?.crcs, dataPlane().kernel.pageCrcs(expected));
      lengths.push(Math.round((2 * expected.length) / CHUNK_BYTES) / 2);
    }
    assert.deepEqual(lengths, [1, 1, 1, 1, 1, 1, 1, 1, 2, 1.5, 1.5]);
  });

  test("exchanges ranges and parts with a store, also after aborted and closed connections", async (t) => {
    const part = content.subarray(0, CHUNK_BYTES);
    const aborter = new AbortController();
    const server = createServer(async (request, response) => {
      const isWhole = part.equals(Buffer.concat(await request.toArray()));
      if (request.url === "/silent") aborter.abort();
      else if (request.method === "PUT") response.writeHead(isWhole ? 200 : 400, LENGTH_0).end();
      else response.writeHead(206, { "content-length": part.length }).end(part);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close().closeAllConnections());
    const { port } = server.address() as AddressInfo;
    const connect =
      directConnectors(s3Agents(1).httpAgent, "127.0.0.1", port)?.bulk ?? assert.fail();
    const made: BulkConnection[] = [];
    const pool = new HttpPool(() => made[made.push(connect()) - 1] as BulkConnection, 1, 0);
    const request = { target: "/", headers: { host: "h" }, signal: undefined };
    const { freeBytes } = dataPlane().pool;
    const shared = dataPlane().pool.allocate(part.length);
    for (const into of [shared.bytes, Buffer.alloc(part.length)]) {
      assert.deepEqual((await pool.get(request, into)).crcs, dataPlane().kernel.pageCrcs(part));
      const put = { ...request, headers: { host: "h", "content-length": `${part.length}` } };
      const { head } = await pool.put(put, [into.subarray(0, 9), into.subarray(9)]);
      assert.equal(head?.status, 200);
    }
    assert.equal(made.length, 1);
    const silent = { ...request, target: "/silent", signal: aborter.signal };
    assert.deepEqual(await pool.get(silent, shared.bytes), { head: null, count: 0 });
    await pool.get(request, shared.bytes);
    server.closeAllConnections();
    await until(() => made.every(({ isOpen }) => !isOpen));
    assert.equal((await pool.get(request, shared.bytes)).count, part.length);
    shared.release();
    assert.ok(dataPlane().pool.freeBytes >= freeBytes);
  });

  test("signs and sends small requests, and tells whether a failed one may have left", async (t) => {
    const aborter = new AbortController();
    const server = createServer(async (request, response) => {
      const body = Buffer.concat(await request.toArray());
      if (request.url?.startsWith("/silent?")) aborter.abort();
      else if (request.url?.startsWith("/lost?")) request.socket.destroy();
      else response.writeHead(409).end(`${request.headers.authorization?.split(" ")[0]}${body}`);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close().closeAllConnections());
    const { port } = server.address() as AddressInfo;
    const { address } = directConnectors(s3Agents(1).httpAgent, "127.0.0.1", port) ?? assert.fail();
    const origin = { id: 0, address, connectionsMax: 1, timeoutMs: 0 };
    const credentials = async () => ({ accessKeyId: "id", secretAccessKey: "s" });
    const small = new Dispatcher(
      threadForRequests() ?? assert.fail(),
      { origin, path: "/", headers: { host: "h" } },
      { region: "r", credentials, clock: { systemClockOffset: 0 } },
      { clock: new StoreClock(), onRequest: () => {} },
      new Semaphore(1),
    );
    const body = Buffer.from("body".repeat(1000));
    const put = (key: string, how: Asking = {}, headers = {}) =>
      small.run("put", [key, headers, body], how);
    assert.deepEqual(await put("lost"), { code: "ECONNRESET", message: "socket hang up" });
    assert.match(JSON.stringify(await put("silent", { signal: aborter.signal })), /ABORT_ERR/);
    assert.equal(await put("a", {}, { note: "ä" }), null);
    assert.equal(await put("\ud800"), null);
    assert.deepEqual(await put("a"), { status: 409, body: `AWS4-HMAC-SHA256${body}` });

    // The first permit is too old when it reaches the thread.
    const steps: string[] = [];
    const confirm = async () => {
      if (steps.push("confirmed") === 1) t.mock.method(Date, "now", () => 0, { times: 1 });
      return () => void steps.push("retracted");
    };
    assert.match(JSON.stringify(await put("a", { confirm })), /"status":409/);
    assert.deepEqual(steps, ["confirmed", "retracted", "confirmed"]);
  });

  test("tells members, other clients with TLS and plain ones apart", async (t) => {
    const certificates = await TestCertificates.make();
    t.after(() => certificates.remove());
    const tls = { folder: certificates.folder(await certificates.issue()), isPlainServed: false };
    const control = (channel: RpcChannel) =>
      channel.unary(WorkerControl.methods.SetStanding, { isDecommissioned: false, isKept: false });
    const work = async (fixture: Fixture) => {
      await store(fixture);
      await control(fixture.channel);
      await connected(fixture, { tls: certificates.folder(null), ...USER }, async (channel) => {
        assert.ok(content.equals(await readBlock(channel, whole)));
        await assert.rejects(control(channel), { status: "PERMISSION_DENIED" });
      });
      const plain = connected(fixture, USER, (one) => readBlock(one, whole));
      await assert.rejects(plain, /encrypted connections only/);
    };
    await withWorker(work, { tls });
  });
});

test("top names the threads that limit a client", async (t) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  t.after(() => files.close().finally(() => cluster.stop()));
  await files.writeFile("/file", content);
  await cluster.until("top names them", async () => {
    dataPlane().saturatedThreads = ["data2"];
    assert.ok(content.equals(await files.readFile("/file")));
    const { stdout } = await cluster.cli("top", "--once");
    return /^Client \S+ is limited by its threads: data2\. Raise/m.test(stdout);
  });
});

for (const [fault, message] of [
  ["throw new Error('a bug')", /thread 1 has failed: a bug/],
  ["process.exit()", /thread 1 has ended/],
  ["for (;;);", /thread 1 has hung/],
] as const)
  test(`the process is told to end after this in a data thread: ${fault}`, async () => {
    const urlOf = (source: string) => `data:text/javascript,${encodeURIComponent(source)}`;
    const faulty = urlOf(`import { parentPort } from "node:worker_threads";
      parentPort.on("message", (calls) => { if (calls.flat().includes("fault")) { ${fault} } });`);
    const script = new URL(urlOf(`import "${faulty}"; import "${SCRIPT}";`));
    const [plane, failures] = [openPlane(1), [] as Error[]];
    await plane.startThreads({ script, checkMs: 100, onFailure: (error) => failures.push(error) });
    plane.nextThread()?.post({ name: "fault", run: () => null });
    await until(() => failures.length > 0);
    assert.match(failures[0]?.message ?? "", message);
  });
