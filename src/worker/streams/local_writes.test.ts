import assert from "node:assert/strict";
import { test } from "node:test";
import type { BlockId } from "../../base/common/ids.ts";
import { FakeTime } from "../../base/world/time_fixture.ts";
import { nodeDisk } from "../store/disk.ts";
import { LocalBlock, type LocalBlockParts } from "../store/local_write.ts";
import { ReservedSpace } from "../store/reserved_space.ts";
import { LocalWrites } from "./local_writes.ts";

test("a block with which no stream goes on is given up, also when its disk fails", async () => {
  let discardCount = 0;
  const discard = async () => {
    discardCount += 1;
    throw new Error("EIO");
  };
  const directory = { promised: new ReservedSpace(nodeDisk()) };
  const block = new LocalBlock({ host: { discard }, directory } as unknown as LocalBlockParts);
  const time = new FakeTime();
  const writes = new LocalWrites(time);
  const blockId = 1n as BlockId;
  writes.add(blockId, block);
  writes.endLater(blockId, block);
  await time.pass(60_000);
  assert.equal(discardCount, 1);
  assert.equal(writes.takeOver(blockId), null);
});
