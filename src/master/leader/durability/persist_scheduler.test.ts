import assert from "node:assert/strict";
import { test } from "node:test";
import { messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../../base/common/file_facts.ts";
import {
  type BlockId,
  blockIdOf,
  fileIdOf,
  type InodeId,
  type WorkerId,
} from "../../../base/common/ids.ts";
import { FakeTime } from "../../../base/world/time_fixture.ts";
import type { BlockLocation, WorkerInfo } from "../../model/api.ts";
import {
  type PersistEvent,
  type PersistQueue,
  PersistScheduler,
  type WaitingFile,
} from "./persist_scheduler.ts";
import type { PersistTask, WorkerControl } from "./persist_task.ts";

class FakeQueue implements PersistQueue {
  readonly tasks = new Map<InodeId, PersistTask>();
  readonly persistedPaths: string[] = [];
  readCount = 0;
  failWith: RockpoolError | null = null;
  notWritten?: NonNullable<PersistQueue["notWritten"]>;
  gone?: NonNullable<PersistQueue["gone"]>;

  *waiting(afterFileId: InodeId | null): Iterable<WaitingFile> {
    const later = [...this.tasks.values()]
      .filter(({ fileId }) => afterFileId === null || fileId > afterFileId)
      .sort((a, b) => Number(a.fileId - b.fileId));
    for (const task of later) {
      const { fileId, mountId } = task;
      const read = () => {
        this.readCount += 1;
        return task;
      };
      yield { fileId, mountId, read };
    }
  }

  persisted(fileId: InodeId, result: { readonly tempUfsPath: string }): Promise<void> {
    if (this.failWith !== null) return Promise.reject(this.failWith);
    if (!this.tasks.delete(fileId)) {
      return Promise.reject(new RockpoolError("NOT_FOUND", `No file ${fileId}`));
    }
    this.persistedPaths.push(result.tempUfsPath);
    return Promise.resolve();
  }
}

class FakeBlocks {
  readonly hosts = new Map<string, Set<BlockId>>();
  /** Hosts that send no heartbeats. */
  readonly silent = new Set<string>();
  readonly starts = new Map<string, number>();
  #heartbeats = 0;

  hold(host: string, ...tasks: readonly PersistTask[]): void {
    const held = this.hosts.get(host) ?? new Set();
    for (const { blocks } of tasks) for (const { blockId } of blocks) held.add(blockId);
    this.hosts.set(host, held);
  }

  workers(): WorkerInfo[] {
    return [...this.hosts].map(([host, held]) => ({
      id: idOf(host),
      address: addressOf(host),
      isLive: true,
      isDecommissioned: false,
      lastContactMs: this.silent.has(host) ? 0 : ++this.#heartbeats,
      startedMs: this.starts.get(host) ?? 0,
      tiers: [],
      buildVersion: "",
      buildRevision: "",
      vcpuCount: 1,
      blockCount: held.size,
    }));
  }

  locationsOf(blockId: BlockId): BlockLocation[] {
    return [...this.hosts]
      .filter(([, held]) => held.has(blockId))
      .map(([host]) => ({
        workerId: idOf(host),
        workerAddress: addressOf(host),
        tierAlias: "MEM",
        mediumType: "MEM",
      }));
  }
}

const idOf = (host: string): WorkerId => BigInt(host.charCodeAt(host.length - 1)) as WorkerId;

function addressOf(host: string): WorkerNetAddress {
  return {
    host,
    containerHost: "",
    rpcPort: 1,
    dataPort: 1,
    webPort: 1,
    domainSocketPath: "",
    tiers: [],
  };
}

type Written = { readonly lengthBytes: number; readonly ufsFingerprint: string };
type Call = {
  readonly host: string;
  readonly fileId: InodeId;
  readonly signal: AbortSignal;
  succeed(lengthBytes?: number): void;
  fail(error: Error): void;
};

/** Keeps calls pending until the test answers them. */
class FakeControl implements WorkerControl {
  readonly calls: Call[] = [];

  persistFile(worker: WorkerNetAddress, task: PersistTask, signal: AbortSignal): Promise<Written> {
    return new Promise((resolve, reject) => {
      const whole = task.blocks.reduce((sum, block) => sum + block.lengthBytes, 0);
      this.calls.push({
        host: worker.host,
        fileId: task.fileId,
        signal,
        succeed: (lengthBytes = whole) => resolve({ lengthBytes, ufsFingerprint: "print" }),
        fail: reject,
      });
    });
  }

  readonly cutOff = new Set<string>();

  last(): Call {
    const call = this.calls.at(-1);
    assert.ok(call !== undefined, "a worker was asked");
    return call;
  }
}

const POLL_MS = 1000;

class Scene {
  readonly time = new FakeTime();
  readonly queue = new FakeQueue();
  readonly blocks = new FakeBlocks();
  readonly control = new FakeControl();
  readonly events: PersistEvent[] = [];
  readonly scheduler: PersistScheduler;

  constructor(limits: { concurrencyMax?: number; perWorkerMax?: number } = {}) {
    this.scheduler = new PersistScheduler({
      queue: this.queue,
      blocks: this.blocks,
      control: this.control,
      health: {
        suspectStore() {},
        cutOffMs: (id) => ([...this.control.cutOff].map(idOf).includes(id) ? 60_000 : null),
      },
      world: { clock: this.time.clock, timers: this.time },
      options: { concurrencyMax: 8, perWorkerMax: 8, pollMs: POLL_MS, ...limits },
      onEvent: (event) => this.events.push(event),
    });
  }

  add(container: number, blockCount = 1, mountId = 1n): PersistTask {
    const task: PersistTask = {
      fileId: fileIdOf(BigInt(container)),
      tempUfsPath: `/ufs/tmp.${container}`,
      blocks: Array.from({ length: blockCount }, (_, sequence) => ({
        blockId: blockIdOf(BigInt(container), sequence),
        lengthBytes: 100,
      })),
      owner: "o",
      group: "g",
      mode: 0o644,
      mountId,
    };
    this.queue.tasks.set(task.fileId, task);
    return task;
  }

  get kinds(): string[] {
    return this.events.map(({ kind }) => kind);
  }

  askedHosts(): string[] {
    return this.control.calls.map(({ host }) => host);
  }
}

test("the worker with most of a file writes it, and the file is then reported", async () => {
  const scene = new Scene();
  const task = scene.add(1, 3);
  scene.blocks.hold("half-a", { ...task, blocks: task.blocks.slice(1) });
  scene.blocks.hold("whole-b", task);
  scene.scheduler.start();
  assert.deepEqual(scene.askedHosts(), ["whole-b"]);
  scene.control.last().succeed();
  await scene.time.pass(0);
  assert.deepEqual(scene.queue.persistedPaths, ["/ufs/tmp.1"]);
  assert.deepEqual(scene.events, [
    { kind: "filePersisted", fileId: task.fileId, lengthBytes: 300 },
  ]);
  await scene.time.pass(10 * POLL_MS);
  assert.equal(scene.control.calls.length, 1);
});

test("with blocks on several workers, the one with most of the file writes it", async () => {
  const scene = new Scene({ perWorkerMax: 1 });
  const [one, two] = [scene.add(1, 3), scene.add(2, 3)];
  scene.blocks.hold("w-a", { ...one, blocks: one.blocks.slice(0, 1) }, two);
  scene.blocks.hold("w-b", { ...one, blocks: one.blocks.slice(1) });
  scene.scheduler.start();
  assert.deepEqual(scene.askedHosts(), ["w-b", "w-a"]);
  for (const call of scene.control.calls) call.succeed();
  await scene.time.pass(0);
  assert.deepEqual(scene.kinds, ["filePersisted", "filePersisted"]);
});

for (const [isSmallObject, concurrencyMax, count] of [
  [true, 64, 8],
  [false, 64, 2],
  [true, 4, 4],
] as const)
  test(`two slots take ${count} ${isSmallObject ? "small" : "large"} files, of at most ${concurrencyMax}`, async () => {
    const scene = new Scene({ concurrencyMax, perWorkerMax: 2 });
    for (let n = 1; n <= 20; n++) {
      const task = { ...scene.add(n), isSmallObject };
      scene.queue.tasks.set(task.fileId, task);
      scene.blocks.hold("w-a", task);
    }
    scene.scheduler.start();
    await scene.time.pass(POLL_MS);
    assert.equal(scene.scheduler.runningCount, count);
    for (const call of scene.control.calls) call.fail(new RockpoolError("UNAVAILABLE", "Away"));
    await scene.time.pass(2 * POLL_MS);
    assert.equal(
      scene.scheduler.runningCount,
      2,
      "a store that may be away gets one for each slot",
    );
  });

test("only as many tasks are read as can start", async () => {
  const scene = new Scene({ perWorkerMax: 2 });
  const tasks = Array.from({ length: 100 }, (_, index) => scene.add(index + 1));
  scene.blocks.hold("w-a", ...tasks);
  scene.scheduler.start();
  await scene.time.pass(10 * POLL_MS);
  assert.equal(scene.queue.readCount, 2);
  scene.control.last().succeed();
  await scene.time.pass(0);
  assert.equal(scene.queue.readCount, 3);
  assert.equal(scene.control.calls.length, 3);
});

test("a file with a block that no live worker holds waits for a worker that has it", async () => {
  const scene = new Scene();
  const task = scene.add(1, 2);
  scene.blocks.hold("w-a", { ...task, blocks: task.blocks.slice(1) });
  scene.scheduler.start();
  await scene.time.pass(60_000);
  assert.equal(scene.control.calls.length, 0);
  assert.deepEqual(scene.events, []);
  scene.blocks.hold("w-b", task);
  await scene.time.pass(POLL_MS);
  assert.deepEqual(scene.askedHosts(), ["w-b"]);
});

test("an empty file is written by any live worker", () => {
  const scene = new Scene();
  scene.add(1, 0);
  scene.blocks.hold("w-a");
  scene.scheduler.start();
  assert.deepEqual(scene.askedHosts(), ["w-a"]);
});

test("poke() starts a new file long before the next poll", async () => {
  const scene = new Scene();
  scene.blocks.hold("w-a");
  scene.scheduler.poke(); // not leading: nothing
  scene.scheduler.start();
  await scene.time.pass(10);
  scene.blocks.hold("w-a", scene.add(1));
  scene.scheduler.poke();
  await scene.time.pass(100);
  assert.equal(scene.control.calls.length, 1);
});

test("tasks are limited in total and by worker, and spread over workers with the blocks", async () => {
  const scene = new Scene({ concurrencyMax: 3, perWorkerMax: 2 });
  const tasks = Array.from({ length: 6 }, (_, index) => scene.add(index + 1));
  scene.blocks.hold("w-a", ...tasks);
  scene.scheduler.start();
  assert.deepEqual(scene.askedHosts(), ["w-a", "w-a"]);
  scene.blocks.hold("w-b", ...tasks);
  await scene.time.pass(2 * POLL_MS);
  assert.deepEqual(scene.askedHosts(), ["w-a", "w-a", "w-b"]);
  for (let at = 0; at < 6; at++) {
    scene.control.calls[at]?.succeed();
    await scene.time.pass(2 * POLL_MS);
    assert.ok(scene.scheduler.runningCount <= 3);
  }
  assert.equal(scene.queue.persistedPaths.length, 6);
  assert.equal(scene.control.calls.length, 6);
});

test("a failed file is tried again after 1 s, then twice as long each time, up to 1 h", async () => {
  const scene = new Scene();
  scene.blocks.hold("w-a", scene.add(1));
  scene.scheduler.start();
  let waitedMs = 0;
  for (let attempts = 1; attempts <= 15; attempts++) {
    scene.control.last().fail(new RockpoolError("UNAVAILABLE", "under store is down"));
    await scene.time.pass(0);
    const event = scene.events.at(-1);
    assert.ok(event?.kind === "persistFailed");
    assert.deepEqual([event.attempts, event.reason], [attempts, "under store is down"]);
    assert.equal(event.retryInMs, Math.min(3_600_000, 1000 * 2 ** (attempts - 1)));
    await scene.time.pass(event.retryInMs - 1);
    assert.equal(scene.control.calls.length, attempts);
    await scene.time.pass(POLL_MS + 1);
    assert.equal(scene.control.calls.length, attempts + 1);
    waitedMs = event.retryInMs;
  }
  assert.equal(waitedMs, 3_600_000);
  scene.control.last().succeed();
  await scene.time.pass(0);
  assert.equal(scene.events.at(-1)?.kind, "filePersisted");
});

test("files that could not be persisted are listed with the reason, and can be tried again at once", async () => {
  const scene = new Scene();
  const task = scene.add(1);
  const refused: string[] = [];
  scene.queue.notWritten = ({ tempUfsPath }, error) => {
    refused.push(`${tempUfsPath} ${messageOf(error)}`);
  };
  scene.blocks.hold("w-a", task);
  scene.scheduler.start();
  scene.control.last().fail(new RockpoolError("PERMISSION_DENIED", "EACCES"));
  await scene.time.pass(0);
  assert.deepEqual(scene.scheduler.failures(9), [{ fileId: task.fileId, reason: "EACCES" }]);
  assert.deepEqual(refused, [`${task.tempUfsPath} EACCES`]);
  scene.scheduler.retryAll();
  await scene.time.pass(100);
  assert.equal(scene.control.calls.length, 2, "long before the next attempt is due");
  scene.control.last().succeed();
  await scene.time.pass(0);
  assert.deepEqual(scene.scheduler.failures(9), []);
});

test("a file that waited for its store is written as soon as the store takes another one", async () => {
  for (const status of ["UNAVAILABLE", "PERMISSION_DENIED"] as const) {
    const scene = new Scene();
    const waiting = scene.add(1);
    scene.blocks.hold("w-a", waiting);
    scene.scheduler.start();
    for (let attempts = 1; attempts < 10; attempts++) {
      scene.control.last().fail(new RockpoolError(status, "not now"));
      await scene.time.pass(1000 * 2 ** (attempts - 1) + POLL_MS);
    }
    scene.control.last().fail(new RockpoolError(status, "not now"));
    const later = scene.add(2);
    scene.blocks.hold("w-a", later);
    await scene.time.pass(2 * POLL_MS);
    assert.equal(scene.control.last().fileId, later.fileId);
    scene.control.last().succeed();
    await scene.time.pass(2 * POLL_MS);
    const isDue = scene.control.last().fileId === waiting.fileId;
    assert.equal(isDue, status === "UNAVAILABLE", status);
  }
});

test("files of a store that hangs do not hold up those of another store", async () => {
  const scene = new Scene({ perWorkerMax: 4 });
  const hanging = Array.from({ length: 50 }, (_, index) => scene.add(index + 1, 1, 7n));
  scene.blocks.hold("w-a", ...hanging);
  scene.scheduler.start();
  const others = [scene.add(101), scene.add(102), scene.add(103)];
  scene.blocks.hold("w-a", ...others);
  await scene.time.pass(15 * POLL_MS);
  const askedFor = () => scene.control.calls.map(({ fileId }) => fileId);
  assert.deepEqual(
    askedFor(),
    [...hanging.slice(0, 4), ...others].map(({ fileId }) => fileId),
  );
  for (const call of scene.control.calls.slice(4)) call.succeed();
  await scene.time.pass(POLL_MS);
  assert.equal(scene.queue.persistedPaths.length, 3);
  assert.equal(scene.control.calls.length, 7, "the store that hangs gets no more files");
  scene.control.calls[0]?.succeed();
  await scene.time.pass(2 * POLL_MS);
  assert.equal(scene.control.calls.length, 8, "it takes files again");
});

test("a store that refuses each file after a while leaves slots for others", async () => {
  for (const status of ["UNAVAILABLE", "DEADLINE_EXCEEDED"] as const) {
    const scene = new Scene({ perWorkerMax: 4 });
    const away = Array.from({ length: 50 }, (_, index) => scene.add(index + 1, 1, 7n));
    scene.blocks.hold("w-a", ...away);
    scene.scheduler.start();
    scene.control.last().fail(new RockpoolError(status, "not now"));
    await scene.time.pass(2 * POLL_MS);
    const other = scene.add(101);
    scene.blocks.hold("w-a", other);
    await scene.time.pass(2 * POLL_MS);
    assert.equal(scene.control.last().fileId, other.fileId, status);
  }
});

test("files that fail or wait never block later ones", async () => {
  const scene = new Scene({ concurrencyMax: 2 });
  for (let container = 1; container <= 2000; container++) scene.add(container);
  scene.blocks.hold("w-a", scene.add(5000));
  scene.scheduler.start();
  await scene.time.pass(2 * POLL_MS);
  assert.deepEqual(
    scene.control.calls.map(({ fileId }) => fileId),
    [fileIdOf(5000n)],
  );
});

test("a file that was skipped, even twice, does not wait for the backlog behind it", async () => {
  const scene = new Scene({ concurrencyMax: 1 });
  const addMany = (first: number) => Array.from({ length: 50 }, (_, at) => scene.add(first + at));
  const [oldest, skipped, backlog] = [scene.add(1), addMany(100), addMany(200)];
  scene.blocks.hold("w-a", ...backlog);
  scene.scheduler.start();
  for (const found of [skipped, [oldest]]) {
    scene.blocks.hold("w-a", ...found);
    for (let count = 0; count < 3; count++) {
      scene.control.last().succeed();
      await scene.time.pass(1.5 * POLL_MS);
    }
  }
  assert.ok(scene.queue.persistedPaths.includes(oldest.tempUfsPath));
});

test("old files that are queued again and again leave slots for later ones", async () => {
  const scene = new Scene({ concurrencyMax: 1 });
  const queueOld = () => [1, 2, 3].map((container) => scene.add(container));
  const later = scene.add(4);
  scene.blocks.hold("w-a", ...queueOld(), later);
  scene.scheduler.start();
  for (let count = 0; count < 8; count++) {
    scene.control.last().succeed();
    await scene.time.pass(1.5 * POLL_MS);
    queueOld();
  }
  assert.ok(scene.queue.persistedPaths.includes(later.tempUfsPath));
});

test("a file whose name the store keeps refusing waits longer each time", async () => {
  const scene = new Scene();
  const task = scene.add(1);
  scene.blocks.hold("w-a", task);
  scene.queue.persisted = async () => {
    // The queue leaves a file out until the store has answered.
    scene.queue.tasks.delete(task.fileId);
    await new Promise<void>((resolve) => scene.time.after(2 * POLL_MS, resolve));
    scene.queue.tasks.set(task.fileId, task);
    throw new RockpoolError("ALREADY_EXISTS", "taken");
  };
  scene.scheduler.start();
  for (const retryInMs of [1000, 2000, 4000]) {
    scene.control.last().succeed();
    await scene.time.pass(3 * POLL_MS + retryInMs);
    const event = scene.events.at(-1);
    assert.equal(event?.kind === "persistFailed" && event.retryInMs, retryInMs);
  }
});

test("a short copy is never reported as persisted", async () => {
  const scene = new Scene();
  scene.blocks.hold("w-a", scene.add(1, 2));
  scene.scheduler.start();
  scene.control.last().succeed(199);
  await scene.time.pass(0);
  assert.deepEqual(scene.queue.persistedPaths, []);
  const event = scene.events.at(-1);
  assert.ok(event?.kind === "persistFailed");
  assert.match(event.reason, /199 of the 200 bytes .*\/ufs\/tmp\.1/);
});

test("a file that was removed meanwhile is dropped without a retry", async () => {
  const scene = new Scene();
  const task = scene.add(1);
  scene.blocks.hold("w-a", task);
  scene.scheduler.start();
  scene.queue.tasks.delete(task.fileId);
  scene.control.last().succeed();
  await scene.time.pass(60_000);
  assert.deepEqual(scene.kinds, ["persistObsolete"]);
  assert.equal(scene.control.calls.length, 1);
});

test("NOT_FOUND from a worker that lost a block is a failure like others", async () => {
  const scene = new Scene();
  scene.blocks.hold("w-a", scene.add(1));
  scene.scheduler.start();
  scene.control.last().fail(new RockpoolError("NOT_FOUND", "no such block"));
  await scene.time.pass(3 * POLL_MS);
  assert.deepEqual(scene.kinds, ["persistFailed"]);
  assert.equal(scene.control.calls.length, 2);
});

test("after a refused report the file is written again", async () => {
  const scene = new Scene();
  scene.blocks.hold("w-a", scene.add(1));
  scene.queue.failWith = new RockpoolError("UNAVAILABLE", "rename failed");
  scene.scheduler.start();
  scene.control.last().succeed();
  await scene.time.pass(0);
  assert.deepEqual(scene.kinds, ["persistFailed"]);
  scene.queue.failWith = null;
  await scene.time.pass(3 * POLL_MS);
  scene.control.last().succeed();
  await scene.time.pass(0);
  assert.deepEqual(scene.queue.persistedPaths, ["/ufs/tmp.1"]);
});

test("when a worker is lost during a write, another one gets the task", async () => {
  const scene = new Scene();
  const task = scene.add(1);
  scene.blocks.hold("w-a", task);
  scene.scheduler.start();
  scene.blocks.hosts.delete("w-a");
  scene.blocks.hold("w-b", task);
  await scene.time.pass(5 * POLL_MS);
  assert.equal(scene.control.calls[0]?.signal.aborted, true);
  assert.deepEqual(scene.askedHosts(), ["w-a", "w-b"]);
  // A late answer of the lost worker has no effect.
  scene.control.calls[0]?.succeed();
  await scene.time.pass(0);
  assert.deepEqual(scene.queue.persistedPaths, []);
});

test("an unreachable worker gets no tasks until its next heartbeat; another one does", async () => {
  const scene = new Scene();
  const gone = new RockpoolError("UNAVAILABLE", "Cannot connect");
  const task = scene.add(1);
  const other = scene.add(2);
  scene.blocks.hold("w-a", task, other);
  scene.scheduler.start();
  scene.blocks.silent.add("w-a");
  for (const call of [...scene.control.calls]) call.fail(gone);
  await scene.time.pass(60 * POLL_MS);
  assert.deepEqual(scene.askedHosts(), ["w-a", "w-a"]);
  scene.blocks.hold("w-b", task);
  await scene.time.pass(2 * POLL_MS);
  assert.deepEqual(scene.askedHosts().slice(2), ["w-b"]);
  scene.control.last().succeed();
  await scene.time.pass(0);
  scene.blocks.silent.delete("w-a");
  for (let failures = 0; failures < 6; failures++) {
    await scene.time.pass(3_600_000);
    if (failures === 5) scene.blocks.silent.add("w-a");
    scene.control.last().fail(gone); // heartbeats, but unreachable: pauses grow
  }
  await scene.time.pass(2 * POLL_MS);
  const before = scene.control.calls.length;
  scene.blocks.silent.delete("w-a");
  scene.blocks.starts.set("w-a", 1);
  await scene.time.pass(2 * POLL_MS);
  assert.equal(scene.control.calls.length, before + 1);
});

test("stop() aborts tasks and prevents reports, and a new leadership starts afresh", async () => {
  const scene = new Scene();
  scene.blocks.hold("w-a", scene.add(1), scene.add(2));
  scene.scheduler.start();
  const [first, second] = scene.control.calls;
  first?.succeed(); // its answer is on the way when leadership is lost
  scene.scheduler.stop();
  assert.ok(second?.signal.aborted);
  assert.equal(scene.scheduler.runningCount, 0);
  assert.equal(scene.time.timerCount, 0);
  await scene.time.pass(60_000);
  assert.deepEqual([scene.queue.persistedPaths, scene.events], [[], []]);
  scene.scheduler.stop();

  scene.scheduler.start();
  assert.equal(scene.control.calls.length, 4);
  second?.succeed();
  await scene.time.pass(0);
  assert.deepEqual(scene.queue.persistedPaths, [], "an old leadership's answer is nobody's");
  for (const call of scene.control.calls.slice(2)) call.succeed();
  await scene.time.pass(0);
  assert.deepEqual(scene.queue.persistedPaths, ["/ufs/tmp.1", "/ufs/tmp.2"]);
});

test("losing leadership during a report leaves no state behind", async () => {
  const scene = new Scene();
  scene.blocks.hold("w-a", scene.add(1));
  scene.scheduler.start();
  let refuse: (error: Error) => void = () => {};
  scene.queue.persisted = () =>
    new Promise((_, reject) => {
      refuse = reject;
    });
  scene.control.last().succeed();
  await scene.time.pass(0);
  scene.scheduler.stop();
  refuse(new RockpoolError("UNAVAILABLE", "not the leader"));
  await scene.time.pass(60_000);
  assert.deepEqual(scene.events, []);
  assert.equal(scene.time.timerCount, 0);
});

test("the queue is told of a file that was removed after its worker did not answer", async () => {
  const scene = new Scene();
  const gone: InodeId[] = [];
  scene.queue.gone = (fileId) => gone.push(fileId);
  const task = scene.add(1);
  scene.blocks.hold("w-a", task);
  scene.scheduler.start();
  scene.control.last().fail(new RockpoolError("UNAVAILABLE", "The connection is broken"));
  await scene.time.pass(0);
  scene.queue.tasks.clear();
  await scene.time.pass(3 * POLL_MS);
  assert.deepEqual(gone, [task.fileId]);
});

test("another worker takes over an upload only while it reaches the store and the holder does not", async () => {
  const scene = new Scene();
  scene.blocks.hold("w-a", scene.add(1));
  scene.blocks.hold("w-b");
  scene.scheduler.start();
  await scene.time.pass(30_000);
  assert.deepEqual(scene.askedHosts(), ["w-a"]);
  scene.control.cutOff.add("w-a");
  await scene.time.pass(30_000);
  assert.deepEqual(scene.askedHosts(), ["w-a", "w-b"]);
  scene.control.cutOff.clear();
  for (const container of [2, 3]) {
    scene.blocks.hold("w-a", scene.add(container));
    await scene.time.pass(2 * POLL_MS);
  }
  assert.equal(scene.control.last().host, "w-a");
});
