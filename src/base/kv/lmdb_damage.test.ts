import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { KeyValueReader } from "./kv.ts";
import { openLmdb } from "./lmdb_kv.ts";
import { readMark, writeMark, writeTrial } from "./lmdb_mark.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-damage-"));
after(() => rmSync(folder, { recursive: true, force: true }));
const fresh = (name: string) => mkdtempSync(join(folder, name));
const keyOf = (number: number) => Uint8Array.of(number >>> 16, number >>> 8, number);
const rowsOf = (reader: KeyValueReader) => [
  ...reader.range({ start: Uint8Array.of(0), end: Uint8Array.of(255) }),
];

/**
 * Creates and closes a store that is large enough to have branch pages.
 * @returns its file
 */
async function bigStore(at: string): Promise<string> {
  const { store } = openLmdb(at);
  const value = new Uint8Array(50);
  for (let round = 0; round < 100; round++)
    store.transact((t) => {
      for (let i = 0; i < 1000; i++) t.put(keyOf(round * 1000 + i), value);
    });
  await store.close();
  return join(at, "store.mdb");
}

test("lmdb: inconsistent pages count as damage", async () => {
  const at = fresh("store");
  const file = await bigStore(at);
  const content = readFileSync(file);
  const [pageBytes, branchFlag] = [4096, 1];
  // Removes all children but the first from the branch pages.
  for (let page = 2; page * pageBytes < content.length; page++)
    if (content.readUInt16LE(page * pageBytes + 18) === branchFlag)
      content.writeUInt16LE(26, page * pageBytes + 20);
  writeFileSync(file, content);
  const damaged = openLmdb(at);
  assert.throws(() => rowsOf(damaged.store), { status: "DATA_LOSS" });
  await damaged.store.close();
  const next = openLmdb(at);
  assert.match(next.discardReason ?? "", /damage was found in it: MDB_PROBLEM/);
  await next.store.close();
});

test("lmdb: a row that is marked as a subtree counts as damage", async () => {
  const at = fresh("store");
  const file = await bigStore(at);
  const content = readFileSync(file);
  const [headBytes, leafFlag, treeFlag] = [24, 2, 4];
  for (let page = 2; page < content.length / 4096; page++)
    if (content.readUInt16LE(page * 4096 + 18) === leafFlag) {
      const head = page * 4096;
      const firstNode = head + headBytes + content.readUInt16LE(head + headBytes);
      content.writeUInt16LE(treeFlag, firstNode + 4);
    }
  writeFileSync(file, content);
  const damaged = openLmdb(at);
  assert.throws(() => rowsOf(damaged.store), { status: "DATA_LOSS", message: /MDB_BAD_TXN/ });
  await damaged.store.close();
  const next = openLmdb(at);
  assert.match(next.discardReason ?? "", /damage was found in it/);
  await next.store.close();
});

/** A store whose pages of rows claim one row less than they have. @returns its folder */
async function storeWithHiddenRows(): Promise<string> {
  const at = fresh("store");
  const file = await bigStore(at);
  const content = readFileSync(file);
  const leafFlag = 2;
  for (let head = 2 * 4096; head < content.length; head += 4096) {
    const pointerBytes = content.readUInt16LE(head + 20);
    // Pages of the free list have few rows.
    if (content.readUInt16LE(head + 18) === leafFlag && pointerBytes > 40)
      content.writeUInt16LE(pointerBytes - 2, head + 20);
  }
  writeFileSync(file, content);
  return at;
}

test("lmdb: no image is made of a store whose pages hide rows", async () => {
  const at = await storeWithHiddenRows();
  const { store } = openLmdb(at);
  assert.ok(rowsOf(store).length < 100_000);
  const image = join(at, "image");
  await assert.rejects(store.writeImage(image), {
    status: "DATA_LOSS",
    message: /its 100000 rows/,
  });
  assert.equal(existsSync(image), false);
  await store.close();
  const next = openLmdb(at);
  assert.match(next.discardReason ?? "", /it shows \d+ of its 100000 rows/);
  await next.store.close();
});

test("lmdb: the check after a crash finds hidden rows", async () => {
  const at = await storeWithHiddenRows();
  const mark = readMark(at);
  assert.ok(mark !== null);
  writeMark(at, { ...mark, isClean: false });
  writeTrial(at, "used");
  const { store, discardReason } = openLmdb(at);
  assert.match(discardReason ?? "", /it shows \d+ of its 100000 rows/);
  await store.close();
});

test("lmdb: rows that are written during a check are no damage", async () => {
  const at = fresh("store");
  await bigStore(at);
  const { store } = openLmdb(at);
  let added = 100_000;
  const add = async () => store.transact((t) => t.put(keyOf(added++), Uint8Array.of(1)));
  for (let round = 0; round < 2; round++) {
    void add(); // in the turn of the snapshot
    const snapshot = store.snapshot();
    await snapshot.check(add);
    snapshot.close();
  }
  assert.equal(rowsOf(store).length, added);
  await store.close();
});
