import assert from "node:assert/strict";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { partialIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES, PAGE_BYTES } from "../../base/common/limits.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { BlockStore } from "./block_store.ts";
import { nodeDisk, unlessOfDisk } from "./disk.ts";
import type { Pages } from "./partial_blocks.ts";
import { decodePageTable } from "./partial_files.ts";
import {
  cache,
  dataFile,
  type Folder,
  id,
  inFolder,
  killedAfter,
  listing,
  open,
  pattern,
  read,
  readOnce,
  sideFile,
  write,
} from "./store_fixture.ts";

const FIXTURE = "test/fixtures/worker/page_table_v2.bin";
const HALF_BYTES = CHUNK_BYTES;
const BLOCK = pattern(2 * HALF_BYTES - 100, 7);
const FORMER = pattern(2 * HALF_BYTES, 3);
const [blockId, formerId] = [id(1), id(2)];

function cacheHalf(store: BlockStore, half: number, more: Partial<Pages> = {}) {
  const startBytes = half * HALF_BYTES;
  const pieces = [Payload.of(BLOCK.subarray(startBytes, startBytes + HALF_BYTES))];
  const pages = { blockId, blockBytes: BLOCK.length, startBytes, pieces };
  return store.cachePages({ ...pages, isLoad: false, isReadWhole: true, ...more });
}

async function withSpare(folder: Folder, bytes = FORMER) {
  const store = await open(folder);
  await cache(store, formerId, bytes);
  await store.remove(formerId);
  return store;
}

const FULL = Array.from({ length: 20 }, (_, at) => id(10 + at));
const FULL_QUOTA_BYTES = FULL.length * FORMER.length + HALF_BYTES;

/** One block is 5% of it, and half a block is free. */
async function fullStore(folder: Folder) {
  const store = await open(folder, nodeDisk(), FULL_QUOTA_BYTES);
  for (const one of FULL) await cache(store, one, FORMER);
  return store;
}

test("a block that is read whole overwrites the file of the block that it evicts", () =>
  inFolder(async (folder) => {
    const store = await fullStore(folder);
    const inodes = FULL.map((one) => statSync(dataFile(folder, one)).ino);
    const usedBytes = store.usedBytes - FORMER.length + BLOCK.length;
    await cacheHalf(store, 1);
    assert.equal(store.usedBytes, usedBytes);
    assert.equal(await cacheHalf(store, 0), true);
    assert.equal(store.usedBytes, usedBytes);
    const evicted = inodes.filter((_, at) => !store.has(FULL[at] ?? blockId));
    assert.deepEqual(evicted, [statSync(dataFile(folder, blockId)).ino]);
    assert.ok(BLOCK.equals(readFileSync(dataFile(folder, blockId))));
    await store.close();
  }));

test("in a full cache, a block beyond the share of such blocks evicts only for its pages", () =>
  inFolder(async (folder) => {
    const store = await fullStore(folder);
    await cacheHalf(store, 0);
    await cacheHalf(store, 0, { blockId: id(3) });
    assert.equal(FULL.filter((one) => store.has(one)).length, FULL.length - 1);
    await cacheHalf(store, 1);
    await cacheHalf(store, 0, { blockId: id(4) });
    assert.equal(store.lengthOf(partialIdOf(id(4))), BLOCK.length);
    await store.close();
  }));

test("if only its first pages fit beside pinned blocks, they are cached", () =>
  inFolder(async (folder) => {
    const store = await open(folder, nodeDisk(), FULL_QUOTA_BYTES);
    for (const one of FULL) await write(store, one, FORMER, true);
    await cacheHalf(store, 0);
    assert.equal(store.usedBytes, FULL_QUOTA_BYTES);
    await store.close();
  }));

test("a reader that would verify pages by itself gets no former bytes of a spare file", () =>
  inFolder(async (folder) => {
    const store = await withSpare(folder);
    await cacheHalf(store, 0);
    const reader = await store.partial.openReader(blockId);
    assert.ok(reader !== null);
    await assert.rejects(reader.read(HALF_BYTES, PAGE_BYTES, true), { status: "DATA_LOSS" });
    await reader.close();
    await store.close();
  }));

for (const isReadBefore of [false, true])
  test(`after a restart, pages ${isReadBefore ? "go unseen once all" : "are verified until all"} were read`, () =>
    inFolder(async (folder) => {
      const first = await open(folder);
      await cache(first, blockId, BLOCK);
      await first.close();
      const store = await open(folder);
      await read(store, blockId, isReadBefore ? 0 : PAGE_BYTES);
      writeFileSync(dataFile(folder, blockId), FORMER, { flag: "r+" });
      const reader = await store.openReader(blockId);
      assert.ok(reader !== null);
      const reading = reader.read(0, PAGE_BYTES, true);
      if (isReadBefore) (await reading).release();
      else await assert.rejects(reading, { status: "DATA_LOSS" });
      await reader.close();
      assert.equal(store.has(blockId), isReadBefore);
      await store.close();
    }));

test("the former bytes of a spare file are not served, and its space is charged after a restart", () =>
  inFolder(async (folder) => {
    const first = await withSpare(folder);
    await cacheHalf(first, 0);
    await first.close();
    const store = await open(folder);
    assert.equal(store.usedBytes, BLOCK.length);
    assert.equal(store.partial.pagesOf(blockId, BLOCK.length)?.bytes, HALF_BYTES);
    const reader = await store.partial.openReader(blockId);
    assert.ok(reader !== null);
    await assert.rejects(readOnce(reader, HALF_BYTES, PAGE_BYTES), { status: "DATA_LOSS" });
    await reader.close();
    assert.equal(store.usedBytes, 0);
    await store.close();
  }));

for (const [name, more, spare] of [
  ["a part of a block", { isReadWhole: false }, FORMER],
  ["an extra replica", { isExtra: true }, FORMER],
  ["a block that is longer than all spare files", {}, FORMER.subarray(0, BLOCK.length - 1)],
] as const)
  test(`${name} takes only the space of its pages`, () =>
    inFolder(async (folder) => {
      const store = await withSpare(folder, spare);
      await cacheHalf(store, 0, more);
      assert.deepEqual([store.usedBytes, listing(folder, "spare").length], [HALF_BYTES, 1]);
      await store.close();
    }));

test("kill -9 at any step of overwriting a spare file leaves only right pages", async () => {
  for (let changes = 0, isKilled = true; isKilled; changes++)
    await inFolder(async (folder) => {
      const { disk, isOver } = killedAfter(changes);
      const killed = await open(folder, disk).catch(unlessOfDisk);
      if (killed === null) return;
      await cache(killed, formerId, FORMER).catch(unlessOfDisk);
      await killed.remove(formerId);
      for (const half of [1, 0]) await cacheHalf(killed, half).catch(unlessOfDisk);
      await killed.close();
      isKilled = isOver();

      const store = await open(folder);
      await store.remove(formerId);
      for (const half of [0, 1])
        if (!store.partial.pagesOf(blockId, BLOCK.length)?.has((half * HALF_BYTES) / PAGE_BYTES))
          await cacheHalf(store, half);
      assert.ok(BLOCK.equals(await read(store, blockId)), `after ${changes} changes`);
      assert.deepEqual([store.usedBytes, listing(folder, "partial")], [BLOCK.length, []]);
      await store.close();
    });
});

test("the page table of version 2 is written and read as in its fixture", () =>
  inFolder(async (folder) => {
    const store = await withSpare(folder);
    await cacheHalf(store, 0);
    await store.close();
    assert.deepEqual(readFileSync(sideFile(folder, partialIdOf(blockId))), readFileSync(FIXTURE));
    const { pages, isAllocated } = decodePageTable(readFileSync(FIXTURE));
    assert.deepEqual([pages.bytes, isAllocated], [HALF_BYTES, true]);
  }));
