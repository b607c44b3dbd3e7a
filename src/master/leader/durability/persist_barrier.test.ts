import assert from "node:assert/strict";
import { existsSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { LIST_BATCH } from "../../../base/common/limits.ts";
import type { BlockMaster } from "../../model/api.ts";
import { lastOf } from "../../model/inode_tree.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, REMOVE, rejects, root, writeAsync } from "../ufs_fixture.ts";
import { PersistScheduler } from "./persist_scheduler.ts";
import type { WorkerControl } from "./persist_task.ts";
import { successorsOf, treeOf } from "./successors.ts";

const OLD = at("/db/t/data/day=1/old");
const NEW = at("/db/t/data/day=2/new");

/** A master with a stored file, and a worker with one slot. The scheduler never polls. */
function setUp() {
  const fixture = createMaster();
  const { fileSystem, world, state } = fixture;
  fixture.put(OLD);
  utimesSync(join(fixture.root, OLD), 1, 1);
  const worker = { hasBlocks: true, asked: [] as (string | null)[], before: async () => {} };
  const control: WorkerControl = {
    async persistFile(_, { fileId, tempUfsPath }) {
      worker.asked.push(state.view.pathOf(fileId));
      await worker.before();
      writeFileSync(tempUfsPath, "x");
      const stored = await fixture.ufs.status(tempUfsPath);
      return { lengthBytes: 1, ufsFingerprint: stored?.fingerprint ?? "" };
    },
  };
  const blocks = {
    workers: () => [{ id: 1n, isLive: true, address: {} }],
    locationsOf: () => (worker.hasBlocks ? [{ workerId: 1n }] : []),
  } as unknown as BlockMaster;
  const retries: number[] = [];
  const scheduler = new PersistScheduler({
    health: { suspectStore() {}, cutOffMs: () => null },
    queue: fixture.persistQueue,
    blocks,
    control,
    world,
    options: { concurrencyMax: 1, perWorkerMax: 1, pollMs: Infinity },
    onEvent: (event) => event.kind === "persistFailed" && retries.push(event.retryInMs),
  });
  scheduler.start();
  return {
    ...fixture,
    worker,
    scheduler,
    retries,
    write: (path: string) => writeAsync(fixture, path, [1]),
    isStored: (path: string) => existsSync(join(fixture.root, path)),
    remove: (path: string, isUnchecked = false) =>
      fileSystem.remove(root, at(path), { ...REMOVE, isUnchecked }),
    sync: (path: string) =>
      fileSystem.getStatus(root, at(path), { ...STATUS, awaitsPersist: true }),
  };
}

const forever = () => new Promise<void>(() => {});

test("the tree of a path is its directory, without partitions", () => {
  assert.equal(treeOf(at("/db/t/data/y=1/m=2/f")), "/db/t/data");
  assert.equal(treeOf(at("/home/bob/f")), "/home/bob");
  for (const path of ["/f", "/k=v/f"]) assert.equal(treeOf(at(path)), "/");
});

test("outside its tree, a delete waits for its own client's files, unless they are stuck", async () => {
  for (const failure of [null, "INVALID_ARGUMENT", "UNAVAILABLE"] as const) {
    const { fileSystem, blockNamespace, write, worker, isStored } = setUp();
    const [call, own] = [{ ...root, client: { leftMs: null } }, at("/db/t/metadata/v2")];
    await write("/db/u/of another client");
    await fileSystem.createFile(call, own, { ...CREATE_FILE, isRecursive: true });
    await blockNamespace.commitBlock(await fileSystem.newBlockId(call, own), 1);
    await fileSystem.completeFile(call, own, { ...COMPLETE, isAsyncPersist: true });
    worker.before = async () => {
      if (worker.asked.at(-1) !== own) throw new RockpoolError("INVALID_ARGUMENT", "Bad");
      if (failure !== null) throw new RockpoolError(failure, "Bad");
    };
    const isOutage = failure === "UNAVAILABLE";
    const removal = fileSystem.remove(call, OLD, REMOVE);
    await (isOutage ? assert.rejects(removal, { status: failure }) : removal);
    assert.deepEqual([worker.asked[0], isStored(own), isStored(OLD)], [own, !failure, isOutage]);
  }
});

for (const [made, written, waits] of [
  ["/db/2", "/db/2/state/rank1", true],
  ["/db/2/rank0", "/db/2/rank1/shard", true],
  ["/db/2", "/db/other/f", false],
  ["/db/t/2", "/db/t/3/f", false],
] as const)
  test(`after making ${made}, a delete ${waits ? "waits for" : "ignores"} another client's ${written}`, async () => {
    const { fileSystem, write, worker, isStored } = setUp();
    const connect = () => ({ ...root, client: { leftMs: null }, instanceId: "first host" });
    await fileSystem.createDirectory(connect(), at(made), {
      ...CREATE_DIRECTORY,
      isRecursive: true,
    });
    await write(written);
    worker.hasBlocks = false;
    const removal = fileSystem.remove(connect(), OLD, REMOVE);
    await (waits ? rejects(removal, "UNAVAILABLE", /before the newer file/) : removal);
    assert.equal(isStored(OLD), waits);
  });

for (const path of [OLD, "/db/t/data/day=1"])
  test(`${path} stays in the store until the files that replace it are there`, async () => {
    const { write, remove, sync, worker, isStored } = setUp();
    await sync(OLD);
    const written = [NEW, "/db/t/data/_log/v2"];
    for (const one of written) await write(one);
    const hadOld: boolean[] = [];
    worker.before = async () => void hadOld.push(isStored(OLD));
    await remove(path);
    assert.deepEqual(hadOld, [true, true]);
    assert.deepEqual([OLD, ...written].map(isStored), [false, true, true]);
  });

test("a delete waits for no other tree, no older file, and nothing that it removes", async () => {
  const { write, remove, sync, worker, put } = setUp();
  await sync(OLD);
  for (const path of ["/db/u/data/f", "/db/u/data/cached", NEW]) await write(path);
  put("/db/t/data/newest");
  await remove("/db/t/data/newest");
  await remove("/db/u/data/cached");
  await remove(NEW);
  await write("/db/t/data/day=1/inside");
  await remove("/db/t/data/day=1");
  assert.deepEqual(worker.asked, []);
});

test("the delete of a hard link waits for newer files, but not for its other names", async () => {
  const { write, remove, worker, posix, isStored } = setUp();
  await posix.link(root, OLD, at("/db/t/snapshot"));
  await write(NEW);
  await remove(OLD);
  assert.equal(worker.asked[0], NEW);
  assert.deepEqual([OLD, NEW, "/db/t/snapshot"].map(isStored), [false, true, true]);
});

test("a rejected successor fails the delete, unless it is unchecked", async () => {
  const { write, remove, worker, isStored, retries } = setUp();
  await write(NEW);
  worker.before = () => Promise.reject(new RockpoolError("INVALID_ARGUMENT", "Bad name"));
  await rejects(remove(OLD), "FAILED_PRECONDITION", /newer file .*new is persisted: Bad name/);
  assert.ok(isStored(OLD));
  assert.deepEqual(retries, [1000, 1000, 1000], "early attempts do not lengthen the backoff");
  await remove(OLD, true);
  assert.ok(!isStored(OLD));
});

test("a full store fails a sync, and lets deletes through", async () => {
  const { write, remove, sync, worker, isStored } = setUp();
  await write(NEW);
  worker.before = () => Promise.reject(new RockpoolError("RESOURCE_EXHAUSTED", "Full"));
  await rejects(sync(NEW), "RESOURCE_EXHAUSTED");
  await remove(OLD);
  assert.ok(!isStored(OLD));
  worker.before = async () => {};
  assert.equal((await sync(NEW)).persistence, "PERSISTED");
});

test("a delete stops waiting for a worker that stays away, and the file is reported", async () => {
  const { write, remove, worker, world, barrier, isStored } = setUp();
  await write(NEW);
  worker.hasBlocks = false;
  world.pass(19_000);
  await rejects(remove(OLD), "UNAVAILABLE");
  assert.deepEqual(barrier.blockersOfDeletes(), []);
  world.pass(1000);
  await rejects(remove(OLD), "FAILED_PRECONDITION", /day=2\/new.*is silent. Start that worker/);
  assert.deepEqual([barrier.blockersOfDeletes(), isStored(OLD)], [[NEW], true]);
  worker.hasBlocks = true;
  assert.deepEqual(barrier.blockersOfDeletes(), []);
  await remove(OLD);
});

test("a delete goes on waiting for the worker of a file that its own client has written", async () => {
  const { write, fileSystem, worker, world, barrier, isStored } = setUp();
  const writer = { ...root, client: { leftMs: null } };
  await write(NEW);
  barrier.writes.add(writer, (await fileSystem.getStatus(root, NEW, STATUS)).id);
  worker.hasBlocks = false;
  world.pass(30_000);
  await rejects(fileSystem.remove(writer, OLD, REMOVE), "UNAVAILABLE");
  assert.deepEqual([barrier.blockersOfDeletes(), isStored(OLD)], [[NEW], true]);
  worker.hasBlocks = true;
  await fileSystem.remove(writer, OLD, REMOVE);
});

test("with write-back, the waits of a file's writer end when its worker stays silent", async () => {
  const { write, sync, fileSystem, worker, world, barrier, isStored } = setUp();
  const writer = { ...root, client: { leftMs: null } };
  await write(NEW);
  barrier.writes.add(writer, (await fileSystem.getStatus(root, NEW, STATUS)).id);
  worker.hasBlocks = false;
  const waits = [() => fileSystem.remove(writer, OLD, REMOVE), () => sync(NEW)];
  world.pass(44_000);
  for (const wait of waits) await rejects(wait(), "UNAVAILABLE");
  world.pass(1000);
  for (const wait of waits) await rejects(wait(), "FAILED_PRECONDITION", /new.*is silent/);
  assert.ok(isStored(OLD));
});

test("the old data stays when the successor's worker or the leader is lost", async () => {
  const { write, remove, worker, scheduler, isStored } = setUp();
  await write(NEW);
  worker.hasBlocks = false;
  await rejects(remove(OLD), "UNAVAILABLE", /No reachable worker/);
  worker.hasBlocks = true;
  worker.before = forever;
  const failed = rejects(remove(OLD), "UNAVAILABLE", /leads no more/);
  await until(() => worker.asked.length > 0);
  scheduler.stop();
  await failed;
  assert.ok(isStored(OLD));
});

test("synced files go ahead of the queue", async () => {
  const { write, sync, worker, world } = setUp();
  for (const path of ["/a", "/b", "/c"]) await write(path);
  world.pass(500); // the delay of new names
  worker.before = async () => (worker.asked.at(-1) === "/a" ? forever() : undefined);
  for (const { persistence } of await Promise.all([sync("/b"), sync("/c")]))
    assert.equal(persistence, "PERSISTED");
  assert.deepEqual(worker.asked, ["/b", "/c", "/a"]);
});

for (const isAsyncPersist of [true, false])
  for (const barrier of ["sync", "delete"])
    test(`a ${barrier} ${isAsyncPersist ? "ends a persist delay" : "leaves a cache-only file"}`, async () => {
      const { fileSystem, blockNamespace, sync, remove, isStored } = setUp();
      await fileSystem.createFile(root, NEW, CREATE_FILE);
      await blockNamespace.commitBlock(await fileSystem.newBlockId(root, NEW), 1);
      await fileSystem.completeFile(root, NEW, {
        ...COMPLETE,
        isAsyncPersist,
        persistWaitMs: 60_000,
      });
      await (barrier === "sync" ? sync(NEW) : remove(OLD));
      assert.equal(isStored(NEW), isAsyncPersist);
    });

test("the search for successors does not read all of another tree's backlog", async () => {
  const { write, sync, state } = setUp();
  await sync(OLD);
  for (let i = 0; i < 4 * LIST_BATCH; i++) await write(`/other/${i}`);
  await write(NEW);
  const directories: [InodeId, number][] = [];
  for (let i = 0; i < 10; i++) {
    await write(`/worked${i}/f`);
    directories.push([lastOf(state.view.walk(at(`/worked${i}`))).id, Date.now()]);
  }
  let pages = 0;
  const found = await successorsOf(
    state,
    OLD,
    async () => void pages++,
    async () => ({ files: [], directories, rejectedIds: new Set() }),
  );
  assert.deepEqual(
    found.inTree.map((id) => state.view.pathOf(id)),
    [NEW],
  );
  assert.equal(found.elsewhere.length, 10);
  assert.equal(pages, 1);
});

test("a write-through rewrite waits for the copies of its hard links", async () => {
  const { fileSystem, posix, worker, root: store } = setUp();
  await posix.link(root, OLD, at("/link"));
  const rewrite = async () => {
    const options = { isThrough: true, isOverwrite: true, placement: "rewrite" } as const;
    const { id, ufsPath } = await fileSystem.createFile(root, OLD, { ...CREATE_FILE, ...options });
    writeFileSync(ufsPath, "x");
    const completion = { ...COMPLETE, ufsLengthBytes: 1, place: { path: OLD, isOverwrite: true } };
    await fileSystem.completeFile({ ...root, writtenFileId: id }, OLD, completion);
  };
  await rewrite();
  assert.equal(readFileSync(join(store, "link"), "utf8"), "x");
  worker.before = () => Promise.reject(new RockpoolError("PERMISSION_DENIED", "It is read-only"));
  await rejects(rewrite(), "UNKNOWN");
});
