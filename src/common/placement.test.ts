import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf } from "./ids.ts";
import { byOwnership } from "./placement.ts";

test("a new worker takes a share by its capacity, and no other block changes its owner", () => {
  const before = [1n, 2n, 3n, 4n].map((id) => ({ id, capacityBytes: 100 }));
  const after = [{ id: 5n, capacityBytes: 200 }, ...before.toReversed()];
  const ids = Array.from({ length: 3000 }, (_, n) => blockIdOf(BigInt(n), n % 20));
  const moved = ids.filter((id) => byOwnership(id, before)[0] !== byOwnership(id, after)[0]);
  assert.ok(moved.every((id) => byOwnership(id, after)[0]?.id === 5n));
  assert.ok(Math.abs(moved.length - 1000) < 100, `${moved.length} moved`);
});
