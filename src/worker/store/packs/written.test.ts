import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ignoring, RockpoolError } from "../../../base/common/errors.ts";
import type { BlockId } from "../../../base/common/ids.ts";
import { nodeWorld } from "../../../base/world/node_world.ts";
import { Latch } from "../../../base/world/waiting.ts";
import { Payload } from "../../../data_plane/payload.ts";
import { until } from "../../worker_fixture.ts";
import { BlockStore } from "../block_store.ts";
import { type Disk, nodeDisk } from "../disk.ts";
import type { FileState, FileStatePort } from "../eviction/file_states.ts";
import type { Folder } from "../store_fixture.ts";
import {
  cache,
  id,
  inFolder,
  killedAfter,
  listing,
  open,
  pattern,
  pinList,
  read,
  start,
  write,
} from "../store_fixture.ts";

const SIZE = 4096;
const QUOTA = 256 * SIZE;
const bytesOf = (n: number) => pattern(SIZE, n);
const root = (folder: Folder, ...names: string[]) => join(folder.path, "alluxioworker", ...names);

/** A leader that gives one answer, and counts the questions. */
function leader(state: FileState) {
  const asked: BlockId[] = [];
  const ask = async (ids: readonly BlockId[]) => {
    asked.push(...ids);
    return ids.map(() => state);
  };
  return { asked, ask };
}

/** With a list of pinned files that protects nothing. */
async function openLed(folder: Folder, files: FileStatePort, disk = nodeDisk()) {
  const store = await open(folder, disk, QUOTA, false, files);
  store.setPinned(pinList(), folder.nowMs);
  return store;
}

const openUnstored = (folder: Folder, disk?: Disk) => openLed(folder, leader("needed"), disk);

async function writeAll(store: BlockStore, numbers: readonly number[]) {
  for (const n of numbers)
    await store.writeSmall(id(n), Payload.of(bytesOf(n)), { isPinned: true });
}

async function assertKept(folder: Folder, numbers: readonly number[]) {
  const store = await openUnstored(folder);
  assert.equal(await store.removeAll(), 0);
  for (const n of numbers) assert.deepEqual(await read(store, id(n)), bytesOf(n));
  await store.close();
}

test("after a restart, a written block is evicted only once the leader has said that it is stored", () =>
  inFolder(async (folder) => {
    const store = await openUnstored(folder);
    await writeAll(store, [1, 2]);
    await store.close();
    assert.deepEqual(listing(folder, "packs"), ["4096", "4096.index", "4096.written"]);
    await assertKept(folder, [1, 2]);
    const stored = await openLed(folder, leader("safe"));
    await write(stored, id(9), pattern(QUOTA, 9));
    assert.deepEqual([stored.blockIds(), listing(folder, "packs")], [[id(9)], []]);
    await stored.close();
  }));

test("only standbys wait for the report of a packed written block, and all for that of its removal", () =>
  inFolder(async (folder) => {
    const store = await openUnstored(folder);
    const changes: string[] = [];
    store.onChange(({ kind, urgentFor = "all" }) => changes.push(`${kind} ${urgentFor}`));
    await writeAll(store, [1]);
    await cache(store, id(2), pattern(SIZE, 2));
    await write(store, id(3), pattern(SIZE, 3));
    await store.remove(id(1));
    assert.deepEqual(changes, ["added standbys", "added nobody", "added all", "removed all"]);
    await store.close();
  }));

test("the blocks of other packs are still evicted without a question", () =>
  inFolder(async (folder) => {
    const store = await openUnstored(folder);
    await writeAll(store, [1]);
    await cache(store, id(2), pattern(2 * SIZE, 2));
    await store.close();
    const files = leader("needed");
    const again = await openLed(folder, files);
    assert.deepEqual([await again.removeAll(), files.asked], [1, [id(1)]]);
    await again.close();
  }));

test("kill -9 at any step of writes and compaction keeps each acknowledged block", async () => {
  for (let changes = 12, isKilled = true; isKilled; changes++)
    await inFolder(async (folder) => {
      await (await open(folder)).close();
      const { disk, isOver } = killedAfter(changes);
      const store = await openUnstored(folder, disk);
      for (const n of [1, 2, 3, 4, 5]) await writeAll(store, [n]).catch(ignoring());
      const kept = [4, 5].filter((n) => store.has(id(n)));
      for (const n of [1, 2, 3]) await store.remove(id(n));
      isKilled = isOver();
      await store.close();
      await assertKept(folder, kept);
    });
});

test("compaction syncs the moved bytes, then their records, and then cuts the old cells off", () =>
  inFolder(async (folder) => {
    const [real, calls] = [nodeDisk(), [] as string[]];
    const disk: Disk = {
      ...real,
      async open(path, mode) {
        const file = await real.open(path, mode);
        const kind = path.endsWith(".index") ? "index" : "data";
        for (const name of ["write", "sync", "truncate"] as const) {
          const call = file[name].bind(file) as (...values: unknown[]) => Promise<void>;
          file[name] = (...values: unknown[]) =>
            call(...values).then(() => void calls.push(`${name} ${kind}`));
        }
        return file;
      },
    };
    const store = await openUnstored(folder, disk);
    await writeAll(store, [1, 2, 3, 4, 5, 6, 7]);
    for (const n of [1, 2, 3, 4]) await store.remove(id(n));
    const steps = (kind: string) => [...Array(4).fill(`write ${kind}`), `sync ${kind}`];
    const cuts = ["truncate index", "truncate data"];
    assert.deepEqual(calls.slice(-12), [...steps("data"), ...steps("index"), ...cuts]);
    assert.equal(calls.filter((call) => call.startsWith("sync")).length, 2);
    assert.equal(readFileSync(root(folder, "packs", "4096")).length, 3 * SIZE);
    await store.close();
    await assertKept(folder, [5, 6, 7]);
  }));

test("a block that was moved from under its reader does not come back after its removal", () =>
  inFolder(async (folder) => {
    const store = await openUnstored(folder);
    await writeAll(store, [1, 2, 3, 4, 5]);
    const reader = await store.openReader(id(5));
    for (const n of [1, 2, 3, 5]) await store.remove(id(n));
    const afterKill = await openUnstored(folder);
    assert.deepEqual(afterKill.blockIds(), [id(4)]);
    await afterKill.close();
    await reader?.close();
    await store.close();
  }));

test("during a start, only a reader without another source waits for the packs", () =>
  inFolder(async (folder) => {
    const before = await openUnstored(folder);
    await writeAll(before, [1]);
    await before.close();
    const [real, listable] = [nodeDisk(), new Latch()];
    const files = (path: string) =>
      path.endsWith("packs") ? listable.wait().then(() => real.files(path)) : real.files(path);
    const store = await start(folder, { ...real, files });
    const reading = read(store, id(1));
    assert.equal(await store.openReader(id(1), true), null);
    listable.open();
    assert.deepEqual(await reading, bytesOf(1));
    await store.close();
  }));

test("a damaged block that may be the only copy is set aside", () =>
  inFolder(async (folder) => {
    const store = await openUnstored(folder);
    await writeAll(store, [1, 2]);
    writeFileSync(root(folder, "packs", "4096"), "rot", { flag: "r+" });
    await assert.rejects(read(store, id(1)), { status: "DATA_LOSS" });
    const aside = readFileSync(join(`${root(folder)}.set-aside`, `${id(1)}`));
    assert.deepEqual(aside, bytesOf(1).fill("rot", 0, 3));
    assert.deepEqual(store.blockIds(), [id(2)]);
    await store.close();
  }));

for (const name of ["", "packs/4096", "packs/4096.index", "packs/4096.written"])
  test(`written blocks are saved when others delete alluxioworker/${name}`, () =>
    inFolder(async (folder) => {
      const store = await openUnstored(folder);
      await writeAll(store, [1]);
      rmSync(root(folder, name), { recursive: true });
      await writeAll(store, [2]);
      await store.missing.look();
      for (const _ of [1, 2]) await store.health.check();
      await writeAll(store, [3]);
      await store.close();
      await assertKept(folder, [1, 2, 3]);
    }));

test("a directory that fails and returns keeps its written blocks", () =>
  inFolder(async (folder) => {
    const [real, refusal] = [nodeDisk(), new RockpoolError("PERMISSION_DENIED", "Read-only")];
    let isRefusing = false;
    const store = await openUnstored(folder, {
      ...real,
      open: (path, mode) => (isRefusing ? Promise.reject(refusal) : real.open(path, mode)),
    });
    await writeAll(store, [1, 2]);
    isRefusing = true;
    for (const n of [3, 4, 5]) await assert.rejects(write(store, id(n), bytesOf(n)));
    while (store.health.canCache) await new Promise(setImmediate);
    await store.health.check();
    assert.deepEqual(await read(store, id(1)), bytesOf(1));
    isRefusing = false;
    await store.health.check();
    assert.ok(store.health.canCache);
    await store.close();
    await assertKept(folder, [1, 2]);
  }));

test("written blocks leave a directory that is read-only at the start", () =>
  inFolder(async (folder) => {
    const before = await openUnstored(folder);
    await writeAll(before, [1, 2, 3]);
    await before.close();
    const [real, refusal] = [nodeDisk(), new RockpoolError("PERMISSION_DENIED", "Read-only")];
    const paths = [root(folder), join(folder.path, "other")];
    const directories = paths.map((path) => ({ path, quotaBytes: QUOTA, mediumType: "SSD" }));
    const refuses = (path: string) => path.startsWith(root(folder));
    const store = await BlockStore.open({
      ...nodeWorld(),
      options: { tiers: [{ alias: "SSD", directories }], isSynced: false },
      disk: {
        ...real,
        makeDirectory: (path, mode) =>
          refuses(path) ? Promise.reject(refusal) : real.makeDirectory(path, mode),
        open: (path, mode) =>
          refuses(path) && mode !== "read" ? Promise.reject(refusal) : real.open(path, mode),
      },
      files: leader("needed"),
      onEvent: () => {},
    });
    const usedBytes = () => store.status()[0]?.directories.map((one) => one.usedBytes);
    await store.recovery.done;
    await until(() => usedBytes()?.[0] === 0);
    for (const n of [1, 2, 3]) assert.deepEqual(await read(store, id(n)), bytesOf(n));
    await store.close();
    assert.deepEqual(usedBytes(), [0, 3 * SIZE]);
  }));
