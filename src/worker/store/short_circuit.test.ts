import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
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
