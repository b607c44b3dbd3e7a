import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import type { Disk, DiskFile } from "./disk.ts";
import { nodeDisk } from "./disk.ts";
import { dataFile, id, inFolder, open, pattern, read, write } from "./store_fixture.ts";

/** Counts the reads that block the event loop, and the others. */
function countingDisk(isInMemory: boolean) {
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
    isInMemory: async () => isInMemory,
  };
  return { disk, counts };
}

for (const [where, isInMemory, expected] of [
  ["on a disk never block the event loop, even just after its write", false, { now: 0, later: 2 }],
  ["in tmpfs are not passed to another thread", true, { now: 2, later: 0 }],
] as const)
  test(`reads of a block ${where}`, async () => {
    await inFolder(async (folder) => {
      const bytes = pattern(CHUNK_BYTES, 7);
      const { disk, counts } = countingDisk(isInMemory);
      const store = await open(folder, disk);
      await write(store, id(1), bytes);
      assert.deepEqual(await read(store, id(1), 70_000, 140_000), bytes.subarray(70_000, 140_000));
      assert.deepEqual(await read(store, id(1)), bytes);
      assert.deepEqual(counts, expected);
      assert.equal(store.isInMemory(id(1)), isInMemory);
      await store.close();
    });
  });

test("a short read notices damage like a long one", async () => {
  await inFolder(async (folder) => {
    const { disk, counts } = countingDisk(true);
    const store = await open(folder, disk);
    await write(store, id(1), pattern(1000, 7));
    writeFileSync(dataFile(folder, id(1)), pattern(1000, 8));
    await assert.rejects(read(store, id(1), 0, 10), { status: "DATA_LOSS" });
    assert.equal(counts.now, 1);
    assert.equal(store.has(id(1)), false);
    await store.close();
  });
});
