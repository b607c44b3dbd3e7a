import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { InvariantError } from "../base/common/invariant.ts";
import { CHUNK_BYTES, PAGE_BYTES } from "../base/common/limits.ts";
import { DataPlane } from "./data_plane.ts";
import { type Payload, releaseAll } from "./payload.ts";

const { pool, kernel } = DataPlane.open({
  flavour: "js",
  budgetBytes: 2 * CHUNK_BYTES,
  poisons: true,
});

test("bytes stay as they are until their last reference is released, and all memory returns", async () => {
  const step = fc.tuple(fc.constantFrom("allocate", "slice", "release"), fc.nat(CHUNK_BYTES / 2));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
      const held: { readonly payload: Payload; readonly byte: number }[] = [];
      for (const [byte, [kind, number]] of steps.entries()) {
        const chosen = held[number % held.length];
        if (kind === "allocate" || chosen === undefined) {
          held.push({ payload: pool.allocate(number), byte });
          held.at(-1)?.payload.bytes.fill(byte);
        } else if (kind === "slice")
          held.push({ ...chosen, payload: chosen.payload.slice(number % 999) });
        else held.splice(held.indexOf(chosen), 1)[0]?.payload.release();
      }
      for (const { payload, byte } of held)
        assert.ok(payload.bytes.equals(Buffer.alloc(payload.length, byte)));
      releaseAll(held.map(({ payload }) => payload));
      assert.equal(pool.freeBytes, pool.capacityBytes);
    }),
    { numRuns: 30 },
  );
});

test("a use after release is an assertion, and a view that was kept shows other bytes", () => {
  const payload = pool.allocate(PAGE_BYTES);
  const view = payload.bytes.fill(1);
  payload.release();
  for (const use of [
    () => payload.bytes,
    () => payload.slice(),
    () => payload.release(),
    () => pool.share(view),
  ])
    assert.throws(use, InvariantError);
  assert.equal(view.includes(1), false);
});

test("streams read a page at a time while the pool is nearly used up", () => {
  assert.equal(pool.chunkBytes, CHUNK_BYTES);
  using _all = pool.allocate(pool.capacityBytes);
  assert.deepEqual([pool.chunkBytes, pool.hasSpare(1)], [PAGE_BYTES, false]);
});

test("checksums follow whole pages through slices and joins, and no others", () => {
  using whole = pool.allocate(3 * PAGE_BYTES + 9);
  whole.bytes.set(whole.bytes.map((_, at) => at % 251));
  whole.crcs = kernel.pageCrcs(whole.bytes);
  using head = whole.slice(0, PAGE_BYTES);
  using tail = whole.slice(PAGE_BYTES);
  assert.deepEqual(tail.crcs, kernel.pageCrcs(tail.bytes));
  using joined = pool.join([head, tail]);
  assert.deepEqual([joined.bytes, joined.crcs], [whole.bytes, whole.crcs]);
  using shifted = pool.join([tail, head]);
  using part = whole.slice(0, PAGE_BYTES + 1);
  assert.deepEqual([shifted.crcs, part.crcs], [null, null]);
});
