import assert from "node:assert/strict";
import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { TakePiece } from "../../../ufs/under_file_system.ts";
import {
  at,
  CREATE_FILE,
  LIST,
  type MasterFixture,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, list, REMOVE, rejects, root, whileBusy } from "../ufs_fixture.ts";

const NAMES = ["a", "b", "c", "d", "e", "f"];
const pathsOf = (names: readonly string[]) => names.map((name) => `/d/${name}`);

/** A master whose store has the directory `/d`, and passes it in pieces of two as a test allows. */
function createSlowStore(names: readonly string[] = NAMES) {
  const fixture = createMaster();
  for (const name of names) fixture.put(`d/${name}`);
  const store = {
    allowedCount: 1,
    listingCount: 0,
    /** Called before each piece; false: the directory is gone. */
    onPiece: (_number: number): boolean => true,
  };
  const listInPieces = async (path: string, take: TakePiece) => {
    const all = await fixture.ufs.list(path);
    if (all === null) return false;
    const children = all.toSorted((a, b) => names.indexOf(a.name) - names.indexOf(b.name));
    store.listingCount += 1;
    for (let number = 0; number * 2 < children.length; number++) {
      await until(() => number < store.allowedCount);
      if (!store.onPiece(number)) return false;
      await take(children.slice(number * 2, number * 2 + 2), children[number * 2 + 2]?.name);
    }
    return true;
  };
  Object.assign(fixture.ufs.capabilities, { paging: { listInPieces } });
  const isListed = () => {
    const directory = fixture.state.view.walk(at("/d")).inodes[1];
    return directory?.kind === "directory" && directory.isListed;
  };
  const allowAll = () => {
    store.allowedCount = Infinity;
  };
  return { ...fixture, store, isListed, allowAll };
}

function readerOf({ fileSystem }: MasterFixture, path = "/d", isRecursive = false) {
  const batches = fileSystem.listStatus(root, at(path), { ...LIST, isRecursive });
  const iterator = batches[Symbol.asyncIterator]();
  const next = async () => {
    const batch = await iterator.next();
    return batch.done === true ? null : batch.value.map((info) => info.path);
  };
  const rest = async () => {
    const paths: string[] = [];
    for (let some = await next(); some !== null; some = await next()) paths.push(...some);
    return paths;
  };
  return { next, rest };
}

function pageOf({ fileSystem }: MasterFixture, name: string, withoutCount = true) {
  const offset = { kind: "afterName", name } as const;
  const options = { ...LIST, offset, batchSize: 1, prefix: "", withoutCount };
  return fileSystem.listStatusPartial(root, at("/d"), options);
}

test("readers get the first names before the store has shown the last, from one load", async () => {
  const master = createSlowStore();
  const [first, second] = [readerOf(master), readerOf(master)];
  assert.deepEqual(await first.next(), pathsOf(["a", "b"]));
  assert.deepEqual(await second.next(), pathsOf(["a", "b"]));
  assert.equal(master.isListed(), false);
  master.allowAll();
  assert.deepEqual(await second.rest(), pathsOf(NAMES.slice(2)));
  assert.equal(master.isListed(), true, "the first reader has held up nobody");
  assert.deepEqual(await first.rest(), pathsOf(NAMES.slice(2)));
  assert.equal(master.store.listingCount, 1);
});

test("a recursive listing goes into directories that are being loaded", async () => {
  const master = createSlowStore();
  const reader = readerOf(master, "/", true);
  assert.deepEqual(await reader.next(), ["/d", ...pathsOf(["a", "b"])]);
  master.allowAll();
  assert.deepEqual(await reader.rest(), pathsOf(NAMES.slice(2)));
});

test("files that the namespace had before come in their turn", async () => {
  const master = createSlowStore();
  await master.fileSystem.getStatus(root, at("/d/e"), STATUS);
  await master.fileSystem.createFile(root, at("/d/cached"), CREATE_FILE);
  const reader = readerOf(master);
  assert.deepEqual(await reader.next(), pathsOf(["a", "b"]));
  master.allowAll();
  assert.deepEqual(await reader.rest(), pathsOf(["c", "cached", "d", "e", "f"]));
});

test("a known file that the store has lost is not listed", async () => {
  const master = createSlowStore();
  await master.fileSystem.getStatus(root, at("/d/b"), STATUS);
  rmSync(join(master.root, "d/b"));
  const reader = readerOf(master);
  assert.deepEqual(await reader.next(), pathsOf(["a"]));
  master.allowAll();
  assert.deepEqual(await reader.rest(), pathsOf(NAMES.slice(2)));
});

test("pages are answered during the load, unless they count the directory", async () => {
  const master = createSlowStore();
  const counted = pageOf(master, "", false);
  const { fileInfos, isTruncated, fileCount } = await pageOf(master, "");
  assert.deepEqual([fileInfos[0]?.name, isTruncated, fileCount], ["a", true, -1]);
  const last = pageOf(master, "e");
  master.allowAll();
  assert.deepEqual([(await last).fileInfos[0]?.name, (await last).isTruncated], ["f", false]);
  assert.equal((await counted).fileCount, NAMES.length);
  assert.equal(master.store.listingCount, 1);
});

test("a store that fails half way gives an error, and a page goes on from there", async () => {
  const master = createSlowStore();
  const reader = readerOf(master);
  await reader.next();
  master.store.onPiece = () => {
    throw new RockpoolError("UNAVAILABLE", "The store is down");
  };
  master.allowAll();
  await rejects(reader.rest(), "UNAVAILABLE", /is down/);
  assert.equal(master.isListed(), false);
  master.store.onPiece = () => true;
  assert.equal((await pageOf(master, "b")).fileInfos[0]?.name, "c");
  assert.deepEqual(await list(master, "/d"), pathsOf(NAMES));
});

test("a directory that vanishes half way is asked for again", async () => {
  const master = createSlowStore();
  const reader = readerOf(master);
  await reader.next();
  master.store.onPiece = () => master.store.listingCount > 1;
  master.allowAll();
  assert.deepEqual(await reader.rest(), pathsOf(NAMES.slice(2)));
});

test("a change of leader gives an error, and the next leader lists all", async () => {
  const master = createSlowStore();
  const reader = readerOf(master);
  await reader.next();
  const next = master.takeOver();
  master.store.allowedCount = 2;
  await rejects(reader.rest(), "UNAVAILABLE", /leads no more/);
  assert.equal(master.isListed(), false);
  assert.equal((await pageOf(next, "b")).fileInfos[0]?.name, "c");
  master.allowAll();
  assert.deepEqual(await list(next, "/d"), pathsOf(NAMES));
});

test("a directory that is renamed half way is listed completely", async () => {
  const master = createSlowStore();
  const reader = readerOf(master);
  await reader.next();
  await master.fileSystem.rename(root, at("/d"), at("/e"), { isOverwrite: false, persists: false });
  master.allowAll();
  assert.deepEqual(await reader.rest(), pathsOf(NAMES.slice(2)));
});

test("a store that breaks its order fails the reader, and is loaded all the same", async () => {
  const master = createSlowStore(["b", "c", "d", "e", "f", "a"]);
  const reader = readerOf(master);
  await reader.next();
  master.allowAll();
  await rejects(reader.rest(), "FAILED_PRECONDITION", /out of order/);
  assert.deepEqual(await list(master, "/d"), pathsOf(NAMES));
});

test("names that UTF-16 sorts otherwise come in the order of the namespace", async () => {
  const names = ["a", "b", "x\u{1f600}1", "x\u{1f600}2", "x\u{1f600}3", "x\uff01"];
  const master = createSlowStore(names);
  master.store.allowedCount = 2;
  const reader = readerOf(master);
  assert.deepEqual(await reader.next(), pathsOf(["a", "b"]));
  const rest = reader.rest();
  master.allowAll();
  assert.deepEqual(await rest, pathsOf(["x\uff01", ...names.slice(2, 5)]));
});

test("a load outlasts readers that keep changing the directory", async () => {
  const master = createSlowStore();
  const reader = readerOf(master);
  await reader.next();
  const rest = whileBusy(master, () => {
    master.allowAll();
    return reader.rest();
  });
  assert.deepEqual(await rest, pathsOf(NAMES.slice(2)));
});

test("a directory that others move away half way gives an error, also in pages", async () => {
  const master = createSlowStore();
  const reader = readerOf(master);
  await reader.next();
  renameSync(join(master.root, "d"), join(master.root, "e"));
  master.store.onPiece = () => false;
  master.allowAll();
  await rejects(reader.rest(), "NOT_FOUND");
  await rejects(pageOf(master, "b"), "NOT_FOUND");
});

test("a tree that a reader has begun to list is removed once it is loaded", async () => {
  const master = createSlowStore();
  await readerOf(master).next();
  const removed = master.fileSystem.remove(root, at("/d"), REMOVE);
  // Two comparisons with the store fit into these calls.
  for (let count = 0; count < 50; count++) await master.ufs.list(master.root);
  master.allowAll();
  await removed;
  assert.equal(existsSync(join(master.root, "d")), false);
});

for (const how of ["a removal", "a time to live"])
  test(`a file that leaves the cluster alone by ${how} during a load is listed again`, async () => {
    const master = createSlowStore();
    const { fileSystem, world, events } = master;
    await pageOf(master, "");
    if (how === "a removal")
      await fileSystem.remove(root, at("/d/a"), { ...REMOVE, isAlluxioOnly: true });
    else {
      const ttl = { ttlMs: 1, ttlAction: "DELETE_ALLUXIO" } as const;
      await fileSystem.createFile(root, at("/d/0"), { ...CREATE_FILE, ...ttl });
      master.put("d/0", "");
      await fileSystem.completeFile(root, at("/d/0"), { ...COMPLETE, ufsLengthBytes: 0 });
      world.pass(1000);
      await until(() => events.some(({ kind }) => kind === "ttlExpired"));
    }
    master.allowAll();
    assert.deepEqual(await list(master, "/d"), pathsOf(readdirSync(join(master.root, "d"))));
    assert.equal(master.isListed(), true);
  });

test("a later page does not follow a load from which a file has left", async () => {
  const master = createSlowStore(["a", "b", "c", "d", "e", "f", "g", "h"]);
  master.store.allowedCount = 3;
  await pageOf(master, "c");
  await master.fileSystem.remove(root, at("/d/b"), { ...REMOVE, isAlluxioOnly: true });
  const page = pageOf(master, "a");
  master.allowAll();
  assert.equal((await page).fileInfos[0]?.name, "b");
});
