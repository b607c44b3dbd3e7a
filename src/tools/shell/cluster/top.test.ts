import assert from "node:assert/strict";
import { test } from "node:test";
import { linesOf } from "./top.ts";

const TABLES = { clients: [], directories: [], operations: [], workers: [], stores: [] };
const IDLE = { atMs: 0, durationMs: 60_000, onlyUser: null, ...TABLES };

test("top names the threads that limit a worker, if the leader reports them", () => {
  const lines = linesOf({ ...IDLE, saturated: [{ worker: "w:1", threads: ["data1", "data2"] }] });
  assert.match(lines[1] ?? "", /^Worker w:1 .* data1, data2. Raise rockpool.data.threads/);
  assert.deepEqual(linesOf(IDLE), lines.toSpliced(1, 1));
});
