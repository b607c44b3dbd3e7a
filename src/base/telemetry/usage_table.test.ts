import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { type UsageEntry, UsageTable } from "./usage_table.ts";

function tableOf(size: number, seed: number) {
  let state = seed;
  const uint32 = () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state;
  };
  return new UsageTable<number>(size, { uint32 });
}

const countOf = (entries: readonly UsageEntry<number>[]) =>
  entries.reduce((sum, { usage }) => sum + usage.operations, 0);

test("rows are bounded, and the total of each operation is exact", async () => {
  const use = fc.tuple(fc.nat(40), fc.constantFrom("a", "b"), fc.nat(500), fc.nat(1000));
  const property = fc.property(fc.array(use, { size: "large" }), fc.nat(), (uses, seed) => {
    const table = tableOf(4, seed);
    let wanted = 0;
    for (const [client, operation, subject, count] of uses) {
      table.at(String(client), operation, subject).operations += count;
      if (operation === "a") wanted += count;
      assert.ok(table.entries().length <= 32);
    }
    const entries = table.drain();
    assert.ok(entries.length <= 2 * 4 + 2);
    assert.equal(countOf(entries.filter(({ operation }) => operation === "a")), wanted);
  });
  await fc.assert(property, { seed: 1 });
});

test("many small files keep their share, and a heavy client that comes late its name", () => {
  const table = tableOf(256, 1);
  for (let client = 0; client < 5000; client++) table.at(`${client}`, "read", -1).operations++;
  for (let file = 0; file < 40_000; file++) table.at("late", "read", file).operations++;
  const late = table.drain().filter(({ client }) => client === "late");
  assert.equal(countOf(late), 40_000);
  assert.ok(Math.abs(countOf(late.filter(({ subject }) => subject % 4 === 0)) - 10_000) < 2500);
});

test("one slow operation keeps its client and subject among many fast ones", () => {
  const table = tableOf(16, 1);
  table.at("slow", "rename", -1).storeMs += 60_000;
  for (let client = 0; client < 1000; client++) table.at(`${client}`, "rename", 0).operations += 5;
  assert.equal(table.drain().find(({ client }) => client === "slow")?.subject, -1);
});
