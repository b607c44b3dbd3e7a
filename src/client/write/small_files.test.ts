import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { writeReplayable } from "./small_files.ts";

test("a small file is written again, once, only if its lost lease was lazy", async () => {
  for (const isLazy of [true, false]) {
    let attempts = 0;
    const written = writeReplayable(1, async ({ replay }) => {
      attempts++;
      if (isLazy) replay?.onLazy();
      throw new RockpoolError("NOT_FOUND", "The lease is gone");
    });
    await assert.rejects(written, /The lease is gone/);
    assert.equal(attempts, isLazy ? 2 : 1);
  }
});
