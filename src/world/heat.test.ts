import assert from "node:assert/strict";
import { test } from "node:test";
import { Heat } from "./heat.ts";

test("a sample keeps heavy keys, and the sum of many light ones", () => {
  const heat = new Heat<string>(4096, { uint32: () => 2 ** 31 });
  heat.add("large", 10_000);
  for (let number = 0; number < 30_000; number++) heat.add(`small-${number}`, 1);
  const sample = heat.drain(64);
  const total = [...sample.values()].reduce((sum, weight) => sum + weight);
  assert.ok(sample.size <= 64);
  assert.equal(Math.round(total), 40_000);
  assert.ok(Math.abs((sample.get("large") ?? 0) - 10_000) <= total / 64);
  assert.equal(heat.drain(64).size, 0);
});
