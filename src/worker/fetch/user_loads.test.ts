/** A bulk load at most doubles the latency of another user's cold read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { FakeTime } from "../../base/world/time_fixture.ts";
import { RangeScheduler } from "./range_scheduler.ts";

const MiB = 1024 * 1024;
const CONNECTIONS = 32;

/** A store that answers all running requests once in a round. */
function setUp() {
  const time = new FakeTime();
  const limits = { memoryBytes: 128 * MiB, concurrency: CONNECTIONS };
  const scheduler = new RangeScheduler(limits, { clock: time.clock, timers: time }, () => false);
  const running: (() => void)[] = [];
  const doneCounts = new Map<string, number>();
  const costOf = (user: string, isDemand: boolean) => ({
    mountId: 1n,
    lengthBytes: MiB,
    user,
    isDemand,
  });
  const fetch = (user: string, isDemand: boolean) => {
    const read = () => new Promise<void>((resolve) => running.push(resolve));
    void scheduler.fetch({ ...costOf(user, isDemand), read }).then(({ release }) => {
      doneCounts.set(user, (doneCounts.get(user) ?? 0) + 1);
      release();
    });
  };
  /** @returns the rounds that a stream of so many ranges takes, with all read-ahead that it gets */
  const roundsOf = async (user: string, rangeCount: number) => {
    let [roundCount, askedCount] = [0, 0];
    for (; (doneCounts.get(user) ?? 0) < rangeCount; roundCount++) {
      if (askedCount === (doneCounts.get(user) ?? 0) && ++askedCount) fetch(user, true);
      for (; askedCount < rangeCount && scheduler.admits(costOf(user, false)); askedCount++)
        fetch(user, false);
      assert.ok(running.length <= CONNECTIONS);
      for (const end of running.splice(0)) end();
      await setImmediate();
    }
    return roundCount;
  };
  return { fetch, roundsOf, doneCounts };
}

for (const [bulk, isDemand] of [
  ["load", false],
  ["scan with a thousand threads", true],
] as const)
  for (const rangeCount of [1, 320])
    test(`beside a ${bulk}, a read of ${rangeCount} MiB takes at most twice the rounds`, async () => {
      const aloneCount = await setUp().roundsOf("ann", rangeCount);
      const { fetch, roundsOf, doneCounts } = setUp();
      for (let count = 0; count < 1200; count++) fetch("bob", isDemand);
      const roundCount = await roundsOf("ann", rangeCount);
      // A stream's first round passes before it has its share.
      const limit = 2 * aloneCount + (rangeCount > 1 ? 1 : 0);
      assert.ok(roundCount <= limit, `${roundCount} rounds, and ${aloneCount} alone`);
      assert.ok((doneCounts.get("bob") ?? 0) >= (roundCount * CONNECTIONS) / 4, "bob goes on");
    });
