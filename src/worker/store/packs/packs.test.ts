import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { ignoring } from "../../../base/common/errors.ts";
import type { BlockStore } from "../block_store.ts";
import { nodeDisk } from "../disk.ts";
import type { Folder } from "../store_fixture.ts";
import {
  cache,
  id,
  inFolder,
  killedAfter,
  listing,
  open,
  pattern,
  read,
  readOnce,
  write,
} from "../store_fixture.ts";
import { cellBytesOf } from "./pack_index.ts";

const SIZE = 100 * 1024;
const { signal } = new AbortController();
const bytesOf = (n: number) => pattern(SIZE - n, n);
const inPacks = (folder: Folder, name = "") => join(folder.path, "alluxioworker", "packs", name);
const packedBytes = (folder: Folder) =>
  listing(folder, "packs")
    .filter((name) => !name.endsWith(".index"))
    .reduce((sum, name) => sum + statSync(inPacks(folder, name)).size, 0);

async function cacheAll(store: BlockStore, numbers: readonly number[]) {
  for (const n of numbers) await cache(store, id(n), bytesOf(n));
}

async function assertHas(store: BlockStore, numbers: readonly number[]) {
  assert.deepEqual(new Set(store.blockIds()), new Set(numbers.map((n) => id(n))));
  for (const n of numbers) assert.ok(bytesOf(n).equals(await read(store, id(n))), `block ${n}`);
}

test("small blocks share two files, and a restart brings back all but the removed", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    await cacheAll(store, [1, 2, 3]);
    await store.remove(id(2));
    await store.close();
    assert.deepEqual(listing(folder, "packs"), [`${SIZE}`, `${SIZE}.index`]);
    assert.deepEqual(listing(folder, "checksums"), []);
    const again = await open(folder);
    await assertHas(again, [1, 3]);
    assert.deepEqual(await read(again, id(3), 70_000, 70_010), bytesOf(3).subarray(70_000, 70_010));
    for (const n of [1, 3]) await again.remove(id(n));
    assert.deepEqual(listing(folder, "packs"), []);
    await again.close();
  }));

test("a pack of version 1 opens", () =>
  inFolder(async (folder) => {
    mkdirSync(inPacks(folder), { recursive: true });
    const cells = [1, 2, 3].map((n) => Buffer.concat([bytesOf(n)], SIZE));
    writeFileSync(inPacks(folder, `${SIZE}`), Buffer.concat(cells));
    const index = readFileSync("test/fixtures/worker/pack_index_v1.bin");
    writeFileSync(inPacks(folder, `${SIZE}.index`), index);
    const store = await open(folder);
    await assertHas(store, [1, 3]);
    await store.close();
  }));

test("eviction gives the space back, while a reader keeps its bytes", () =>
  inFolder(async (folder) => {
    const store = await open(folder, nodeDisk(), 4 * SIZE);
    await cacheAll(store, [1, 2, 3, 4]);
    const reader = (await store.openReader(id(4))) ?? assert.fail();
    for (const n of [1, 2, 4]) await store.remove(id(n));
    await cacheAll(store, [5, 6]);
    assert.ok(bytesOf(4).equals(await readOnce(reader, 0, SIZE)));
    await reader.close();
    await write(store, id(9), pattern(3 * SIZE, 9));
    assert.equal(packedBytes(folder), SIZE);
    await store.close();
  }));

test("damage to bytes or to a record costs that block alone", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    await cacheAll(store, [1, 2, 3]);
    await store.close();
    writeFileSync(inPacks(folder, `${SIZE}`), "rot", { flag: "r+" });
    const index = inPacks(folder, `${SIZE}.index`);
    writeFileSync(index, readFileSync(index).fill(7, 33, 34));
    const again = await open(folder);
    await assert.rejects(read(again, id(1)), { status: "DATA_LOSS" });
    await assertHas(again, [3]);
    await again.close();
  }));

test("blocks whose pack was deleted are unlisted, and can be cached again", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    await cacheAll(store, [1, 2]);
    await store.missing.look();
    await assertHas(store, [1, 2]);
    rmSync(inPacks(folder, `${SIZE}`));
    await store.missing.look();
    await cacheAll(store, [2]);
    await assertHas(store, [2]);
    assert.equal(packedBytes(folder), SIZE - 2);
    await store.close();
  }));

test("kill -9 at any step of reuse, compaction or unpacking loses and damages nothing", async () => {
  for (let changes = 12, isKilled = true; isKilled; changes++)
    await inFolder(async (folder) => {
      const before = await open(folder);
      await cacheAll(before, [1, 2, 3, 4, 5]);
      await before.close();
      const { disk, isOver } = killedAfter(changes);
      const store = await open(folder, disk);
      await store.remove(id(1));
      await cacheAll(store, [6]).catch(ignoring());
      for (const n of [2, 3, 6]) await store.remove(id(n));
      (await store.lockLocal(id(4), signal))?.release();
      isKilled = isOver();
      await store.close();
      const after = await open(folder);
      await assertHas(after, [4, 5, ...[1, 2, 3, 6].filter((n) => after.has(id(n)))]);
      await after.close();
    });
});

test("concurrent caching, reads, short circuits and removals keep bytes and space right", () => {
  const contentOf = (n: number) => pattern(1000 * (1 + (n % 3)), n);
  const actions = {
    cache: (store: BlockStore, n: number) =>
      cache(store, id(n), contentOf(n)).catch(ignoring("ALREADY_EXISTS", "RESOURCE_EXHAUSTED")),
    remove: (store: BlockStore, n: number) => store.remove(id(n)),
    async read(store: BlockStore, n: number) {
      const reader = await store.openReader(id(n));
      if (reader !== null) assert.ok(contentOf(n).equals(await readOnce(reader, 0, SIZE)));
      await reader?.close();
    },
    async lend(store: BlockStore, n: number) {
      const hold = await store.lockLocal(id(n), signal);
      if (hold !== null && store.has(id(n)))
        assert.deepEqual(readFileSync(hold.path), contentOf(n));
      hold?.release();
    },
  };
  const step = fc.tuple(fc.constantFrom("cache", "cache", "read", "remove", "lend"), fc.nat(15));
  const clients = fc.array(fc.array(step, { minLength: 30 }), { minLength: 4, maxLength: 4 });
  const property = fc.property(clients, (all) =>
    inFolder(async (folder) => {
      const store = await open(folder, nodeDisk(), 16_000);
      const run = async (steps: (typeof all)[number]) => {
        for (const [kind, n] of steps) await actions[kind](store, n);
      };
      await Promise.all(all.map(run));
      await store.close();
      const again = await open(folder);
      assert.deepEqual(new Set(again.blockIds()), new Set(store.blockIds()));
      assert.equal(again.usedBytes, store.usedBytes);
      for (let n = 0; n <= 15; n++) await actions.read(again, n);
      await again.close();
    }),
  );
  return fc.assert(property, {
    numRuns: Number(process.env["ROCKPOOL_PACK_RUNS"] ?? 10),
    endOnFailure: true,
  });
});

test("a cell wastes less than 256 bytes or a sixteenth", () =>
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 1 << 20 }), (length) => {
      const cell = cellBytesOf(length);
      assert.ok(cell >= length && cell - length < Math.max(256, length / 16));
      assert.equal(cellBytesOf(cell), cell);
    }),
  ));
