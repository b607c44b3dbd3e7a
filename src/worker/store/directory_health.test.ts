import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError, type StatusName } from "../../base/common/errors.ts";
import { Latch } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { movableSink } from "../streams/movable_sink.ts";
import type { BlockStore } from "./block_store.ts";
import { type Disk, nodeDisk } from "./disk.ts";
import { IMMOVABLE_CHECKS_MAX, STALLED_CHECKS_MAX } from "./disk_stalls.ts";
import { cache, id, inFolder, open, pattern, read, write } from "./store_fixture.ts";

const BYTES = pattern(1000, 1);

function faultyDisk() {
  const real = nodeDisk();
  const state = { refusal: null as StatusName | null, freeBytes: Infinity, device: 1 };
  const disk: Disk = {
    ...real,
    freeBytes: async () => state.freeBytes,
    deviceOf: async () => state.device,
    open: (path, mode) =>
      state.refusal === null || mode === "read"
        ? real.open(path, mode)
        : Promise.reject(new RockpoolError(state.refusal, "The disk refuses")),
  };
  return { disk, state };
}

async function checkTwice({ health }: BlockStore): Promise<boolean> {
  await health.check();
  await health.check();
  return health.canCache;
}

for (const isUnmounted of [false, true])
  test(isUnmounted ? "an unmounted disk is not replaced" : "an emptied folder is used again", () =>
    inFolder(async (folder) => {
      const { disk, state } = faultyDisk();
      const store = await open(folder, disk);
      const fill = () => Promise.all([write(store, id(1), BYTES), cache(store, id(2), BYTES)]);
      await fill();
      rmSync(join(folder.path, "alluxioworker"), { recursive: true });
      state.device = isUnmounted ? 2 : 1;
      assert.deepEqual([await checkTwice(store), store.usedBytes], [!isUnmounted, 0]);
      state.device = 1;
      await store.health.check();
      await fill();
      await store.close();
      const again = await open(folder);
      for (const n of [1, 2]) assert.deepEqual(await read(again, id(n)), BYTES);
      await again.close();
    }),
  );

for (const [refusal, returns] of [
  ["PERMISSION_DENIED", true],
  ["DATA_LOSS", false],
] as const)
  test(`a directory that has failed with ${refusal} ${returns ? "returns" : "stays out"}`, () =>
    inFolder(async (folder) => {
      const { disk, state } = faultyDisk();
      const store = await open(folder, disk);
      await write(store, id(1), BYTES);
      await cache(store, id(2), pattern(1 << 20, 2));
      state.refusal = refusal;
      for (const n of [3, 4, 5]) await assert.rejects(write(store, id(n), BYTES));
      while (await checkTwice(store)) await new Promise(setImmediate);
      assert.match(store.health.faults.join(), /alluxioworker is unusable.*The disk refuses/);
      assert.deepEqual(store.blockIds(), [id(1)]);
      state.refusal = null;
      assert.deepEqual([await checkTwice(store), store.has(id(2))], [returns, returns]);
      assert.deepEqual(await read(store, id(1)), BYTES);
      await store.close();
    }));

test("a full disk is a fault only if others have filled it", () =>
  inFolder(async (folder) => {
    const { disk, state } = faultyDisk();
    const store = await open(folder, disk, 2 * BYTES.length);
    await write(store, id(1), BYTES);
    state.freeBytes = 0;
    assert.equal(await checkTwice(store), true);
    await store.close();
    const large = await open(folder, disk);
    assert.equal(await checkTwice(large), false);
    state.freeBytes = large.capacityBytes;
    assert.equal(await checkTwice(large), true);
    await large.close();
  }));

function freezableDisk() {
  const real = nodeDisk();
  const [thawed, reached] = [new Latch(), new Latch()];
  let isFrozen = false;
  const whenThawed = async <T>(call: () => Promise<T>) => {
    if (!isFrozen) return call();
    reached.open();
    return thawed.wait().then(call);
  };
  const disk: Disk = {
    ...real,
    async open(path, mode) {
      const file = await real.open(path, mode);
      return {
        read: (into, at) => file.read(into, at),
        write: (bytes, at) => whenThawed(() => file.write(bytes, at)),
        truncate: (lengthBytes) => file.truncate(lengthBytes),
        sync: () => file.sync(),
        lengthBytes: () => file.lengthBytes(),
        close: () => file.close(),
      };
    },
  };
  const freeze = () => {
    isFrozen = true;
  };
  const thaw = () => {
    isFrozen = false;
    thawed.open();
  };
  return { disk, reached, freeze, thaw };
}

test("a hung disk fails its writers, is reported, and returns when its calls have ended", () =>
  inFolder(async (folder) => {
    const { disk, reached, freeze, thaw } = freezableDisk();
    const store = await open(folder, disk);
    await write(store, id(1), BYTES);
    freeze();
    const failed = assert.rejects(write(store, id(2), BYTES), /has not answered for 20 s/);
    await reached.wait();
    for (let count = 1; count < STALLED_CHECKS_MAX; count++) store.health.checkStalls();
    assert.deepEqual(store.health.faults, []);
    // Other calls may have ended meanwhile.
    while (store.health.canCache) store.health.checkStalls();
    await failed;
    assert.match(store.health.faults.join(), /is unusable: The cache disk has not answered/);
    assert.deepEqual(await read(store, id(1)), BYTES);
    assert.equal(await checkTwice(store), false);
    thaw();
    do store.health.checkStalls();
    while (!(await checkTwice(store)));
    await write(store, id(2), pattern(1000, 2));
    assert.deepEqual(await read(store, id(2)), pattern(1000, 2));
    assert.deepEqual(await read(store, id(1)), BYTES);
    await store.close();
  }));

for (const thaws of [true, false])
  test(`a writer that cannot move ${thaws ? "outlasts a short freeze" : "fails after a long one"}`, () =>
    inFolder(async (folder) => {
      const { disk, reached, freeze, thaw } = freezableDisk();
      const store = await open(folder, disk);
      const { health } = store;
      health.addImmovable(id(1));
      freeze();
      const writing = write(store, id(1), BYTES);
      await reached.wait();
      while (health.canCache) health.checkStalls();
      assert.match(health.faults.join(), /has not answered/);
      for (let count = 0; count < (thaws ? 20 : IMMOVABLE_CHECKS_MAX); count++)
        health.checkStalls();
      thaw();
      await (thaws ? writing : assert.rejects(writing, /has not answered/));
      health.checkStalls();
      assert.equal(health.canCache, thaws);
      await store.close();
    }));

test("a writer that cannot move, and does not use the disk, delays nobody", () =>
  inFolder(async (folder) => {
    const { disk, reached, freeze, thaw } = freezableDisk();
    const store = await open(folder, disk);
    store.health.addImmovable(id(1));
    freeze();
    const failed = assert.rejects(write(store, id(2), BYTES), /has not answered/);
    await reached.wait();
    while (store.health.canCache) store.health.checkStalls();
    await failed;
    thaw();
    await store.close();
  }));

test("a writer that can move leaves a hung disk, on which one that cannot goes on waiting", () =>
  inFolder(async (folder) => {
    const { disk, reached, freeze, thaw } = freezableDisk();
    const store = await open(folder, disk);
    const { health } = store;
    health.addImmovable(id(1));
    const [writer, aborted] = [
      await store.createWriter(id(2), { reserveBytes: BYTES.length, isPinned: false }),
      new Latch(),
    ];
    const opening = Promise.resolve({
      append: writer.append.bind(writer),
      flush: () => writer.flush(),
      commit: () => writer.commit().then(() => null),
      abort: () => writer.abort().then(() => aborted.open()),
    });
    const sink = await movableSink(opening, id(2), health);
    freeze();
    const waiting = write(store, id(1), BYTES);
    await reached.wait();
    using payload = dataPlane().pool.keep(BYTES);
    await sink.append(payload);
    const failed = assert.rejects(sink.flush(), /has not answered for 20 s/);
    while (health.canCache) health.checkStalls();
    await failed;
    await sink.abort();
    thaw();
    await Promise.all([waiting, aborted.wait()]);
    assert.deepEqual([store.blockIds(), store.isBeingWritten(id(2))], [[id(1)], false]);
    await store.close();
  }));
