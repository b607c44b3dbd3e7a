import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

test("appends and patches on simulated clusters", { timeout: 180_000 }, async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ["test/sim/edits/run.mjs"]);
  assert.match(stdout, /^ok randomEdits/m);
});
