import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterClock } from "./cluster_clock.ts";
import { problemsOf } from "./problems.ts";

const NOW_MS = 1_800_000_000_000;
const HOUR_MS = 3_600_000;

/** @param errorsMs of the other masters' clocks; null: it does not tell its time */
function setUp(...errorsMs: (number | null)[]) {
  const host = { errorMs: 0, passedMs: 0 };
  const trueMs = () => NOW_MS + host.passedMs;
  const clock = new ClusterClock({
    monotonicMs: () => host.passedMs,
    wallMs: () => trueMs() + host.errorMs,
  });
  const compare = () =>
    clock.compare(Object.keys(errorsMs), async (master) => {
      const errorMs = errorsMs[Number(master)] ?? null;
      return errorMs === null ? null : trueMs() + errorMs;
    });
  return { clock, host, compare, errorsMs };
}

for (const stepMs of [8 * HOUR_MS, -8 * HOUR_MS])
  test(`a step of the own clock by ${stepMs} ms is outvoted at once, and reported`, async () => {
    const { clock, host, compare } = setUp(0, 0);
    assert.equal(clock.passedMs(), null);
    await compare();
    host.errorMs = stepMs;
    assert.deepEqual([clock.nowMs(), clock.passedMs()], [NOW_MS, null]);
    await compare();
    assert.equal(clock.passedMs(), NOW_MS);
    const skewedMasters = clock.skewed("m1:19998");
    const [problem] = problemsOf({
      ...{ skewedMasters, stores: [], backlog: { fileCount: 0, bytes: 0, oldestAgeMs: 0 } },
      ...{ hasFailedPersists: false, failedChangeCount: 0, liveWorkerCount: 1 },
      ...{ lostWorkers: [], masters: [], journalWarnings: [] },
    });
    assert.match(problem?.text ?? "", /master m1:19998 is 28800 s (ahead of|behind) the cluster's/);
    host.errorMs = 0;
    assert.deepEqual(clock.skewed("m1:19998"), []);
  });

for (const [who, othersMs] of [
  ["all clocks", 8 * HOUR_MS],
  ["only the own clock", 0],
] as const)
  test(`after a step of ${who}, dates wait for the others' time`, async () => {
    const { clock, host, compare, errorsMs } = setUp(0, 0);
    await compare();
    assert.equal(clock.settling(), null);
    host.passedMs = 1;
    host.errorMs = 8 * HOUR_MS;
    errorsMs.fill(othersMs);
    await clock.settling();
    const agreedMs = NOW_MS + 1 + othersMs;
    assert.deepEqual([clock.nowMs(), clock.passedMs()], [agreedMs, agreedMs]);
    assert.equal(clock.settling(), null);
  });

test("while the others are silent after a step, no date is early and no TTL ends early", async () => {
  const { clock, host, compare, errorsMs } = setUp(0, 0);
  await compare();
  errorsMs.fill(null);
  host.passedMs = 1;
  host.errorMs = HOUR_MS;
  await clock.settling();
  assert.deepEqual([clock.nowMs(), clock.passedMs()], [NOW_MS + 1 + HOUR_MS, NOW_MS + 1]);
});

test("without a majority, a time has passed only by the earlier clock", async () => {
  const { clock, host, compare } = setUp(0, null);
  host.errorMs = HOUR_MS;
  await compare();
  assert.deepEqual([clock.nowMs(), clock.passedMs()], [NOW_MS + HOUR_MS, NOW_MS]);
});

test("a small skew changes nothing, and a master that is down keeps its vote for a while", async () => {
  const { clock, host, compare, errorsMs } = setUp(900, 700);
  await compare();
  assert.deepEqual([clock.nowMs(), clock.passedMs(), clock.skewed("")], [NOW_MS, NOW_MS, []]);
  errorsMs.fill(null);
  host.passedMs = 1;
  host.errorMs = -HOUR_MS;
  await compare();
  assert.equal(clock.nowMs(), NOW_MS + 701);
  host.passedMs = 2 * HOUR_MS;
  await compare();
  assert.equal(clock.nowMs(), NOW_MS + HOUR_MS);
});

test("a new leader that has started before the others ends no TTL until it has asked them", async () => {
  const { clock, host, compare, errorsMs } = setUp(null, null);
  host.errorMs = HOUR_MS;
  await compare();
  errorsMs.fill(0);
  host.passedMs = 1000;
  clock.doubt();
  assert.equal(clock.passedMs(), null);
  await compare();
  assert.equal(clock.passedMs(), NOW_MS + 1000);
});

test("a single master remembers its jumps ahead for earlier dates, until they are taken back", async () => {
  for (const others of [[], [HOUR_MS, HOUR_MS]]) {
    const { clock, host, compare } = setUp(...others);
    const stepTo = (errorMs: number) => {
      host.passedMs += 1000;
      host.errorMs = errorMs;
      return compare();
    };
    await stepTo(0);
    await stepTo(HOUR_MS);
    assert.equal(clock.jumpedMs(NOW_MS), others.length === 0 ? HOUR_MS : 0);
    assert.equal(clock.jumpedMs(clock.nowMs()), 0);
    await stepTo(HOUR_MS / 4);
    assert.equal(clock.jumpedMs(NOW_MS), others.length === 0 ? HOUR_MS / 4 : 0);
    await stepTo(-HOUR_MS);
    assert.equal(clock.jumpedMs(NOW_MS), 0);
  }
});
