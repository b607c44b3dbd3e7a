/** Files that are persisted later in place of others, in stores that are no folders. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { FakeHdfs } from "../../../ufs/hdfs/hdfs_fixture.ts";
import { HdfsUnderFileSystem } from "../../../ufs/hdfs/hdfs_ufs.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import type { UnderFileSystem } from "../../../ufs/under_file_system.ts";
import { at, createMasterFixture, STATUS } from "../../namespace/master_fixture.ts";
import { REMOVE, root, writeAsync } from "../ufs_fixture.ts";

const OWNER = { owner: "", group: "", mode: 0o644 };

async function write(ufs: UnderFileSystem, path: string, text: string) {
  const writer = await ufs.create(path, { ...OWNER, replaces: true });
  await writer.write(Buffer.from(text));
  return writer.commit();
}

/** Replaces, renames, persists and removes a file. @param names what the store has */
async function check(ufs: UnderFileSystem, rootUfsUri: string, names: () => readonly string[]) {
  const fixture = createMasterFixture({ ufs, rootUfsUri });
  const { fileSystem, persistQueue } = fixture;
  await write(ufs, "/f", "old");
  await fileSystem.getStatus(root, at("/f"), STATUS);
  await writeAsync(fixture, "/f", [5], true);
  assert.equal((await ufs.status("/f"))?.lengthBytes, 3);
  await fileSystem.rename(root, at("/f"), at("/g"), { isOverwrite: false });
  assert.deepEqual(names(), ["g"]);
  const [task] = persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  const { fileId, tempUfsPath } = task;
  const temporary = tempUfsPath.slice(tempUfsPath.lastIndexOf("/"));
  const { fingerprint: ufsFingerprint } = await write(ufs, temporary, "newer");
  await persistQueue.persisted(fileId, { lengthBytes: 5, ufsFingerprint, tempUfsPath });
  assert.deepEqual([names(), (await ufs.status("/g"))?.lengthBytes], [["g"], 5]);
  await writeAsync(fixture, "/g", [7], true);
  await fileSystem.remove(root, at("/g"), REMOVE);
  assert.deepEqual(names(), []);
}

test("a bucket keeps an object until the one that replaces it is persisted", async () => {
  const s3 = new FakeS3();
  await s3.start();
  after(() => s3.stop());
  for (const hasEtagsByKey of [false, true]) {
    s3.reset();
    s3.hasEtagsByKey = hasEtagsByKey;
    const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
    await check(ufs, "s3://bucket", () => Object.keys(s3.texts));
  }
});

test("HDFS keeps a file until the one that replaces it is persisted", async () => {
  const hdfs = new FakeHdfs();
  after(() => hdfs.stop());
  const options = { nameNodes: [await hdfs.start()], user: "u", uri: "hdfs://fake" };
  const ufs = new HdfsUnderFileSystem("/", options);
  await check(ufs, "hdfs://fake", () => [...hdfs.files.keys()].map((path) => path.slice(1)));
});
