import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { CONTAINER_ID_MAX } from "../../base/common/ids.ts";
import { firstNewId } from "./first_new_id.ts";

const NOW_MS = Date.UTC(2026, 5, 1);
const DAY_MS = 86_400_000;

test("firstNewId() lies behind all ids that a restore shortly before may have used", async () => {
  // Restores that the turn of the circle separates begin again before its start.
  const isBehind = (from: number, afterMs: number) => {
    const [before, next] = [firstNewId(from, NOW_MS), firstNewId(from, NOW_MS + afterMs)];
    return next < before || next - before === afterMs * 100;
  };
  await fc.assert(
    fc.property(fc.nat(2 ** 31), fc.integer({ min: 1, max: 7 * DAY_MS }), (from, afterMs) => {
      assert.notEqual(firstNewId(from, NOW_MS), firstNewId(from, NOW_MS + afterMs));
      assert.ok(isBehind(from, afterMs));
      // The clock went back.
      assert.notEqual(firstNewId(from, NOW_MS), firstNewId(from, NOW_MS - afterMs));
    }),
  );
});

test("firstNewId() never exhausts the ids, however often a cluster is restored", () => {
  let next = 1;
  for (let years = 0; years < 100; years++) {
    const first = firstNewId(next, NOW_MS + years * 365 * DAY_MS);
    assert.ok(Number.isSafeInteger(first));
    assert.ok(first > next && first < CONTAINER_ID_MAX, `${first} after ${years}`);
    next = first;
  }
  assert.ok(firstNewId(CONTAINER_ID_MAX, NOW_MS) > CONTAINER_ID_MAX, "still unused");
});
