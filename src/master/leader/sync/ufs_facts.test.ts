import assert from "node:assert/strict";
import { test } from "node:test";
import type { UfsStatus } from "../../../ufs/under_file_system.ts";
import { factOf, reachable } from "./ufs_facts.ts";

const FILE: UfsStatus = {
  name: "f",
  isDirectory: false,
  lengthBytes: 1,
  lastModifiedMs: 5,
  owner: "ann",
  group: "staff",
  mode: 0o644,
  fingerprint: "1",
};

test("times that no date has become the nearest one that can be stored", () => {
  const timeOf = (lastModifiedMs: number) =>
    factOf({ ...FILE, lastModifiedMs }, "none", { blockSizeBytes: 1, nowMs: 7 })?.lastModifiedMs;
  assert.equal(timeOf(5.5), 5);
  assert.equal(timeOf(-1), 7);
  assert.equal(timeOf(0), 7);
  assert.equal(timeOf(Number.NaN), 7);
  assert.equal(timeOf(1.7e18), 8.64e15);
  assert.doesNotThrow(() => new Date(timeOf(Number.POSITIVE_INFINITY) ?? 0).toISOString());
});

test("a listed name with U+FFFD counts once, and as the store finds it", async () => {
  const real = { ...FILE, name: "a\ufffd", lengthBytes: 9 };
  const store = { status: async (path: string) => (path === "/a\ufffd" ? real : null) };
  const garbled = ["a\ufffd", "b\ufffd"].map((name) => ({ ...FILE, name }));
  const skipped: string[] = [];
  const found = await reachable(store, "/", [real, ...garbled, FILE], (name) => skipped.push(name));
  assert.deepEqual(found, [real, FILE]);
  assert.deepEqual(skipped, ["a\ufffd", "b\ufffd"]);
});
