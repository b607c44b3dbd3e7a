/**
 * The web UI's texts for numbers. `src/front_ends/web_ui` is compiled without Node's types, so its test is here.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { size } from "../src/front_ends/web_ui/format.ts";

test("size() divides by 1024 and names binary units, at every magnitude", () => {
  for (const [power, unit] of ["KiB", "MiB", "GiB", "TiB", "PiB"].entries()) {
    assert.equal(size(1024 ** (power + 1)), `1.00 ${unit}`);
    assert.equal(size(1000 * 1024 ** (power + 1)), `1,000.00 ${unit}`);
  }
  assert.deepEqual([0, 1000, -1].map(size), ["0 B", "1,000 B", "unknown"]);
});
