import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Payload } from "../../data_plane/payload.ts";
import type { BlockReader } from "./block_read.ts";
import { BlockSequence } from "./block_sequence.ts";

const MiB = 2 ** 20;
const CHUNK = Buffer.alloc(MiB);
const BLOCK_MIB = 64;

/** Reads 16 blocks that arrive at once. @returns the most MiB that had come ahead of the reader */
async function peakAhead(t: TestContext, mibPerSecond: number): Promise<number> {
  let [nowMs, aheadMib, peakMib] = [0, 0, 0];
  t.mock.method(performance, "now", () => nowMs);
  const reader = {
    ...{ lengthBytes: BLOCK_MIB * MiB, gainsByOwnThread: true, gainsByStartingEarly: false },
    reserveWindow: () => true,
    async *read() {
      for (let count = 0; count < BLOCK_MIB; count++) {
        aheadMib++;
        yield Payload.of(CHUNK);
      }
    },
  } as unknown as BlockReader;
  for await (using _ of new BlockSequence(() => reader, 0, 16 * BLOCK_MIB * MiB).read(null)) {
    await turn();
    peakMib = Math.max(peakMib, --aheadMib);
    nowMs += 1000 / mibPerSecond;
  }
  assert.equal(aheadMib, 0);
  return peakMib;
}

test("a slow reader holds no block ahead", async (t) => assert.equal(await peakAhead(t, 20), 0));

test("a faster one holds what it reads in a fifth of a second", async (t) => {
  const mib = await peakAhead(t, 250);
  assert.ok(mib >= 45 && mib <= 55, `${mib}`);
});

test("a very fast one gets many blocks in parallel", async (t) =>
  assert.ok((await peakAhead(t, 2000)) >= 6 * BLOCK_MIB));
