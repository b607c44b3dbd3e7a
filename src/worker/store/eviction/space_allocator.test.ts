import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf } from "../../../base/common/ids.ts";
import { nodeWorld } from "../../../base/world/node_world.ts";
import { StorageTiers } from "../storage_tiers.ts";
import { pinList } from "../store_fixture.ts";
import type { FileState } from "./file_states.ts";
import { SpaceAllocator } from "./space_allocator.ts";

const BLOCKS = 10_000;

for (const state of ["needed", "safe"] satisfies FileState[])
  test(`a tier of many small blocks, all of them ${state}, is searched in a few rounds of questions`, async () => {
    const tiers = new StorageTiers([{ level: 0, mediumType: "MEM", quotaBytes: BLOCKS }]);
    for (let n = 0; n < BLOCKS; n++)
      tiers.adopt({ id: blockIdOf(BigInt(n), 0), directory: 0, lengthBytes: 1 });
    tiers.setPinned(pinList(), 0, 0);
    let rounds = 0;
    const space = new SpaceAllocator({
      ...{ tiers, name: "MEM", moveAway: async () => false, unfinished: () => [] },
      files: {
        ask: async (blocks) => {
          rounds++;
          return blocks.map(() => state);
        },
      },
      ...nodeWorld(),
    });
    const blockId = blockIdOf(1n << 30n, 0);
    const request = { blockId, bytes: BLOCKS / 3, waitSignal: undefined, directory: null };
    const made = space.make(
      request,
      (nowMs, askBeforeMs) => tiers.reserve(request.bytes, nowMs, askBeforeMs),
      async () => {},
    );
    if (state === "safe") assert.equal(await made, 0);
    else await assert.rejects(made, { status: "RESOURCE_EXHAUSTED" });
    assert.ok(rounds < 10, `${rounds} rounds`);
  });
