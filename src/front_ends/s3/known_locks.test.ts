import assert from "node:assert/strict";
import { test } from "node:test";
import { forgottenByAll, KnownLocks } from "./known_locks.ts";

test("the locks of a bucket are asked for once in a moment, and again after a change", async () => {
  const known = new KnownLocks();
  let [asked, locks] = [0, null as { retention: null } | null];
  const ask = async () => {
    asked += 1;
    return locks;
  };
  assert.deepEqual(await Promise.all([known.of("u", "a", ask), known.of("u", "a", ask)]), [
    null,
    null,
  ]);
  assert.equal(asked, 1);
  locks = { retention: null };
  await forgottenByAll();
  assert.deepEqual(await known.of("u", "a", ask), locks);
});

test("an answer that failed is not remembered", async () => {
  const known = new KnownLocks();
  await assert.rejects(
    known.of("u", "a", () => Promise.reject(new Error("no leader"))),
    /no leader/,
  );
  assert.equal(await known.of("u", "a", async () => null), null);
});
