import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import type { Disk, DiskFile } from "./disk.ts";
import { nodeDisk } from "./disk.ts";
import { PageCache } from "./page_cache.ts";
import { dataFile, id, inFolder, open, pattern, read, write } from "./store_fixture.ts";

const MIB = 1024 * 1024;

function cacheOf(freeBytes: number) {
  const time = { nowMs: 0 };
  const clock = { monotonicMs: () => time.nowMs, wallMs: () => 0 };
  return { cache: new PageCache(clock, () => freeBytes), time };
}

test("pages count as cached after their use, until a quarter of the free memory has passed", () => {
  const { cache } = cacheOf(8 * MIB);
  const pages = cache.pagesOf(4);
  assert.equal(pages.holds(0, 1), false, "nobody knows about a page before its first use");
  pages.use(0, 2, MIB);
  assert.equal(pages.holds(0, 2), true);
  assert.equal(pages.holds(1, 2), false, "the third page was not used");
  cache.pass(2 * MIB);
  assert.equal(pages.holds(0, 1), false);
});

test("a read that takes long makes all earlier uses unknown, also in a file system in memory", () => {
  const { cache, time } = cacheOf(1024 * MIB);
  cache.assumeAll();
  const pages = cache.pagesOf(1);
  assert.equal(pages.holds(0, 1), true);
  assert.equal(
    cache.read(() => 7),
    7,
  );
  assert.equal(pages.holds(0, 1), true);
  cache.read(() => {
    time.nowMs += 100;
  });
  assert.equal(pages.holds(0, 1), false);
  pages.use(0, 1, 1);
  assert.equal(pages.holds(0, 1), true);
});

test("a long read during which no device was read forgets nothing", () => {
  const state = { nowMs: 0, deviceReads: 0 };
  const clock = { monotonicMs: () => state.nowMs, wallMs: () => 0 };
  const cache = new PageCache(
    clock,
    () => MIB,
    () => state.deviceReads,
  );
  const mark = cache.pass(1);
  for (const deviceReads of [0, 1]) {
    assert.equal(cache.holds(mark), true);
    cache.read(() => Object.assign(state, { deviceReads, nowMs: state.nowMs + 100 }));
  }
  assert.equal(cache.holds(mark), false);
});

/** Counts the reads of each way. The disk has `freeBytes` of memory for its cache. */
function countingDisk(freeBytes: number) {
  const real = nodeDisk();
  const counts = { now: 0, later: 0 };
  const counted = (file: DiskFile): DiskFile => ({
    read: (into, position) => {
      counts.later++;
      return file.read(into, position);
    },
    readNow: (into, position) => {
      counts.now++;
      return file.readNow?.(into, position) ?? 0;
    },
    write: (bytes, position) => file.write(bytes, position),
    truncate: (length) => file.truncate(length),
    sync: () => file.sync(),
    lengthBytes: () => file.lengthBytes(),
    close: () => file.close(),
  });
  const disk: Disk = {
    ...real,
    open: async (path, mode) => counted(await real.open(path, mode)),
    freeMemory: () => freeBytes,
    isInMemory: async () => false,
  };
  return { disk, counts };
}

test("reads of a new block run at once, the first one after a restart does not", async () => {
  await inFolder(async (folder) => {
    const bytes = pattern(CHUNK_BYTES, 7);
    const { disk, counts } = countingDisk(1024 * MIB);
    const store = await open(folder, disk);
    await write(store, id(1), bytes);
    assert.deepEqual(await read(store, id(1), 70_000, 140_000), bytes.subarray(70_000, 140_000));
    assert.deepEqual(counts, { now: 1, later: 0 });
    assert.deepEqual(await read(store, id(1)), bytes);
    assert.deepEqual(counts, { now: 2, later: 0 });
    await store.close();

    const reopened = await open(folder, disk);
    for (const expected of [
      { now: 2, later: 1 },
      { now: 3, later: 1 },
    ]) {
      assert.deepEqual(await read(reopened, id(1), 10, 20), bytes.subarray(10, 20));
      assert.deepEqual(counts, expected);
    }
    await reopened.close();
  });
});

test("a short read notices damage like a long one", async () => {
  await inFolder(async (folder) => {
    const { disk, counts } = countingDisk(1024 * MIB);
    const store = await open(folder, disk);
    await write(store, id(1), pattern(1000, 7));
    writeFileSync(dataFile(folder, id(1)), pattern(1000, 8));
    await assert.rejects(read(store, id(1), 0, 10), { status: "DATA_LOSS" });
    assert.equal(counts.now, 1);
    assert.equal(store.has(id(1)), false);
    await store.close();
  });
});
