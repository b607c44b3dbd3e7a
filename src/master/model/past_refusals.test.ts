import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import { keepRefusal, pastRefusal } from "./past_refusals.ts";

const HOUR_MS = 3_600_000;

test("a refusal is kept for an hour, and until 10,000 later intents were made", () => {
  const store = new MemoryKeyValueStore();
  const keep = (id: number, timeMs: number) =>
    store.transact((rows) => keepRefusal(rows, id, { timeMs, refusal: `no ${id}` }));
  keep(1, 0);
  keep(10_001, 2 * HOUR_MS);
  keep(50_000, HOUR_MS);
  assert.equal(pastRefusal(store, 1), "no 1");
  assert.equal(pastRefusal(store, 2), null);
  keep(50_001, 2 * HOUR_MS);
  assert.equal(pastRefusal(store, 1), null);
  assert.equal(pastRefusal(store, 10_001), "no 10001");
});

test("the first version of the row decodes for ever", () => {
  const store = new MemoryKeyValueStore();
  const hex = (digits: string) => Buffer.from(digits, "hex");
  store.transact((rows) => rows.put(hex("fc0000000000000007"), hex("01e807026e6f")));
  assert.equal(pastRefusal(store, 7), "no");
});
