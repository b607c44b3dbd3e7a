import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { RockpoolError } from "../../../common/errors.ts";
import type { InodeId } from "../../../common/ids.ts";
import type { Path } from "../../../common/path.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import {
  ALICE,
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  callBy,
  createMasterFixture,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { infoOfId } from "../../services/worker.ts";
import {
  COMPLETE,
  createMaster,
  ended,
  list,
  persistNext,
  REMOVE,
  rejects,
  root,
  writeAsync,
} from "../ufs_fixture.ts";

test("persisting does not replace a file of others, and waits", async () => {
  const { put, root: path, ufs, ...fixture } = createMaster();
  await writeAsync(fixture, "/f", [10]);
  const [task] = fixture.persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  put("f", "theirs");
  put(task.tempUfsPath.slice(path.length + 1), "0123456789");
  const report = { lengthBytes: 10, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
  await rejects(
    fixture.persistQueue.persisted(task.fileId, report),
    "ALREADY_EXISTS",
    /\/f exists/,
  );
  assert.equal(readFileSync(join(path, "f"), "utf8"), "theirs");
  assert.equal(fixture.persistQueue.pending(1, null)[0]?.fileId, task.fileId);
  await until(() => readdirSync(path).length === 1); // no temporary file
  rmSync(join(path, "f"));
  await persistNext({ ...fixture, put, ufs, root: path }, "0123456789");
  assert.equal(readFileSync(join(path, "f"), "utf8"), "0123456789");
});

test("a tree with unlisted files in the under store is removed only unchecked", async () => {
  const { put, root: path, ...fixture } = createMaster();
  const { fileSystem, state } = fixture;
  put("d/known");
  put("d/e/known");
  await list(fixture, "/d", { isRecursive: true });
  const latin1 = Buffer.concat([Buffer.from(`${path}/d/e/caf`), Buffer.of(0xe9)]);
  for (const theirs of [`${path}/d/e/theirs`, latin1, `${path}/d/dangling`]) {
    if (theirs === `${path}/d/dangling`) symlinkSync("nowhere", theirs);
    else writeFileSync(theirs, "precious");
    const removal = fileSystem.remove(root, at("/d"), REMOVE);
    await rejects(removal, "FAILED_PRECONDITION", /UFS dir not in sync.*\/d\//);
    assert.deepEqual(await list(fixture, "/d/e"), ["/d/e/known"]);
    assert.equal(existsSync(join(path, "d/known")), true);
    rmSync(theirs);
  }
  put("d/e/theirs");
  await fileSystem.remove(root, at("/d"), { ...REMOVE, isUnchecked: true });
  assert.equal(existsSync(join(path, "d")), false);
  await until(() => state.view.reclaimable(1).length === 0);
});

test("a removal names a store that never answers, and works when that is back", async () => {
  const { put, ufs, world, root: path, ...fixture } = createMaster();
  put("d/known");
  await list(fixture, "/d");
  const held: (() => void)[] = [];
  ufs.before = () => new Promise((resolve) => held.push(resolve));
  const remove = () => fixture.fileSystem.remove(root, at("/d"), REMOVE);
  for (let tries = 0; tries < 5; tries++)
    await rejects(ended(world, remove()), "UNAVAILABLE", /under store .* does not answer/);
  assert.equal(ufs.calls.filter((call) => call.startsWith("compare")).length, 1);
  assert.equal(existsSync(join(path, "d/known")), true);
  ufs.before = () => {};
  for (const release of held) release();
  await remove();
  assert.equal(existsSync(join(path, "d")), false);
});

test("a directory of a bucket stays while it has keys that are not UTF-8, or were never shown", async () => {
  const s3 = new FakeS3();
  await s3.start();
  after(() => s3.stop());
  s3.hasEncodedKeys = true;
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  const fixture = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
  const remove = () => fixture.fileSystem.remove(root, at("/d"), REMOVE);
  s3.put("d/known", "known");
  assert.deepEqual(await list(fixture, "/d"), ["/d/known"]);
  for (const theirs of ["d/caf%E9", "d//hidden", "d/late"]) {
    s3.put(theirs, "precious");
    await rejects(remove(), "FAILED_PRECONDITION", /UFS dir not in sync/);
    assert.deepEqual(s3.texts, { "d/known": "known", [theirs]: "precious" });
    s3.objects.delete(theirs);
  }
  await remove();
  assert.deepEqual(s3.texts, {});
});

test("files that others create in a directory during its removal stay, and are listed", async () => {
  const { put, ufs, root: path, ...fixture } = createMaster();
  const { fileSystem, state } = fixture;
  for (const name of ["d/a", "d/e/b", "d/g/c"]) put(name);
  await list(fixture, "/d", { isRecursive: true });
  ufs.before = (call) => {
    if (call.startsWith("remove")) put("d/e/theirs", "precious");
  };
  const removal = fileSystem.remove(root, at("/d"), REMOVE);
  await rejects(removal, "FAILED_PRECONDITION", /d\/e\/theirs stays/);
  assert.equal(readFileSync(join(path, "d/e/theirs"), "utf8"), "precious");
  assert.deepEqual(await list(fixture, "/", { isRecursive: true }), ["/d", "/d/e", "/d/e/theirs"]);
  await until(() => state.view.reclaimable(1).length === 0);
  ufs.before = () => {};
  await fileSystem.remove(root, at("/d"), REMOVE);
  assert.deepEqual(readdirSync(path), []);
});

test("a rename does not replace a file of others in the under store", async () => {
  const { put, root: path, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  put("f", "ours");
  put("d/g", "ours");
  await list(fixture, "/", { isRecursive: true });
  put("to", "theirs");
  for (const from of ["/f", "/d"]) {
    const move = fileSystem.rename(root, at(from), at("/to"), { isOverwrite: true });
    await rejects(move, "ALREADY_EXISTS");
    assert.equal(readFileSync(join(path, "to"), "utf8"), "theirs");
  }
  assert.deepEqual(await list(fixture, "/", { isRecursive: true }), ["/d", "/d/g", "/f", "/to"]);
  await fileSystem.rename(root, at("/f"), at("/to"), { isOverwrite: true });
  assert.equal(readFileSync(join(path, "to"), "utf8"), "ours");
});

test("a file that only the cache has stays when the store would refuse its replacement", async () => {
  const { put, root: path, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  put("f", "source");
  await list(fixture, "/");
  await fileSystem.createFile(root, at("/cached"), CREATE_FILE);
  await fixture.blockNamespace.commitBlock(await fileSystem.newBlockId(root, at("/cached")), 7);
  await fileSystem.completeFile(root, at("/cached"), COMPLETE);
  put("cached", "theirs");
  const move = () => fileSystem.rename(root, at("/f"), at("/cached"), { isOverwrite: true });
  await rejects(move(), "ALREADY_EXISTS", /exists in the under store/);
  const never = { loadMetadata: "never", accessBits: 0 } as const;
  assert.equal((await fileSystem.getStatus(root, at("/cached"), never)).lengthBytes, 7);
  assert.deepEqual(fixture.removedBlocks, []);
  rmSync(join(path, "cached"));
  await move();
  assert.equal(readFileSync(join(path, "cached"), "utf8"), "source");
});

test("a file that an interrupted client left in the under store is listed before it can be overwritten", async () => {
  const { put, root: path, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  put("d/a");
  await list(fixture, "/d");
  await fileSystem.createFile(root, at("/d/f"), CREATE_FILE);
  put("d/f", "left");
  const again = () =>
    fileSystem.createFile(root, at("/d/f"), { ...CREATE_FILE, isOverwrite: true });
  await rejects(again(), "ALREADY_EXISTS", /came into the under store/);
  assert.deepEqual(await list(fixture, "/d"), ["/d/a", "/d/f"]);
  assert.equal(readFileSync(join(path, "d/f"), "utf8"), "left");
  await again();
  assert.equal(existsSync(join(path, "d/f")), false);
});

/** A master with the incomplete file /d/f, whose name the store has, and a way to take it. */
async function withKilledCopy(way: string, isOfWorker: boolean) {
  const { put, root: folder, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  const path = at("/d/f");
  const stored = join(folder, "d/f");
  put("d/a");
  await list(fixture, "/d");
  await fileSystem.createFile(root, path, CREATE_FILE);
  put("d/f", "left");
  if (isOfWorker) fixture.writtenByWorkers.add(stored);
  const { id } = await fileSystem.createFile(root, at("/d/new"), CREATE_FILE);
  put("d/new", "new");
  const whole = { ...COMPLETE, ufsLengthBytes: 3 };
  if (way === "rename") await fileSystem.completeFile(root, at("/d/new"), whole);
  const take = async (call = root) => {
    const isOverwrite = true;
    if (way === "removal") await fileSystem.remove(call, path, REMOVE);
    else if (way === "rename") await fileSystem.rename(call, at("/d/new"), path, { isOverwrite });
    else if (way === "creation")
      await fileSystem.createFile(call, path, { ...CREATE_FILE, isOverwrite });
    else
      await fileSystem.completeFile({ ...call, writtenFileId: id }, at("/d/new"), {
        ...whole,
        place: { path, isOverwrite },
      });
  };
  const read = () => (existsSync(stored) ? readFileSync(stored, "utf8") : null);
  return { ...fixture, take, read };
}

const AFTERWARDS = { removal: null, creation: null, rename: "new", completion: "new" };

for (const [way, afterwards] of Object.entries(AFTERWARDS)) {
  test(`a ${way} takes what a worker has stored for a killed writer, if its caller may`, async () => {
    const { take, read, fileSystem } = await withKilledCopy(way, true);
    await rejects(take(callBy(ALICE)), "PERMISSION_DENIED");
    assert.equal((await fileSystem.getStatus(root, at("/d/f"), STATUS)).isCompleted, false);
    const { id } = await fileSystem.getStatus(root, at("/d/f"), STATUS);
    const isConditional = way === "removal" || way === "rename";
    await take(isConditional ? { ...root, seen: { path: at("/d/f"), id, xattr: {} } } : root);
    assert.equal(read(), afterwards);
  });

  test(`a ${way} first shows a file of others that an incomplete one hides`, async () => {
    const { take, read } = await withKilledCopy(way, false);
    await (way === "removal" ? take() : rejects(take(), "ALREADY_EXISTS", /came into the under/));
    assert.equal(read(), "left");
    await take();
    assert.equal(read(), afterwards);
  });
}

test("a writer does not complete its file once a removal has discarded what it stored", async () => {
  const { take, read, fileSystem, journal } = await withKilledCopy("removal", true);
  const givenUp = new AbortController();
  const propose = journal.propose.bind(journal);
  journal.propose = (payload) => {
    givenUp.abort();
    return propose(payload);
  };
  await rejects(take({ ...root, givenUp: givenUp.signal }), "CANCELLED");
  const stored = { ...COMPLETE, ufsLengthBytes: 4, contentHash: "etag", isFromStart: true };
  const { id: writtenFileId } = await fileSystem.getStatus(root, at("/d/f"), STATUS);
  const completed = fileSystem.completeFile({ ...root, writtenFileId }, at("/d/f"), stored);
  await rejects(completed, "FAILED_PRECONDITION", /with the 4 bytes/);
  assert.equal(read(), null);
});

const succeeds = (act: Promise<void>) => act.then(() => true).catch(() => false);

for (const first of ["removal", "completion"])
  test(`a file is complete only with its bytes when a ${first} is first in the journal`, async () => {
    const { take, read, fileSystem, journal } = await withKilledCopy("removal", true);
    const { id: writtenFileId } = await fileSystem.getStatus(root, at("/d/f"), STATUS);
    const stored = { ...COMPLETE, ufsLengthBytes: 4, contentHash: "etag", isFromStart: true };
    const givenUp = new AbortController();
    const acts = [
      () => succeeds(take({ ...root, givenUp: givenUp.signal })),
      () => succeeds(fileSystem.completeFile({ ...root, writtenFileId }, at("/d/f"), stored)),
    ];
    if (first === "completion") acts.reverse();
    const propose = journal.propose.bind(journal);
    let second: Promise<boolean> | undefined;
    let last: Promise<unknown> = Promise.resolve();
    journal.propose = (payload) => {
      givenUp.abort();
      second ??= acts[1]?.();
      // A slow journal, in which both entries are on their way together.
      const applied = last.then(() => delay(50)).then(() => propose(payload));
      last = applied;
      return applied;
    };
    const outcomes = [await acts[0]?.(), await second];
    const isKept = first === "completion";
    assert.deepEqual(outcomes, [isKept, false]);
    assert.equal((await fileSystem.getStatus(root, at("/d/f"), STATUS)).isCompleted, isKept);
    assert.equal(read(), isKept ? "left" : null);
  });

test("a displaced writer's late completion takes no file of the same bytes from the next", async () => {
  for (const wasDiscarded of [true, false]) {
    const { put, root: folder, fileSystem, journal, ufs, writtenByWorkers } = createMaster();
    const stored = join(folder, "f");
    const create = () =>
      fileSystem.createFile(root, at("/f"), { ...CREATE_FILE, isOverwrite: true });
    // One time makes one version of both, as equal bytes do in a bucket.
    const store = () => {
      put("f", "same");
      utimesSync(stored, 1000, 1000);
    };
    const first = await create();
    if (wasDiscarded) store();
    writtenByWorkers.add(stored);
    const discarded = await ufs.status(stored);
    const next = await create();
    store();
    const contentHash = (discarded ?? (await ufs.status(stored)))?.fingerprint ?? "";
    const whole = { ...COMPLETE, ufsLengthBytes: 4, contentHash, isFromStart: true };
    const complete = (writtenFileId: typeof first.id) =>
      succeeds(fileSystem.completeFile({ ...root, writtenFileId }, at("/f"), whole));
    const propose = journal.propose.bind(journal);
    let second: Promise<boolean> | undefined;
    let last: Promise<unknown> = Promise.resolve();
    journal.propose = (payload) => {
      second ??= complete(next.id);
      const applied = last.then(() => delay(50)).then(() => propose(payload));
      last = applied;
      return applied;
    };
    assert.equal(await complete(first.id), false);
    second ??= Promise.resolve().then(() => complete(next.id));
    assert.equal(await second, wasDiscarded);
    assert.equal(existsSync(stored), wasDiscarded);
  }
});

test("a worker's question fails when the file could not be compared with its store", async () => {
  const { put, ufs, ...fixture } = createMaster();
  put("f");
  const { id } = await fixture.fileSystem.getStatus(root, at("/f"), STATUS);
  ufs.before = () => {
    throw new RockpoolError("INTERNAL", "The disk fails");
  };
  assert.equal((await infoOfId(fixture, id)).id, id);
  await rejects(infoOfId(fixture, id, true), "INTERNAL", /The disk fails/);
});

/** A job's folder, in which a worker finished the files of a task whose client was killed. */
async function withKilledTask() {
  const { put, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  const make = { ...CREATE_DIRECTORY, isPersisted: true };
  await fileSystem.createDirectory(root, at("/out/_temporary"), make);
  const begin = (path: string) => fileSystem.createFile(root, at(path), CREATE_FILE);
  const kill = async (path: string) => {
    await begin(path);
    put(path.slice(1), "from a killed task");
    fixture.writtenByWorkers.add(join(fixture.root, path));
  };
  await kill("/out/_temporary/0/task_1/part=1/f");
  await kill("/out/_temporary/0/task_1/part=2/f");
  return { ...fixture, put, begin, kill };
}

test("a folder with files of killed writers can be removed", async () => {
  const { root: path, fileSystem, state } = await withKilledTask();
  await fileSystem.remove(root, at("/out/_temporary"), REMOVE);
  assert.deepEqual(readdirSync(join(path, "out")), []);
  await until(() => state.view.reclaimable(1).length === 0);
});

test("the folder of a killed task is removed from the under store, too", async () => {
  const { root: path, fileSystem, ...fixture } = await withKilledTask();
  await fileSystem.remove(root, at("/out/_temporary/0/task_1"), REMOVE);
  assert.deepEqual(readdirSync(join(path, "out/_temporary/0")), []);
  await fileSystem.remove(root, at("/out"), REMOVE);
  assert.deepEqual(readdirSync(path), []);
  assert.deepEqual(await list({ fileSystem, ...fixture }, "/"), []);
});

test("a folder that a worker has made for a failed write moves with its directory", async () => {
  const { root: path, fileSystem, begin } = await withKilledTask();
  await begin("/out/attempt/f");
  mkdirSync(join(path, "out/attempt"));
  await fileSystem.rename(root, at("/out/attempt"), at("/out/task"), { isOverwrite: false });
  assert.deepEqual(readdirSync(join(path, "out")).sort(), ["_temporary", "task"]);
  await fileSystem.remove(root, at("/out"), REMOVE);
  assert.deepEqual(readdirSync(path), []);
});

test("a folder can be removed while a worker finishes the file of a killed writer in it", async () => {
  const { root: path, fileSystem, begin, put, ufs } = await withKilledTask();
  await begin("/out/_temporary/late");
  ufs.before = (call) => {
    if (call.startsWith("remove")) put("out/_temporary/late");
  };
  await fileSystem.remove(root, at("/out/_temporary"), REMOVE);
  assert.deepEqual(readdirSync(join(path, "out")), []);
});

test("a file of others stays when a writer has failed at its name, and is listed", async () => {
  const { root: path, world, fileSystem, begin, put, ...fixture } = await withKilledTask();
  await begin("/out/_temporary/theirs");
  put("out/_temporary/theirs", "precious");
  const earlier = new Date(world.clock.wallMs() - 60_000);
  utimesSync(join(path, "out/_temporary/theirs"), earlier, earlier);
  const remove = () => fileSystem.remove(root, at("/out"), REMOVE);
  await rejects(remove(), "FAILED_PRECONDITION", /UFS dir not in sync.*\/theirs/);
  assert.equal(readFileSync(join(path, "out/_temporary/theirs"), "utf8"), "precious");
  const listed = await list({ fileSystem, ...fixture }, "/out/_temporary");
  assert.ok(listed.includes("/out/_temporary/theirs"));
  await remove();
  assert.deepEqual(readdirSync(path), []);
});

test("new files of others stay that have the names of incomplete ones, and all are listed", async () => {
  const { root: path, fileSystem, begin, put, ...fixture } = await withKilledTask();
  const names = Array.from({ length: 40 }, (_, number) => `out/theirs${number}`);
  for (const name of names) {
    await begin(`/${name}`);
    put(name, "precious");
  }
  const remove = () => fileSystem.remove(root, at("/out"), REMOVE);
  await rejects(remove(), "FAILED_PRECONDITION", /UFS dir not in sync.*\/theirs/);
  for (const name of names) assert.equal(readFileSync(join(path, name), "utf8"), "precious");
  assert.equal((await list({ fileSystem, ...fixture }, "/out")).length, names.length + 1);
  await remove();
  assert.deepEqual(readdirSync(path), []);
});

test("a file of others stays that has the name of one being written to the cache", async () => {
  const { root: path, fileSystem, put, ...fixture } = await withKilledTask();
  await fileSystem.createFile(root, at("/out/f"), { ...CREATE_FILE, isAsyncPersist: true });
  put("out/f", "precious");
  const removal = fileSystem.remove(root, at("/out"), REMOVE);
  await rejects(removal, "FAILED_PRECONDITION", /UFS dir not in sync.*\/out\/f/);
  assert.equal(readFileSync(join(path, "out/f"), "utf8"), "precious");
  assert.ok((await list({ fileSystem, ...fixture }, "/out")).includes("/out/f"));
});

test("what is removed from the cluster alone is listed again, since the store has it", async () => {
  const { put, ...fixture } = createMaster();
  for (const name of ["d/f", "d/sub/g"]) put(name);
  const all = ["/d", "/d/f", "/d/sub", "/d/sub/g"];
  const options = { isRecursive: true };
  assert.deepEqual(await list(fixture, "/", options), all);
  for (const path of ["/d/f", "/d/sub", "/d"]) {
    await fixture.fileSystem.remove(root, at(path), { isRecursive: true, isAlluxioOnly: true });
    assert.deepEqual(await list(fixture, "/", options), all, path);
  }
});

test("a file that came into a new directory of the store is listed when its writer gives up", async () => {
  const { put, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  const overwriting = { ...CREATE_FILE, isOverwrite: true };
  const ends: Record<string, (path: Path, writtenFileId: InodeId) => Promise<unknown>> = {
    "by itself": (path, writtenFileId) =>
      fileSystem.remove({ ...root, writtenFileId }, path, REMOVE),
    "as others remove it": (path) => fileSystem.remove(root, path, REMOVE),
    "as others replace it": (path) =>
      rejects(fileSystem.createFile(root, path, overwriting), "ALREADY_EXISTS", /under store/),
  };
  for (const [how, end] of Object.entries(ends)) {
    const path = at(`/${how}/sub/f`);
    const { id } = await fileSystem.createFile(root, path, CREATE_FILE);
    put(path);
    await end(path, id);
    assert.deepEqual(await list(fixture, `/${how}/sub`), [path], how);
  }
});

test("a directory that is removed or renamed as a writer in it gives up does not come back", async () => {
  const { put, ufs, root: path, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  const ends: Record<string, () => Promise<void>> = {
    removed: () => fileSystem.remove(root, at("/removed"), { ...REMOVE, isUnchecked: true }),
    renamed: () => fileSystem.rename(root, at("/renamed"), at("/new"), { isOverwrite: false }),
  };
  for (const [name, end] of Object.entries(ends)) {
    const file = at(`/${name}/f`);
    const { id } = await fileSystem.createFile(root, file, CREATE_FILE);
    put(file);
    ufs.before = async (call) => {
      if (call !== `status ${path}/${name}`) return;
      ufs.before = () => {};
      await end();
    };
    await rejects(fileSystem.remove({ ...root, writtenFileId: id }, file, REMOVE), "NOT_FOUND");
  }
  assert.deepEqual(await list(fixture, "/", { loadMetadata: "never" }), ["/new"]);
});
