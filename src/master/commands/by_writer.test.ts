import assert from "node:assert/strict";
import { test } from "node:test";
import { fileIdOfBlock } from "../../base/common/ids.ts";
import { COMPLETE, createMaster, rejects, root } from "../leader/ufs_fixture.ts";
import { at, CREATE_FILE, STATUS } from "../namespace/master_fixture.ts";
import { NO_ATTRIBUTES } from "./change.ts";

test("a client that writes a file cannot change another one that has its name by now", async () => {
  const { fileSystem, blockNamespace } = createMaster();
  const create = () => fileSystem.createFile(root, at("/f"), { ...CREATE_FILE, isOverwrite: true });
  const mine = await create();
  const writer = { ...root, writtenFileId: mine.id };
  const first = await fileSystem.newBlockId(writer, at("/f"));
  assert.equal(fileIdOfBlock(first), mine.id);
  const theirs = await create();
  const removal = { isRecursive: false, isAlluxioOnly: true };
  for (const change of [
    () => fileSystem.newBlockId(writer, at("/f")),
    () => fileSystem.completeFile(writer, at("/f"), COMPLETE),
    () => fileSystem.setAttribute(writer, at("/f"), { ...NO_ATTRIBUTES, isRecursive: false }),
  ])
    await rejects(change(), "NOT_FOUND", /removed, moved or replaced/);
  await fileSystem.remove(writer, at("/f"), removal);
  const other = { ...root, writtenFileId: theirs.id };
  await blockNamespace.commitBlock(await fileSystem.newBlockId(other, at("/f")), 5);
  await fileSystem.completeFile(other, at("/f"), COMPLETE);
  const info = await fileSystem.getStatus(root, at("/f"), STATUS);
  assert.deepEqual([info.id, info.lengthBytes], [theirs.id, 5]);
  // A client that gives up does not know that its file was completed after all.
  await rejects(fileSystem.remove(other, at("/f"), removal), "ALREADY_EXISTS");
  const half = await fileSystem.createFile(root, at("/half"), CREATE_FILE);
  await fileSystem.remove({ ...root, writtenFileId: half.id }, at("/half"), removal);
  await rejects(fileSystem.getStatus(root, at("/half"), STATUS), "NOT_FOUND");
});
