import assert from "node:assert/strict";
import { test } from "node:test";
import { fileIdOfBlock, sequenceOf } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import { encodeEntry } from "../../model/command.ts";
import {
  ALICE,
  at,
  BOB,
  CREATE_FILE,
  callBy,
  type MasterFixture,
  NO_CHANGE,
} from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, rejects, root } from "../ufs_fixture.ts";

const KEPT = { ...CREATE_FILE, firstBlock: "kept" } as const;
const GIVEN = { ...CREATE_FILE, firstBlock: "given" } as const;

/** The sequence number of the next block, and how many entries it took. */
async function next({ fileSystem, journal }: MasterFixture, path: Path, call = root) {
  const before = journal.log.length;
  const id = await fileSystem.newBlockId(call, path);
  return { sequence: sequenceOf(id), entryCount: journal.log.length - before };
}

test("a new file gives its first block to the client that takes it, and later ones to all", async () => {
  const master = createMaster();
  const { id, firstBlockId } = await master.fileSystem.createFile(root, at("/f"), GIVEN);
  assert.ok(firstBlockId !== undefined);
  assert.deepEqual([fileIdOfBlock(firstBlockId), sequenceOf(firstBlockId)], [id, 0]);
  assert.deepEqual(await next(master, at("/f")), { sequence: 1, entryCount: 1 });
  const plain = await master.fileSystem.createFile(root, at("/plain"), CREATE_FILE);
  assert.equal(plain.firstBlockId, undefined);
  assert.deepEqual(await next(master, at("/plain")), { sequence: 0, entryCount: 1 });
});

test("the first block is kept for the first client that asks, without another entry", async () => {
  const master = createMaster();
  const { firstBlockId } = await master.fileSystem.createFile(root, at("/f"), KEPT);
  assert.equal(firstBlockId, undefined);
  assert.deepEqual(await next(master, at("/f")), { sequence: 0, entryCount: 0 });
  assert.deepEqual(await next(master, at("/f")), { sequence: 1, entryCount: 1 });
  await master.fileSystem.createFile(root, at("/both"), KEPT);
  const both = [1, 2].map(() => master.fileSystem.newBlockId(root, at("/both")));
  assert.deepEqual((await Promise.all(both)).map(sequenceOf).sort(), [0, 1]);
});

test("a kept block is not given to strangers, or after the file is complete", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  await fileSystem.setAttribute(root, at("/"), { ...NO_CHANGE, mode: 0o777 });
  await fileSystem.createFile(callBy(ALICE), at("/f"), KEPT);
  await rejects(fileSystem.newBlockId(callBy(BOB), at("/f")), "PERMISSION_DENIED");
  await fileSystem.completeFile(root, at("/f"), COMPLETE);
  await rejects(fileSystem.newBlockId(callBy(ALICE), at("/f")), "ALREADY_EXISTS");
});

test("a kept block that would come after a later one is not used", async () => {
  const master = createMaster();
  const { id: fileId } = await master.fileSystem.createFile(root, at("/f"), KEPT);
  // Another leader's entry, which this one applied as a standby.
  const command = { kind: "addBlock", fileId, path: at("/f") } as const;
  await master.journal.propose(encodeEntry({ timeMs: 1, ...root, command }));
  assert.deepEqual(await next(master, at("/f")), { sequence: 2, entryCount: 1 });
});

test("the next leader goes on behind the first block", async () => {
  const first = createMaster();
  await first.fileSystem.createFile(root, at("/f"), KEPT);
  assert.deepEqual(await next(first.takeOver(), at("/f")), { sequence: 1, entryCount: 1 });
});

test("a creation that is repeated on the next leader gives the first block again", async () => {
  const first = createMaster();
  const asking = { ...root, operationId: { high: 1n, low: 2n } };
  const { firstBlockId } = await first.fileSystem.createFile(asking, at("/f"), GIVEN);
  const second = first.takeOver();
  const again = await second.fileSystem.createFile(asking, at("/f"), GIVEN);
  assert.equal(again.firstBlockId, firstBlockId);
  assert.equal((await next(second, at("/f"))).sequence, 1);
});

test("a repeated creation does not keep a block that was taken", async () => {
  const master = createMaster();
  const asking = { ...root, operationId: { high: 1n, low: 2n } };
  await master.fileSystem.createFile(asking, at("/f"), KEPT);
  assert.equal((await next(master, at("/f"))).sequence, 0);
  await master.fileSystem.createFile(asking, at("/f"), KEPT);
  assert.equal((await next(master, at("/f"))).sequence, 1);
});
