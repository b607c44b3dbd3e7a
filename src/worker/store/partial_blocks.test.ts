import assert from "node:assert/strict";
import { copyFileSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { partialIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES, PAGE_BYTES } from "../../base/common/limits.ts";
import { Latch } from "../../base/world/waiting.ts";
import { Payload } from "../../data_plane/payload.ts";
import { until } from "../worker_fixture.ts";
import type { BlockStore } from "./block_store.ts";
import { type Disk, nodeDisk, unlessOfDisk } from "./disk.ts";
import { IDLE_MAX } from "./open_blocks.ts";
import { WAITING_CREATIONS_MAX } from "./partial_blocks.ts";
import { decodePageTable } from "./partial_files.ts";
import {
  id,
  inFolder,
  killedAfter,
  listing,
  open,
  pattern,
  read,
  sideFile,
  write,
} from "./store_fixture.ts";

const BLOCK = pattern(2 * PAGE_BYTES + 100, 7);
const FIXTURE = "test/fixtures/worker/page_table_v1.bin";

function cachePage(store: BlockStore, page: number, { isExtra = false, container = 1 } = {}) {
  const startBytes = page * PAGE_BYTES;
  const bytes = BLOCK.subarray(startBytes, startBytes + PAGE_BYTES);
  return store.cachePages({
    blockId: id(container),
    blockBytes: BLOCK.length,
    startBytes,
    pieces: [Payload.of(bytes)],
    isLoad: false,
    isExtra,
  });
}

test("kill -9 at any step of a fill leaves only right pages, and the block can be completed", async () => {
  for (let changes = 0, isKilled = true; isKilled; changes++)
    await inFolder(async (folder) => {
      const { disk, isOver } = killedAfter(changes);
      const killed = await open(folder, disk).catch(unlessOfDisk);
      if (killed === null) return;
      for (const page of [2, 0, 1]) await cachePage(killed, page).catch(unlessOfDisk);
      await killed.close();
      isKilled = isOver();

      const store = await open(folder);
      for (const page of [0, 1, 2])
        if (!store.partial.pagesOf(id(1), BLOCK.length)?.has(page)) await cachePage(store, page);
      assert.ok(BLOCK.equals(await read(store, id(1))), `after ${changes} changes`);
      assert.equal(store.usedBytes, BLOCK.length);
      assert.deepEqual(
        [...listing(folder, "partial"), ...listing(folder, "checksums")],
        [`${id(1)}`],
      );
      await store.close();
    });
});

test("the page table of version 1 is written and read as in its fixture", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    for (const page of [0, 2]) await cachePage(store, page);
    await store.close();
    assert.deepEqual(readFileSync(sideFile(folder, partialIdOf(id(1)))), readFileSync(FIXTURE));
    const { pages } = decodePageTable(readFileSync(FIXTURE));
    assert.deepEqual([pages.has(0), pages.has(1), pages.bytes], [true, false, PAGE_BYTES + 100]);
  }));

test("clients can neither read nor write under the id of a partial block", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    await cachePage(store, 0);
    assert.equal(await store.openReader(partialIdOf(id(1))), null);
    assert.equal(await store.lockLocal(partialIdOf(id(1)), new AbortController().signal), null);
    const writing = store.createWriter(partialIdOf(id(2)), { reserveBytes: 1, isPinned: false });
    await assert.rejects(writing, { status: "INVALID_ARGUMENT" });
    await store.close();
  }));

test("pages from a peer are reported without waiting, since only reported blocks can be freed", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    const changes: unknown[] = [];
    store.onChange((change) => changes.push(change));
    await cachePage(store, 0, { isExtra: true });
    assert.deepEqual(changes, [{ kind: "added", blockId: partialIdOf(id(1)) }]);
    await store.close();
  }));

/** Notes the partial blocks whose data files are created. These calls wait for the latch. */
function gatedDisk() {
  const [real, gate, begun] = [nodeDisk(), new Latch(), [] as string[]];
  const disk: Disk = {
    ...real,
    async open(path, mode) {
      if (mode === "create" && path.includes("/partial/")) {
        begun.push(basename(path));
        await gate.wait();
      }
      return real.open(path, mode);
    },
  };
  return { disk, gate, begun };
}

test("short first writes take turns, and a long one passes them", () =>
  inFolder(async (folder) => {
    const { disk, gate, begun } = gatedDisk();
    const store = await open(folder, disk);
    const blockBytes = 3 * CHUNK_BYTES;
    const lengths = [PAGE_BYTES, CHUNK_BYTES, 2 * CHUNK_BYTES];
    const writes = lengths.map((length, at) =>
      store.cachePages({
        ...{ blockId: id(at + 1), blockBytes, startBytes: 0, isLoad: false },
        pieces: [Payload.of(pattern(length, at))],
      }),
    );
    await until(() => begun.includes(`${partialIdOf(id(3))}`));
    assert.deepEqual(begun, [`${partialIdOf(id(1))}`, `${partialIdOf(id(3))}`]);
    gate.open();
    await Promise.all(writes);
    const cached = lengths.map((_, at) => store.partial.pagesOf(id(at + 1), blockBytes)?.bytes);
    assert.deepEqual(cached, lengths);
    await store.close();
  }));

test("first pages leave nothing if their block comes whole while they wait", () =>
  inFolder(async (folder) => {
    const { disk, gate, begun } = gatedDisk();
    const store = await open(folder, disk);
    const waiting = cachePage(store, 0);
    await until(() => begun.length > 0);
    const whole = { blockId: id(1), blockBytes: BLOCK.length, startBytes: 0, isLoad: false };
    await store.cachePages({ ...whole, pieces: [Payload.of(BLOCK)] });
    gate.open();
    await waiting;
    assert.deepEqual(listing(folder, "partial"), []);
    assert.equal(store.usedBytes, BLOCK.length);
    await store.close();
  }));

test("a backlog of first writes is bounded", () =>
  inFolder(async (folder) => {
    const { disk, gate, begun } = gatedDisk();
    const store = await open(folder, disk);
    const count = WAITING_CREATIONS_MAX + 3;
    const writes = Array.from({ length: count }, (_, at) => cachePage(store, 2, { container: at }));
    await until(() => begun.length === 3);
    gate.open();
    await Promise.all(writes);
    assert.equal(listing(folder, "partial").length, count);
    await store.close();
  }));

test("blocks that are never read from the cache keep a bounded number of files open", () =>
  inFolder(async (folder) => {
    const real = nodeDisk();
    let openCount = 0;
    const store = await open(folder, {
      ...real,
      async open(path, mode) {
        const file = await real.open(path, mode);
        const close = file.close.bind(file);
        openCount++;
        return Object.assign(file, { close: () => close().then(() => void openCount--) });
      },
    });
    const before = openCount;
    for (let container = 0; container < IDLE_MAX + 10; container++)
      await cachePage(store, 2, { container });
    assert.equal(openCount - before, 2 * IDLE_MAX);
    await store.close();
  }));

test("kill -9 during a first write leaves no table of a former block in use", async () => {
  for (let changes = 0, isKilled = true; isKilled; changes++)
    await inFolder(async (folder) => {
      const { disk, isOver } = killedAfter(changes);
      const killed = await open(folder, disk).catch(unlessOfDisk);
      if (killed === null) return;
      copyFileSync(FIXTURE, sideFile(folder, partialIdOf(id(1))));
      await cachePage(killed, 1).catch(unlessOfDisk);
      await killed.close();
      isKilled = isOver();

      const store = await open(folder);
      const hasFormerPage = store.partial.pagesOf(id(1), BLOCK.length)?.has(0) === true;
      assert.equal(hasFormerPage, false, `after ${changes} changes`);
      await store.close();
    });
});

test("first pages are refused if their directory fails while they wait", () =>
  inFolder(async (folder) => {
    const { disk, gate, begun } = gatedDisk();
    const store = await open(folder, {
      ...disk,
      open: (path, mode) =>
        begun.length === 0
          ? disk.open(path, mode)
          : Promise.reject(new RockpoolError("DATA_LOSS", "The disk fails")),
    });
    const waiting = cachePage(store, 0);
    await until(() => begun.length > 0);
    for (const n of [3, 4, 5]) await assert.rejects(write(store, id(n), BLOCK));
    await until(() => store.lostDirectories().size > 0);
    gate.open();
    await assert.rejects(waiting, { status: "RESOURCE_EXHAUSTED" });
    assert.deepEqual([store.blockIds(), store.usedBytes], [[], 0]);
    await store.close();
  }));
