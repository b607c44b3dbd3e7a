import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { Payload } from "../../data_plane/payload.ts";
import { checksumMismatch } from "../../network/rpc/chunks.ts";
import { readInOrder, type Source } from "./ordered_read.ts";

const BLOCK = Buffer.from("abcdefgh");
const SPAN = { startBytes: 1, endBytes: 7 };
const ENDINGS = [null, new RockpoolError("UNAVAILABLE", "It is gone"), checksumMismatch()];

/** Gives the bytes before `limit` one by one, and then ends or fails. */
function sourceUpTo(limit: number, ending: Error | null, suspicions: boolean[] = []): Source {
  return {
    async *read({ startBytes, endBytes }, suspectsDamage) {
      suspicions.push(suspectsDamage);
      for (let at = startBytes; at < Math.min(limit, endBytes); at++)
        yield Payload.of(BLOCK.subarray(at, at + 1));
      if (ending !== null) throw ending;
    },
    onFailure() {},
  };
}

async function textOf(...sources: Source[]): Promise<string> {
  let text = "";
  for await (using piece of readInOrder(sources, SPAN)) text += piece.bytes;
  return text;
}

test("each source continues where the one before has ended or failed, at every offset", async () => {
  for (const ending of ENDINGS)
    for (let first = 0; first <= BLOCK.length; first++)
      for (let second = 0; second <= BLOCK.length; second++) {
        const sources = [sourceUpTo(first, ending), sourceUpTo(second, ending)];
        assert.equal(await textOf(...sources, sourceUpTo(Infinity, null)), "bcdefg");
        assert.equal(await textOf(...sources), "abcdefg".slice(1, Math.max(first, second)));
      }
});

test("a source whose chunk has not matched is asked once more, to check its disk", async () => {
  const suspicions: boolean[] = [];
  await textOf(sourceUpTo(3, checksumMismatch(), suspicions));
  assert.deepEqual(suspicions, [false, true]);
});

test("the failure of a source without a fallback ends the read", async () => {
  const { read } = sourceUpTo(3, new RockpoolError("NOT_FOUND", "No such file"));
  await assert.rejects(textOf({ read }, sourceUpTo(Infinity, null)), /No such file/);
});
