import assert from "node:assert/strict";
import { test } from "node:test";
import { comparePlaces, type Place } from "./copy_order.ts";
import { blockIdOf } from "./ids.ts";

const places: readonly Place[] = [1, 2, 3].map((number) => ({
  host: "localhost",
  containerHost: "",
  dataPort: 30_000 + number,
}));

test("comparePlaces() orders places alike from whichever end one begins, and 0 is the same place", () => {
  for (let container = 1n; container < 50n; container++) {
    const id = blockIdOf(container, 0);
    const sorted = [...places].sort((a, b) => comparePlaces(id, a, b));
    assert.deepEqual(
      [...places].reverse().sort((a, b) => comparePlaces(id, a, b)),
      sorted,
    );
    for (const [at, one] of sorted.entries())
      for (const [other, two] of sorted.entries())
        assert.equal(Math.sign(comparePlaces(id, one, two)), Math.sign(at - other));
  }
});

test("comparePlaces() puts each place first for about its share of the blocks", () => {
  const firsts = new Map<number, number>();
  for (let number = 0; number < 3000; number++) {
    const id = blockIdOf(BigInt(number >> 2), number & 3);
    const [first] = [...places].sort((a, b) => comparePlaces(id, a, b));
    const port = first?.dataPort ?? 0;
    firsts.set(port, (firsts.get(port) ?? 0) + 1);
  }
  assert.equal(firsts.size, 3);
  for (const count of firsts.values()) assert.ok(count > 800 && count < 1200, `${count}`);
});
