import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeTime } from "../../base/world/time_fixture.ts";
import { GRACE_MS } from "./client_rate.ts";
import { documentOf, MemoryFiles, TestClient } from "./edge_fixture.ts";
import { CLOSE, FRAME } from "./frame.ts";
import { FIRST_UPLOAD_BYTES, MemoryBudget } from "./memory_budget.ts";

/** The default budget has memory for one long upload, or for 50 downloads. */
function setUp(bytesMax = 16 << 20) {
  const time = new FakeTime();
  const memory = new MemoryBudget(bytesMax, { world: { clock: time.clock, timers: time } });
  const files = new MemoryFiles();
  files.files.set("/big", Buffer.alloc(1 << 20));
  const client = new TestClient(files, {}, null, memory);
  client.hello("writer");
  const upload = (id: number) => client.request(id, { op: "write", path: `/${id}` }, 0);
  const finish = (id: number) => client.send(FRAME.data, id, 0, Uint8Array.of(id), true);
  const credits = (id: number) =>
    client.frames
      .filter((one) => one.id === id && one.type === FRAME.credit)
      .map((one) => one.argument);
  return { time, memory, files, client, upload, finish, credits };
}

test("a waiting upload is told of progress, and gets its window when it is admitted", async () => {
  const { time, client, upload, finish, credits } = setUp();
  upload(1);
  upload(2);
  await time.pass(0);
  for (client.nowMs of [40_000, 80_000]) client.session.check();
  assert.deepEqual([credits(2), client.closed], [[0, 0], null]);
  finish(1);
  await client.until(() => credits(2).length > 2);
  assert.deepEqual(credits(2), [0, 0, (1 << 20) - FIRST_UPLOAD_BYTES]);
  finish(2);
  assert.equal((await client.answer(2)).at(-1)?.type, FRAME.reply);
});

test("a waiting upload holds no more than its first window", async () => {
  const { time, memory, client, upload } = setUp();
  upload(1);
  upload(2);
  client.send(FRAME.data, 2, 0, new Uint8Array(FIRST_UPLOAD_BYTES));
  assert.ok(!client.session.isOver);
  client.send(FRAME.data, 2, 0, new Uint8Array(1));
  assert.equal(client.closed?.code, CLOSE.protocol);
  await time.pass(0);
  assert.equal(memory.usedBytes, 0);
});

test("a burst on one connection is limited by memory alone", async () => {
  const { files, client, upload, finish } = setUp(64 << 20);
  const ids = Array.from({ length: 100 }, (_, at) => at + 1);
  ids.forEach(upload);
  ids.forEach(finish);
  for (const id of ids) await client.answer(id);
  assert.equal(files.files.size, 101);
});

test("a stalled upload gives way with the reason, and leaves no file", async () => {
  const { time, files, client, upload, finish } = setUp();
  upload(1);
  client.send(FRAME.data, 1, 0, new Uint8Array(1000));
  upload(2);
  finish(2);
  await time.pass(GRACE_MS + 1000);
  assert.match(`${documentOf((await client.answer(1)).at(-1))["message"]}`, /slower than 16 KiB/);
  await client.answer(2);
  assert.deepEqual([...files.files.keys()], ["/big", "/2"]);
});

for (const [name, request] of Object.entries({
  "a read": { op: "read", path: "/big", length: 1 << 18 },
  "a read with read-ahead": { op: "read", path: "/big" },
  "a readMany": { op: "readMany", ranges: [{ path: "/big", offset: 0, length: 1 << 16 }] },
}))
  test(`${name} that is cancelled counts until the socket has sent it`, async () => {
    const { time, memory, client } = setUp(64 << 20);
    client.bufferedBytes = 1 << 19;
    client.request(1, request);
    await time.pass(0);
    const { usedBytes } = memory;
    assert.ok(usedBytes > 0);
    client.send(FRAME.cancel, 1, 0, new Uint8Array(0));
    await time.pass(0);
    assert.equal(memory.usedBytes, usedBytes);
    client.sentCount = client.frames.length;
    client.drain();
    await time.pass(0);
    assert.deepEqual([memory.usedBytes, client.closed], [0, null]);
  });

test("an evicted download whose frames are unsent closes its connection", async () => {
  const { time, memory, files, client } = setUp();
  const request = { op: "read", path: "/big", length: 1 << 18 };
  client.bufferedBytes = 1 << 19;
  for (let id = 1; id <= 50; id++) client.request(id, request);
  await time.pass(GRACE_MS + 1000);
  const other = new TestClient(files, {}, null, memory);
  other.hello("writer");
  other.request(1, request);
  client.request(51, request);
  await time.pass(1000);
  assert.equal(client.closed?.code, CLOSE.limit);
  assert.ok(memory.usedBytes >= 50 << 18, "the socket still holds the frames");
  client.drain();
  assert.equal((await other.answer(1)).at(-1)?.type, FRAME.data);
  await time.pass(0);
  assert.equal(memory.usedBytes, 0);
});

test("a session beyond its token's share is closed for one of another token", () => {
  const { memory, files } = setUp();
  const connect = (token?: string) => {
    memory.forConnection();
    const client = new TestClient(files, {}, null, memory);
    client.hello(token);
    return client;
  };
  const flood = Array.from({ length: 208 }, () => connect());
  const others = Array.from({ length: 20 }, () => connect("writer"));
  const codes = (clients: TestClient[]) => clients.flatMap(({ closed }) => closed?.code ?? []);
  assert.deepEqual([codes(flood), codes(others)], [Array(4).fill(CLOSE.limit), []]);
});

test("an evicted download whose frames have left ends alone on a busy connection", async () => {
  const { time, memory, client } = setUp();
  const request = { op: "read", path: "/big", length: 1 << 18 };
  const read = (id: number) => client.request(id, request, id === 1 ? 1 << 17 : 1 << 20);
  read(1);
  await time.pass(0);
  client.sentCount = client.frames.length;
  client.bufferedBytes = 1 << 19;
  for (let id = 2; id <= 50; id++) read(id);
  await time.pass(GRACE_MS + 1000);
  assert.equal(memory.usedBytes, 50 << 18);
  read(51);
  await time.pass(1000);
  const ended = client.frames.filter(({ isLast }) => isLast);
  assert.deepEqual(
    ended.map((frame) => [frame.id, documentOf(frame)["status"], documentOf(frame)["isFinal"]]),
    [[1, "RESOURCE_EXHAUSTED", undefined]],
  );
  assert.equal(client.closed, null);
  client.drain();
  assert.equal((await client.answer(51)).at(-1)?.type, FRAME.data);
});
