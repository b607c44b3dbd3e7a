/** Files that a worker puts into a store of objects after another client has taken their name. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { at, CREATE_FILE, createMasterFixture, until } from "../../namespace/master_fixture.ts";
import { COMPLETE, rejects, root } from "../ufs_fixture.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());

const path = at("/f");

/** Two clients write to one path, and the first one then puts its file into the store. */
async function twoWriters(isAsyncPersist: boolean, first: "replaced" | "moved" = "replaced") {
  s3.reset();
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  const master = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
  const { fileSystem, state } = master;
  const options = { ...CREATE_FILE, isOverwrite: true };
  const late = await fileSystem.createFile(root, path, options);
  if (first === "moved") await fileSystem.rename(root, path, at("/g"), { isOverwrite: false });
  const newer = await fileSystem.createFile(root, path, { ...options, isAsyncPersist });
  s3.put("f", "same");
  const contentHash = (await ufs.status("/f"))?.fingerprint ?? "";
  const completion = { ...COMPLETE, ufsLengthBytes: 4, contentHash };
  const complete = ({ id: writtenFileId }: typeof late) =>
    fileSystem.completeFile({ ...root, writtenFileId }, path, completion);
  const refuse = async () => {
    await rejects(complete(late), "NOT_FOUND", /replaced/);
    await until(() => state.view.intents(0, 1).length === 0);
  };
  return { ...master, late, newer, complete, refuse };
}

test("a repeated completion of a replaced file does not remove the same bytes of the new one", async () => {
  const { complete, refuse, newer } = await twoWriters(false);
  await refuse();
  assert.ok(!s3.objects.has("f"), "the new one can get its name");
  s3.put("f", "same");
  await refuse();
  await complete(newer);
  assert.ok(s3.objects.has("f"));
});

for (const first of ["replaced", "moved"] as const)
  test(`a file that waits to be persisted replaces what the writer of a ${first} one has put there`, async () => {
    const { fileSystem, blockNamespace, persistQueue, refuse } = await twoWriters(true, first);
    await blockNamespace.commitBlock(await fileSystem.newBlockId(root, path), 5);
    await fileSystem.completeFile(root, path, { ...COMPLETE, isAsyncPersist: true });
    await refuse();
    assert.ok(s3.objects.has("f"), "it stays until the new one is there");
    const [task] = persistQueue.pending(1, null);
    assert.ok(task !== undefined);
    const { fileId, tempUfsPath } = task;
    s3.put(tempUfsPath.slice("s3://bucket/".length), "newer");
    await persistQueue.persisted(fileId, { lengthBytes: 5, ufsFingerprint: "", tempUfsPath });
    assert.equal(s3.objects.get("f")?.bytes.toString(), "newer");
  });

test("the writer of a file that was moved away is told so, although its name is taken again", async () => {
  const { fileSystem, newer, complete } = await twoWriters(false);
  s3.reset();
  await fileSystem.rename(root, path, at("/g"), { isOverwrite: false });
  await fileSystem.createFile(root, path, CREATE_FILE);
  await rejects(complete(newer), "NOT_FOUND", /moved/);
});
