import assert from "node:assert/strict";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { BlockId } from "../../../base/common/ids.ts";
import { loadJobs } from "../../commands/load_job.ts";
import { type LoadJob, loadJobRow } from "../../model/load_job.ts";
import { ALICE, at, BOB, callBy, STATUS, until } from "../../namespace/master_fixture.ts";
import { Proposer } from "../proposer.ts";
import { createMaster, newFolder, REMOVE, rejects, root } from "../ufs_fixture.ts";
import { workerOf } from "../writes/workers_fixture.ts";
import { CopyScheduler, type CopyTask } from "./copy_scheduler.ts";
import { LoadJobs, type LoadRequest } from "./load_jobs.ts";

const PLAIN = { bytesPerSecond: null, isVerified: false, isPartialListing: false };
const wish = (path: string, options: Partial<LoadRequest> = {}): LoadRequest => ({
  ...PLAIN,
  ...options,
  path: at(path),
});
const TEXT = { format: "TEXT", isVerbose: true } as const;

/** Fetches until it is aborted. */
const hang = (_host: string, _task: CopyTask, signal: AbortSignal) =>
  new Promise<void>((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason));
  });

/** Load jobs of a real namespace, with workers that the test controls. */
function setUp(master = createMaster(), hosts = ["w1", "w2"]) {
  const orders: { readonly host: string; readonly task: CopyTask }[] = [];
  const tool = {
    workers: hosts.map((host) => workerOf(host)),
    /** Called for each order; may throw or wait. */
    fetch: (_host: string, _task: CopyTask, _signal: AbortSignal): Promise<void> =>
      new Promise((resolve) => setImmediate(resolve)),
    /** Called before each journal entry; may throw. */
    beforePut: (_job: LoadJob): void => {},
  };
  const proposer = new Proposer(master.journal, master.state, master.world.clock);
  const locationsOf = (id: BlockId) => master.locations.get(id) ?? [];
  const jobs = new LoadJobs({
    fileSystem: master.fileSystem,
    room: master.room,
    blocks: { workers: () => tool.workers, locationsOf },
    scheduler: new CopyScheduler({
      async cacheBlock(worker, task, signal) {
        orders.push({ host: worker.host, task });
        await tool.fetch(worker.host, task, signal);
        signal.throwIfAborted();
        const { id } = workerOf(worker.host);
        const place = { workerId: id, workerAddress: worker, tierAlias: "MEM", mediumType: "MEM" };
        master.locations.set(task.blockId, [place]);
      },
    }),
    rows: master.state.store,
    proposer: {
      async propose(principal, command) {
        if (command.kind === "putLoadJob") tool.beforePut(command.job);
        return proposer.propose(principal, command);
      },
    },
    world: master.world,
    onEvent: () => {},
  });
  jobs.start();
  /** Advances the time until the condition holds. */
  const isWorking = () => [...master.stores.values()].some((store) => store.workingCount > 0);
  const passUntil = (holds: () => boolean) =>
    until(() => {
      if (!holds() && !isWorking()) master.world.pass(100);
      return holds();
    });
  const ended = (path: string) =>
    passUntil(() => !/RUNNING|VERIFYING/.test(jobs.progress(root, at(path), TEXT)));
  return { tool, master, jobs, orders, ended, passUntil };
}

test("a job makes workers fetch missing blocks once, and reports its progress", async () => {
  const { master, jobs, orders } = setUp();
  for (const name of ["d/a", "d/b/c", "d/cached", "other"]) master.put(name, "12345");
  const cached = await master.fileSystem.getStatus(root, at("/d/cached"), {
    ...{ loadMetadata: "once", accessBits: 0 },
  });
  master.locations.set(cached.blocks[0]?.blockId as BlockId, [{} as never]);
  assert.match((await jobs.submit(root, wish("/d"))) ?? "", /^[0-9a-f-]{36}$/);
  await until(() => jobs.progress(root, at("/d"), TEXT).includes("SUCCEEDED"));
  assert.deepEqual(orders.map(({ task }) => task.ufs?.path.slice(master.root.length)).sort(), [
    ...["/d/a", "/d/b/c"],
  ]);
  assert.equal(new Set(orders.map(({ host }) => host)).size, 2);
  assert.equal(
    jobs.progress(root, at("/d"), TEXT),
    "\tSettings:\tbandwidth: unlimited\tverify: false\n\tJob State: SUCCEEDED\n\tFiles Processed: 2\n" +
      "\tBytes Loaded: 10B out of 10B\n\tBlock load failure rate: 0.00%\n\tFiles Failed: 0\n",
  );
  assert.equal(
    jobs.progress(root, at("/d"), { format: "JSON", isVerbose: false }),
    '{"mVerbose":false,"mJobState":"SUCCEEDED","mVerificationEnabled":false,"mProcessedFileCount":2,"mLoadedByteCount":10,"mTotalByteCount":10,"mFailurePercentage":0,"mFailedFileCount":0,"mFailedFilesWithReasons":{}}',
  );
  await rejects(
    Promise.resolve().then(() => jobs.progress(root, at("/other"), TEXT)),
    "NOT_FOUND",
  );
  await rejects(jobs.submit(root, wish("/no")), "NOT_FOUND");
});

test("a job over several stores goes on while one hangs, and loads the rest of that one later", async () => {
  const { master, jobs, orders, ended, passUntil, tool } = setUp();
  const other = newFolder();
  for (let number = 0; number < 30; number++) writeFileSync(join(other, `f${number}`), "x");
  const mounted = { isReadOnly: false, isShared: false, isRemount: false, properties: new Map() };
  await master.fileSystem.mount(root, at("/a"), { ...mounted, ufsUri: other });
  for (const name of ["b", "c"]) master.put(name);
  let answer = () => {};
  const answered = new Promise<void>((resolve) => {
    answer = resolve;
  });
  const isOther = (task: CopyTask) => task.ufs?.path.startsWith(other) === true;
  tool.fetch = async (_host, task) => (isOther(task) ? answered : undefined);
  await jobs.submit(root, wish("/"));
  await passUntil(() => orders.filter(({ task }) => !isOther(task)).length === 2);
  assert.match(jobs.progress(root, at("/"), TEXT), /RUNNING[\s\S]*Bytes Loaded: 2B/);
  answer();
  await ended("/");
  assert.match(jobs.progress(root, at("/"), TEXT), /SUCCEEDED[\s\S]*Bytes Loaded: 32B out of 32B/);
  assert.equal(orders.length, 32);
});

test("another worker fetches a failed block; one that all fail is reported, and blocks no others", async () => {
  const { master, jobs, orders, ended, tool } = setUp();
  for (const name of ["d/bad", "d/good"]) master.put(name);
  tool.fetch = async (host, task) => {
    if (host === "w1" || task.ufs?.path.endsWith("bad"))
      throw new RockpoolError("UNAVAILABLE", `${host} is ill`);
  };
  await jobs.submit(root, wish("/d"));
  await ended("/d");
  assert.doesNotMatch(jobs.progress(callBy(ALICE), at("/d"), TEXT), /bad/);
  const report = jobs.progress(root, at("/d"), TEXT);
  assert.match(report, /SUCCEEDED[\s\S]*Bytes Loaded: 1B out of 2B[\s\S]*rate: 50.00%/);
  assert.match(report, /Files Failed: 1\n\t\t\/d\/bad: w\d is ill\n/);
  assert.ok(orders.length <= 5);
});

test("a job whose blocks fail one after the other ends as failed", async () => {
  const { master, jobs, ended, tool } = setUp();
  for (let i = 0; i < 300; i++) master.put(`d/${i}`);
  tool.fetch = async () => {
    throw new RockpoolError("PERMISSION_DENIED", "The store refuses");
  };
  await jobs.submit(root, wish("/d"));
  await ended("/d");
  assert.match(jobs.progress(root, at("/d"), TEXT), /FAILED \(101 blocks .* The store refuses\)/);
});

test("a running job can be changed and stopped by its user, and continues under the next leader", async () => {
  const { master, jobs, tool, orders } = setUp();
  for (const name of ["d/a", "d/b"]) master.put(name);
  tool.fetch = hang;
  await master.fileSystem.getStatus(root, at("/d"), { loadMetadata: "once", accessBits: 0 });
  await jobs.submit(callBy(ALICE), wish("/d"));
  await until(() => orders.length === 2);
  assert.equal(await jobs.submit(callBy(ALICE), wish("/d", { bytesPerSecond: 5 })), null);
  assert.match(jobs.progress(root, at("/d"), TEXT), /bandwidth: 5\t[\s\S]*RUNNING/);
  await rejects(jobs.stopJob(callBy(BOB), at("/d")), "PERMISSION_DENIED");
  await rejects(jobs.submit(callBy(BOB), wish("/d")), "PERMISSION_DENIED");

  jobs.stop();
  const next = setUp({ ...master, ...master.takeOver() });
  await next.ended("/d");
  assert.equal(next.orders.length, 2);
  assert.match(next.jobs.progress(root, at("/d"), TEXT), /bandwidth: 5\t[\s\S]*SUCCEEDED/);

  next.master.locations.clear();
  next.tool.fetch = tool.fetch;
  await next.jobs.submit(callBy(ALICE), wish("/d"));
  await until(() => next.orders.length === 4);
  assert.equal(await next.jobs.stopJob(root, at("/d")), true);
  assert.match(next.jobs.progress(root, at("/d"), TEXT), /STOPPED/);
  assert.equal(await next.jobs.stopJob(root, at("/d")), false);
});

test("a bandwidth limits each worker, and a verified job checks again", async () => {
  const { master, jobs, orders, ended, tool } = setUp(undefined, ["w1"]);
  for (const name of ["d/a", "d/b", "d/c"]) master.put(name, "x".repeat(1000));
  let lost: BlockId | null = null;
  tool.fetch = async (_host, { blockId }) => {
    lost ??= blockId;
    if (orders.length === 3) master.locations.delete(lost);
  };
  await jobs.submit(root, wish("/d", { bytesPerSecond: 1000, isVerified: true }));
  const startedMs = master.world.clock.monotonicMs();
  await until(() => {
    if (master.world.timerCount > 0 && orders.length < 4) master.world.pass(100);
    return orders.length === 4;
  });
  await ended("/d");
  assert.ok(master.world.clock.monotonicMs() - startedMs >= 3000);
  assert.match(jobs.progress(root, at("/d"), TEXT), /SUCCEEDED[\s\S]*Files Processed: 4/);
});

test("a verified job fails when the cache does not keep what it loads", async () => {
  const { master, jobs, orders, ended, tool } = setUp(undefined, ["w1"]);
  for (const name of ["d/a", "d/b", "d/c"]) master.put(name, "x".repeat(1000));
  tool.fetch = async () => {
    const evicted = orders.at(-3)?.task.blockId;
    if (evicted !== undefined) master.locations.delete(evicted);
  };
  await jobs.submit(root, wish("/d", { bytesPerSecond: 1000, isVerified: true }));
  await ended("/d");
  assert.match(jobs.progress(root, at("/d"), TEXT), /FAILED.*1000B are not cached/s);
});

test("a verified job succeeds while new files keep arriving", async () => {
  const { master, jobs, orders, ended, tool } = setUp(undefined, ["w1"]);
  master.put("d/a", "x");
  tool.fetch = async () => {
    const path = `d/new${orders.length}`;
    master.put(path, "x");
    await master.fileSystem.getStatus(root, at(`/${path}`), STATUS);
  };
  await jobs.submit(root, wish("/d", { isVerified: true }));
  await ended("/d");
  assert.match(jobs.progress(root, at("/d"), TEXT), /SUCCEEDED/);
});

test("a path that is removed while it is loaded ends its job", async () => {
  const { master, jobs, ended, tool } = setUp();
  for (const name of ["d/a", "d/b"]) master.put(name);
  tool.fetch = () => master.fileSystem.remove(root, at("/d"), REMOVE).catch(() => {});
  await jobs.submit(root, wish("/d"));
  await ended("/d");
});

test("a worker that is restarted is asked again; without any a job waits", async () => {
  const { master, jobs, ended, passUntil, tool } = setUp(undefined, []);
  for (let i = 0; i < 300; i++) master.put(`d/${i}`);
  await jobs.submit(root, wish("/d"));
  const { clock } = master.world;
  const beganMs = clock.monotonicMs();
  await passUntil(() => clock.monotonicMs() > beganMs + 60_000);
  assert.match(jobs.progress(root, at("/d"), TEXT), /RUNNING/);

  const backMs = clock.monotonicMs() + 10_000;
  tool.fetch = async () => {
    if (clock.monotonicMs() < backMs) throw new RockpoolError("UNAVAILABLE", "It is restarted");
  };
  tool.workers = [workerOf("w1")];
  await ended("/d");
  assert.match(jobs.progress(root, at("/d"), TEXT), /SUCCEEDED[\s\S]*300B out of 300B/);
});

test("a block that is larger than all workers fails alone", async () => {
  const { master, jobs, ended, tool } = setUp();
  tool.workers = tool.workers.map((one) => ({
    ...one,
    tiers: [{ alias: "MEM", capacityBytes: 10, usedBytes: 0 }],
  }));
  master.put("d/large", "x".repeat(11));
  master.put("d/small");
  await jobs.submit(root, wish("/d"));
  await ended("/d");
  assert.match(
    jobs.progress(root, at("/d"), TEXT),
    /SUCCEEDED[\s\S]*Bytes Loaded: 1B[\s\S]*\/d\/large: No worker has room for a block of 11 bytes/,
  );
});

test("a changed bandwidth applies at once", async () => {
  const { master, jobs, orders, ended } = setUp(undefined, ["w1"]);
  for (const name of ["d/a", "d/b"]) master.put(name, "x".repeat(1000));
  await jobs.submit(root, wish("/d", { bytesPerSecond: 1 }));
  await until(() => orders.length === 1);
  const beganMs = master.world.clock.monotonicMs();
  await jobs.submit(root, wish("/d"));
  await ended("/d");
  assert.ok(master.world.clock.monotonicMs() < beganMs + 100_000);
});

test("the end of a job is journaled in a small entry, also after the journal was full", async () => {
  const { master, jobs, ended, passUntil, tool } = setUp();
  const folder = `d/${`${"long".repeat(47)}/`.repeat(5)}`;
  for (let i = 0; i < 90; i++) master.put(`${folder}${i}`);
  tool.fetch = async () => {
    throw new RockpoolError("INTERNAL", "reason ".repeat(10_000));
  };
  let refusals = 0;
  tool.beforePut = ({ state }) => {
    if (state !== "RUNNING" && refusals++ < 3)
      throw new RockpoolError("RESOURCE_EXHAUSTED", "Too many changes wait");
  };
  await jobs.submit(root, wish("/d"));
  await ended("/d");
  await passUntil(() => loadJobs(master.state.store).every(({ state }) => state === "SUCCEEDED"));
  const [job] = loadJobs(master.state.store);
  assert.equal(job?.counts.filesFailed, 90);
  assert.ok(job.counts.failures.length > 5);
  assert.ok(loadJobRow.encode(job).length < 20_000);
  assert.equal(await jobs.stopJob(root, at("/d")), false);
});

test("stopping a job while leadership is lost does not report success", async () => {
  const { master, jobs, orders, tool } = setUp();
  master.put("d/a");
  tool.fetch = hang;
  await jobs.submit(root, wish("/d"));
  await until(() => orders.length === 1);
  master.journal.onLeadership(() => jobs.stop());
  master.journal.weather = "lostBefore";
  const stopping = rejects(jobs.stopJob(root, at("/d")), "UNAVAILABLE");
  await until(() => !master.journal.isServing());
  master.world.pass(1000);
  await stopping;
  const next = setUp({ ...master, ...master.takeOver() });
  assert.match(next.jobs.progress(root, at("/d"), TEXT), /RUNNING/);
  await next.ended("/d");
});

test("orders of a former leadership free their slots", async () => {
  const { master, jobs, orders, ended, tool } = setUp(undefined, ["w1"]);
  for (let i = 0; i < 30; i++) master.put(`d/${i}`);
  let underWay = 0;
  let most = 0;
  tool.fetch = async () => {
    most = Math.max(most, ++underWay);
    await new Promise((resolve) => setImmediate(resolve));
    underWay--;
  };
  await jobs.submit(root, wish("/d"));
  await until(() => orders.length > 0);
  for (let i = 0; i < 5; i++) {
    jobs.stop();
    jobs.start();
    await until(() => underWay > 0 || /SUCC/.test(jobs.progress(root, at("/d"), TEXT)));
  }
  await ended("/d");
  assert.ok(most <= 6, `${most}`);
});

test("a job asks an unreachable under store with growing pauses", async () => {
  const { master, jobs, ended, passUntil } = setUp();
  for (const name of ["d/a", "e/1", "e/2", "e/3", "e/4"]) master.put(name);
  await master.fileSystem.getStatus(root, at("/d"), { loadMetadata: "once", accessBits: 0 });
  let asked = 0;
  master.ufs.before = (call) => {
    if (!call.startsWith("list") || !call.endsWith("/d")) return;
    asked++;
    throw new RockpoolError("UNAVAILABLE", "The store is away");
  };
  await jobs.submit(root, wish("/d"));
  await jobs.submit(root, wish("/e"));
  await ended("/e");
  const { clock } = master.world;
  const beganMs = clock.monotonicMs();
  await passUntil(() => clock.monotonicMs() > beganMs + 60_000);
  assert.ok(asked > 3 && asked < 12, `${asked}`);
  master.ufs.before = () => {};
  await ended("/d");
  assert.match(jobs.progress(root, at("/d"), TEXT), /SUCCEEDED[\s\S]*Files Processed: 1/);
});

test("a hundred jobs run at a time, and one more when another is stopped", async () => {
  const { master, jobs, tool } = setUp();
  tool.fetch = hang;
  const paths = Array.from({ length: 101 }, (_, number) => `d${number}`);
  for (const path of paths) master.put(`${path}/f`);
  for (const path of paths.slice(1)) await jobs.submit(root, wish(`/${path}`));
  await rejects(
    jobs.submit(root, wish("/d0")),
    "RESOURCE_EXHAUSTED",
    /^100 load jobs are running$/,
  );
  assert.equal(await jobs.stopJob(root, at("/d1")), true);
  assert.notEqual(await jobs.submit(root, wish("/d0")), null);
});

test("the last hundred ended jobs are kept", async () => {
  const { master, jobs } = setUp();
  master.put("d/a");
  await jobs.submit(root, wish("/d"));
  await until(() => jobs.progress(root, at("/d"), TEXT).includes("SUCCEEDED"));
  const [job] = loadJobs(master.state.store);
  assert.ok(job !== undefined);
  const proposer = new Proposer(master.journal, master.state, master.world.clock);
  for (let i = 0; i < 120; i++) {
    const other = { ...job, id: `${i}`, path: at(`/${i}`), endedMs: job.endedMs + i };
    await proposer.propose(root.principal, { kind: "putLoadJob", job: other });
  }
  const kept = loadJobs(master.state.store);
  assert.equal(kept.length, 101);
  assert.ok(kept.some(({ path }) => path === "/119") && !kept.some(({ path }) => path === "/d"));
});

test("a job whose store hangs does not hold up one of another store", async () => {
  const { master, jobs, tool, orders, ended } = setUp();
  const ufsUri = newFolder();
  const mount = { isReadOnly: false, isShared: false, isRemount: false, properties: new Map() };
  for (let number = 0; number < 20; number++) writeFileSync(`${ufsUri}/${number}`, "x");
  await master.fileSystem.mount(root, at("/hanging"), { ...mount, ufsUri });
  tool.fetch = (host, task, signal) =>
    task.ufs?.path.startsWith(ufsUri) ? hang(host, task, signal) : Promise.resolve();
  await jobs.submit(root, wish("/hanging"));
  await until(() => orders.length === 12);
  master.put("d/f");
  await jobs.submit(root, wish("/d"));
  await ended("/d");
  assert.match(jobs.progress(root, at("/d"), TEXT), /SUCCEEDED/);
  jobs.stop();
});

test("a job loads the rest, and names a closed directory once", async () => {
  const { master, jobs, ended } = setUp();
  for (const name of ["d/closed/a", "d/open"]) master.put(name);
  chmodSync(join(master.root, "d/closed"), 0o700);
  await jobs.submit(callBy(ALICE), wish("/d", { isVerified: true }));
  await ended("/d");
  assert.match(
    jobs.progress(root, at("/d"), TEXT),
    /SUCCEEDED.*Loaded: 1B.*Files Failed: 1\n.*\/d\/closed: permission denied/s,
  );
});

test("a job whose files do not fit into the cache is refused, and loads nothing", async () => {
  const { master, jobs, orders } = setUp();
  master.workers.push(workerOf("w1", 8));
  for (const name of ["d/a", "d/b"]) master.put(name, "12345");
  await assert.rejects(jobs.submit(root, wish("/d")), /needs 10B, and there are 8B/);
  assert.deepEqual(orders, []);
  assert.notEqual(await jobs.submit(root, wish("/d/a")), null);
});
