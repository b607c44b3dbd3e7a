import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf } from "../../base/common/ids.ts";
import type { BlockNamespace, HeartbeatReply } from "../model/api.ts";
import { createBlockMaster } from "./block_master.ts";

const GRACE_MS = 30_000;
const BLOCK = blockIdOf(1n, 0);
const TIER = { tierAlias: "MEM", mediumType: "MEM", blockIds: [BLOCK] };
const REPORT = { usedBytesOnTiers: {}, capacityBytesOnTiers: {}, added: [], removed: [] };

/** A master without files, and a worker with a block. @returns the answers to its heartbeats */
function heartbeats(own: Partial<BlockNamespace>): (afterMs: number) => HeartbeatReply {
  const clock = { nowMs: 1, monotonicMs: () => clock.nowMs, wallMs: () => clock.nowMs };
  const master = createBlockMaster({
    namespace: {
      isReady: () => true,
      commitBlock: async () => {},
      blockLength: () => null,
      mayHave: () => false,
      whenCurrent: (then) => then(),
      restoredBelow: () => 0n,
      noteNewest: () => {},
      ...own,
    },
    isServing: () => true,
    clock,
    options: { workerTimeoutMs: 1e9, lostWorkerForgetMs: 1e9, orphanGraceMs: GRACE_MS },
    onEvent: () => {},
  });
  const names = { host: "w1", containerHost: "", domainSocketPath: "", tiers: [] };
  const id = master.workerIdOf({ ...names, rpcPort: 1, dataPort: 1, webPort: 2 });
  const build = { buildVersion: "", buildRevision: "", vcpuCount: 1 };
  const registration = master.beginRegistration(id, { ...build, tiers: [] });
  registration.addBlocks([TIER]);
  registration.finish();
  return (afterMs) => {
    clock.nowMs += afterMs;
    return master.heartbeat(id, REPORT);
  };
}

test("a leader that was suspended and deposed has no block removed that the next one knows", () => {
  let isLeading = true;
  const answerAfter = heartbeats({ whenCurrent: (then) => (isLeading ? then() : undefined) });
  answerAfter(5000);
  isLeading = false;
  assert.deepEqual(answerAfter(2 * GRACE_MS), { kind: "nothing" });
  assert.deepEqual(answerAfter(5000), { kind: "nothing" });
  isLeading = true;
  assert.deepEqual(answerAfter(2 * GRACE_MS), { kind: "free", blockIds: [BLOCK] });
});

test("a block whose length comes with its file is kept while that is being written", () => {
  let isWriting = true;
  const answerAfter = heartbeats({ mayHave: () => isWriting });
  answerAfter(5000);
  assert.deepEqual(answerAfter(2 * GRACE_MS), { kind: "nothing" });
  isWriting = false;
  answerAfter(5000);
  assert.deepEqual(answerAfter(2 * GRACE_MS), { kind: "free", blockIds: [BLOCK] });
});
