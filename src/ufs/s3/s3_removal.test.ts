import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { removeOneVersion } from "./s3_removal.ts";

/**
 * Removes version "ours" of an object. The first answer is lost, before or after the removal, and
 * others write to the key then.
 */
async function removeWithLoss(isDone: boolean, isRewritten: boolean) {
  let etag: string | null = "ours";
  let calls = 0;
  const head = async () =>
    etag === null
      ? null
      : { etag, lengthBytes: 1, lastModifiedMs: 0, maker: null, formerEtags: [], notedEtags: [] };
  const isRemoved = await removeOneVersion({ head }, "key", "ours", async () => {
    calls += 1;
    if (calls > 1 || isDone) etag = null; // a store that ignores the condition
    if (calls > 1) return true;
    if (isRewritten) etag = "theirs";
    throw new RockpoolError("UNAVAILABLE", "The answer was lost");
  });
  return { isRemoved, etag, calls };
}

test("removeOneVersion() repeats a removal only while the object has that version", async () => {
  const [gone, theirs] = [
    { isRemoved: true, etag: null },
    { isRemoved: true, etag: "theirs" },
  ];
  assert.deepEqual(await removeWithLoss(true, false), { ...gone, calls: 1 });
  assert.deepEqual(await removeWithLoss(false, false), { ...gone, calls: 2 });
  assert.deepEqual(await removeWithLoss(true, true), { ...theirs, calls: 1 });
});
