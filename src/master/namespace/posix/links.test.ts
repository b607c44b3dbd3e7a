import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  append,
  createMaster,
  list,
  persistNext,
  REMOVE,
  root,
  writeAsync,
} from "../../leader/ufs_fixture.ts";
import type { Call, ListOffset, ListPage } from "../../model/api.ts";
import { PRIMARY_INDEX } from "../../model/posix/hard_links.ts";
import { encodeLinkFile, LINK_FILE_BYTES } from "../../model/posix/link_file.ts";
import { checkRow } from "../../model/row_check.ts";
import { NAMESPACE_KEYS } from "../../model/row_keys.ts";
import {
  ALICE,
  at,
  CREATE_DIRECTORY,
  callBy,
  LIST,
  NO_CHANGE,
  STATUS,
  until,
} from "../master_fixture.ts";

const alice = callBy(ALICE);
const LINK = { mode: 0, persists: true, isThrough: false, ttlMs: -1, ttlAction: "FREE" } as const;
const linkFile = (target: string) => `${Buffer.from(encodeLinkFile(Buffer.from(target)))}`;

/** A master whose store has the file /d/f. */
function setUp() {
  const master = createMaster();
  const { fileSystem, posix } = master;
  master.put("d/f", "data");
  return {
    ...master,
    link: (from: string, to: string, call = root) => posix.link(call, at(from), at(to)),
    symlink: (target: string, path: string) =>
      posix.makeSpecial(root, at(path), {
        special: { kind: "symlink", target: Buffer.from(target) },
        ...LINK,
      }),
    open: (path: string, call: Call = root) =>
      fileSystem.getStatus(call, at(path), { ...STATUS, accessBits: 4 }),
    stored: (path: string) => readFileSync(join(master.root, path), "utf8"),
  };
}

test("a link is one entry, and with an unlink a rename in the store", async () => {
  const master = setUp();
  const { fileSystem, journal, link, open } = master;
  const { id, blocks } = await open("/d/f");
  const entries = journal.log.length;
  const linked = await link("/d/f", "/d/g");
  assert.deepEqual([linked.id, linked.blocks, linked.posix?.linkCount], [id, blocks, 2]);
  assert.equal(journal.log.length, entries + 1);
  await fileSystem.remove(root, at("/d/f"), REMOVE);
  const left = await open("/d/g");
  assert.deepEqual([left.id, left.persistence, left.posix?.linkCount], [id, "PERSISTED", 1]);
  assert.deepEqual([readdirSync(join(master.root, "d")), master.stored("d/g")], [["g"], "data"]);
  assert.deepEqual([master.removedBlocks, master.persistQueue.pending(1, null)], [[], []]);
});

test("a link whose answer was lost succeeds once at the next leader", async () => {
  const master = setUp();
  const call = { ...root, operationId: { high: 1n, low: 2n } };
  await master.open("/d/f");
  master.journal.weather = "lostAfterApply";
  await assert.rejects(master.link("/d/f", "/g", call), { status: "UNAVAILABLE" });
  const { posix } = master.takeOver();
  assert.equal((await posix.link(call, at("/d/f"), at("/g"))).posix?.linkCount, 2);
  await assert.rejects(posix.link(root, at("/d/f"), at("/g")), { status: "ALREADY_EXISTS" });
});

test("links to directories, to files of others, and over external files are refused", async () => {
  const { fileSystem, link, put } = setUp();
  put("external");
  await fileSystem.createDirectory(root, at("/open"), { ...CREATE_DIRECTORY, mode: 0o777 });
  await assert.rejects(link("/d", "/e"), { reason: "NOT_PERMITTED" });
  await assert.rejects(link("/d/f", "/open/f", alice), { reason: "NOT_PERMITTED" });
  await assert.rejects(link("/d/f", "/external"), { status: "ALREADY_EXISTS" });
});

test("a TTL takes only the names in its tree", async () => {
  const master = setUp();
  const { fileSystem, state, world, link } = master;
  await link("/d/f", "/d/inner");
  await link("/d/f", "/outer");
  const rows = () => [...state.store.range(NAMESPACE_KEYS)];
  for (const { key, value } of rows()) checkRow(key, value);
  await fileSystem.setAttribute(root, at("/d"), { ...NO_CHANGE, ttlMs: 1, ttlAction: "DELETE" });
  world.pass(Date.now() - world.clock.wallMs());
  await until(() => {
    if (master.ufs.workingCount === 0) world.pass(1000);
    return rows().every(({ key }) => key[0] !== PRIMARY_INDEX);
  });
  assert.deepEqual([await list(master, "/"), master.stored("outer")], [["/outer"], "data"]);
});

test("the other names outlive an external delete of the first", async () => {
  const master = setUp();
  const { link, open, persistQueue } = master;
  const { id: nodeId } = await link("/d/f", "/g");
  await link("/g", "/h");
  await persistNext(master, "data");
  rmSync(join(master.root, "d/f"));
  assert.deepEqual(await list(master, "/d", { loadMetadata: "always" }), []);
  const left = await open("/h");
  assert.deepEqual(
    [left.nodeId, left.posix?.linkCount, left.ufsPath],
    [nodeId, 2, join(master.root, "g")],
  );
  assert.deepEqual(persistQueue.pending(1, null)[0]?.blocks, [
    { blockId: left.blocks[0]?.blockId, lengthBytes: 4, isStored: true },
  ]);
});

test("symbolic links are followed to readable files within the namespace, and no further", async () => {
  const master = setUp();
  const { posix, symlink, open } = master;
  await symlink("d", "/directory");
  await symlink("directory/../directory/f", "/link");
  assert.deepEqual((await open("/link", alice)).blocks, (await open("/d/f")).blocks);
  const kept = await open("/link", { links: "kept", ...root });
  assert.deepEqual(
    [kept.lengthBytes, Buffer.from(kept.posix?.linkTarget ?? [])],
    [0, Buffer.from("directory/../directory/f")],
  );
  await assert.rejects(open("/link", { links: "refused", ...root }), /symbolic link/);
  await posix.setAttributes(root, at("/d"), { mode: 0o700 });
  await assert.rejects(open("/link", alice), /symbolic link/);
  for (const [name, target] of Object.entries({
    loop: "loop",
    absolute: "/d/f",
    above: "../d/f",
    dangling: "none",
  })) {
    await symlink(target, `/${name}`);
    await assert.rejects(open(`/${name}`), /symbolic link/);
  }
  await assert.rejects(symlink("x".repeat(4096), "/long"), { status: "INVALID_ARGUMENT" });
});

test("links are recognized in the store, also many long ones, and other files are not", async () => {
  const master = setUp();
  const { put, open } = master;
  put("plain", "x".repeat(LINK_FILE_BYTES));
  put("link", "rockpool symbolic link 1\nnew".padEnd(4133, "\0"));
  for (let count = 0; count < 300; count++) put(`many/${count}`, linkFile("x".repeat(4095)));
  await writeAsync(master, "/new", [7]);
  assert.equal((await open("/link")).lengthBytes, 7);
  assert.equal((await open("/plain")).lengthBytes, LINK_FILE_BYTES);
  assert.equal((await list(master, "/many")).length, 300);
  await assert.rejects(open("/many/299"), /symbolic link/);
});

test("an eviction waits for the copy of another name, and leaves both in the store", async () => {
  const master = setUp();
  const evict = () => master.fileSystem.remove(root, at("/d"), { ...REMOVE, isAlluxioOnly: true });
  await master.link("/d/f", "/g");
  await assert.rejects(evict(), /hard link \/g is still on its way/);
  await persistNext(master, "data");
  await evict();
  assert.deepEqual(["d/f", "g"].map(master.stored), ["data", "data"]);
});

for (const changed of ["d/f", "g"])
  test(`an external rewrite of ${changed} separates it from the other names`, async () => {
    const master = setUp();
    const { id: nodeId } = await master.link("/d/f", "/g");
    await master.link("/d/f", "/h");
    await persistNext(master, "data");
    await persistNext(master, "data");
    master.put(changed, "external");
    await list(master, "/", { loadMetadata: "always", isRecursive: true });
    const [theirs, ours] = [await master.open(`/${changed}`), await master.open("/h")];
    assert.deepEqual([theirs.lengthBytes, ours.lengthBytes, ours.posix?.linkCount], [8, 4, 2]);
    assert.notEqual(theirs.nodeId ?? theirs.id, nodeId);
    await master.fileSystem.remove(root, at("/d/f"), REMOVE);
  });

test("a listing resumes after the id of a link", async () => {
  const { fileSystem, link, symlink } = setUp();
  for (const name of ["a", "g"]) await link("/d/f", `/d/${name}`);
  for (const name of ["b", "h"]) await symlink("f", `/d/${name}`);
  const options = { ...LIST, batchSize: 1, prefix: "", hasEntryIds: true };
  let offset: ListOffset = { kind: "start" };
  for (const name of "abfgh") {
    const page: ListPage = await fileSystem.listStatusPartial(root, at("/d"), {
      ...options,
      offset,
    });
    const [info] = page.fileInfos;
    assert.ok(info !== undefined);
    assert.deepEqual([info.name, info.lengthBytes, page.isTruncated], [name, 4, name !== "h"]);
    offset = { kind: "afterId", id: info.id };
  }
});

test("the upload of another name outlasts appends, and its blocks are freed afterwards", async () => {
  const master = setUp();
  const { persistQueue, world, removedBlocks } = master;
  const { id, blocks } = await master.link("/d/f", "/g");
  const uploads = persistQueue.pending(9, null);
  await append(master, id);
  await append(master, id);
  assert.deepEqual(persistQueue.pending(9, null), uploads);
  const isFreed = () => blocks.some(({ blockId }) => removedBlocks.includes(blockId));
  assert.ok(!isFreed());
  await persistNext(master, "data");
  assert.equal(master.stored("g"), "data");
  await until(() => {
    world.pass(1000);
    return persistQueue.pending(9, null).length === 2;
  });
  await persistNext(master, "data++");
  await persistNext(master, "data++");
  assert.deepEqual(
    [master.stored("d/f"), master.stored("g"), isFreed()],
    ["data++", "data++", true],
  );
});

test("fsync awaits a name whose upload starts over because the primary has overtaken it", async () => {
  const master = setUp();
  const { persistQueue, edits } = master;
  const { id } = await master.link("/d/f", "/g");
  const overtake = async () => {
    await append(master, id);
    await until(() => {
      master.world.pass(1000);
      return persistQueue.pending(9, null).length === 2;
    });
  };
  let rounds = 0;
  persistQueue.attach?.({
    endObsolete() {},
    strandedMs: () => 0,
    async expedite() {
      if (rounds++ === 0) await overtake();
      await persistNext(master, "data+");
      return null;
    },
  });
  await edits.persist(root, id);
  assert.deepEqual([master.stored("d/f"), master.stored("g"), rounds], ["data+", "data+", 2]);
});
