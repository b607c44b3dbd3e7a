import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { FakeTime } from "../../base/world/time_fixture.ts";
import { GRACE_MS, RATE_MIN_BYTES_PER_S } from "./client_rate.ts";
import {
  CONNECTION_BYTES,
  MemoryBudget,
  Overloaded,
  type TransferRequest,
} from "./memory_budget.ts";

const MIB = 1024 * 1024;
const BUDGET_BYTES = 512 * MIB;
const BYTES = { upload: 8 * MIB, download: MIB / 4 };

type Fate = "waiting" | "running" | "refused" | "cancelled" | "evicted" | "done";

/** A budget under virtual time, whose transfers end when they are evicted. */
function setUp(timeoutMs?: number, bytesMax = BUDGET_BYTES) {
  const time = new FakeTime();
  const world = { clock: time.clock, timers: time };
  const memory = new MemoryBudget(bytesMax, {
    world,
    ...(timeoutMs !== undefined && { timeoutMs }),
  });
  function one(tenant: string, kind: TransferRequest["kind"]) {
    const aborter = new AbortController();
    const transfer = memory.forTransfer({
      ...{ kind, tenant, bytes: BYTES[kind], signal: aborter.signal },
      onEvict: () => queueMicrotask(() => end("evicted")),
    });
    const end = (fate: Fate = "done") => {
      if (transfer.isWaiting()) return aborter.abort();
      if (client.fate === "running") client.fate = fate;
      transfer.release();
    };
    const client = { fate: "waiting" as Fate, rate: transfer.rate, end };
    transfer.admitted.then(
      () => Object.assign(client, { fate: "running" }),
      (error) =>
        Object.assign(client, { fate: error instanceof Overloaded ? "refused" : "cancelled" }),
    );
    return client;
  }
  async function start(count: number, tenant: string, kind: TransferRequest["kind"] = "upload") {
    const clients = Array.from({ length: count }, () => one(tenant, kind));
    await time.pass(0);
    return clients;
  }
  /** Opens sessions until one is refused. Their connections close a second after an eviction. */
  function connect(count: number, tenant: string) {
    const sessions: { fate: Fate; isIdle: boolean }[] = [];
    while (sessions.length < count) {
      const session = { fate: "running" as Fate, isIdle: true };
      const releases = [memory.forConnection()];
      const close = () => {
        for (const release of releases) release();
      };
      const onEvict = () => {
        session.fate = "evicted";
        time.after(1000, close);
      };
      try {
        releases.push(memory.forSession({ tenant, isIdle: () => session.isIdle, onEvict }));
      } catch (error) {
        assert.ok(error instanceof Overloaded);
        close();
        break;
      }
      sessions.push(session);
    }
    return sessions;
  }
  return { time, memory, start, connect };
}

const withFate = <T extends { fate: Fate }>(clients: readonly T[], fate: Fate) =>
  clients.filter((client) => client.fate === fate);

test("a burst of ten times the budget waits, however long it takes", async () => {
  const { time, memory, start } = setUp();
  const burst = await start(640, "ann");
  while (withFate(burst, "running").length > 0) {
    assert.ok(memory.usedBytes <= BUDGET_BYTES);
    await time.pass(50_000);
    for (const client of withFate(burst, "running")) client.end();
    await time.pass(0);
  }
  assert.equal(withFate(burst, "done").length, burst.length);
  assert.deepEqual([memory.usedBytes, time.timerCount], [0, 0]);
});

test("a queue that stands is refused after the timeout, and with 0 at once", async () => {
  const { time, start } = setUp();
  const burst = await start(100, "ann");
  await time.pass(59_000);
  assert.equal(withFate(burst, "refused").length, 0);
  await time.pass(1000);
  assert.deepEqual(
    [withFate(burst, "running").length, withFate(burst, "refused").length],
    [48, 52],
  );
  assert.equal(withFate(await setUp(0).start(100, "ann"), "refused").length, 52);
});

test("1,100 slow downloads of one token fit beside read-ahead and their connections", async () => {
  const { memory, start } = setUp();
  while (memory.spare.take(5 * MIB));
  for (let count = 0; count < 1100; count++) memory.forConnection();
  assert.equal(withFate(await start(1100, "site", "download"), "running").length, 1100);
});

for (const kind of ["upload", "download"] as const)
  test(`a token that floods with ${kind}s leaves others memory at once`, async () => {
    const { memory, start } = setUp();
    await start(20_000, "flood", kind);
    const others = [...(await start(1, "ann")), ...(await start(8, "bob", "download"))];
    assert.equal(withFate(others, "running").length, 9);
    memory.forConnection();
  });

test("one token's sessions and transfers leave others memory at once", async () => {
  const { start, connect } = setUp();
  connect(10_000, "flood");
  await start(2000, "flood", "download");
  await start(200, "flood");
  const others = [...(await start(8, "ann", "download")), ...(await start(1, "ann"))];
  assert.deepEqual([connect(1, "ann").length, withFate(others, "running").length], [1, 9]);
});

test("a token's idle sessions give way to the transfers of another, as far as needed", async () => {
  const { time, start, connect } = setUp();
  const flood = connect(10_000, "flood");
  for (const session of flood.slice(0, 100)) session.isIdle = false;
  const uploads = await start(10, "ann");
  await time.pass(40_000);
  assert.equal(withFate(uploads, "running").length, 10);
  assert.equal(withFate(flood, "evicted").length, (4 * BYTES.upload) / CONNECTION_BYTES);
  assert.ok(withFate(flood, "evicted").every(({ isIdle }) => isIdle));
});

test("a token's sessions give way to those of another, up to its share", async () => {
  const { time, connect } = setUp(undefined, 64 * MIB);
  const flood = connect(10_000, "flood");
  const others = [];
  for (let second = 0; second < 10; second++) {
    others.push(...connect(50, "ann"));
    await time.pass(1000);
    flood.push(...connect(50, "flood"));
  }
  assert.equal(withFate(others, "running").length, 289);
  assert.ok(withFate(flood, "running").length > 289);
});

test("a site's one token keeps 7,000 sessions on an idle cluster, whatever it reads", async () => {
  const { time, start, connect } = setUp();
  const visitors = connect(7000, "site");
  const downloads = await start(1000, "site", "download");
  assert.ok(withFate(downloads, "running").length > 150);
  await time.pass(60_000);
  assert.equal(withFate(visitors, "running").length, 7000);
});

for (const megabits of [1, 10, 20])
  test(`a burst of uploads over one uplink of ${megabits} Mbit/s is stored whole`, async () => {
    const { time, start } = setUp();
    const burst = (await start(100, "ann")).map((client) => ({ client, leftMib: 5 }));
    const running = () => burst.filter(({ client }) => client.fate === "running");
    // The link carries one window after the other.
    while (running().length > 0)
      for (const upload of running()) {
        for (const { client } of running()) client.rate.wait();
        await time.pass(8400 / megabits);
        upload.client.rate.moved(MIB);
        if (--upload.leftMib === 0) upload.client.end();
        await time.pass(0);
      }
    assert.deepEqual([...new Set(burst.map(({ client }) => client.fate))], ["done"]);
  });

for (const [silentCount, fate, title] of [
  [0, "waiting", "a token's slow streams do not give way to its own uploads"],
  [1, "running", "a token's silent upload gives way to its own"],
] as const)
  test(title, async () => {
    const { time, start } = setUp();
    const burst = await start(49, "ann");
    for (const { rate } of burst.slice(0, 48)) rate.wait();
    for (let second = 0; second < 40; second++) {
      for (const { rate } of burst.slice(silentCount, 48)) {
        rate.moved(10);
        rate.wait();
      }
      await time.pass(1000);
    }
    assert.deepEqual(withFate(burst, "evicted"), burst.slice(0, silentCount));
    assert.equal(burst.at(-1)?.fate, fate);
  });

test("beside a site's moving download, a stalled one gives way, and a wait ends in time", async () => {
  const { time, start } = setUp();
  const [moving, stalled] = await start(1600, "site", "download");
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      moving?.rate.moved(MIB);
      await time.pass(1000);
    }
  };
  stalled?.rate.wait();
  await pass(40);
  const more = await start(2, "site", "download");
  await pass(7);
  const fates = [stalled, ...more].map((client) => client?.fate);
  assert.deepEqual(fates, ["evicted", "running", "refused"]);
});

test("a stalled transfer stays while nobody waits, and then gives way", async () => {
  const { time, start } = setUp();
  const stalled = await start(48, "ann");
  for (const { rate } of stalled) rate.wait();
  await time.pass(3_600_000);
  assert.equal(withFate(stalled, "running").length, 48);
  const more = await start(2, "ann");
  await time.pass(1000);
  assert.deepEqual([withFate(more, "running").length, withFate(stalled, "evicted").length], [2, 2]);
});

test("the minimum rate counts only the client's own time", async () => {
  const { time, start } = setUp(3_600_000);
  const [trickling, steady, behindStore] = await start(48, "ann");
  await start(48, "bob");
  for (let second = 0; second < (3 * GRACE_MS) / 1000; second++) {
    trickling?.rate.wait();
    steady?.rate.wait();
    await time.pass(1000);
    trickling?.rate.moved(second === 0 ? 100 * MIB : RATE_MIN_BYTES_PER_S / 2);
    steady?.rate.moved(RATE_MIN_BYTES_PER_S);
  }
  const fates = [trickling, steady, behindStore].map((client) => client?.fate);
  assert.deepEqual(fates, ["evicted", "running", "running"]);
});

test("a flood does not end the slow upload of another token", async () => {
  const { time, start } = setUp();
  const [slow] = await start(1, "ann");
  slow?.rate.wait();
  await time.pass(2 * GRACE_MS);
  await start(200, "flood");
  await time.pass(120_000);
  assert.equal(slow?.fate, "running");
});

test("tokens whose transfers never end give up what exceeds their share, and no more", async () => {
  const { time, start } = setUp();
  const first = await start(48, "ann");
  const second = await start(48, "bob");
  await time.pass(20_000);
  assert.equal(withFate(first, "evicted").length, 0, "transfers that end soon are awaited");
  for (let count = 0; count < 2; count++) {
    second[0]?.rate.moved(MIB); // its own progress does not delay a token's claim
    await time.pass(10_000);
  }
  assert.equal(withFate(second, "running").length, 18);
  assert.equal(withFate(first, "running").length, 36);
});

test("uploads of many tokens leave downloads memory, and do not displace each other", async () => {
  const { time, start } = setUp();
  const uploads = [];
  for (let user = 0; user < 100; user++) uploads.push(...(await start(1, `user${user}`)));
  assert.equal(withFate(await start(8, "site", "download"), "running").length, 8);
  await time.pass(120_000);
  assert.equal(withFate(uploads, "evicted").length, 0);
});

test("whatever clients do, the budget holds, every wait ends, and all memory comes back", async () => {
  const step = fc.record({
    tenant: fc.constantFrom("a", "b", "c", "d"),
    kind: fc.constantFrom("upload" as const, "download" as const),
    ...{ count: fc.nat(60), ended: fc.array(fc.nat()), stalled: fc.array(fc.nat()) },
    ms: fc.constantFrom(0, 600, 4000, 35_000),
  });
  const sizes = fc.constantFrom(MIB, 8 * MIB, 64 * MIB);
  const run = fc.property(sizes, fc.array(step, { maxLength: 8 }), async (bytesMax, steps) => {
    const { time, memory, start } = setUp(undefined, bytesMax);
    const all = await start(1, "first");
    assert.equal(all[0]?.fate, "running", "any budget admits one upload");
    for (const { tenant, kind, count, ended, stalled, ms } of steps) {
      all.push(...(await start(count, tenant, kind)));
      assert.ok(memory.usedBytes <= bytesMax);
      for (const at of stalled) all[at % all.length]?.rate.wait();
      for (const at of ended) all[at % all.length]?.end();
      await time.pass(ms);
    }
    while (withFate(all, "running").length > 0) {
      for (const client of withFate(all, "running")) client.end();
      await time.pass(0);
    }
    assert.deepEqual(
      [withFate(all, "waiting").length, memory.usedBytes, time.timerCount],
      [0, 0, 0],
    );
  });
  await fc.assert(run, { seed: Number(process.env["SEED"] ?? 512), numRuns: 60 });
});
