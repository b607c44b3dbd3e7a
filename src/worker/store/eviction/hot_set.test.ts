import assert from "node:assert/strict";
import { test } from "node:test";
import { blocks, TestCache } from "./cache_fixture.ts";
import { ABANDONED_MS } from "./eviction_order.ts";

const HOT = blocks(0, 40);

/** A full cache of 100 blocks, of which 40 are hot. The others were scanned. */
async function warmCache(): Promise<TestCache> {
  const cache = new TestCache(100);
  await cache.read(HOT, 2);
  await cache.read(blocks(100, 300));
  return cache;
}

test("output of five times the cache, which nobody reads, keeps the hot set", async () => {
  for (const mayOverflow of [false, true]) {
    const cache = await warmCache();
    assert.equal(await cache.write(blocks(1000, 500), { mayOverflow }), 0);
    assert.deepEqual([cache.cachedOf(HOT), cache.nowMs], [40, 0]);
  }
});

test("the next stage finds a job's output in the space of cold data", async () => {
  const cache = await warmCache();
  await cache.write(blocks(1000, 50));
  await cache.read(blocks(2000, 300));
  assert.deepEqual([cache.cachedOf(blocks(1000, 50)), cache.cachedOf(HOT)], [50, 40]);
});

test("a hot set that was abandoned counts as cold", async () => {
  const cache = await warmCache();
  cache.nowMs += ABANDONED_MS + 1000;
  await cache.write(blocks(1000, 90));
  assert.equal(cache.cachedOf(blocks(1000, 90)), 90);
});

test("an open file beyond the cold space overflows, also during a scan", async () => {
  const cache = await warmCache();
  cache.stateOf = () => "writing";
  let overflowed = 0;
  for (const number of blocks(1000, 200)) {
    overflowed += await cache.write([number], { mayOverflow: true });
    await cache.read([number + 1000]);
  }
  assert.deepEqual([overflowed, cache.cachedOf(HOT)], [140, 40]);
});

test("an open file that cannot overflow displaces the hot set without a wait", async () => {
  const cache = await warmCache();
  cache.stateOf = () => "writing";
  assert.equal(await cache.write(blocks(1000, 100)), 0);
  assert.equal(cache.nowMs, 0);
});

test("write-back waits for a store that takes its files, and keeps the hot set", async () => {
  const cache = await warmCache();
  cache.stateOf = (number) => (number - 1000 < cache.nowMs / 100 ? "safe" : "persisting");
  assert.equal(await cache.write(blocks(1000, 500)), 0);
  assert.equal(cache.cachedOf(HOT), 40);
});

test("write-back waits only once for a store that is away, and then has all the cache", async () => {
  const cache = await warmCache();
  cache.stateOf = () => "persisting";
  assert.equal(await cache.write(blocks(1000, 100)), 0);
  assert.equal(cache.nowMs, 3000);
});

test("pins beyond their limit leave space for writers", async () => {
  const cache = new TestCache(100);
  cache.pin(blocks(0, 150));
  await cache.load(blocks(0, 150));
  cache.stateOf = () => "needed";
  assert.equal(await cache.write(blocks(1000, 25)), 0);
  assert.equal(await cache.write([2000]), 1);
  assert.equal(cache.cachedOf(blocks(0, 150)), 75);
});

test("files that wait for the store take nothing from the limit of pins", async () => {
  const cache = new TestCache(100);
  cache.stateOf = () => "persisting";
  await cache.write(blocks(1000, 60));
  await cache.load(blocks(0, 40));
  cache.pin(blocks(0, 40), blocks(1000, 60));
  await cache.read(blocks(2000, 10));
  assert.equal(cache.cachedOf(blocks(0, 40)), 40);
});
