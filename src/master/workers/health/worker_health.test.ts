/**
 * The rules of ejection. The simulator's workload `outliers` runs them with real workers.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeTime } from "../../../base/world/time_fixture.ts";
import { sleep } from "../../../base/world/waiting.ts";
import type { WorkerInfo } from "../../model/api.ts";
import { WorkerHealth } from "./worker_health.ts";

const LINK_SPEED = 1e9;
const HEALTHY = { linkMs: 100, storeMs: 30, canCache: true, linkBytesPerSecond: 0 };

/** Reads wait for every worker, and for its store. */
function fleetOf(count: number) {
  const time = new FakeTime();
  const hosts = Array.from({ length: count }, () => HEALTHY);
  const at = ({ host }: { host: string }) => hosts[Number(host)] ?? assert.fail();
  const workers = hosts.map(
    (_, n) =>
      ({ id: BigInt(n), isLive: true, address: { host: `${n}`, rpcPort: 1 } }) as WorkerInfo,
  );
  const limits = { percentMax: 20, replicaCount: 1 };
  const counts = { probes: 0, ejections: 0, draws: 0 };
  const random = { uint32: () => Math.imul(++counts.draws, 0x9e3779b1) >>> 0 };
  const health = new WorkerHealth({
    workers: () => workers,
    nameOf: ({ address }) => `${address.host}:${address.rpcPort}`,
    world: { clock: time.clock, timers: time, random: random as never },
    isServing: () => true,
    limits: () => limits,
    onEvent({ kind }) {
      if (kind === "workerEjected") counts.ejections++;
    },
    calls: {
      ping: async () => {},
      async reachesStore(worker) {
        await sleep(Math.min(10_000, at(worker).storeMs), { timers: time });
        return at(worker).storeMs < 10_000;
      },
      async compareLinks(_, { suspect, reference }, { factor, limitMinMs }) {
        const limitMs = Math.max(limitMinMs, factor * at(reference).linkMs);
        counts.probes++;
        await sleep(at(reference).linkMs + Math.min(limitMs, at(suspect).linkMs), { timers: time });
        return { isSlow: at(suspect).linkMs > limitMs, referenceBytesPerSecond: LINK_SPEED };
      },
    },
  });
  const stalledReads = [{ mountId: 1n, ufsPath: "s3://bucket/secret" }];
  /** @returns the ejected workers */
  async function run(seconds: number, ...faults: Partial<typeof HEALTHY>[]) {
    for (const n of hosts.keys()) hosts[n] = { ...HEALTHY, ...faults[n] };
    for (let second = 0; second < seconds; second++) {
      for (const { id, address } of workers) {
        const diskFaults = at(address).canCache ? [] : ["full"];
        health.noteCondition(id, {
          ...at(address),
          diskFaults,
          stalledReads,
          openReadCount: 1,
          saturatedThreads: [],
        });
      }
      await time.pass(1000);
    }
    return workers.flatMap(({ id }) => health.ejectionOf(id) ?? []);
  }
  return { run, health, limits, counts };
}

const FAULTS = { link: { linkMs: 2000 }, store: { storeMs: Infinity }, disk: { canCache: false } };

for (const [cause, fault] of Object.entries(FAULTS)) {
  test(`an outlier's ${cause} ejects it once, and for longer when the fault comes back`, async () => {
    const { run, health, counts } = fleetOf(4);
    assert.deepEqual([await run(100, fault), counts.ejections], [[cause], 1]);
    assert.deepEqual(
      health.degraded().map(({ worker }) => worker),
      ["0:1"],
    );
    assert.doesNotMatch(JSON.stringify(health.degraded()), /secret/);
    assert.deepEqual(await run(8), []);
    while ((await run(1, fault)).length === 0);
    assert.deepEqual([await run(15), await run(15)], [[cause], []]);
  });

  test(`a fault of every worker's ${cause} ejects none`, async () => {
    assert.deepEqual(await fleetOf(4).run(100, fault, fault, fault, fault), []);
  });
}

test("neither a popular worker nor a slow, uneven bucket is an outlier", async () => {
  const { run, counts } = fleetOf(4);
  await run(100, { linkMs: 2000, linkBytesPerSecond: LINK_SPEED });
  await run(100, ...[9000, 2000, 3000, 2000].map((storeMs) => ({ storeMs })));
  assert.equal(counts.ejections, 0);
  assert.ok(counts.probes < 60, `${counts.probes} probes`);
});

test("ejections are bounded by their share, and leave enough workers for the replicas", async () => {
  const { run, limits, health } = fleetOf(10);
  const countWith = async (changes: Partial<typeof limits>) => {
    Object.assign(limits, changes);
    return (await run(2, FAULTS.disk, FAULTS.disk, FAULTS.disk)).length;
  };
  assert.equal(await countWith({}), 2);
  assert.equal(await countWith({ percentMax: 1 }), 1);
  assert.equal(await countWith({ percentMax: 0 }), 0);
  assert.equal(await countWith({ percentMax: 50, replicaCount: 9 }), 1);
  assert.equal(health.degraded().length, 3);
});
