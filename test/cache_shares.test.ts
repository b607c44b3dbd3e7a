/**
 * Shares of the cache, with a real leader and the eviction of real workers. Blocks have one byte.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { containerIdOf } from "../src/base/common/ids.ts";
import { Proposer, SYSTEM } from "../src/master/leader/proposer.ts";
import { createMaster, root } from "../src/master/leader/ufs_fixture.ts";
import { workerOf } from "../src/master/leader/writes/workers_fixture.ts";
import { at, NO_CHANGE, STATUS } from "../src/master/namespace/master_fixture.ts";
import { ShareSync } from "../src/worker/masters/share_sync.ts";
import { blocks, TestCache } from "../src/worker/store/eviction/cache_fixture.ts";
import { ABANDONED_MS } from "../src/worker/store/eviction/eviction_order.ts";

/** Numbers that are no file's, and so in no share. */
const others = (thousands: number, count: number) => blocks(1e6 + 1000 * thousands, count);

/** Workers with 100 blocks each, which ask the leader after every fifth new block. */
function setUp(workerCount = 1) {
  const master = createMaster();
  const { shares, fileSystem } = master;
  const workers = Array.from({ length: workerCount }, (_, index) => {
    const info = workerOf(`w${index + 1}`, 100);
    master.workers.push(info);
    const cache = new TestCache(100);
    const sync = new ShareSync({
      cache: cache.tiers,
      world: master.world,
      ask: async (uses, fileIds) => ({
        allowances: shares.allowancesFor(info.id, uses),
        shareIds: fileIds.map((id) => shares.shareOf(id)),
      }),
    });
    let addedCount = 0;
    cache.afterAdd = () => ++addedCount % 5 === 0 && sync.exchange();
    return { cache, sync };
  });
  /** Lets a second pass, and all workers report. */
  const settle = async () => {
    master.world.pass(1000);
    for (let round = 0; round < 3; round++) for (const { sync } of workers) await sync.exchange();
  };
  const proposer = new Proposer(master.journal, master.state, master.world.clock);
  return {
    master,
    settle,
    caches: workers.map(({ cache }) => cache) as [TestCache, TestCache],
    /** Makes files of one byte. @returns the numbers of their blocks */
    async dataset(directory: string, count: number): Promise<number[]> {
      const paths = blocks(0, count).map((name) => `${directory}/${name}`);
      for (const path of paths) master.put(path.slice(1), "x");
      const numbers: number[] = [];
      for (const path of paths)
        numbers.push(
          Number(containerIdOf((await fileSystem.getStatus(root, at(path), STATUS)).id)),
        );
      return numbers;
    },
    async share(directory: string, cacheBytes: number | null): Promise<void> {
      const change = { path: at(directory), bytes: null, files: null, cacheBytes };
      await proposer.propose(SYSTEM, { kind: "setCacheShare", ...change });
      await settle();
    },
  };
}

/** Scans twice, loads and writes five times the cache. */
async function rampage(cache: TestCache): Promise<void> {
  await cache.read(others(1, 500), 2);
  await cache.load(others(2, 500));
  assert.equal(await cache.write(others(3, 500)), 0);
}

test("a team keeps all of its data in a share, and none without", async () => {
  for (const [cacheBytes, keptCount] of [
    [40, 40],
    [null, 0],
  ] as const) {
    const { caches, dataset, share } = setUp();
    const data = await dataset("/a", 40);
    await caches[0].read(data);
    await share("/a", cacheBytes);
    await rampage(caches[0]);
    assert.equal(caches[0].cachedOf(data), keptCount);
  }
});

test("a share holds for all workers together, however unevenly they have its data", async () => {
  const { caches, dataset, share, settle, master } = setUp(2);
  const data = await dataset("/a", 120);
  await share("/a", 70);
  for (const cache of caches) await cache.load(others(0, 100));
  await caches[0].read(data.slice(0, 60));
  await caches[1].read(data.slice(60, 70));
  await settle();
  for (const cache of caches) await rampage(cache);
  assert.deepEqual([caches[0].cachedOf(data), caches[1].cachedOf(data)], [60, 10]);
  await caches[1].load(data.slice(70));
  await settle();
  for (const cache of caches) await rampage(cache);
  await settle();
  const [cachedBytes = 0] = master.shares.cachedBytes().values();
  assert.ok(cachedBytes >= 0.95 * 70 && cachedBytes <= 72, `${cachedBytes}`);
});

test("a tree borrows free space, and above its share evicts only its own blocks", async () => {
  const { caches, dataset, share, settle } = setUp();
  const [cache] = caches;
  const data = await dataset("/a", 200);
  await share("/a", 20);
  await cache.read(others(0, 30));
  await cache.read(data);
  assert.deepEqual([cache.cachedOf(others(0, 30)), cache.cachedOf(data)], [30, 70]);
  await settle();
  await cache.read(others(1, 50));
  assert.deepEqual([cache.cachedOf(others(1, 50)), cache.cachedOf(data)], [50, 20]);
});

test("output that waits for the store does not push a tree below its share", async () => {
  const { caches, dataset, share } = setUp();
  const data = await dataset("/a", 40);
  await caches[0].read(data);
  await share("/a", 40);
  caches[0].stateOf = () => "needed";
  assert.equal(await caches[0].write(others(1, 61)), 1);
  assert.equal(caches[0].cachedOf(data), 40);
});

test("a share that fills one worker leaves it space for writers", async () => {
  const { caches, dataset, share } = setUp(2);
  const data = await dataset("/a", 100);
  await caches[0].read(data);
  await share("/a", 100);
  caches[0].stateOf = () => "needed";
  assert.equal(await caches[0].write(others(1, 25)), 0);
  assert.equal(caches[0].cachedOf(data), 75);
});

test("a share keeps nothing once it is unused, removed, or its files have moved out", async () => {
  const { caches, dataset, share, settle, master } = setUp();
  const [cache] = caches;
  const sets = [await dataset("/idle", 10), await dataset("/ended", 10), await dataset("/a/x", 10)];
  for (const directory of ["/idle", "/ended", "/a"]) await share(directory, 10);
  await cache.read(sets.flat());
  await settle();
  cache.nowMs += ABANDONED_MS + 1;
  await cache.read(sets.slice(1).flat());
  await rampage(cache);
  assert.deepEqual(
    sets.map((set) => cache.cachedOf(set)),
    [0, 10, 10],
  );
  await share("/ended", null);
  await master.fileSystem.rename(root, at("/a/x"), at("/x"), { isOverwrite: false });
  await settle();
  await rampage(cache);
  assert.equal(cache.cachedOf(sets.flat()), 0);
});

test("pins and loads count against their share, and shares against the cache", async () => {
  const { dataset, share, master } = setUp();
  const { room } = master;
  const pin = (path: string) =>
    master.fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, isPinned: true });
  for (const directory of ["/a/1", "/a/2", "/b"]) await dataset(directory, 30);
  await share("/a", 50);
  await pin("/a/1");
  await assert.rejects(
    pin("/a/2"),
    /cache share of \/a: it needs 30B, and pins have 30B of the 50B/,
  );
  await assert.rejects(
    room.checkLoad(root, at("/a")),
    /share of \/a: .* 50B, of which 30B are pinned/,
  );
  await assert.rejects(pin("/b"), /the cache: it needs 30B, and pins have 0B of the 25B/);
  await room.checkLoad(root, at("/b"));
  assert.throws(() => room.checkShare(at("/b"), 26), /other shares have 50B of the 75B/);
  room.checkShare(at("/a"), 75);
});

test("pins beyond their share do not displace another share", async () => {
  const { caches, dataset, share, settle } = setUp();
  const [cache] = caches;
  const [pinned, data] = [await dataset("/a", 90), await dataset("/b", 40)];
  await share("/a", 20);
  await share("/b", 40);
  await cache.read(data);
  cache.pin(pinned);
  await cache.load(pinned);
  await settle();
  await rampage(cache);
  assert.deepEqual([cache.cachedOf(pinned), cache.cachedOf(data)], [20, 40]);
});
