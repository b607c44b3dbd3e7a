import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import type { ClientContext } from "../context.ts";
import type { FileStatus } from "../file_status.ts";
import type { CompleteFileOptions } from "../master_options.ts";
import { FileWriter } from "./file_writer.ts";
import { contextWith, streamTo } from "./write_fixture.ts";

/** More than a worker of the fixture has space for. */
const BLOCK_BYTES = 2 * CHUNK_BYTES;

/** Writes four blocks and a bit with CACHE_THROUGH. The masters refuse ids from `refusedId` on. */
async function writeUncached(refusedId: number) {
  const file = { id: 1n, path: "/f", blockSizeBytes: BLOCK_BYTES, replicationMin: 0 } as FileStatus;
  const completions: CompleteFileOptions[] = [];
  let askedCount = 0;
  const master = {
    getStatus: async () => file,
    completeFile: async (_: unknown, options: CompleteFileOptions) => completions.push(options),
    newBlockId: async () => {
      askedCount += 1;
      if (askedCount >= refusedId) throw new RockpoolError("UNAVAILABLE", "No leader answers");
      return BigInt(askedCount);
    },
  };
  const context = { ...contextWith(async () => streamTo(false)), master };
  const writer = new FileWriter(
    context as unknown as ClientContext,
    { status: file, isNamed: true, firstBlockId: 0n, quotaLeftBytes: Infinity },
    { writeType: "CACHE_THROUGH", persistWaitMs: 0 },
  );
  await writer.write(Buffer.alloc(4 * BLOCK_BYTES + 5));
  await writer.sendRest();
  await writer.seal();
  await writer.complete({});
  return { askedCount, lastBlocks: completions.map(({ lastBlock }) => lastBlock) };
}

test("a writer whose caching has ended still names the last block", async () => {
  const lastBlocks = [{ id: 4n, lengthBytes: 5 }];
  assert.deepEqual(await writeUncached(Infinity), { askedCount: 4, lastBlocks });
});

for (const refusedId of [1, 3])
  test(`a writer that gets no id ${refusedId} asks for no more, and completes its file`, async () => {
    assert.deepEqual(await writeUncached(refusedId), { askedCount: refusedId, lastBlocks: [null] });
  });
