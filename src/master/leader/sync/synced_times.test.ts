/** A sync moves the times of what it changes, and no others. */
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { instantOf, plainFacts } from "../../../base/common/posix.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { at, CREATE_FILE, createMasterFixture, STATUS } from "../../namespace/master_fixture.ts";
import { list, REMOVE, root } from "../ufs_fixture.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => s3.reset());

/** A listed directory with the file /d/f. The bucket's clock is that of the cluster. */
async function setUp() {
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  const master = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
  const { fileSystem, world } = master;
  world.pass(Math.ceil(Date.now() / 1000) * 1000 - world.clock.wallMs());
  const pass = (ms = 10_000) => {
    world.pass(ms);
    s3.nowMs = world.clock.wallMs();
    return instantOf(s3.nowMs);
  };
  const sync = () => list(master, "/", { isRecursive: true, loadMetadata: "always" });
  const statusOf = async (path: string) => {
    const info = await fileSystem.getStatus(root, at(path), STATUS);
    const { mtime, ctime } = info.posix ?? plainFacts(info.isDirectory, info.modifiedMs, 0);
    return { id: info.id, mtime, ctime };
  };
  const stored = pass(0);
  s3.put("d/f", "bytes");
  pass();
  await sync();
  return { fileSystem, pass, sync, statusOf, stored };
}

test("a first listing shows the store's times", async () => {
  const { statusOf, stored } = await setUp();
  const { mtime, ctime } = await statusOf("/d/f");
  assert.deepEqual([mtime, ctime], [stored, stored]);
});

for (const [what, bytes] of Object.entries({ replaced: "other", "uploaded again": "bytes" }))
  test(`an object that is ${what} has the mtime of its upload, and the ctime of its sync`, async () => {
    const { pass, sync, statusOf } = await setUp();
    const directory = await statusOf("/d");
    const uploaded = pass();
    s3.put("d/f", bytes);
    const synced = pass();
    await sync();
    const file = await statusOf("/d/f");
    assert.deepEqual([file.mtime, file.ctime], [uploaded, synced]);
    pass();
    await sync();
    assert.deepEqual([await statusOf("/d/f"), await statusOf("/d")], [file, directory]);
  });

test("a new object moves the times of a directory in which a write was abandoned", async () => {
  const { fileSystem, pass, sync, statusOf } = await setUp();
  await fileSystem.createFile(root, at("/d/open"), CREATE_FILE);
  await fileSystem.remove(root, at("/d/open"), REMOVE);
  s3.put("d/g", "new");
  const synced = pass();
  await sync();
  assert.deepEqual((await statusOf("/d")).mtime, synced);
});

test("an object without a time is not taken for a new upload", async () => {
  const { pass, sync, statusOf } = await setUp();
  s3.objects.set("d/undated", { bytes: Buffer.from("bytes"), maker: undefined });
  await sync();
  const { id } = await statusOf("/d/undated");
  pass();
  await sync();
  assert.equal((await statusOf("/d/undated")).id, id);
});

const ENTRIES = {
  "a new object": () => s3.put("d/g", "new"),
  "a new directory": () => s3.put("d/e/g", "new"),
  "a removal": () => s3.objects.delete("d/f"),
};
for (const [what, change] of Object.entries(ENTRIES))
  test(`${what} moves the times of its directory`, async () => {
    const { pass, sync, statusOf } = await setUp();
    s3.put("d/stays", "");
    await sync();
    change();
    const synced = pass();
    await sync();
    const { mtime, ctime } = await statusOf("/d");
    assert.deepEqual([mtime, ctime], [synced, synced]);
  });

test("the copies of the cluster's own renames are no new uploads", async () => {
  const { fileSystem, pass, sync, statusOf, stored } = await setUp();
  const { id } = await statusOf("/d/f");
  for (const [from, to, file] of [
    ["/d/f", "/d/g", "/d/g"],
    ["/d", "/e", "/e/g"],
    ["/e/g", "/h", "/h"],
  ] as const) {
    pass();
    await fileSystem.rename(root, at(from), at(to), { isOverwrite: false });
    const before = [await statusOf(file), await statusOf(to)];
    pass();
    await sync();
    assert.deepEqual([await statusOf(file), await statusOf(to)], before);
    assert.deepEqual([before[0]?.id, before[0]?.mtime], [id, stored]);
  }
});
