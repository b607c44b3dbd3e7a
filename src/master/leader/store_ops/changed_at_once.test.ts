/** Programs that watch a store, and change each file as soon as it has its name. */
import assert from "node:assert/strict";
import { chmodSync, existsSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { test } from "node:test";
import { LocalUnderFileSystem } from "../../../ufs/local/local_ufs.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { at, STATUS } from "../../namespace/master_fixture.ts";
import { createMaster, newFolder, persistNext, root, writeAsync } from "../ufs_fixture.ts";

const OWNER = { owner: "", group: "", mode: 0o644 };

function rewrite(path: string): void {
  if (!existsSync(path)) return;
  writeFileSync(path, "BBBB");
  utimesSync(path, 1, 1); // whatever the steps of the disk's clock
  chmodSync(path, 0o600);
}

test("a persisted file that others rewrite at once counts as changed, and keeps their mode", async () => {
  const master = createMaster();
  const path = `${master.root}/f`;
  await writeAsync(master, "/f", [4]);
  const { id } = await master.fileSystem.getStatus(root, at("/f"), STATUS);
  master.ufs.after = () => rewrite(path);
  await persistNext(master, "AAAA");
  master.ufs.after = () => {};
  assert.equal(statSync(path).mode & 0o777, 0o600);
  const always = { ...STATUS, loadMetadata: "always" } as const;
  assert.notEqual((await master.fileSystem.getStatus(root, at("/f"), always)).id, id);
});

test("a local writer names its own version of a file that others rewrite at once", async (t) => {
  const folder = newFolder();
  const path = `${folder}/f`;
  const handle = await open(folder);
  await handle.close();
  t.mock.method(Object.getPrototypeOf(handle), "sync", async () => rewrite(path));
  const ufs = new LocalUnderFileSystem(folder);
  const writer = await ufs.create(path, OWNER);
  await writer.write(Buffer.from("AAAA"));
  const { fingerprint } = await writer.commit();
  assert.notEqual(fingerprint, (await ufs.status(path))?.fingerprint);
});

test("the first write to a bucket notices that others replace it at once", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  const writer = await new S3UnderFileSystem("/", s3.options).create("/f", OWNER);
  await writer.write(Buffer.from("AAAA"));
  s3.onAsk = (request) => {
    if (request === "HEAD f") s3.put("f", "BBBB");
  };
  await assert.rejects(writer.commit(), /replaced as soon as it was written/);
});
