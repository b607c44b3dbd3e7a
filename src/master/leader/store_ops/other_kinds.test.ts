/** Others put a file where a directory is known, or a directory where a file is. */

import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { after, before, beforeEach, test } from "node:test";
import { encodeReceipt } from "../../../base/common/staging.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { at, CREATE_FILE, createMasterFixture } from "../../namespace/master_fixture.ts";
import { createMaster, list, REMOVE, rejects, root } from "../ufs_fixture.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => s3.reset());

const TO_FREE = { isOverwrite: false };
const UNCHECKED = { ...REMOVE, isUnchecked: true };

/** Lists `d/f` and `g` in a bucket, and then puts an object `d` there. */
async function withObjectOverDirectory() {
  for (const key of ["d/f", "g"]) s3.put(key, "ours");
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  const master = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
  await list(master, "/", { isRecursive: true });
  s3.put("d", "theirs");
  return master.fileSystem;
}

test("the rename of a directory leaves an object of its name", async () => {
  const fileSystem = await withObjectOverDirectory();
  await fileSystem.rename(root, at("/d"), at("/e"), TO_FREE);
  assert.deepEqual(s3.texts, { d: "theirs", "e/f": "ours", g: "ours" });
});

test("it fails when the directory is gone", async () => {
  const fileSystem = await withObjectOverDirectory();
  s3.objects.delete("d/f");
  await rejects(
    fileSystem.rename(root, at("/d"), at("/e"), TO_FREE),
    "FAILED_PRECONDITION",
    /is gone/,
  );
  assert.deepEqual(s3.texts, { d: "theirs", g: "ours" });
});

test("an object of a directory's name stops its unchecked removal, and renames into it", async () => {
  const fileSystem = await withObjectOverDirectory();
  await rejects(fileSystem.rename(root, at("/g"), at("/d/g"), TO_FREE), "ALREADY_EXISTS");
  await rejects(fileSystem.remove(root, at("/d"), UNCHECKED), "FAILED_PRECONDITION");
  assert.deepEqual(s3.texts, { d: "theirs", "d/f": "ours", g: "ours" });
});

test("it stops an overwrite below it, and the old file stays", async () => {
  const fileSystem = await withObjectOverDirectory();
  const options = { ...CREATE_FILE, isOverwrite: true, isThrough: true };
  const { id: fileId } = await fileSystem.createFile(root, at("/d/f"), options);
  const contentHash = encodeReceipt({
    fileId,
    lengthBytes: 1,
    staged: { kind: "inline", bytes: Uint8Array.of(1) },
  });
  const completion = { ufsLengthBytes: 1, isAsyncPersist: false, contentHash };
  await rejects(fileSystem.completeFile(root, at("/d/f"), completion), "ALREADY_EXISTS");
  assert.equal(s3.texts["d/f"], "ours");
});

test("a directory that is gone does not take a name of others", async () => {
  const fileSystem = await withObjectOverDirectory();
  s3.objects.delete("d/f");
  s3.put("e/f", "theirs");
  await rejects(fileSystem.rename(root, at("/d"), at("/e"), TO_FREE), "ALREADY_EXISTS");
});

test("in a folder, neither kind is taken for the other", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  for (const path of ["d/f", "g"]) master.put(path);
  await list(master, "/", { isRecursive: true });
  for (const path of ["d", "g"]) rmSync(`${master.root}/${path}`, { recursive: true });
  for (const path of ["d", "g/f"]) master.put(path, "theirs");
  await rejects(fileSystem.rename(root, at("/g"), at("/h"), TO_FREE), "FAILED_PRECONDITION");
  await rejects(fileSystem.remove(root, at("/d"), UNCHECKED), "FAILED_PRECONDITION");
  for (const path of ["d", "g/f"])
    assert.equal(readFileSync(`${master.root}/${path}`, "utf8"), "theirs");
});
