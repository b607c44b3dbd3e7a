/** External files with the length and time of the ones that they have replaced. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, renameSync, utimesSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { hasStableInodes } from "../../../ufs/local/local_inodes.ts";
import { LocalUnderFileSystem } from "../../../ufs/local/local_ufs.ts";
import { at, createMasterFixture, NO_CHANGE, until } from "../../namespace/master_fixture.ts";
import { list, movesAside, newFolder, root, writeAsync } from "../ufs_fixture.ts";

const NEEDS = "needs a file system with stable inode numbers";

async function withFile() {
  const folder = newFolder();
  const put = (text: string) => {
    writeFileSync(`${folder}/next`, text);
    utimesSync(`${folder}/next`, 1, 1);
    renameSync(`${folder}/next`, `${folder}/d/f`);
    utimesSync(`${folder}/d`, 1, 1);
  };
  mkdirSync(`${folder}/d`);
  put("known");
  const master = createMasterFixture({ ufs: new LocalUnderFileSystem(folder), rootUfsUri: folder });
  await list(master, "/d");
  return { ...master, folder, put, stored: () => readFileSync(`${folder}/d/f`, "utf8") };
}

for (const path of ["/d/f", "/d"])
  test(`the TTL of ${path} spares another file of equal length and time`, async (t) => {
    const { fileSystem, world, events, folder, put, stored } = await withFile();
    if (!(await hasStableInodes(folder))) return t.skip(NEEDS);
    put("other");
    await fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, ttlMs: 1, ttlAction: "DELETE" });
    world.pass(1000);
    await until(() => events.some(({ kind }) => kind === "intentRefused"));
    assert.equal(stored(), "other");
  });

test("an asynchronous overwrite spares another file of equal length and time", async (t) => {
  const master = await withFile();
  if (!(await hasStableInodes(master.folder))) return t.skip(NEEDS);
  await writeAsync(master, "/d/f", [4], true);
  master.put("other");
  const [{ fileId, tempUfsPath } = assert.fail()] = master.persistQueue.pending(1, null);
  writeFileSync(tempUfsPath, "ours");
  const report = { lengthBytes: 4, ufsFingerprint: "", tempUfsPath };
  await movesAside(master, "/d/f", () => master.persistQueue.persisted(fileId, report));
  assert.equal(master.stored(), "other");
});
