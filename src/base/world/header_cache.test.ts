import assert from "node:assert/strict";
import { test } from "node:test";
import { HeaderCache } from "./header_cache.ts";

const typed = (number: number) => new Map([["content-type", `t/${number}`]]);

test("a key has its last headers, and only distinct ones use up the memory", () => {
  const cache = new HeaderCache(1000);
  for (const shift of [0, 1])
    for (let at = 0; at < 5000; at++) cache.set(`${at}`, typed((at + shift) % 3));
  for (let at = 0; at < 5000; at++) assert.deepEqual(cache.get(`${at}`), typed((at + 1) % 3));
  for (let at = 3; at < 20; at++) cache.set(`${at}`, typed(at));
  assert.deepEqual(
    ["0", "3", "19", "none"].map((key) => cache.get(key)),
    [undefined, undefined, typed(19), undefined],
  );
});
