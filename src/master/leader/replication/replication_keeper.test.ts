import assert from "node:assert/strict";
import { test } from "node:test";
import { comparePlaces } from "../../../base/common/copy_order.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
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
import { CopyScheduler, type CopyTask } from "./copy_scheduler.ts";
import {
  type CopyControl,
  type CopyEvent,
  ReplicationKeeper,
  type ReplicationTarget,
  type ReplicationTargets,
} from "./replication_keeper.ts";

const BLOCK_BYTES = 100;
const CHECK_MS = 60_000;
/** Longer than any pause before a file is checked that was just found. */
const SOON_MS = 100;
const UFS = { path: "/ufs/f", mountId: 1n };

class FakeWorker {
  isLive = true;
  isDecommissioned = false;
  capacityBytes = 10_000;
  media: readonly string[] = ["MEM"];
  readonly blocks = new Set<BlockId>();
  readonly id: WorkerId;
  readonly address: WorkerNetAddress;

  constructor(number: number, host: string) {
    this.id = BigInt(number) as WorkerId;
    this.address = {
      ...{ host, containerHost: "", domainSocketPath: "", tiers: [] },
      ...{ rpcPort: number, dataPort: number, webPort: number },
    };
  }

  info(): WorkerInfo {
    const { id, address, isLive, isDecommissioned, capacityBytes, blocks } = this;
    const usedBytes = blocks.size * BLOCK_BYTES;
    return {
      ...{ id, address, isLive, isDecommissioned, lastContactMs: 0, startedMs: 0, vcpuCount: 1 },
      ...{ buildVersion: "", buildRevision: "", blockCount: blocks.size },
      tiers: this.media.map((alias, at) =>
        at === 0 ? { alias, capacityBytes, usedBytes } : { alias, capacityBytes: 0, usedBytes: 0 },
      ),
    };
  }
}

type Call = {
  readonly kind: "copy" | "drop";
  readonly port: number;
  readonly blockId: BlockId;
  readonly task: CopyTask | null;
  readonly keeper: WorkerNetAddress | null;
  readonly signal: AbortSignal;
  succeed(): void;
  fail(error: Error): void;
};

/** Workers that carry out orders, at once or when the test allows it. */
class Scene implements CopyControl, ReplicationTargets {
  readonly time = new FakeTime();
  readonly workers: readonly FakeWorker[];
  readonly targets = new Map<InodeId, ReplicationTarget>();
  readonly events: CopyEvent[] = [];
  readonly calls: Call[] = [];
  /** Media of blocks that were moved, by the worker's port and the block. */
  readonly moved = new Map<string, string>();
  isPrompt = true;
  slicesLeft = 0;
  surveys = 0;
  readonly keeper: ReplicationKeeper;

  constructor(hosts: readonly string[], limits: { concurrencyMax?: number } = {}) {
    this.workers = hosts.map((host, index) => new FakeWorker(index + 1, host));
    this.keeper = new ReplicationKeeper({
      targets: this,
      control: this,
      blocks: {
        workers: () => this.workers.map((worker) => worker.info()),
        locationsOf: (blockId) => this.locationsOf(blockId),
      },
      world: { clock: this.time.clock, timers: this.time },
      scheduler: new CopyScheduler(this),
      options: { concurrencyMax: 8, perWorkerMax: 2, checkIntervalMs: CHECK_MS, ...limits },
      onEvent: (event) => this.events.push(event),
    });
  }

  locationsOf(blockId: BlockId): BlockLocation[] {
    return this.workers
      .filter(({ isLive, blocks }) => isLive && blocks.has(blockId))
      .map(({ id, address }) => ({
        ...{ workerId: id, workerAddress: address, tierAlias: "MEM" },
        mediumType: this.moved.get(`${address.rpcPort} ${blockId}`) ?? "MEM",
      }));
  }

  worker(port: number): FakeWorker {
    const found = this.workers[port - 1];
    assert.ok(found !== undefined);
    return found;
  }

  prepare(): boolean {
    this.slicesLeft = Math.max(0, this.slicesLeft - 1);
    return this.slicesLeft === 0;
  }

  fileIds(after: InodeId | null, limit: number): readonly InodeId[] {
    if (after === null) this.surveys++;
    return [...this.targets.keys()]
      .filter((id) => after === null || id > after)
      .sort((a, b) => (a < b ? -1 : 1))
      .slice(0, limit);
  }

  targetsOf(fileId: InodeId): ReplicationTarget | null {
    return this.targets.get(fileId) ?? null;
  }

  /** @param on ports of the workers that have all blocks of the file */
  file(
    number: number,
    on: readonly number[],
    wishes: Partial<ReplicationTarget> & { readonly blockCount?: number },
  ): { readonly fileId: InodeId; readonly blockIds: readonly BlockId[] } {
    const { blockCount = 1, ...asked } = wishes;
    const fileId = fileIdOf(BigInt(number));
    const blocks = Array.from({ length: blockCount }, (_, index) => ({
      blockId: blockIdOf(BigInt(number), index),
      lengthBytes: BLOCK_BYTES,
      offsetBytes: index * BLOCK_BYTES,
    }));
    for (const port of on) for (const { blockId } of blocks) this.worker(port).blocks.add(blockId);
    const target = { copiesMin: 0, copiesMax: Infinity, media: [], blocks, ufs: null, ...asked };
    this.targets.set(fileId, target);
    return { fileId, blockIds: blocks.map(({ blockId }) => blockId) };
  }

  /** Ports of the workers that have a block. */
  places(blockId: BlockId | undefined): number[] {
    return this.workers.flatMap(({ blocks, address }) =>
      blockId !== undefined && blocks.has(blockId) ? [address.rpcPort] : [],
    );
  }

  cacheBlock(worker: WorkerNetAddress, task: CopyTask, signal: AbortSignal): Promise<void> {
    const { blockId } = task;
    return this.#call({ kind: "copy", port: worker.rpcPort, blockId, task, keeper: null, signal });
  }

  dropCopy(
    worker: WorkerNetAddress,
    { blockId }: { readonly blockId: BlockId },
    keeper: WorkerNetAddress | null,
    signal: AbortSignal,
  ): Promise<void> {
    return this.#call({ kind: "drop", port: worker.rpcPort, blockId, task: null, keeper, signal });
  }

  async moveBlock(
    worker: WorkerNetAddress,
    { blockId }: { readonly blockId: BlockId },
    medium: string,
  ): Promise<void> {
    if (!this.worker(worker.rpcPort).media.includes(medium))
      throw new RockpoolError("FAILED_PRECONDITION", `this worker has no ${medium}`);
    this.moved.set(`${worker.rpcPort} ${blockId}`, medium);
  }

  #call(call: Omit<Call, "succeed" | "fail">): Promise<void> {
    const { blocks } = this.worker(call.port);
    return new Promise((resolve, reject) => {
      const succeed = () => {
        if (call.kind === "copy") blocks.add(call.blockId);
        else blocks.delete(call.blockId);
        resolve();
      };
      call.signal.addEventListener("abort", () => reject(call.signal.reason));
      this.calls.push({ ...call, succeed, fail: reject });
      if (this.isPrompt) succeed();
    });
  }

  last(): Call {
    const call = this.calls.at(-1);
    assert.ok(call !== undefined, "a worker was asked");
    return call;
  }
}

test("a new file gets its copies at once, on other hosts", async () => {
  const scene = new Scene(["a", "a", "b", "c"]);
  scene.keeper.start();
  const { fileId, blockIds } = scene.file(1, [1], { copiesMin: 3 });
  scene.keeper.look([fileId]);
  await scene.time.pass(SOON_MS);
  assert.deepEqual(scene.places(blockIds[0]), [1, 3, 4]);
  assert.deepEqual(
    scene.calls.map(({ task }) => task?.source?.rpcPort),
    [1, 3],
  );
  assert.deepEqual(
    scene.events.map(({ kind }) => kind),
    ["copyMade", "copyMade"],
  );
  await scene.time.pass(10 * CHECK_MS);
  assert.equal(scene.calls.length, 2);
});

test("copies share a host when there is no other", async () => {
  const scene = new Scene(["a", "a"]);
  scene.keeper.start();
  const { fileId, blockIds } = scene.file(1, [1], { copiesMin: 3 });
  scene.keeper.look([fileId]);
  await scene.time.pass(10 * CHECK_MS);
  assert.deepEqual(scene.places(blockIds[0]), [1, 2]);
  assert.equal(scene.calls.length, 1, "nobody could take a third one");
});

test("copies of a lost worker are replaced at once, wherever the files are in the index", async () => {
  const scene = new Scene(["a", "b", "c"]);
  const files = Array.from({ length: 250 }, (_, index) =>
    scene.file(index + 1, [1 + (index % 2), 3], { copiesMin: 2 }),
  );
  scene.keeper.start();
  await scene.time.pass(2 * CHECK_MS);
  assert.equal(scene.calls.length, 0);
  scene.worker(1).isLive = false;
  scene.keeper.workerLost();
  await scene.time.pass(1000);
  for (const { blockIds } of files)
    assert.equal(scene.places(blockIds[0]).filter((port) => port !== 1).length, 2);
  assert.equal(scene.calls.length, 125);
});

test("copies move to the media of the pin, each on its worker", async () => {
  const scene = new Scene(["a", "b", "c"]);
  scene.worker(1).media = ["MEM", "HDD", "SSD"];
  scene.worker(2).media = ["MEM", "SSD"];
  scene.keeper.start();
  const media = ["HDD", "SSD"];
  const { fileId, blockIds } = scene.file(1, [1, 2, 3], { copiesMin: 1, media });
  const other = scene.file(2, [1], { copiesMin: 1, media: ["MEM"] });
  scene.keeper.look([fileId, other.fileId]);
  await scene.time.pass(10 * CHECK_MS);
  const expected = new Map([
    [`1 ${blockIds[0]}`, "HDD"],
    [`2 ${blockIds[0]}`, "SSD"],
  ]);
  assert.deepEqual(scene.moved, expected);
  const kinds = new Set(scene.events.map(({ kind }) => kind));
  assert.deepEqual(kinds, new Set(["copyMoved", "copyFailed"]), "worker 3 has only memory");
  assert.deepEqual(scene.places(blockIds[0]), [1, 2, 3]);
});

test("no copies are made for a worker that is back soon", async () => {
  const scene = new Scene(["a", "b", "c"]);
  const { blockIds } = scene.file(1, [1, 2], { copiesMin: 2 });
  scene.worker(1).isLive = false;
  scene.keeper.start();
  await scene.time.pass(20_000);
  scene.worker(1).isLive = true;
  await scene.time.pass(10 * CHECK_MS);
  assert.equal(scene.calls.length, 0);
  scene.worker(1).isLive = false;
  await scene.time.pass(2 * CHECK_MS);
  assert.deepEqual(scene.places(blockIds[0]), [1, 2, 3], "this time it stayed away");
});

test("a copy on a decommissioned worker does not count, but is a source for another one", async () => {
  const scene = new Scene(["a", "b"]);
  const { blockIds } = scene.file(1, [1], { copiesMin: 1 });
  scene.worker(1).isDecommissioned = true;
  scene.keeper.start();
  await scene.time.pass(2 * CHECK_MS);
  assert.deepEqual(scene.places(blockIds[0]), [1, 2]);
});

test("a block that no worker has comes from the under store, if it is there", async () => {
  const scene = new Scene(["a", "b"]);
  const stored = scene.file(1, [], { copiesMin: 1, blockCount: 2, ufs: UFS });
  const lost = scene.file(2, [], { copiesMin: 1 });
  scene.keeper.start();
  scene.keeper.look([stored.fileId, lost.fileId]);
  await scene.time.pass(10 * CHECK_MS);
  assert.deepEqual(
    scene.calls.map(({ task }) => [task?.source, task?.ufs, task?.offsetBytes]),
    [
      [null, UFS, 0],
      [null, UFS, BLOCK_BYTES],
    ],
  );
  assert.deepEqual(scene.places(lost.blockIds[0]), []);
});

test("copies above the maximum are dropped in the common order, and name one that stays", async () => {
  const scene = new Scene(["a", "b", "c", "d"]);
  const { fileId, blockIds } = scene.file(1, [1, 2, 3, 4], { copiesMax: 2 });
  const [blockId] = blockIds as [BlockId];
  const order = scene.workers
    .map(({ address }) => address)
    .sort((one, other) => comparePlaces(blockId, one, other));
  scene.keeper.start();
  scene.keeper.look([fileId]);
  await scene.time.pass(SOON_MS);
  assert.deepEqual(
    scene.calls.map(({ kind, port, keeper }) => [kind, port, keeper]),
    [order[3], order[2]].map((address) => ["drop", address?.rpcPort, order[0]]),
  );
  await scene.time.pass(10 * CHECK_MS);
  assert.equal(scene.places(blockId).length, 2);
});

test("a persisted file may lose all its copies", async () => {
  const scene = new Scene(["a", "b"]);
  const { blockIds } = scene.file(1, [1, 2], { copiesMax: 0, ufs: UFS });
  scene.keeper.start();
  await scene.time.pass(2 * CHECK_MS);
  assert.deepEqual(scene.places(blockIds[0]), []);
  assert.deepEqual(
    scene.calls.map(({ keeper }) => keeper),
    [null, null],
  );
});

test("a failed order is tried on another worker first, then again with growing pauses", async () => {
  const scene = new Scene(["a", "b", "c"]);
  scene.isPrompt = false;
  const { fileId } = scene.file(1, [1], { copiesMin: 2 });
  scene.keeper.start();
  scene.keeper.look([fileId]);
  const times: number[] = [];
  for (let tries = 0; tries < 6; tries++) {
    const before = scene.calls.length;
    const fromMs = scene.time.nowMs;
    while (scene.calls.length === before) await scene.time.pass(100);
    times.push(scene.time.nowMs - fromMs);
    scene.last().fail(new RockpoolError("RESOURCE_EXHAUSTED", "no room"));
    await scene.time.pass(0);
  }
  const [first, second] = scene.calls;
  assert.notEqual(first?.port, second?.port);
  for (const [at, pauseMs] of times.slice(2).entries())
    assert.ok(pauseMs > (times[at + 1] ?? 0) * 1.5, times.join());
  assert.equal(scene.events.filter(({ kind }) => kind === "copyFailed").length, 6);
});

test("orders in progress are limited, in total and by worker, and the rest follows", async () => {
  const scene = new Scene(["a", "b", "c"], { concurrencyMax: 3 });
  scene.isPrompt = false;
  const { fileId, blockIds } = scene.file(1, [1], { copiesMin: 2, blockCount: 20 });
  scene.keeper.start();
  scene.keeper.look([fileId]);
  let done = 0;
  while (done < 20) {
    await scene.time.pass(SOON_MS);
    const open = scene.calls.slice(done);
    assert.equal(scene.keeper.runningCount, open.length);
    assert.ok(open.length > 0 && open.length <= 3);
    for (const port of [2, 3]) assert.ok(open.filter((call) => call.port === port).length <= 2);
    open[0]?.succeed();
    done++;
  }
  await scene.time.pass(SOON_MS);
  for (const blockId of blockIds) assert.equal(scene.places(blockId).length, 2);
});

test("workers with free space are preferred to full ones, and too small ones never used", async () => {
  const scene = new Scene(["a", "b", "c", "d"]);
  scene.worker(2).capacityBytes = BLOCK_BYTES / 2;
  scene.worker(3).capacityBytes = BLOCK_BYTES;
  scene.file(9, [3], {});
  const { fileId, blockIds } = scene.file(1, [1], { copiesMin: 2 });
  scene.keeper.start();
  scene.keeper.look([fileId]);
  await scene.time.pass(SOON_MS);
  assert.deepEqual(scene.places(blockIds[0]), [1, 4]);
  scene.file(1, [], { copiesMin: 4 });
  scene.keeper.look([fileId]);
  await scene.time.pass(10 * CHECK_MS);
  assert.deepEqual(scene.places(blockIds[0]), [1, 3, 4]);
});

test("a former leader aborts its orders, ignores their results, and leaves no timer", async () => {
  const scene = new Scene(["a", "b"]);
  scene.isPrompt = false;
  const { fileId, blockIds } = scene.file(1, [1], { copiesMin: 2 });
  scene.keeper.look([fileId]);
  assert.equal(scene.time.timerCount, 0, "it does not lead yet");
  scene.keeper.start();
  scene.keeper.look([fileId]);
  await scene.time.pass(SOON_MS);
  const call = scene.last();
  scene.keeper.stop();
  assert.ok(call.signal.aborted);
  await scene.time.pass(CHECK_MS);
  assert.deepEqual([scene.events, scene.time.timerCount, scene.calls.length], [[], 0, 1]);
  scene.isPrompt = true;
  scene.keeper.start();
  await scene.time.pass(CHECK_MS);
  assert.deepEqual(scene.places(blockIds[0]), [1, 2]);
});

test("an order of a lost worker goes to another one", async () => {
  const scene = new Scene(["a", "b", "c"]);
  scene.isPrompt = false;
  const { fileId, blockIds } = scene.file(1, [1], { copiesMin: 2 });
  scene.keeper.start();
  scene.keeper.look([fileId]);
  await scene.time.pass(SOON_MS);
  const { port, signal } = scene.last();
  scene.worker(port).isLive = false;
  scene.isPrompt = true;
  scene.keeper.workerLost();
  await scene.time.pass(5000);
  assert.ok(signal.aborted);
  assert.deepEqual(scene.places(blockIds[0]), [1, port === 2 ? 3 : 2]);
});

test("files are surveyed once the index is complete, then once in each interval", async () => {
  const scene = new Scene(["a", "b"]);
  scene.slicesLeft = 50;
  scene.file(1, [1], { copiesMin: 1 });
  scene.keeper.start();
  await scene.time.pass(500);
  assert.equal(scene.surveys, 0);
  await scene.time.pass(1000);
  assert.equal(scene.surveys, 1);
  await scene.time.pass(10 * CHECK_MS);
  assert.equal(scene.surveys, 11);
});
