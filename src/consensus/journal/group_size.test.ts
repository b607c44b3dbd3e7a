import assert from "node:assert/strict";
import { test } from "node:test";
import { GroupSize } from "./group_size.ts";

test("a round waits for half of many callers, and never for a few", () => {
  const size = new GroupSize();
  size.note(5);
  assert.ok(size.isReached(1));
  size.note(16);
  assert.deepEqual(
    [7, 8].map((queued) => size.isReached(queued)),
    [false, true],
  );
});

test("after any burst, a single caller waits at most nine times", () => {
  const size = new GroupSize();
  size.note(16_000);
  for (let call = 0; call < 9; call++) size.missed();
  assert.ok(size.isReached(1));
});
