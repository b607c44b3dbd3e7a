import assert from "node:assert/strict";
import { test } from "node:test";
import { type BlockId, blockIdOf, fileIdOfBlock, type WorkerId } from "../../base/common/ids.ts";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import { NO_PARENT } from "../model/inode.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import { persistWaitKey } from "../model/persist_wait_index.ts";
import { createBlockMaster } from "./block_master.ts";
import { findOnlyCopies } from "./only_copies.ts";

type File = {
  readonly persistence: string;
  readonly isCompleted: boolean;
  /** Only for a file without a path. */
  readonly parentId?: bigint;
};

/** Workers with blocks of these files, by their numbers. */
function scene(files: Readonly<Record<number, File>>) {
  const real = nodeWorld();
  const time = { skippedMs: 0 };
  const wallMs = () => real.clock.wallMs() + time.skippedMs;
  const world = { ...real, clock: { monotonicMs: () => real.clock.monotonicMs(), wallMs } };
  const rows = new MemoryKeyValueStore();
  const blocks = createBlockMaster({
    namespace: {
      isReady: () => true,
      commitBlock: async () => {},
      restoredBelow: () => 0n,
      noteNewest: () => {},
      whenCurrent: (then) => then(),
      blockLength: () => 1,
      mayHave: () => true,
    },
    isServing: () => true,
    clock: world.clock,
    options: { workerTimeoutMs: 1e9, lostWorkerForgetMs: 1e9, orphanGraceMs: 1e9 },
    onEvent: () => {},
  });
  const start = (host: string, blockIds: readonly BlockId[]): WorkerId => {
    const address = { host, containerHost: "", rpcPort: 1, dataPort: 1, webPort: 2 };
    const id = blocks.workerIdOf({ ...address, domainSocketPath: "", tiers: [] });
    const facts = { tiers: [], buildVersion: "", buildRevision: "", vcpuCount: 1 };
    const registration = blocks.beginRegistration(id, facts);
    registration.addBlocks([{ tierAlias: "MEM", mediumType: "MEM", blockIds }]);
    registration.finish();
    return id;
  };
  const numberOf = (fileId: bigint) =>
    Object.keys(files).find((n) => fileIdOfBlock(id(Number(n))) === fileId);
  const view = {
    inodeInPassing: (fileId: bigint) => {
      const file = files[Number(numberOf(fileId))];
      return file === undefined ? null : { kind: "file", ...file };
    },
    pathOf: (fileId: bigint) =>
      files[Number(numberOf(fileId))]?.parentId === undefined ? `/${numberOf(fileId)}` : null,
    currentId: (fileId: bigint) => fileId,
    rows,
  } as unknown as NamespaceView; // only these are called
  return {
    time,
    rows,
    blocks,
    start,
    find: (worker: WorkerId) => findOnlyCopies(worker, { blocks, view, world }),
  };
}

const id = (file: number, sequence = 0) => blockIdOf(BigInt(file), sequence);
const isCompleted = true;

test("files without another copy in service are counted once, by whether they are complete and will be persisted", async () => {
  const { rows, blocks, start, find } = scene({
    1: { persistence: "PERSISTED", isCompleted },
    2: { persistence: "TO_BE_PERSISTED", isCompleted },
    3: { persistence: "NOT_PERSISTED", isCompleted: false },
    4: { persistence: "NOT_PERSISTED", isCompleted },
    5: { persistence: "TO_BE_PERSISTED", isCompleted },
  });
  const leaving = start("w1", [id(1), id(2), id(2, 1), id(3), id(4), id(5), id(6)]);
  const also = start("w2", [id(2)]);
  const staying = start("w3", [id(5)]);
  blocks.setStanding(leaving, true);
  blocks.setStanding(also, true);
  const found = await find(leaving);
  const { waitingIds, ...groups } = found;
  assert.equal(waitingIds.length, groups.waiting.count);
  assert.deepEqual(groups, {
    waiting: { count: 1, examples: ["/2"] },
    unpersisted: { count: 1, examples: ["/4"] },
    unfinished: { count: 1, examples: ["/3"] },
  });
  blocks.setStanding(also, false);
  assert.equal((await find(leaving)).waiting.count, 1, "one block of /2 is only there");
  blocks.setStanding(staying, true);
  assert.equal((await find(leaving)).waiting.count, 2);
  // It is to be persisted after a delay.
  const wait = persistWaitKey({ fromMs: 1e12, fileId: fileIdOfBlock(id(4)) });
  rows.transact((transaction) => transaction.put(wait, new Uint8Array(0)));
  const { waiting, unpersisted } = await find(leaving);
  assert.deepEqual([waiting.count, unpersisted.count], [3, 0]);
});

test("the copy of a silent worker does not count, although the worker is not lost yet", async () => {
  const { time, blocks, start, find } = scene({
    1: { persistence: "TO_BE_PERSISTED", isCompleted },
    2: { persistence: "NOT_PERSISTED", isCompleted },
  });
  const leaving = start("w1", [id(1), id(2)]);
  const other = start("w2", [id(1), id(2)]);
  blocks.setStanding(leaving, true);
  const counts = async () => {
    const { waiting, unpersisted } = await find(leaving);
    return [waiting.count, unpersisted.count];
  };
  time.skippedMs = 60_000;
  assert.deepEqual(await counts(), [1, 1]);
  blocks.heartbeat(other, {
    usedBytesOnTiers: {},
    capacityBytesOnTiers: {},
    removed: [],
    added: [],
  });
  assert.deepEqual(await counts(), [0, 0]);
});

test("a file that a waiting rename replaces is waited for, unlike one in a removed directory", async () => {
  const { blocks, start, find } = scene({
    1: { persistence: "TO_BE_PERSISTED", isCompleted, parentId: NO_PARENT },
    2: { persistence: "NOT_PERSISTED", isCompleted, parentId: NO_PARENT },
    3: { persistence: "TO_BE_PERSISTED", isCompleted, parentId: 7n },
  });
  const leaving = start("w1", [id(1), id(2), id(3)]);
  blocks.setStanding(leaving, true);
  const { waiting, unpersisted } = await find(leaving);
  assert.deepEqual([waiting, unpersisted.count], [{ count: 2, examples: [] }, 0]);
});
