import assert from "node:assert/strict";
import { test } from "node:test";
import { Ticker } from "./ticker.ts";

const TIMINGS = { tickMs: 10, heartbeatMs: 50, electionMinMs: 200, electionMaxMs: 400 };

/** Counts what a ticker tells Raft's core. */
class Core {
  ticks = 0;
  resets = 0;
  toEffect = 5;
  tick(): void {
    this.ticks += 1;
  }
  resetTimers(): void {
    this.resets += 1;
  }
  ticksToEffect(): number {
    return this.toEffect;
  }
}

test("Ticker is due at the next tick with an effect, and passes on whole ticks", () => {
  const core = new Core();
  const ticker = new Ticker(TIMINGS, 1000, () => {});
  assert.equal(ticker.dueMs(core), 1050);
  ticker.pass(core, 1029);
  assert.equal(core.ticks, 2);
  core.toEffect = Number.POSITIVE_INFINITY;
  assert.equal(ticker.dueMs(core), 1220, "it looks at the clock from time to time");
  assert.equal(ticker.advance(core, 1220, 0), false);
  assert.deepEqual([core.ticks, core.resets], [22, 0]);
  ticker.skip(5000);
  ticker.pass(core, 5010);
  assert.equal(core.ticks, 23);
});

test("Ticker starts the timers anew after a stall; of stalls in a row, the next ones count", () => {
  const core = new Core();
  const gaps: number[] = [];
  const ticker = new Ticker(TIMINGS, 0, (gapMs) => gaps.push(gapMs));
  assert.equal(ticker.advance(core, 350, 300), true);
  assert.deepEqual([core.ticks, core.resets], [0, 1]);
  assert.equal(ticker.advance(core, 700, 300), true);
  assert.deepEqual([core.ticks, core.resets], [10, 1]);
  assert.deepEqual(gaps, [300], "they are reported once a second");
});
