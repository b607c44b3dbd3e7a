import assert from "node:assert/strict";
import { cpSync, existsSync, readdirSync, renameSync, rmSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import { Payload } from "../../data_plane/payload.ts";
import { until } from "../worker_fixture.ts";
import { BlockStore } from "./block_store.ts";
import type { WriterOptions } from "./block_writer.ts";
import { type Disk, nodeDisk } from "./disk.ts";
import type { FileStatePort } from "./eviction/file_states.ts";
import type { Folder } from "./store_fixture.ts";
import {
  allSafe,
  cache,
  id,
  inFolder,
  killedAfter,
  pattern,
  read,
  write,
} from "./store_fixture.ts";

const BLOCK_BYTES = CHUNK_BYTES + 100_000;
const allNeeded: FileStatePort = { ask: async (blocks) => blocks.map(() => "needed") };

/** A store with space for three blocks in MEM and, by default, for six on SSD. */
function openTiers(
  folder: Folder,
  { disk = nodeDisk(), files = allSafe, high = 1, isSynced = false, ssd = 6, hdd = 0 } = {},
): Promise<BlockStore> {
  const tier = (alias: string, blocks: number) => ({
    alias,
    directories: [
      { path: join(folder.path, alias), quotaBytes: blocks * BLOCK_BYTES, mediumType: alias },
    ],
    watermarks: { high, low: high / 2 },
  });
  const tiers = [tier("MEM", 3), tier("SSD", ssd), ...(hdd > 0 ? [tier("HDD", hdd)] : [])];
  return BlockStore.open({
    options: { tiers, isSynced },
    ...{ disk, files },
    ...nodeWorld(),
    onEvent: (event) => folder.events.push(event),
  });
}

const tierOf = (store: BlockStore, block: BlockId) => store.placeOf(block)?.tierAlias;
const filesIn = (folder: Folder, alias: string) =>
  readdirSync(join(folder.path, alias)).filter((name) => /^\d+$/.test(name));

test("moveTo() moves a block to another medium, and it is found there after a restart", () =>
  inFolder(async (folder) => {
    const store = await openTiers(folder);
    const bytes = pattern(BLOCK_BYTES, 1);
    await write(store, id(1), bytes);
    const told: string[] = [];
    store.onChange(({ kind }) => told.push(kind));
    assert.equal(await store.moveTo(id(1), "SSD"), true);
    assert.equal(await store.moveTo(id(1), "SSD"), true);
    assert.deepEqual([tierOf(store, id(1)), told], ["SSD", ["added"]]);
    assert.deepEqual(await read(store, id(1)), bytes);
    assert.deepEqual([filesIn(folder, "MEM"), filesIn(folder, "SSD")], [[], [`${id(1)}`]]);
    assert.deepEqual(
      store.status().map(({ tierAlias, usedBytes }) => [tierAlias, usedBytes]),
      [
        ["MEM", 0],
        ["SSD", BLOCK_BYTES],
      ],
    );
    assert.equal(await store.moveTo(id(2), "SSD"), false);
    await assert.rejects(store.moveTo(id(1), "HDD"), { status: "FAILED_PRECONDITION" });
    await store.close();
    const again = await openTiers(folder);
    assert.equal(tierOf(again, id(1)), "SSD");
    assert.deepEqual(await read(again, id(1)), bytes);
    await again.close();
  }));

test("an old copy that comes back without its checksums does not displace the whole one", () =>
  inFolder(async (folder) => {
    const store = await openTiers(folder, { files: allNeeded });
    const bytes = pattern(BLOCK_BYTES, 1);
    await write(store, id(1), bytes);
    cpSync(join(folder.path, "MEM"), join(folder.path, "old"), { recursive: true });
    assert.equal(await store.moveTo(id(1), "SSD"), true);
    await store.close();
    rmSync(join(folder.path, "MEM"), { recursive: true });
    renameSync(join(folder.path, "old"), join(folder.path, "MEM"));
    rmSync(join(folder.path, "MEM", "checksums", `${id(1)}`));
    const again = await openTiers(folder, { files: allNeeded });
    assert.equal(tierOf(again, id(1)), "SSD");
    assert.deepEqual(await read(again, id(1)), bytes);
    await again.close();
  }));

test("a copy that was left in a failed directory does not displace the newer one", async () => {
  for (const isReadOnly of [false, true])
    await inFolder(async (folder) => {
      const store = await openTiers(folder);
      const bytes = pattern(BLOCK_BYTES, 1);
      await write(store, id(1), bytes);
      const [failed, left] = [join(folder.path, "MEM"), join(folder.path, "left")];
      cpSync(failed, left, { recursive: true });
      await store.moveTo(id(1), "SSD");
      await store.close();
      cpSync(left, failed, { recursive: true });
      const old = join(failed, `${id(1)}`);
      const real = nodeDisk();
      await real.writeAll(old, pattern(BLOCK_BYTES, 2), false);
      utimesSync(old, 1, 1);
      const remove = async (path: string) => {
        if (isReadOnly && path === old) throw new RockpoolError("PERMISSION_DENIED", "Read only");
        return real.remove(path);
      };
      const again = await openTiers(folder, { disk: { ...real, remove }, files: allNeeded });
      assert.equal(tierOf(again, id(1)), "SSD");
      assert.deepEqual(await read(again, id(1)), bytes);
      assert.equal(existsSync(old), isReadOnly);
      await again.close();
    });
});

test("cold blocks move down when the tier is nearly full, and hot ones up", () =>
  inFolder(async (folder) => {
    const store = await openTiers(folder, { high: 0.9 });
    for (const n of [1, 2, 3]) await write(store, id(n), pattern(BLOCK_BYTES, n));
    await until(() => tierOf(store, id(1)) === "SSD" && tierOf(store, id(2)) === "SSD");
    assert.equal(tierOf(store, id(3)), "MEM");
    for (let n = 0; n < 2; n++) assert.deepEqual(await read(store, id(1)), pattern(BLOCK_BYTES, 1));
    await until(() => tierOf(store, id(1)) === "MEM");
    for (const n of [1, 2, 3]) assert.deepEqual(await read(store, id(n)), pattern(BLOCK_BYTES, n));
    await store.close();
  }));

test("blocks that may not be evicted move away for a writer that needs their room", () =>
  inFolder(async (folder) => {
    const store = await openTiers(folder, { files: allNeeded });
    const small = pattern(BLOCK_BYTES / 2, 7);
    for (let n = 0; n < 6; n++) await write(store, id(n), small, false, small.length);
    assert.equal(tierOf(store, id(5)), "MEM");
    const writer = await store.createWriter(id(9), {
      ...{ reserveBytes: 0, isPinned: false, place: { level: 0 } },
    });
    await writer.append(Payload.of(small));
    await writer.commit();
    assert.equal(tierOf(store, id(9)), "MEM");
    for (const n of [0, 1, 2, 3, 4, 5, 9]) assert.deepEqual(await read(store, id(n)), small);
    await store.close();
  }));

test("a block that is being read, or removed, while it moves is never lost or half there", () =>
  inFolder(async (folder) => {
    const store = await openTiers(folder);
    const bytes = pattern(BLOCK_BYTES, 3);
    await write(store, id(1), bytes);
    for (const medium of ["SSD", "MEM", "SSD"]) {
      const moving = store.moveTo(id(1), medium);
      const reading = Promise.all([read(store, id(1)), read(store, id(1), 100, 70_000)]);
      assert.deepEqual(await reading, [bytes, bytes.subarray(100, 70_000)]);
      await moving;
      assert.equal(tierOf(store, id(1)), medium);
    }
    const moving = store.moveTo(id(1), "MEM");
    await until(() => readdirSync(join(folder.path, "MEM", "temp")).length > 0);
    await store.remove(id(1));
    assert.equal(await moving, false);
    await write(store, id(1), pattern(1000, 4));
    assert.deepEqual(await read(store, id(1)), pattern(1000, 4));
    assert.deepEqual([...filesIn(folder, "MEM"), ...filesIn(folder, "SSD")], [`${id(1)}`]);
    assert.equal(store.usedBytes, 1000);
    await store.close();
  }));

test("a worker that is killed at any moment of a move has the block, whole and once", async () => {
  for (let changes = 0, isOver = true; isOver; changes++)
    await inFolder(async (folder) => {
      const before = await openTiers(folder);
      const bytes = pattern(BLOCK_BYTES, changes);
      await write(before, id(1), bytes);
      await before.close();
      // Opening takes changes of its own, so the disk is exchanged after that.
      let disk = nodeDisk();
      const exchanged = new Proxy(disk, { get: (_, name) => Reflect.get(disk, name) });
      const store = await openTiers(folder, { disk: exchanged });
      const killed = killedAfter(changes);
      disk = killed.disk;
      await store.moveTo(id(1), "SSD").catch(() => false);
      isOver = killed.isOver();
      await store.close();
      const after = await openTiers(folder);
      assert.deepEqual(await read(after, id(1)), bytes, `killed after ${changes} changes`);
      const copies = ["MEM", "SSD"].filter((tier) =>
        existsSync(join(folder.path, tier, `${id(1)}`)),
      );
      assert.deepEqual(copies, [tierOf(after, id(1))], `killed after ${changes} changes`);
      await after.close();
    });
});

test("damaged blocks go to quarantine instead of moving", () =>
  inFolder(async (folder) => {
    const store = await openTiers(folder);
    await write(store, id(1), pattern(BLOCK_BYTES, 1));
    const file = await nodeDisk().open(join(folder.path, "MEM", `${id(1)}`), "reuse");
    await file.write(Buffer.from("x"), 70_000);
    await file.close();
    assert.equal(await store.moveTo(id(1), "SSD"), false);
    assert.equal(store.has(id(1)), false);
    assert.equal(store.usedBytes, 0);
    assert.deepEqual(
      folder.events.map(({ kind }) => kind),
      ["blockQuarantined"],
    );
    await store.close();
  }));

test("a block stays where it is when its new directory fails before it has moved", () =>
  inFolder(async (folder) => {
    let isFailing = false;
    const disk = nodeDisk();
    const store = await openTiers(folder, {
      disk: {
        ...disk,
        open: async (path, mode) => {
          if (isFailing && path.includes("/SSD/"))
            throw new RockpoolError("DATA_LOSS", `${path}: the device fails`);
          return disk.open(path, mode);
        },
      },
      files: allNeeded,
    });
    const bytes = pattern(BLOCK_BYTES, 5);
    await write(store, id(1), bytes);
    const reader = await store.openReader(id(1));
    const moving = store.moveTo(id(1), "SSD");
    await until(() => filesIn(folder, "SSD").length === 1);
    isFailing = true;
    const place = { level: 1 };
    for (let n = 2; !store.lostDirectories().has("SSD"); n++)
      await store.createWriter(id(n), { reserveBytes: 0, isPinned: false, place }).catch(() => {});
    await reader?.close();
    await assert.rejects(moving, { status: "RESOURCE_EXHAUSTED" });
    assert.equal(tierOf(store, id(1)), "MEM");
    assert.deepEqual(await read(store, id(1)), bytes);
    await store.close();
  }));

test("blocks of a directory that is read-only at the start are served, and move out", () =>
  inFolder(async (folder) => {
    const store = await openTiers(folder, { files: allNeeded });
    const numbers = [1, 2, 3, 4];
    for (const n of numbers) {
      await write(store, id(n), pattern(BLOCK_BYTES, n));
      await store.moveTo(id(n), "SSD");
    }
    await store.close();
    const real = nodeDisk();
    const guard = async (path: string) => {
      if (path.includes("/SSD")) throw new RockpoolError("PERMISSION_DENIED", "Read only");
    };
    const disk: Disk = {
      ...real,
      makeDirectory: (path, mode) => guard(path).then(() => real.makeDirectory(path, mode)),
      rename: (from, to) => guard(from).then(() => real.rename(from, to)),
      remove: (path) => guard(path).then(() => real.remove(path)),
    };
    // The second start finds three of them twice.
    for (let start = 0; start < 2; start++) {
      const again = await openTiers(folder, { disk, files: allNeeded });
      assert.ok(again.lostDirectories().has("SSD"));
      assert.equal(again.blockCount, numbers.length);
      await until(() => numbers.filter((n) => tierOf(again, id(n)) === "MEM").length === 3);
      for (const n of numbers) assert.deepEqual(await read(again, id(n)), pattern(BLOCK_BYTES, n));
      await again.close();
    }
  }));

test("a store that syncs keeps new only copies out of memory, also when its disks are full", () =>
  inFolder(async (folder) => {
    let state: "needed" | "safe" = "needed";
    const files: FileStatePort = { ask: async (blocks) => blocks.map(() => state) };
    const store = await openTiers(folder, { files, isSynced: true });
    const bytes = pattern(BLOCK_BYTES, 1);
    const put = async (block: BlockId, options: Partial<WriterOptions> = {}) => {
      const space = { reserveBytes: 0, expectedBytes: BLOCK_BYTES, isPinned: false };
      const writer = await store.createWriter(block, { ...space, ...options });
      try {
        await writer.append(Payload.of(bytes));
        await writer.commit();
      } finally {
        await writer.abort();
      }
      return tierOf(store, block);
    };
    for (let n = 1; n <= 6; n++) assert.equal(await put(id(n), { place: { level: 0 } }), "SSD");
    // Streams reserve nothing at first. Clients on the worker's host do.
    for (const reserveBytes of [0, BLOCK_BYTES])
      await assert.rejects(put(id(7), { reserveBytes }), /only disks take.*the quota of a disk/);
    assert.equal(await put(id(8), { isInUfs: true }), "MEM");
    assert.equal(await put(id(9), { place: { mediumType: "MEM" } }), "MEM");

    state = "safe";
    await put(id(10), { waitSignal: new AbortController().signal });
    assert.deepEqual([tierOf(store, id(10)), store.has(id(1))], ["SSD", false]);
  }));

test("a store that syncs makes room on a later disk when the first is too small", () =>
  inFolder(async (folder) => {
    const store = await openTiers(folder, { files: allNeeded, isSynced: true, ssd: 1, hdd: 3 });
    const onHdd = { reserveBytes: BLOCK_BYTES, isPinned: false, place: { mediumType: "HDD" } };
    for (const n of [1, 2]) {
      const writer = await store.createWriter(id(n), onHdd);
      await writer.append(Payload.of(pattern(BLOCK_BYTES, n)));
      await writer.commit();
    }
    await write(store, id(3), pattern(2 * BLOCK_BYTES, 3), false, 2 * BLOCK_BYTES);
    assert.deepEqual(
      [1, 2, 3].map((n) => tierOf(store, id(n))),
      ["SSD", "HDD", "HDD"],
    );
    assert.deepEqual(await read(store, id(1)), pattern(BLOCK_BYTES, 1));
  }));

test("a packed block moves into a pack of the other tier", () =>
  inFolder(async (folder) => {
    const store = await openTiers(folder);
    await cache(store, id(1), pattern(1024, 1));
    assert.equal(await store.moveTo(id(1), "SSD"), true);
    await store.close();
    const packs = ["MEM", "SSD"].map((alias) => readdirSync(join(folder.path, alias, "packs")));
    assert.deepEqual(packs, [[], ["1024", "1024.index"]]);
    const again = await openTiers(folder);
    await again.recovery.done;
    assert.deepEqual(await read(again, id(1)), pattern(1024, 1));
    await again.close();
  }));
