import assert from "node:assert/strict";
import { test } from "node:test";
import { notDroppedLines, unfinishedLines, unfinishedSummary } from "./store_changes.ts";

const CHANGE = { id: 7, what: "remove /ufs/a", reason: "away", isRefused: false };
const FILE = { path: "/data/f", reason: "Cannot create /ufs/x in the under store: EACCES" };

test("reports count and list what under stores lack, with the reasons", () => {
  assert.deepEqual(unfinishedSummary({ changes: [], files: [] }), []);
  assert.match(unfinishedLines({ changes: [], files: [] }).join(), /have done all/);
  const both = { changes: [{ ...CHANGE, isTakenBack: false }], files: [FILE] };
  const [changes = "", files = "", ...rest] = unfinishedSummary(both);
  assert.match(changes, /0 refused, 1 tried again/);
  assert.match(files, /Not Persisted After A Failure: 1 /);
  assert.deepEqual(rest, []);
  const lines = unfinishedLines(both);
  assert.deepEqual(lines.slice(0, 2), ["7  tried again: remove /ufs/a", "    away"]);
  assert.deepEqual(lines.slice(-2), ["/data/f", `    ${FILE.reason}`]);
});

test("changes that have not failed are counted, and keep the report from calling all done", () => {
  const lines = (pendingCount: number, ...refusals: boolean[]) => {
    const changes = refusals.map((isRefused) => ({ ...CHANGE, isRefused, isTakenBack: false }));
    return unfinishedLines({ changes, files: [], pendingCount }).slice(2 * changes.length);
  };
  assert.deepEqual(lines(2), ["Changes under way: 2"]);
  assert.deepEqual(lines(2, true, false), ["Changes under way: 1"]);
  assert.deepEqual(lines(1, true, false), []);
});

test("giving up all changes tells of those that are still under way", () => {
  const lines = (pendingCount: number) => notDroppedLines({ changes: [], files: [], pendingCount });
  assert.deepEqual(lines(0), []);
  assert.match(lines(2745).join(), /still under way: 2745\. .* again/);
});
