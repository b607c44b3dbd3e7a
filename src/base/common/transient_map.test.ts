import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { TransientMap } from "./transient_map.ts";

test("it has the entries and the order of a Map, across its copies", () =>
  fc.assert(
    fc.property(fc.array(fc.nat(20), { minLength: 1000 }), (keys) => {
      const [map, model] = [new TransientMap<number, number>(), new Map<number, number>()];
      for (const [step, key] of keys.entries()) {
        assert.equal(map.get(key), model.get(key));
        for (const each of [map, model])
          if (step % 3 === 0) each.delete(key);
          else each.set(key, step);
      }
      assert.deepEqual([...map.entries()], [...model]);
    }),
  ));

test("an iteration skips the entries that are deleted meanwhile", () => {
  const map = new TransientMap<number, number>();
  for (let key = 0; key < 1000; key++) map.set(key, key);
  for (const key of map.keys()) map.delete(key + 1);
  assert.equal(map.size, 500);
});
