import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { KeyValueReader } from "./kv.ts";
import { openLmdb } from "./lmdb_kv.ts";
import { readMark, writeMark } from "./lmdb_mark.ts";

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
  const damaged = openLmdb(at);
  writeFileSync(file, content, { flag: "r+" });
  assert.throws(() => rowsOf(damaged.store), { status: "DATA_LOSS", message: /MDB_BAD_TXN/ });
  await damaged.store.close();
  const next = openLmdb(at);
  assert.match(next.discardReason ?? "", /damage was found in it/);
  await next.store.close();
});

/** Lets the pages of rows claim one row less than they have. */
function hideRows(file: string): void {
  const content = readFileSync(file);
  const leafFlag = 2;
  for (let head = 2 * 4096; head < content.length; head += 4096) {
    const pointerBytes = content.readUInt16LE(head + 20);
    // Pages of the free list have few rows.
    if (content.readUInt16LE(head + 18) === leafFlag && pointerBytes > 40)
      content.writeUInt16LE(pointerBytes - 2, head + 20);
  }
  writeFileSync(file, content, { flag: "r+" });
}

test("lmdb: no image is made of a store whose pages hide rows", async () => {
  const at = fresh("store");
  const file = await bigStore(at);
  const { store } = openLmdb(at);
  hideRows(file);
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

test("lmdb: rows that were hidden while the store was closed are missed before it is used", async () => {
  const at = fresh("store");
  hideRows(await bigStore(at));
  const { store, discardReason } = openLmdb(at);
  assert.match(discardReason ?? "", /it shows \d+ of its 100000 rows/);
  assert.deepEqual(rowsOf(store), []);
  await store.close();
});

test("lmdb: rows that are hidden while the store is open are missed without a checkpoint", async () => {
  const at = fresh("store");
  const file = await bigStore(at);
  const { promise: damage, resolve: onDamage } = Promise.withResolvers<string>();
  const { store } = openLmdb(at, { checkEveryMs: 1, onDamage });
  hideRows(file);
  const keepAlive = setInterval(() => {}, 1000);
  assert.match(await damage, /it shows \d+ of its 100000 rows/);
  clearInterval(keepAlive);
  await store.close();
});

test("lmdb: a store that was not closed is kept only if its disk is known to have stayed mounted", async () => {
  for (const [before, now, reason] of [
    ["ext4 1", "ext4 1", /^kept$/],
    ["ext4 1", "ext4 2", /was mounted again without/],
    ["", "", /does not tell/],
    ["ext4 1", "", /does not tell/],
  ] as const) {
    const at = fresh("store");
    const bootIdPath = join(at, "boot_id");
    writeFileSync(bootIdPath, "one");
    await openLmdb(at, { bootIdPath, mounting: before }).store.close();
    const mark = readMark(at);
    assert.ok(mark !== null);
    writeMark(at, { ...mark, isClean: false });
    const { store, discardReason } = openLmdb(at, { bootIdPath, mounting: now });
    assert.match(discardReason ?? "kept", reason);
    await store.close();
  }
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
