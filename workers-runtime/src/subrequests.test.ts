import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "../../src/base/kernels/fallback.ts";
import { bodyOf } from "../../src/front_ends/edge/edge_fixture.ts";
import { MemoryBudget } from "../../src/front_ends/edge/memory_budget.ts";
import { parseSingleCall } from "../../src/front_ends/edge/parse_request.ts";
import { leaderCalls } from "../../src/front_ends/edge/single_calls.ts";
import { documentStretch, STRETCHES_TYPE } from "../../src/front_ends/edge/stretches.ts";
import { clusterOf } from "./fake_masters.ts";

const FILE = Buffer.alloc(2 << 20, 7);

/** A master that also takes single calls, and a worker with the file's one block. */
function cluster(countsRequests: boolean) {
  const masters = clusterOf({ "/f": FILE });
  const open = masters.files.open.bind(masters.files);
  masters.files.open = async (user, path) => ({
    ...(await open(user, path)),
    placesOf: async (start, length) => [{ urls: ["http://w/edge/block/1?a"], start, length }],
  });
  const bearer = () => ({ user: "ann", canWrite: false });
  const calls = leaderCalls(masters.files, new MemoryBudget(1 << 29), bearer);
  const counts = { master: 0, worker: 0 };
  masters.countsRequests = countsRequests;
  masters.fetch = async (_, { body, signal }) => {
    counts[body ? "master" : "worker"]++;
    await new Promise(setImmediate);
    if (!body) return new Response(bodyOf(FILE, 0, FILE.length), { status: 206 });
    const { request } = parseSingleCall(Buffer.from(body), crc32c);
    const caller = { token: null, isForwarded: false, signal, disconnect() {} };
    const { head, close } = await calls.read(caller, request);
    await close();
    const data = head.places ? [] : [bodyOf(FILE, head.offset, head.offset + head.length)];
    const answer = documentStretch({ leader: null, masters: [], result: head }, crc32c);
    const headers = { "content-type": STRETCHES_TYPE };
    return new Response(Buffer.concat([answer, ...data]), { headers });
  };
  async function read(count: number, length: number, options = {}) {
    const client = masters.client({ hedgeMs: 60_000, budgetMs: 60_000, ...options });
    for (let at = 0; at < count; at++)
      assert.ok(FILE.subarray(0, length).equals(await client.read("/f", { length })));
    client.close();
    return { ...counts, sockets: masters.at(0).dials, retries: client.counts.retries };
  }
  return { masters, read };
}

test("where requests are counted, a few reads take one each, and many share a WebSocket", async () => {
  const few = await cluster(true).read(11, 100);
  assert.deepEqual(few, { master: 11, worker: 0, sockets: 0, retries: 0 });
  const many = await cluster(true).read(60, 100);
  assert.ok(many.master <= 14 && many.sockets === 1, JSON.stringify(many));
});

test("elsewhere, reads open no WebSocket, which would keep a program running", async () => {
  const counts = await cluster(false).read(60, 100);
  assert.deepEqual(counts, { master: 60, worker: 0, sockets: 0, retries: 0 });
});

test("an address that takes no WebSocket is read by HTTP, and seldom dialled", async () => {
  const { masters, read } = cluster(true);
  masters.at(0).stop();
  assert.deepEqual(await read(30, 100), { master: 30, worker: 0, sockets: 2, retries: 0 });
});

test("long ranges take few of the counted requests, unless the caller wants the workers", async () => {
  const { master, worker } = await cluster(true).read(20, FILE.length);
  assert.ok(worker > 0 && master + worker <= 16, `${master} + ${worker}`);
  assert.equal((await cluster(true).read(20, FILE.length, { direct: true })).worker, 20);
});
