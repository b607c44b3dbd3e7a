import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf } from "../../base/common/ids.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import type { BlockNamespace } from "../model/api.ts";
import { createBlockMaster } from "./block_master.ts";

const [KNOWN, UNKNOWN] = [blockIdOf(1n, 0), blockIdOf(2n, 0)];

/** Asks a master about both blocks, whose namespace has the first. */
function check(own: Partial<BlockNamespace>) {
  const { clock } = nodeWorld();
  const master = createBlockMaster({
    namespace: {
      isReady: () => true,
      commitBlock: async () => {},
      blockLength: (id) => (id === KNOWN ? 100 : null),
      mayHave: (id) => id === KNOWN,
      restoredBelow: () => 0n,
      noteNewest: () => {},
      whenCurrent: (then) => then(),
      ...own,
    },
    isServing: () => true,
    clock,
    options: { workerTimeoutMs: 1000, lostWorkerForgetMs: 1000, orphanGraceMs: 1000 },
    onEvent: () => {},
  });
  return master.checkFoundBlocks([KNOWN, UNKNOWN]);
}

test("checkFoundBlocks() knows only blocks that came with a backup", () => {
  assert.deepEqual(check({}), { hasBackup: false, lengths: [null, null] });
  assert.deepEqual(check({ restoredBelow: () => 9n }), { hasBackup: true, lengths: [100, null] });
  assert.deepEqual(check({ restoredBelow: () => 1n }).lengths, [null, null]);
  assert.throws(() => check({ isReady: () => false }), { status: "UNAVAILABLE" });
});
