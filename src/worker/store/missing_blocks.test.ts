import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { dataFile, id, inFolder, open, pattern, read, write } from "./store_fixture.ts";

test("blocks whose files others removed are reported as removed, and can be written again", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    for (const n of [1, 2, 3]) await write(store, id(n), pattern(1000, n));
    const told: string[] = [];
    store.onChange(({ kind }) => told.push(kind));
    for (const n of [1, 3]) rmSync(dataFile(folder, id(n)));
    await store.missing.look();
    assert.deepEqual([store.blockIds(), store.usedBytes], [[id(2)], 1000]);
    assert.deepEqual(told, ["removed", "removed"]);
    assert.equal(folder.events.at(-1)?.kind, "blockFilesGone");
    await write(store, id(1), pattern(1000, 1));
    await store.missing.look();
    assert.deepEqual([store.blockIds(), store.usedBytes], [[id(2), id(1)], 2000]);
    await store.close();
  }));

test("blocks of a disk that was away are listed again when it is back", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    const numbers = Array.from({ length: 40 }, (_, at) => at + 1);
    for (const n of numbers) await write(store, id(n), pattern(1000, n));
    const [mounted, away] = [join(folder.path, "alluxioworker"), join(folder.path, "away")];
    renameSync(mounted, away);
    for (let looks = 0; looks < 2; looks++) await store.missing.look();
    assert.equal(store.blockCount, 0);
    renameSync(away, mounted);
    await store.missing.look();
    for (const n of numbers) assert.deepEqual(await read(store, id(n)), pattern(1000, n));
    assert.equal(store.usedBytes, numbers.length * 1000);
    await store.close();
  }));
