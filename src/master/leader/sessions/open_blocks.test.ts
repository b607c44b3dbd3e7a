import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf } from "../../../base/common/ids.ts";
import { OpenBlocks } from "./open_blocks.ts";

const [OPEN, CLOSED] = [blockIdOf(1n, 0), blockIdOf(2n, 0)];

test("removed blocks wait for the next report of a silent session, or for its end", () => {
  const blocks = new OpenBlocks();
  const keptAfter = (sweeps: number) => {
    for (let sweep = 0; sweep < sweeps; sweep++) {
      blocks.report(1n, []);
      blocks.sweep();
    }
    return [OPEN, CLOSED].filter((id) => blocks.mayBeOpen(id));
  };
  blocks.report(2n, []);
  blocks.removed([OPEN, CLOSED]);
  assert.deepEqual(keptAfter(20), [OPEN, CLOSED]);
  blocks.report(2n, [OPEN]);
  assert.deepEqual(keptAfter(1), [OPEN]);
  blocks.forget(2n);
  assert.deepEqual(keptAfter(0), []);
});
