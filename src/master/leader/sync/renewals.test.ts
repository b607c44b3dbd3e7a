/** The ctimes of files from older releases. test/process/store_ctimes.test.ts has the others. */
import assert from "node:assert/strict";
import { chmodSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { LocalUnderFileSystem } from "../../../ufs/local/local_ufs.ts";
import { at, createMasterFixture, STATUS } from "../../namespace/master_fixture.ts";
import { createMaster, root } from "../ufs_fixture.ts";

test("a file without a ctime keeps its blocks at its first sync, and is compared from then on", async () => {
  const older = createMaster();
  writeFileSync(`${older.root}/f`, "bytes");
  const { id } = await older.fileSystem.getStatus(root, at("/f"), STATUS);
  assert.equal(older.state.view.existing(id).extras?.ctimeUs, undefined);
  const { fileSystem, removedBlocks } = createMasterFixture({
    ufs: new LocalUnderFileSystem(older.root),
    rootUfsUri: older.root,
    store: older.state.store,
  });
  const synced = () => fileSystem.getStatus(root, at("/f"), { ...STATUS, loadMetadata: "always" });
  assert.deepEqual([(await synced()).id, removedBlocks.length], [id, 0]);
  chmodSync(`${older.root}/f`, 0o666);
  assert.notEqual((await synced()).id, id);
  assert.equal(removedBlocks.length, 1);
});
