import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import {
  at,
  CREATE_FILE,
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
  movesAside,
  persistNext,
  REMOVE,
  rejects,
  root,
  writeAsync,
} from "../ufs_fixture.ts";

test("persisting does not replace a file of others, and moves ours aside", async () => {
  const { put, root: path, ufs, ...fixture } = createMaster();
  await writeAsync(fixture, "/f", [10]);
  const [task] = fixture.persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  put("f", "theirs");
  put(task.tempUfsPath.slice(path.length + 1), "0123456789");
  const report = { lengthBytes: 10, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
  const persist = () => fixture.persistQueue.persisted(task.fileId, report);
  const aside = await movesAside(fixture, "/f", persist);
  assert.equal(readFileSync(join(path, "f"), "utf8"), "theirs");
  assert.equal(fixture.persistQueue.pending(1, null)[0]?.fileId, task.fileId);
  await until(() => readdirSync(path).length === 1); // no temporary file
  await persistNext({ ...fixture, put, ufs, root: path }, "0123456789");
  assert.equal(readFileSync(join(path, aside), "utf8"), "0123456789");
  assert.equal(readFileSync(join(path, "f"), "utf8"), "theirs");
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
