import assert from "node:assert/strict";
import { test } from "node:test";
import { ChunkSize } from "./chunk_size.ts";

test("chunks are long while long reads are fast", () => {
  const size = new ChunkSize();
  const after = (mib: number, waitedMs: number) => {
    size.noteRead(mib * 2 ** 20, waitedMs);
    return size.isLong;
  };
  assert.deepEqual(
    [after(4, 1), after(64, 100), after(1, 900), after(64, 8000)],
    [false, true, true, false],
  );
  assert.ok(after(64, 100));
  size.noteStall();
  assert.ok(!size.isLong);
});
