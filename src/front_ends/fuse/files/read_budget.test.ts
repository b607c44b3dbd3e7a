import assert from "node:assert/strict";
import { test } from "node:test";
import { ReadBudget, ReadBudgets } from "./read_budget.ts";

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

test("all readers together get half of the process's memory", () => {
  const { streams, smallFiles } = new ReadBudgets(16);
  let grantedBytes = 0;
  for (const budget of [streams, smallFiles])
    while (budget.use({ isReading: true, dropBuffer() {} }, 1)) grantedBytes += 1;
  assert.equal(grantedBytes, 8);
});
