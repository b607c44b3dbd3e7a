import assert from "node:assert/strict";
import { test } from "node:test";
import { ReadinessTracker } from "./readiness.ts";

function chosenAndCurrent(): ReadinessTracker {
  const tracker = new ReadinessTracker(250);
  tracker.reachedEnd(0, null);
  tracker.chosen();
  return tracker;
}

test("a master is current once it has applied what it read, and for some seconds", () => {
  const tracker = new ReadinessTracker(250);
  tracker.started(0);
  assert.deepEqual([tracker.at(0), tracker.at(6000)], ["starting", "behind"]);
  tracker.reachedEnd(6000, 9);
  tracker.applied(8);
  assert.equal(tracker.at(6000), "behind");
  tracker.applied(9);
  tracker.setFailing(true);
  assert.deepEqual([tracker.at(11_000), tracker.at(12_000)], ["current", "cutOff"]);
});

test("a chosen master yields when its store is silent, and waits twice as long the next time", () => {
  const tracker = chosenAndCurrent();
  const yields = (nowMs: number) => tracker.reasonToYield(nowMs, 0, true) !== null;
  assert.deepEqual([0, 1000, 1100].map(yields), [false, false, true]);
  tracker.chosen();
  assert.deepEqual([2000, 4000, 4100].map(yields), [false, false, true]);
});

test("a chosen master goes on while its store answers slowly, no other is current, or it has led", () => {
  const slow = chosenAndCurrent();
  for (let count = 0; count < 6; count++)
    assert.equal(slow.reasonToYield(900 * count, count, true), null);
  assert.equal(slow.reasonToYield(14_000, 5, true), null, "its fence is being written");
  assert.notEqual(slow.reasonToYield(15_000, 5, true), null);
  assert.equal(chosenAndCurrent().reasonToYield(60_000, 0, false), null);
  const leader = chosenAndCurrent();
  leader.led();
  assert.equal(leader.reasonToYield(60_000, 0, true), null);
});

test("a refused master yields to a current one only, is reported for a minute, and tries again when chosen", () => {
  const tracker = chosenAndCurrent();
  const heirs = () => (["current", "readOnly"] as const).filter((one) => tracker.mayYieldTo(one));
  tracker.fenceRefused(0);
  assert.deepEqual(heirs(), ["current"]);
  assert.match(tracker.reasonToYield(0, 0, true) ?? "", /refuses its writes/);
  tracker.chosen();
  assert.deepEqual(heirs(), ["current", "readOnly"]);
  assert.equal(tracker.reasonToYield(1, 0, true), null);
  tracker.reachedEnd(59_000, null);
  assert.deepEqual([tracker.at(59_000), tracker.at(60_000)], ["readOnly", "current"]);
});
