import assert from "node:assert/strict";
import { test } from "node:test";
import { ReadBudget } from "./read_budget.ts";

test("a new reader takes the buffers of idle readers, and none of active ones", () => {
  const budget = new ReadBudget(2);
  const dropped: string[] = [];
  const readerOf = (name: string) => ({
    isReading: false,
    dropBuffer() {
      dropped.push(name);
      budget.release(this);
    },
  });
  const [active, idle, late] = [readerOf("active"), readerOf("idle"), readerOf("late")];
  assert.ok(budget.use(active, 1, 0) && budget.use(idle, 1, 0));
  assert.equal(budget.use(late, 1, 1), false);
  assert.ok(budget.use(active, 1, 5000) && budget.use(late, 1, 5000));
  assert.deepEqual(dropped, ["idle"]);
  active.isReading = true;
  assert.ok(budget.use(idle, 1, 60_000));
  assert.deepEqual(dropped, ["idle", "late"]);
});
