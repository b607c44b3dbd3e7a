/** A bucket's directory that stays the same is synced without parsing its pages. */
import assert from "node:assert/strict";
import { after, before, beforeEach, type TestContext, test } from "node:test";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { at, createMasterFixture, LIST } from "../../namespace/master_fixture.ts";
import { REMOVE, root } from "../ufs_fixture.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => s3.reset());

/** Three full pages, which have been found unchanged once. */
async function syncedDirectory(t: TestContext) {
  s3.pageKeysMax = 40;
  for (let name = 100; name < 220; name++) s3.put(`d/${name}`, "x");
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  const parsed = t.mock.method(ufs, "listInPieces").mock;
  const validated = t.mock.method(ufs, "isListedAs").mock;
  const { fileSystem } = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
  const sync = async () => {
    const found: string[] = [];
    for (const calls of [parsed, validated]) calls.resetCalls();
    s3.asked = [];
    for await (const batch of fileSystem.listStatus({ ...root, syncIntervalMs: 0 }, at("/d"), LIST))
      found.push(...batch.map(({ name, lengthBytes }) => `${name} ${lengthBytes}`));
    return found;
  };
  await sync();
  return { fileSystem, sync, parsed, validated, shown: await sync() };
}

test("an unchanged listing is not parsed, and each page is requested once", async (t) => {
  const { sync, parsed, shown } = await syncedDirectory(t);
  assert.equal(parsed.callCount(), 0);
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(await sync(), shown);
    assert.equal(parsed.callCount(), 0);
    // Two look the directory up; its listing takes a HEAD and three pages.
    assert.equal(s3.asked.length, 6, s3.asked.join());
  }
});

const WRITTEN = ["0", "100", "139a", "150", "219", "9", "0/f", "9/f"];
for (const key of WRITTEN)
  test(`the new object ${key} is found, and the next listing is requested once`, async (t) => {
    const { sync, validated } = await syncedDirectory(t);
    s3.put(`d/${key}`, "new");
    assert.ok((await sync()).includes(key.includes("/") ? `${key[0]} 0` : `${key} 3`));
    await sync();
    assert.equal(validated.callCount(), 0);
  });

for (const name of ["100", "139", "140", "219"])
  test(`the removal of ${name} is found`, async (t) => {
    const { sync, shown } = await syncedDirectory(t);
    s3.objects.delete(`d/${name}`);
    assert.deepEqual(await sync(), shown.toSpliced(shown.indexOf(`${name} 1`), 1));
  });

test("a file that only the namespace has lost comes back", async (t) => {
  const { fileSystem, sync, shown } = await syncedDirectory(t);
  await fileSystem.remove(root, at("/d/150"), { ...REMOVE, isAlluxioOnly: true });
  assert.deepEqual(await sync(), shown);
});

test("a store whose raw pages always differ is soon asked only once", async (t) => {
  const { sync, validated } = await syncedDirectory(t);
  for (const [round, callCount] of [1, 1, 1, 0, 0].entries()) {
    validated.mockImplementation(async () => false);
    await sync();
    assert.equal(validated.callCount(), callCount, `round ${round}`);
  }
});

test("a directory that appears between its probe and its page is found by the next sync", async () => {
  s3.pageKeysMax = 40;
  for (let name = 100; name < 290; name++) s3.put(`d/part-${name}`, "x");
  const ufs = new S3UnderFileSystem("/", s3.options);
  const listInPieces = ufs.listInPieces.bind(ufs);
  ufs.listInPieces = (path, take) =>
    listInPieces(path, (piece, ...rest) => {
      if (piece[0]?.name === "part-180") s3.put("d/part/f", "x");
      return take(piece, ...rest);
    });
  const { fileSystem } = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
  for (const expected of [190, 191]) {
    let count = 0;
    for await (const batch of fileSystem.listStatus({ ...root, syncIntervalMs: 0 }, at("/d"), LIST))
      count += batch.length;
    assert.equal(count, expected);
  }
});
