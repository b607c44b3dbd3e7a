import assert from "node:assert/strict";
import { test } from "node:test";
import { type Path, parsePath } from "../../../base/common/path.ts";
import { WalkPlan } from "./walk_plan.ts";

const TOP = parsePath("/t");
const depthOf = (path: Path) => path.split("/").length - 2;

/**
 * Walks a tree with so many subdirectories at each depth, in pages of 100.
 * @returns the numbers of directories that it has entered, and that were listed ahead
 */
function walk(widths: readonly number[], enters: (path: Path) => boolean = () => true) {
  const plan = new WalkPlan(TOP);
  const counts = { entered: 0, hits: 0, ahead: 0, batches: 0 };
  const list = (path: Path) => {
    const length = widths[depthOf(path)] ?? 0;
    const children = Array.from({ length }, (_, at) => parsePath(`${path}/${1000 + at}`));
    for (let at = 0; at === 0 || at < length; at += 100) {
      const page = { startAfter: at === 0 ? "" : `${at}`, nextAfter: `${at + 100}` };
      // A program may read a page twice.
      for (const _ of [1, 2]) plan.notePage(page, children.slice(at, at + 100));
      const due = plan.due();
      for (const step of due) step.ahead = Promise.resolve();
      counts.ahead += due.length;
      counts.batches += Math.sign(due.length);
    }
    for (const child of children.filter(enters)) {
      const step = plan.stepAt(child) ?? assert.fail(`${child} is not expected`);
      counts.entered += 1;
      counts.hits += Number(step.ahead !== undefined);
      plan.enter(step);
      list(child);
    }
  };
  list(TOP);
  return counts;
}

test("a walk finds nearly all directories listed ahead, in few batches", () => {
  for (const [widths, batchesMax] of [
    [[1000], 50],
    [[10, 10, 10], 130],
  ] as const) {
    const { entered, hits, ahead, batches } = walk(widths);
    assert.ok(hits >= entered - 5 && ahead === hits, `${hits} of ${entered}, and ${ahead} ahead`);
    assert.ok(batches <= batchesMax, `${batches} batches`);
  }
});

test("nothing is listed ahead of a few listings, or below the depth of a walk", () => {
  assert.equal(walk([100], (path) => path < "/t/1002").ahead, 0);
  const { ahead, hits } = walk([100, 3], (path) => depthOf(path) === 1);
  assert.ok(hits >= 90 && ahead === hits, `${hits} hits of ${ahead}`);
});

test("a program that lists only some directories has fewer than these listed in vain", () => {
  for (const enters of [
    (path: Path) => path < "/t/1020",
    (path: Path) => path.endsWith("0"),
    (path: Path) => Number(path.at(-1)) % 2 === 0,
  ]) {
    const { entered, hits, ahead } = walk([1000], enters);
    assert.ok(ahead - hits < entered, `${ahead - hits} in vain for ${entered}`);
  }
});
