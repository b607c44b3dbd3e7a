import assert from "node:assert/strict";
import { test } from "node:test";
import type { Slot } from "../../kernels/slot_pool.ts";
import { slots } from "../store/store_fixture.ts";
import { FramePool } from "./chunk_codec.ts";

function taken(): Slot {
  const slot = slots.take();
  assert.ok(slot !== null);
  return slot;
}

test("a message stays in its slot only while half of the slots are free", () => {
  const frames = new FramePool(slots);
  const [first, second] = [taken(), taken()];
  assert.equal(frames.mayKeepSlot, false);
  slots.release(second);
  assert.equal(frames.mayKeepSlot, true);
  slots.release(first);
  assert.equal(new FramePool().mayKeepSlot, false, "without slots to keep");
});
