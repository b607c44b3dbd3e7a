import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RequestType } from "../../network/proto/gen/block_worker.ts";
import { HeldBlocks } from "../../network/proto/gen/rockpool_internal.ts";
import { withWorker } from "../worker_fixture.ts";
import { writeBlock } from "./block_calls_fixture.ts";

test("FindMissing names unknown blocks, and those whose files others have removed", () =>
  withWorker(async ({ channel, blocksFolder }) => {
    for (const id of [1n, 2n])
      await writeBlock(channel, { type: RequestType.ALLUXIO_BLOCK, id }, Buffer.from("bytes"));
    rmSync(join(blocksFolder, "2"));
    const answer = await channel.unary(HeldBlocks.methods.FindMissing, { blockIds: [1n, 2n, 3n] });
    assert.deepEqual(answer.blockIds, [2n, 3n]);
  }));
