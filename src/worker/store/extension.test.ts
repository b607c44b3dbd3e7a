import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { test } from "node:test";
import { sequenceOfSerial } from "../../base/common/revisions.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { BlockStore } from "./block_store.ts";
import { unlessOfDisk } from "./disk.ts";
import {
  dataFile,
  id,
  inFolder,
  killedAfter,
  open,
  pattern,
  read,
  write,
} from "./store_fixture.ts";

const BYTES = pattern(150_000, 7);
const base = { id: id(1), lengthBytes: 70_000 };
const PREFIX = BYTES.subarray(0, base.lengthBytes);
const longer = { id: id(1, sequenceOfSerial(1)), lengthBytes: BYTES.length, isFull: false, base };
const { signal } = new AbortController();

async function extend(store: BlockStore, block = longer): Promise<boolean> {
  const writer = await store.createExtension(block);
  if (writer === null) return false;
  try {
    await writer.append(Payload.of(BYTES.subarray(base.lengthBytes)));
    await writer.commit();
    return true;
  } finally {
    await writer.abort();
  }
}

test("an extension shares the file of its base, which is never lent, reused or extended twice", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    await write(store, base.id, PREFIX);
    assert.ok(await extend(store));
    assert.equal(statSync(dataFile(folder, base.id)).nlink, 2);
    assert.equal(await extend(store, { ...longer, id: id(1, sequenceOfSerial(2)) }), false);
    for (const block of [base, longer]) assert.equal(await store.lockLocal(block.id, signal), null);
    assert.ok(BYTES.equals(await read(store, longer.id)));
    await store.remove(longer.id);
    await write(store, id(2), pattern(BYTES.length, 3));
    assert.ok(PREFIX.equals(await read(store, base.id)));
    await store.close();
  }));

test("a file that a client may have mapped is not extended", () =>
  inFolder(async (folder) => {
    const store = await open(folder);
    await write(store, base.id, PREFIX);
    (await store.lockLocal(base.id, signal))?.release();
    assert.equal(await extend(store), false);
    await store.close();
  }));

test("a kill at any step of an extension leaves the base whole", async () => {
  let interrupted = 0;
  for (let changes = 0, isDone = false; !isDone; changes++)
    await inFolder(async (folder) => {
      const killed = await open(folder, killedAfter(changes).disk).catch(unlessOfDisk);
      if (killed === null) return;
      await write(killed, base.id, PREFIX).catch(unlessOfDisk);
      if (!killed.has(base.id)) return killed.close();
      isDone = (await extend(killed).catch(unlessOfDisk)) === true;
      if (!isDone) interrupted += 1;
      await killed.close();
      const store = await open(folder);
      assert.ok(PREFIX.equals(await read(store, base.id)));
      assert.equal(store.usedBytes, PREFIX.length + (isDone ? BYTES.length : 0));
      const isLonger = statSync(dataFile(folder, base.id)).size > PREFIX.length;
      if (isLonger) assert.equal(await store.lockLocal(base.id, signal), null);
      if (isDone) assert.ok(BYTES.equals(await read(store, longer.id)));
      await store.close();
    });
  assert.ok(interrupted >= 3);
});
