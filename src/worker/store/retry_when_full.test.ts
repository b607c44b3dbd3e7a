import assert from "node:assert/strict";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import type { BlockStore } from "./block_store.ts";
import type { Disk, DiskFile } from "./disk.ts";
import { nodeDisk } from "./disk.ts";
import type { FileStatePort } from "./eviction/file_states.ts";
import { untilItFits } from "./retry_when_full.ts";
import {
  type Folder,
  id,
  inFolder,
  open,
  pattern,
  quotaBytes,
  read,
  write,
} from "./store_fixture.ts";

const DISK_PAGE_BYTES = 4096;
const allNeeded: FileStatePort = { ask: async (blocks) => blocks.map(() => "needed") };

const onPages = (lengthBytes: number) => Math.ceil(lengthBytes / DISK_PAGE_BYTES) * DISK_PAGE_BYTES;

/** A disk as large as the quota, on which files take whole pages. */
function diskOf(folder: Folder, capacityBytes = quotaBytes): Disk {
  const real = nodeDisk();
  const lengthAt = (path: string) => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  const freeBytes = () =>
    readdirSync(folder.path, { recursive: true, encoding: "utf8", withFileTypes: true })
      .filter((entry) => entry.isFile())
      .reduce(
        (free, { parentPath, name }) => free - onPages(lengthAt(join(parentPath, name))),
        capacityBytes,
      );
  const take = (path: string, endBytes: number) => {
    if (onPages(endBytes) - onPages(lengthAt(path)) > freeBytes())
      throw new RockpoolError("RESOURCE_EXHAUSTED", `Cannot write ${path}: ENOSPC`, "Free space");
  };
  const limited = (path: string, file: DiskFile): DiskFile => ({
    read: (into, position) => file.read(into, position),
    write: async (bytes, position) => {
      take(path, position + bytes.length);
      await file.write(bytes, position);
    },
    truncate: (lengthBytes) => file.truncate(lengthBytes),
    sync: () => file.sync(),
    lengthBytes: () => file.lengthBytes(),
    close: () => file.close(),
  });
  return {
    ...real,
    freeBytes: async () => freeBytes(),
    open: async (path, mode) => limited(path, await real.open(path, mode)),
    writeAll: async (path, bytes, isSynced) => {
      take(path, bytes.length);
      await real.writeAll(path, bytes, isSynced);
    },
  };
}

async function writeMany(store: BlockStore, count: number, lengthBytes: number): Promise<void> {
  for (let n = 1; n <= count; n++) {
    await write(store, id(n), pattern(lengthBytes, n), false, lengthBytes);
    assert.deepEqual(await read(store, id(n)), pattern(lengthBytes, n));
  }
}

for (const [lengthBytes, quota] of [
  [100, 40 * DISK_PAGE_BYTES],
  [70_000, CHUNK_BYTES],
  [CHUNK_BYTES, quotaBytes],
] as const)
  test(`blocks of ${lengthBytes} B are evicted when the disk is full before the quota is`, () =>
    inFolder(async (folder) => {
      const store = await open(folder, diskOf(folder, quota), quota);
      const count = Math.ceil((1.5 * quota) / (onPages(lengthBytes) + DISK_PAGE_BYTES));
      await writeMany(store, count, lengthBytes);
      const sum = store.blockIds().reduce((all, block) => all + (store.lengthOf(block) ?? 0), 0);
      assert.equal(store.usedBytes, sum);
      assert.ok(store.blockIds().length > 1, "no more gives way than must");
      await store.close();
    }));

test("a full disk whose blocks are all needed refuses writes, and loses no block", () =>
  inFolder(async (folder) => {
    const store = await open(folder, diskOf(folder), quotaBytes, false, allNeeded);
    await writeMany(store, 7, CHUNK_BYTES);
    await assert.rejects(write(store, id(8), pattern(CHUNK_BYTES, 8), false, CHUNK_BYTES), {
      status: "RESOURCE_EXHAUSTED",
      message: /ENOSPC/,
    });
    assert.equal(store.blockIds().length, 7);
    assert.equal(store.usedBytes, 7 * CHUNK_BYTES);
    await store.close();
  }));

test("createLocal() makes room on the disk before the client gets the path", () =>
  inFolder(async (folder) => {
    const disk = diskOf(folder);
    const store = await open(folder, disk);
    await writeMany(store, 7, CHUNK_BYTES);
    const local = await store.createLocal(id(8), { reserveBytes: CHUNK_BYTES, isPinned: false });
    assert.ok((await disk.freeBytes(folder.path)) >= CHUNK_BYTES);
    writeFileSync(local.path, pattern(CHUNK_BYTES, 8));
    await local.reserve(CHUNK_BYTES);
    assert.ok((await disk.freeBytes(folder.path)) >= CHUNK_BYTES);
    await local.commit();
    assert.deepEqual(await read(store, id(8)), pattern(CHUNK_BYTES, 8));
    await store.close();
  }));

test("createLocal() leaves the room on the disk that other clients have reserved and not written", () =>
  inFolder(async (folder) => {
    const disk = diskOf(folder, 6.5 * CHUNK_BYTES);
    const store = await open(folder, disk);
    await writeMany(store, 5, CHUNK_BYTES);
    const begin = (n: number) =>
      store.createLocal(id(n), { reserveBytes: CHUNK_BYTES, isPinned: false });
    const written = await begin(6);
    writeFileSync(written.path, pattern(CHUNK_BYTES, 6));
    const locals = [written, await begin(7), await begin(8)];
    assert.ok((await disk.freeBytes(folder.path)) >= 2 * CHUNK_BYTES);
    assert.equal(store.blockIds().length, 3, "no more gives way than must");
    for (const local of locals) await local.abort();
    await store.close();
  }));

test("untilItFits() gives up when others always take the freed room", async () => {
  let cleared = 0;
  const full = new RockpoolError("RESOURCE_EXHAUSTED", "full", "");
  const work = () => Promise.reject(full);
  await assert.rejects(
    untilItFits(work, async () => ++cleared > 0),
    full,
  );
  assert.ok(cleared < 10);
});
