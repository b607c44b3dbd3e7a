import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeTime } from "../../base/world/time_fixture.ts";
import { Payload } from "../../data_plane/payload.ts";
import { type Attempt, RangeScheduler } from "./range_scheduler.ts";

const MiB = 1024 * 1024;

/** A scheduler whose reads end when the test says so. */
function setUp(memoryBytes: number, concurrency: number) {
  const time = new FakeTime();
  const scheduler = new RangeScheduler(
    { memoryBytes, concurrency },
    { clock: time.clock, timers: time },
    () => false,
  );
  const running: (Attempt & {
    name: string;
    finish(byte?: number): void;
    fail(error: Error): void;
  })[] = [];
  const fetch = async (name: string, isDemand = true, mountId = 1n) => {
    const read = (attempt: Attempt) =>
      new Promise<void>((resolve, fail) => {
        running.push({
          ...attempt,
          name,
          fail,
          finish: (byte = 0) => resolve(attempt.add(Payload.of(Buffer.alloc(MiB, byte)), false)),
        });
      });
    const { pieces, release } = await scheduler.fetch({
      mountId,
      lengthBytes: MiB,
      isDemand,
      read,
    });
    const first = pieces[0]?.bytes[0];
    release();
    return first;
  };
  return { time, running, fetch, names: () => running.map(({ name }) => name).join(" ") };
}

test("any number of readers stay within the budget, and a hanging mount leaves memory to others", async () => {
  const { running, fetch, time } = setUp(16 * MiB, 1000);
  const all = Array.from({ length: 100 }, () => fetch("hangs"));
  assert.equal(running.length, 12);
  all.push(fetch("other", false, 2n));
  assert.equal(running.at(-1)?.name, "other");
  while (running.length > 0) {
    assert.ok(running.length <= 16);
    for (const read of running.splice(0)) read.finish();
    await time.pass(1);
  }
  await Promise.all(all);
  assert.equal(time.timerCount, 0);
});

test("demand goes before background work, which leaves it half of the connections", async () => {
  const { running, fetch, time, names } = setUp(64 * MiB, 4);
  for (const name of ["b1", "b2", "b3"]) void fetch(name, false);
  for (const name of ["d1", "d2", "d3"]) void fetch(name);
  assert.equal(names(), "b1 b2 d1 d2");
  running.shift()?.finish();
  await time.pass(1);
  assert.equal(names(), "b2 d1 d2 d3");
});

test("a slow range is hedged once, and the slower attempt is aborted", async () => {
  const { running, fetch, time, names } = setUp(64 * MiB, 4);
  const fetched = fetch("slow");
  await time.pass(900);
  assert.equal(names(), "slow");
  await time.pass(60_000);
  assert.equal(names(), "slow slow");
  running[1]?.finish(2);
  running[0]?.finish(1);
  assert.equal(await fetched, 2);
  assert.deepEqual(
    running.map(({ signal }) => signal.aborted),
    [true, false],
  );
});

test("throttling halves the concurrency once for each round, and successes restore it", async () => {
  const { running, fetch, time } = setUp(64 * MiB, 16);
  for (let count = 0; count < 200; count++) void fetch("read");
  for (const read of running) read.onThrottled();
  const counts: number[] = [];
  for (let round = 0; round < 10; round++) {
    for (const read of running.splice(0)) read.finish();
    await time.pass(1);
    counts.push(running.length);
  }
  assert.deepEqual([counts[0], counts.at(-1)], [9, 16]);
});

test("a hedge that fails leaves the first attempt running", async () => {
  const { running, fetch, time } = setUp(64 * MiB, 4);
  const fetched = fetch("slow");
  await time.pass(60_000);
  running[1]?.fail(new Error("throttled"));
  await time.pass(1);
  running[0]?.finish(1);
  assert.equal(await fetched, 1);
});

test("when all ranges are slow, only a few are hedged", async () => {
  const { running, fetch, time } = setUp(256 * MiB, 100);
  for (let count = 0; count < 40; count++) void fetch("slow");
  await time.pass(10_000);
  assert.equal(running.length, 48);
});
