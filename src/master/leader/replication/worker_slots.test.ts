import assert from "node:assert/strict";
import { test } from "node:test";
import type { WorkerId } from "../../../common/ids.ts";
import { LEFT_BY_LOAD_JOBS, LEFT_BY_REPLICATION, WorkerSlots } from "./worker_slots.ts";

const ONE = 1n as WorkerId;
const OTHER = 2n as WorkerId;

test("load jobs leave a slot to replication, and both leave some to readers", () => {
  const slots = new WorkerSlots();
  let loads = 0;
  while (slots.hasFree(ONE, 1n, LEFT_BY_LOAD_JOBS)) {
    slots.take(ONE, 1n);
    loads++;
  }
  assert.equal(loads, 6);
  assert.ok(slots.hasFree(ONE, 1n, LEFT_BY_REPLICATION));
  slots.take(ONE, 1n);
  assert.ok(!slots.hasFree(ONE, 1n, LEFT_BY_REPLICATION));
  assert.ok(slots.hasFree(ONE, 1n, 0));
  assert.ok(slots.hasFree(OTHER, 1n, LEFT_BY_LOAD_JOBS));
  assert.ok(slots.hasFree(ONE, 2n, LEFT_BY_LOAD_JOBS), "another store");
});

test("listeners are called for each released slot", () => {
  const slots = new WorkerSlots();
  let heard = 0;
  slots.onRelease(() => heard++);
  slots.take(ONE, null);
  assert.equal(slots.takenAt(ONE, null), 1);
  slots.release(ONE, null);
  assert.deepEqual([slots.takenAt(ONE, null), heard], [0, 1]);
});
