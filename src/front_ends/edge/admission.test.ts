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

test("a download counts until the socket has sent it, and gives way when that stalls", async () => {
  const { time, memory, client } = setUp();
  const read = (id: number) => client.request(id, { op: "read", path: "/big", length: 1 << 18 });
  client.bufferedBytes = 1 << 19;
  for (let id = 1; id <= 50; id++) read(id);
  await time.pass(GRACE_MS + 1000);
  assert.equal(memory.usedBytes, 50 << 18);
  read(51);
  await time.pass(1000);
  const ended = client.frames.filter(({ isLast }) => isLast);
  assert.deepEqual(
    ended.map((frame) => [frame.id, documentOf(frame)["status"], documentOf(frame)["isFinal"]]),
    [[1, "RESOURCE_EXHAUSTED", undefined]],
  );
  client.drain();
  assert.equal((await client.answer(51)).at(-1)?.type, FRAME.data);
});
