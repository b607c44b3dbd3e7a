import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { BoundedMap } from "./bounded_map.ts";

test("the oldest entries are forgotten, whatever was deleted, renewed or cleared before", () => {
  const map = new BoundedMap<number, number>(100);
  const known = (from: number, to: number) =>
    Array.from({ length: to - from }, (_, at) => from + at).filter(
      (key) => map.get(key) !== undefined,
    );
  for (let round = 0; round < 3; round++) {
    for (let key = 0; key < 1000; key++) map.set(key, key);
    assert.deepEqual(known(0, 1000), known(900, 1000));
    assert.equal(known(900, 1000).length, 100);
    map.set(900, 0); // keeps its age
    map.delete(901);
    map.setNewest(902, 0);
    map.set(1000, 0);
    map.set(1001, 0);
    assert.equal(map.get(900), undefined);
    assert.equal(map.get(902), 0);
    assert.equal(map.get(903), 903);
    map.clear();
    assert.deepEqual(known(0, 1002), []);
  }
});

for (const filledCount of [0, 101])
  test(`entries that come and go leave no memory behind (after ${filledCount} others)`, () => {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc");
    const heapBytes = () => {
      collect();
      return process.memoryUsage().heapUsed;
    };
    const map = new BoundedMap<number, number>(100);
    for (let key = 0; key < filledCount; key++) map.set(key, key);
    const beforeBytes = heapBytes();
    for (let key = 100; key < 500_000; key++) {
      map.delete(key);
      map.set(key + 1, key);
    }
    assert.ok(heapBytes() - beforeBytes < 2_000_000);
    assert.equal(map.get(500_000), 499_999);
  });
