import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { fileIdOfBlock } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { dataFile, id, inFolder, open, pattern, write } from "./store_fixture.ts";

const { signal } = new AbortController();

test("a block whose file has other bytes after a restart is not lent to a client", () =>
  inFolder(async (folder) => {
    const bytes = pattern(CHUNK_BYTES + 5, 1);
    const before = await open(folder);
    for (const block of [id(1), id(2)]) await write(before, block, bytes);
    await before.close();
    const torn = Buffer.concat([bytes.subarray(0, CHUNK_BYTES), Buffer.alloc(5)]);
    writeFileSync(dataFile(folder, id(2)), torn);

    const store = await open(folder);
    assert.equal(await store.lockLocal(id(2), AbortSignal.abort()), null);
    assert.equal(await store.lockLocal(id(2), signal), null);
    assert.equal(store.has(id(2)), false);
    const hold = await store.lockLocal(id(1), signal);
    assert.deepEqual(readFileSync(hold?.path ?? ""), bytes);
    hold?.release();
    assert.equal(store.isInUse(id(1)), false);
    await store.close();
  }));

test("optional loans of unpinned blocks leave space for others", () =>
  inFolder(async (folder) => {
    const store = await open(folder); // 8 chunks, of which 6 may be reserved
    for (const n of [1, 2, 3, 4, 5, 6]) await write(store, id(n), pattern(CHUNK_BYTES, n));
    const borrow = (n: number) => store.lockLocal(id(n), signal, true);
    const isRefused = (n: number) => assert.rejects(borrow(n), { status: "RESOURCE_EXHAUSTED" });
    const holds = [await borrow(1), await borrow(2), await borrow(1)];
    const third = await borrow(3);
    await isRefused(4);
    (await store.lockLocal(id(4), signal))?.release();
    third?.release();
    (await borrow(4))?.release();

    folder.nowMs += 1000;
    const byUsers = new Set([5, 6].map((n) => fileIdOfBlock(id(n))));
    store.setPinned({ unpersisted: new Set(), byUsers }, folder.nowMs);
    await isRefused(4);
    holds.push(await borrow(5), await borrow(6));
    assert.ok(holds.every((hold) => hold !== null));
    for (const hold of holds) hold?.release();
    await store.close();
  }));
