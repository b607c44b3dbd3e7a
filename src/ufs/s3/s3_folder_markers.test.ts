import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

const MAKING = { owner: "", group: "", mode: 0o755 };

async function bucketOfEmr(t: TestContext, directorySuffix: "/" | "_$folder$") {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  for (const name of ["t", "t/empty", "t/full"]) s3.put(`${name}_$folder$`, "");
  s3.put("t/full/f", "x");
  const store = new S3UnderFileSystem("/", { ...s3.options, directorySuffix });
  const names = async (path: string) => (await store.list(path))?.map(({ name }) => name).sort();
  return { s3, store, names, keys: () => [...s3.objects.keys()].sort() };
}

test("by default, a folder marker is only hidden", async (t) => {
  const { names } = await bucketOfEmr(t, "/");
  assert.deepEqual(await names("/t"), ["full"]);
});

test("with the suffix, a marker is a directory, also pages after its name", async (t) => {
  const { s3, store, names } = await bucketOfEmr(t, "_$folder$");
  assert.deepEqual([await names("/t"), await names("/t/empty")], [["empty", "full"], []]);
  assert.equal((await store.status("/t/empty"))?.isDirectory, true);
  assert.equal(await store.status("/t/missing"), null);
  for (let at = 0; at < 1001; at++) s3.put(`t/full${at}`, "x");
  assert.equal((await names("/t"))?.length, 1003);
});

test("with the suffix, directories are made, renamed and removed with their markers", async (t) => {
  const { store, names, keys } = await bucketOfEmr(t, "_$folder$");
  await store.createDirectory("/t/empty/new", MAKING);
  assert.ok(keys().includes("t/empty/new_$folder$"));
  await assert.rejects(store.remove("/t/empty", false), /not empty/);
  await assert.rejects(store.rename("/t/full", "/t/empty/new"), { status: "ALREADY_EXISTS" });
  await store.rename("/t/empty/new", "/t/moved");
  assert.deepEqual(await names("/t"), ["empty", "full", "moved"]);
  assert.equal(await store.remove("/t/empty", false, { versions: [], isPlaceKnown: true }), true);
  assert.deepEqual(await names("/t"), ["full", "moved"]);
  await store.remove("/t", true);
  assert.deepEqual(keys(), []);
});
