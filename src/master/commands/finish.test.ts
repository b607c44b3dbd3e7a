import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { BlockId } from "../../base/common/ids.ts";
import { COMPLETE, createMaster, list, rejects, root } from "../leader/ufs_fixture.ts";
import { at, CREATE_FILE, STATUS } from "../namespace/master_fixture.ts";

/** A master, and a file that a client begins there. */
async function begin(path = "/new") {
  const master = createMaster();
  const options = { ...CREATE_FILE, firstBlock: "given" } as const;
  const { id, firstBlockId } = await master.fileSystem.createFile(root, at(path), options);
  assert.ok(firstBlockId !== undefined);
  return { ...master, writer: { ...root, writtenFileId: id }, id, firstBlockId };
}

test("a file takes the length of its last block and its name with its completion", async () => {
  const { fileSystem, blockNamespace, journal, writer, id, firstBlockId } = await begin();
  await blockNamespace.commitBlock(firstBlockId, 5, true);
  const before = journal.log.length;
  await fileSystem.completeFile(writer, at("/new"), {
    ...{ ...COMPLETE, lastBlock: { blockId: firstBlockId, lengthBytes: 5 } },
    place: { path: at("/f"), isOverwrite: false },
  });
  assert.equal(journal.log.length, before + 1);
  const info = await fileSystem.getStatus(root, at("/f"), STATUS);
  assert.deepEqual([info.id, info.name, info.lengthBytes, info.isCompleted], [id, "f", 5, true]);
  assert.deepEqual(
    info.blocks.map(({ blockId, lengthBytes }) => [blockId, lengthBytes]),
    [[firstBlockId, 5]],
  );
  await rejects(fileSystem.getStatus(root, at("/new"), STATUS), "NOT_FOUND");
  assert.equal(blockNamespace.blockLength(firstBlockId), 5);
});

test("blocks that are committed before count with the last one", async () => {
  const { fileSystem, blockNamespace, writer, firstBlockId } = await begin();
  await blockNamespace.commitBlock(firstBlockId, 100);
  const second = await fileSystem.newBlockId(writer, at("/new"));
  await fileSystem.completeFile(writer, at("/new"), {
    ...COMPLETE,
    lastBlock: { blockId: second, lengthBytes: 7 },
  });
  assert.equal((await fileSystem.getStatus(root, at("/new"), STATUS)).lengthBytes, 107);
});

test("a file ends with the last block that is committed with it", async () => {
  const { fileSystem, blockNamespace, writer, firstBlockId } = await begin();
  await fileSystem.newBlockId(writer, at("/new")); // its writer died before it had this one
  const third = await fileSystem.newBlockId(writer, at("/new"));
  for (const id of [firstBlockId, third]) await blockNamespace.commitBlock(id, 100);
  await fileSystem.completeFile(writer, at("/new"), {
    ...COMPLETE,
    lastBlock: { blockId: firstBlockId, lengthBytes: 100 },
  });
  const { lengthBytes, blocks } = await fileSystem.getStatus(root, at("/new"), STATUS);
  assert.deepEqual([lengthBytes, blocks.length], [100, 1]);
  assert.equal(blockNamespace.blockLength(third), null);
});

test("a refused name or block leaves the file incomplete under its own name", async () => {
  const { fileSystem, writer, firstBlockId } = await begin();
  await fileSystem.createFile(root, at("/taken"), CREATE_FILE);
  const lastBlock = { blockId: firstBlockId, lengthBytes: 5 };
  const finish = (change: object, call = writer) =>
    fileSystem.completeFile(call, at("/new"), { ...COMPLETE, lastBlock, ...change });
  const taken = { path: at("/taken"), isOverwrite: false };
  await rejects(finish({ place: taken }), "ALREADY_EXISTS");
  await rejects(finish({ place: { ...taken, path: at("/none/f") } }), "NOT_FOUND");
  await rejects(finish({ lastBlock: { ...lastBlock, lengthBytes: 101 } }), "INVALID_ARGUMENT");
  const foreign = { ...lastBlock, blockId: 0x900_0000n as BlockId };
  await rejects(finish({ lastBlock: foreign }), "INVALID_ARGUMENT", /not one of/);
  await rejects(finish({}, root as typeof writer), "INVALID_ARGUMENT", /which file/);
  assert.equal((await fileSystem.getStatus(root, at("/new"), STATUS)).isCompleted, false);
  await finish({ place: { ...taken, isOverwrite: true } });
  assert.equal((await fileSystem.getStatus(root, at("/taken"), STATUS)).lengthBytes, 5);
});

test("a repeated completion gets the first answer, also from the next leader", async () => {
  const master = await begin();
  const { writer, firstBlockId } = master;
  const call = { ...writer, operationId: { high: 1n, low: 2n } };
  const options = {
    ...{ ...COMPLETE, lastBlock: { blockId: firstBlockId, lengthBytes: 5 } },
    place: { path: at("/f"), isOverwrite: false },
  };
  await master.fileSystem.completeFile(call, at("/new"), options);
  const next = master.takeOver();
  await next.fileSystem.completeFile(call, at("/new"), options);
  assert.deepEqual(await list(next, "/"), ["/f"]);
});

test("a file that is persisted later goes to its new name", async () => {
  const { fileSystem, persistQueue, writer, firstBlockId } = await begin();
  await fileSystem.completeFile(writer, at("/new"), {
    ...{ ...COMPLETE, isAsyncPersist: true, lastBlock: { blockId: firstBlockId, lengthBytes: 5 } },
    place: { path: at("/f"), isOverwrite: false },
  });
  const info = await fileSystem.getStatus(root, at("/f"), STATUS);
  assert.equal(info.persistence, "TO_BE_PERSISTED");
  assert.equal(persistQueue.pending(10, null).length, 1);
});

test("a file in the under store is moved there, and its writer hears when the name is there", async () => {
  const master = createMaster();
  const { fileSystem, journal, put, root: folder } = master;
  const { id, ufsPath } = await fileSystem.createFile(root, at("/new"), {
    ...CREATE_FILE,
    isThrough: true,
  });
  const writer = { ...root, writtenFileId: id };
  const firstBlockId = await fileSystem.newBlockId(writer, at("/new"));
  put("f", "old");
  assert.equal((await fileSystem.getStatus(root, at("/f"), STATUS)).lengthBytes, 3);
  put(ufsPath.slice(folder.length), "12345");
  const before = journal.log.length;
  await fileSystem.completeFile(writer, at("/new"), {
    ...{ ...COMPLETE, ufsLengthBytes: 5, contentHash: "hash" },
    lastBlock: { blockId: firstBlockId, lengthBytes: 5 },
    place: { path: at("/f"), isOverwrite: true },
  });
  assert.equal(journal.log.length, before + 2); // reservation and commit
  assert.equal(readFileSync(join(folder, "f"), "utf8"), "12345");
  const info = await fileSystem.getStatus(root, at("/f"), STATUS);
  assert.deepEqual(
    [info.persistence, info.ufsFingerprint],
    ["PERSISTED", (await master.ufs.status(join(folder, "f")))?.fingerprint],
  );
  // The next leader finds the rename, and does not mind that it was done.
  const next = master.takeOver();
  assert.deepEqual(await list(next, "/"), ["/f"]);
  await next.fileSystem.rename(root, at("/f"), at("/g"), { isOverwrite: false });
  assert.equal(readFileSync(join(folder, "g"), "utf8"), "12345");
});

test("a block counts as known while its file is being written, and as garbage without it", async () => {
  const { fileSystem, blockNamespace, writer, firstBlockId } = await begin();
  assert.ok(blockNamespace.mayHave(firstBlockId));
  assert.equal(blockNamespace.blockLength(firstBlockId), null);
  await fileSystem.completeFile(writer, at("/new"), COMPLETE);
  assert.ok(!blockNamespace.mayHave(firstBlockId));
});
