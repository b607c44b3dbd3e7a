import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf } from "./ids.ts";
import { byOwnership, parentOf, withDistinctPlacement } from "./placement.ts";

test("a new worker takes a share by its capacity, and no other block changes its owner", () => {
  const before = [1n, 2n, 3n, 4n].map((id) => ({ id, capacityBytes: 100 }));
  const after = [{ id: 5n, capacityBytes: 200 }, ...before.toReversed()];
  const ids = Array.from({ length: 3000 }, (_, n) => blockIdOf(BigInt(n), n % 20));
  const moved = ids.filter((id) => byOwnership(id, before)[0] !== byOwnership(id, after)[0]);
  assert.ok(moved.every((id) => byOwnership(id, after)[0]?.id === 5n));
  assert.ok(Math.abs(moved.length - 1000) < 100, `${moved.length} moved`);
});

test("the blocks of a file spread by capacity, and first blocks keep their owners", () => {
  const workers = [1, 1, 2].map((capacityBytes, at) => ({ id: BigInt(at + 1), capacityBytes }));
  const ownerOf = (file: number, block: number) =>
    byOwnership((BigInt(file) << 24n) + BigInt(block), workers)[0]?.id;
  const owners = Array.from({ length: 800 }, (_, block) => ownerOf(1, block));
  assert.ok(Math.abs(owners.filter((id) => id === 3n).length - 400) < 40);
  assert.ok(owners.filter((id, at) => id !== owners[at - 1]).length > 480);
  assert.equal(
    Array.from({ length: 20 }, (_, file) => ownerOf(file, 0)).join(""),
    "23313133131332313123",
  );
});

test("a worker that has moved keeps its placement id against one at its former address", () => {
  const [moved, other] = [2n, 1n].map((id) => ({ id, placementId: 1n }));
  assert.ok(moved && other);
  const [first, second] = withDistinctPlacement([other, moved]);
  assert.equal(second, moved);
  assert.notEqual(first?.placementId, 1n);
});

test("a distribution tree has a logarithmic depth, and nobody has more than two children", () => {
  const depths: number[] = [];
  const childCounts = new Map<number, number>();
  for (let position = 0; position < 10_000; position++) {
    const parent = parentOf(position);
    assert.ok(parent < position);
    depths.push((depths[parent] ?? 0) + 1);
    childCounts.set(parent, (childCounts.get(parent) ?? 0) + 1);
    assert.ok((depths[position] ?? 0) <= 16 * (1 + Math.log2(1 + position / 16)));
  }
  assert.deepEqual([childCounts.get(-1), Math.max(...childCounts.values())], [1, 2]);
});
