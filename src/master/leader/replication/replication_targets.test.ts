import assert from "node:assert/strict";
import { test } from "node:test";
import type { SetAttributeOptions } from "../../model/api.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  type MasterFixture,
  STATUS,
} from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, list, rejects, root } from "../ufs_fixture.ts";
import { NamespaceReplicationTargets } from "./replication_targets.ts";

const NOTHING: SetAttributeOptions = {
  ...{ isRecursive: false, owner: null, group: null, mode: null, isPinned: null },
  ...{
    isPersisted: null,
    replicationMin: null,
    replicationMax: null,
    ttlMs: null,
    ttlAction: null,
  },
};

function set(fixture: MasterFixture, path: string, change: Partial<SetAttributeOptions>) {
  return fixture.fileSystem.setAttribute(root, at(path), { ...NOTHING, ...change });
}

async function statusOf({ fileSystem }: MasterFixture, path: string) {
  const info = await fileSystem.getStatus(root, at(path), STATUS);
  const { id, isPinned, replicationMin, replicationMax, blocks } = info;
  const blockIds = blocks.map(({ blockId }) => blockId);
  return { id, blockIds, numbers: [isPinned, replicationMin, replicationMax] };
}

test("targetsOf() tells where the under store has each block of a persisted file", async () => {
  const { put, ...fixture } = createMaster();
  put("d/f", "x".repeat(10));
  await list(fixture, "/", { isRecursive: true });
  const targets = new NamespaceReplicationTargets(fixture.state);
  const { id, blockIds } = await statusOf(fixture, "/d/f");
  assert.equal(targets.prepare(), true);
  assert.deepEqual([targets.fileIds(null, 9), targets.targetsOf(id)], [[], null]);
  await set(fixture, "/d/f", { replicationMin: 2, replicationMax: 3 });
  assert.deepEqual(targets.fileIds(null, 9), [id]);
  const { ufsPath, mountId } = await fixture.fileSystem.getStatus(root, at("/d/f"), STATUS);
  assert.deepEqual(targets.targetsOf(id), {
    ...{ copiesMin: 2, copiesMax: 3, media: [], ufs: { path: ufsPath, mountId } },
    blocks: [{ blockId: blockIds[0], lengthBytes: 10, offsetBytes: 0 }],
  });
  await set(fixture, "/d/f", { replicationMin: 0, replicationMax: 0 });
  assert.equal(targets.targetsOf(id)?.copiesMax, 0);
  await fixture.fileSystem.remove(root, at("/d"), { isRecursive: true, isAlluxioOnly: true });
  assert.equal(targets.targetsOf(id), null, "also before its tree is freed");
});

test("an unpersisted file keeps one copy, and an incomplete one has no target", async () => {
  const fixture = createMaster();
  const { fileSystem, blockNamespace } = fixture;
  const targets = new NamespaceReplicationTargets(fixture.state);
  const options = { ...CREATE_FILE, replicationMin: 0, replicationMax: 0 };
  const { id } = await fileSystem.createFile(root, at("/f"), options);
  await blockNamespace.commitBlock(await fileSystem.newBlockId(root, at("/f")), 5);
  assert.deepEqual([targets.fileIds(null, 9), targets.targetsOf(id)], [[id], null]);
  await fileSystem.completeFile(root, at("/f"), COMPLETE);
  const { copiesMin, copiesMax, ufs } = targets.targetsOf(id) ?? {};
  assert.deepEqual([copiesMin, copiesMax, ufs], [0, 1, null]);
});

for (const persistWaitMs of [0, 60_000])
  test(`a file keeps all its copies on its way to the under store, with a delay of ${persistWaitMs} ms`, async () => {
    const fixture = createMaster();
    const { fileSystem, blockNamespace } = fixture;
    const targets = new NamespaceReplicationTargets(fixture.state);
    const options = { ...CREATE_FILE, writeType: "ASYNC_THROUGH", replicationMax: 1 } as const;
    const { id } = await fileSystem.createFile(root, at("/f"), options);
    await blockNamespace.commitBlock(await fileSystem.newBlockId(root, at("/f")), 5);
    await fileSystem.completeFile(root, at("/f"), {
      ...COMPLETE,
      isAsyncPersist: true,
      persistWaitMs,
    });
    assert.equal(targets.targetsOf(id)?.copiesMax, Infinity);
  });

test("a minimum pins a file, a pin asks for one copy, and unpinning ends both", async () => {
  const fixture = createMaster();
  const { fileSystem } = fixture;
  const targets = new NamespaceReplicationTargets(fixture.state);
  await fileSystem.createDirectory(root, at("/d"), CREATE_DIRECTORY);
  for (const [name, replicationMin] of [
    ["a", 2],
    ["b", 0],
  ] as const) {
    await fileSystem.createFile(root, at(`/d/${name}`), { ...CREATE_FILE, replicationMin });
    await fileSystem.completeFile(root, at(`/d/${name}`), COMPLETE);
  }
  const numbers = async (name: string) => (await statusOf(fixture, `/d/${name}`)).numbers;
  assert.deepEqual(
    [await numbers("a"), await numbers("b")],
    [
      [true, 2, -1],
      [false, 0, -1],
    ],
  );
  await set(fixture, "/d", { isPinned: true });
  assert.deepEqual(
    [await numbers("a"), await numbers("b")],
    [
      [true, 2, -1],
      [true, 1, -1],
    ],
  );
  const ids = [await statusOf(fixture, "/d/a"), await statusOf(fixture, "/d/b")].map(
    ({ id }) => id,
  );
  assert.deepEqual(targets.fileIds(null, 9), ids);
  assert.deepEqual(targets.fileIds(ids[0] ?? null, 9), ids.slice(1));
  await set(fixture, "/d", { isPinned: false });
  assert.deepEqual(
    [await numbers("a"), await numbers("b")],
    [
      [false, 0, -1],
      [false, 0, -1],
    ],
  );
  assert.deepEqual(targets.fileIds(null, 9), []);
});

test("setAttribute() sets numbers of copies for the files in a directory, and refuses contradictory ones", async () => {
  const fixture = createMaster();
  const { fileSystem } = fixture;
  await fileSystem.createFile(root, at("/d/f"), CREATE_FILE);
  await set(fixture, "/d", { replicationMin: 2, replicationMax: 4 });
  assert.deepEqual((await statusOf(fixture, "/d/f")).numbers, [true, 2, 4]);
  await rejects(set(fixture, "/d/f", { replicationMax: 1 }), "INVALID_ARGUMENT", /at least 2/);
  await rejects(set(fixture, "/d/f", { replicationMin: 5 }), "INVALID_ARGUMENT", /at most 4/);
});

test("free() refuses a file with a minimum like a pinned one, and forced free removes the minimum", async () => {
  const { put, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  put("f", "x");
  await list(fixture, "/");
  await set(fixture, "/f", { replicationMin: 2 });
  const options = { isRecursive: false, isForced: false };
  await rejects(fileSystem.free(root, at("/f"), options), "FAILED_PRECONDITION", /which is pinned/);
  await fileSystem.free(root, at("/f"), { ...options, isForced: true });
  const { blockIds, numbers } = await statusOf(fixture, "/f");
  assert.deepEqual([fixture.freedBlocks, numbers], [blockIds, [false, 0, -1]]);
});
