import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { type BlockId, blockIdOf, fileIdOfBlock } from "../../../base/common/ids.ts";
import { FakeTime } from "../../../base/world/time_fixture.ts";
import { Reservations } from "../reservations.ts";
import { StorageTiers } from "../storage_tiers.ts";
import type { FileState } from "./file_states.ts";
import { SpaceAllocator, STORE_OUTAGE_MS } from "./space_allocator.ts";

const BLOCK_BYTES = 10;
/** As in the clients: see `worker_write.ts`. */
const CLIENT = { searchMs: 60_000, hopeMs: 10_000, pauseMs: 200 };
const HOUR_MS = 3_600_000;

const fileOf = (file: number) => fileIdOfBlock(blockIdOf(BigInt(file), 0));

/** Workers with space for so many blocks, clients that write to them, and the states of files. */
class Cluster {
  readonly time = new FakeTime();
  readonly states = new Map<bigint, FileState>();
  readonly workers: readonly {
    readonly tiers: StorageTiers;
    readonly space: SpaceAllocator;
    readonly reservations: Reservations;
  }[];
  /** Whether clients pin the blocks that they write. */
  isPinned = false;
  /** Whether they ask for the space when they begin a block, as on the worker's host. */
  isLocal = false;
  readonly #unfinished = new Set<BlockId>();

  constructor(...blockCounts: number[]) {
    this.workers = blockCounts.map((count) => {
      const quotaBytes = count * BLOCK_BYTES;
      const tiers = new StorageTiers([{ level: 0, mediumType: "MEM", quotaBytes }]);
      const space = new SpaceAllocator({
        ...{ tiers, name: "MEM", clock: this.time.clock, timers: this.time },
        moveAway: async () => false,
        unfinished: () => this.#unfinished,
        files: {
          ask: async (ids) => ids.map((id) => this.states.get(fileIdOfBlock(id)) ?? "writing"),
        },
      });
      const reservations = new Reservations({
        ...{ tiers, space, clock: this.time.clock },
        ...{
          has: (id) => tiers.get(id) !== undefined,
          whenGone: () => undefined,
          isFound: () => false,
          isSynced: false,
          spareBytes: () => 0,
        },
        ...{ evict: async () => {}, trim: async () => {} },
      });
      return { tiers, space, reservations };
    });
  }

  /** Puts a block on a worker that has space, or gets it. */
  async put(
    blockId: BlockId,
    { space, reservations } = this.#worker(0),
    lengthBytes = BLOCK_BYTES,
  ): Promise<void> {
    const waitSignal = new AbortController().signal;
    const { isPinned, isLocal } = this;
    const reserveBytes = isLocal ? lengthBytes : 0;
    const block = await reservations.open(blockId, { reserveBytes, isPinned, waitSignal });
    try {
      if (!isLocal) await reservations.extend(block, lengthBytes);
    } catch (error) {
      reservations.cancel(block);
      throw error;
    }
    reservations.commit(block, lengthBytes);
    space.noteChange();
  }

  #worker(at: number) {
    const worker = this.workers[at % this.workers.length];
    assert.ok(worker !== undefined);
    return worker;
  }

  /** Writes a file as clients do. @returns the error with which it was given up; null: complete */
  async write(file: number, blockCount: number, from = 0, bytes?: number): Promise<unknown> {
    for (let n = from; n < blockCount; n++) {
      let endMs = this.time.nowMs + CLIENT.searchMs;
      for (let turn = 0; ; turn++) {
        const begunMs = this.time.nowMs;
        try {
          await this.put(blockIdOf(BigInt(file), n), this.#worker(n + turn), bytes);
          break;
        } catch (error) {
          if (this.time.nowMs - begunMs >= CLIENT.hopeMs) endMs = this.time.nowMs + CLIENT.searchMs;
          if (this.time.nowMs >= endMs) {
            this.#remove(file);
            return error;
          }
          await new Promise<void>((resolve) => this.time.after(CLIENT.pauseMs, resolve));
        }
      }
    }
    this.states.set(fileOf(file), "needed");
    return null;
  }

  #remove(file: number): void {
    for (const { tiers, space } of this.workers)
      for (const entry of [...tiers.entries()]) {
        if (fileIdOfBlock(entry.id) !== fileOf(file)) continue;
        tiers.remove(entry);
        tiers.quotas.release(entry.directory, entry.lengthBytes);
        space.noteChange();
      }
  }

  /** Lets time pass until all writers have ended. */
  async outcomes(...writers: Promise<unknown>[]): Promise<readonly unknown[]> {
    let isOver = false;
    const all = Promise.all(writers).finally(() => {
      isOver = true;
    });
    while (!isOver) {
      assert.ok(this.time.nowMs < HOUR_MS, "the writers come to an end");
      await this.time.pass(1000);
    }
    return all;
  }
}

function assertGaveWay(error: unknown): void {
  assert.ok(isRockpoolError(error, "RESOURCE_EXHAUSTED"), String(error));
  assert.match(error.message, /other files that are being written need room, too\. Write the file/);
  assert.match(error.message, /remove files whose client was killed/);
}

test("of two writers that wait for each other's room, the younger gives up and the older goes on", async () => {
  const cluster = new Cluster(10);
  const [older, younger] = await cluster.outcomes(cluster.write(1, 7), cluster.write(2, 7));
  assert.equal(older, null);
  assertGaveWay(younger);
});

test("writers that wait for each other on different workers come to an end, too", async () => {
  for (const workers of [
    [5, 5],
    [4, 4, 4, 4],
  ]) {
    const cluster = new Cluster(...workers);
    const count = workers.reduce((sum, blocks) => sum + blocks, 0) - 3;
    const [older, younger] = await cluster.outcomes(
      cluster.write(1, count),
      cluster.write(2, count),
    );
    assert.equal(older, null);
    assertGaveWay(younger);
  }
});

test("a file that holds nearly all of the room gives way to small ones, although it is the oldest", async () => {
  const cluster = new Cluster(10);
  for (let n = 0; n < 8; n++) await cluster.put(blockIdOf(1n, n));
  for (const file of [2n, 3n]) await cluster.put(blockIdOf(file, 0));
  const [large, ...small] = await cluster.outcomes(
    cluster.write(1, 20, 8),
    cluster.write(2, 3, 1),
    cluster.write(3, 3, 1),
  );
  assertGaveWay(large);
  assert.deepEqual(small, [null, null]);
});

/** Small files on all workers, persisted within a second each, until the writers have ended. */
async function amongSmallFiles(
  cluster: Cluster,
  ...writers: Promise<unknown>[]
): Promise<readonly unknown[]> {
  let isOver = false;
  const small = (async () => {
    for (let file = 10; !isOver; file++) {
      await cluster.write(file, cluster.workers.length, 0, 1);
      cluster.states.set(fileOf(file), "persisting");
      await new Promise<void>((resolve) => cluster.time.after(1000, resolve));
      cluster.states.set(fileOf(file), "safe");
      for (const { space } of cluster.workers) space.noteProgress();
    }
  })();
  const outcomes = await cluster.outcomes(...writers);
  isOver = true;
  await cluster.outcomes(small);
  return outcomes;
}

for (const workerCount of [1, 3])
  test(`small files that come and go do not keep two large ones waiting for ever on ${workerCount} workers`, async () => {
    const cluster = new Cluster(...Array.from({ length: workerCount }, () => 20));
    const [begun, whole] = [9 * workerCount, 14 * workerCount];
    for (let n = 0; n < begun; n++)
      for (const file of [1n, 2n])
        await cluster.put(blockIdOf(file, n), cluster.workers[n % workerCount]);
    const large = [cluster.write(1, whole, begun), cluster.write(2, whole, begun)];
    const [older, younger] = await amongSmallFiles(cluster, ...large);
    assert.equal(older, null);
    assertGaveWay(younger);
  });

for (const workerCount of [1, 3])
  test(`small files that always take a part of the last room do not keep two large ones waiting for ever on ${workerCount} workers`, async () => {
    const cluster = new Cluster(...Array.from({ length: workerCount }, () => 10));
    for (const worker of cluster.workers) {
      const at = cluster.workers.indexOf(worker);
      for (let n = 0; n < 9; n++)
        await cluster.put(blockIdOf(n % 2 === 0 ? 1n : 2n, 9 * at + n), worker);
      await cluster.put(blockIdOf(5n, at), worker, 1);
    }
    cluster.states.set(fileOf(5), "persisting");
    cluster.time.after(1500, () => cluster.states.set(fileOf(5), "safe"));
    const whole = 9 * workerCount;
    const large = [
      cluster.write(1, whole + 4 * workerCount, whole),
      cluster.write(2, whole + 4 * workerCount, whole),
    ];
    const [older, younger] = await amongSmallFiles(cluster, ...large);
    assert.equal(older, null);
    assertGaveWay(younger);
  });

for (const workerCount of [1, 3])
  test(`a file whose client was killed does not keep others waiting for ever on ${workerCount} workers`, async () => {
    const cluster = new Cluster(...Array.from({ length: workerCount }, () => 10));
    for (const [at, worker] of cluster.workers.entries()) {
      for (let n = 0; n < 8; n++) await cluster.put(blockIdOf(1n, at * 9 + n), worker);
      await cluster.put(blockIdOf(1n, at * 9 + 8), worker, BLOCK_BYTES / 2);
    }
    const [outcome] = await amongSmallFiles(cluster, cluster.write(2, 5 * workerCount));
    assert.ok(isRockpoolError(outcome, "RESOURCE_EXHAUSTED"), String(outcome));
    assert.match(
      outcome.message,
      /Remove files whose client was killed, .* with `fs rm`, or raise/,
    );
  });

test("a writer waits as long as bytes arrive in the under store, and gives up when none do", async () => {
  for (const isDown of [false, true]) {
    const cluster = new Cluster(10);
    for (let n = 0; n < 10; n++) await cluster.put(blockIdOf(1n, n));
    cluster.states.set(fileOf(1), "persisting");
    const persisting = (async () => {
      for (let round = 0; !isDown && round < 200; round++) {
        await new Promise<void>((resolve) => cluster.time.after(10_000, resolve));
        for (const { space } of cluster.workers) space.noteProgress();
      }
      if (!isDown) cluster.states.set(fileOf(1), "safe");
    })();
    const [, outcome] = await cluster.outcomes(persisting, cluster.write(2, 3));
    if (!isDown) assert.equal(outcome, null);
    else {
      assert.ok(isRockpoolError(outcome, "RESOURCE_EXHAUSTED"), String(outcome));
      assert.match(outcome.message, /wait for the under store\. Check whether the under store/);
    }
  }
});

for (const isLocal of [false, true]) {
  const kind = isLocal ? "local writers" : "writers";

  test(`${kind} of several pinned files outlast an under store that is away for ten minutes`, async () => {
    const cluster = new Cluster(10);
    for (let n = 0; n < 6; n++) await cluster.put(blockIdOf(1n, n));
    cluster.states.set(fileOf(1), "persisting");
    cluster.time.after(600_000, () => cluster.states.set(fileOf(1), "safe"));
    Object.assign(cluster, { isLocal, isPinned: true });
    const outcomes = await cluster.outcomes(cluster.write(2, 4), cluster.write(3, 4));
    assert.deepEqual(outcomes, [null, null]);
  });

  test(`${kind} of files that are not pinned give up long before the under store is back`, async () => {
    const cluster = new Cluster(10);
    for (let n = 0; n < 10; n++) await cluster.put(blockIdOf(1n, n));
    cluster.states.set(fileOf(1), "persisting");
    cluster.time.after(600_000, () => cluster.states.set(fileOf(1), "safe"));
    cluster.isLocal = isLocal;
    const [outcome] = await cluster.outcomes(cluster.write(2, 1));
    assert.ok(isRockpoolError(outcome, "RESOURCE_EXHAUSTED"), String(outcome));
    assert.match(outcome.message, /some of these files wait for the under store/);
  });
}

/** Has others write small files until the writers have ended. */
async function amongWriters(cluster: Cluster, ...writers: Promise<unknown>[]): Promise<unknown> {
  let isOver = false;
  const writeThrough = () => {
    for (const { space } of cluster.workers) space.noteWriteThrough();
    if (!isOver) cluster.time.after(1000, writeThrough);
  };
  writeThrough();
  const [outcome] = await cluster.outcomes(...writers);
  isOver = true;
  return outcome;
}

test("when the store refuses the files in a full cache, CACHE_THROUGH soon goes on without waiting", async () => {
  const cluster = new Cluster(10, 10, 10);
  for (let n = 0; n < 30; n++) await cluster.put(blockIdOf(1n, n), cluster.workers[n % 3]);
  cluster.states.set(fileOf(1), "persisting");
  const writeMany = async () => {
    const waits: number[] = [];
    for (let file = 2n; file < 12n; file++) {
      const begunMs = cluster.time.nowMs;
      // Clients try each worker once.
      for (const worker of cluster.workers)
        await assert.rejects(cluster.put(blockIdOf(file, 0), worker, 1));
      waits.push(cluster.time.nowMs - begunMs);
    }
    return waits;
  };
  const waits = await amongWriters(cluster, writeMany());
  assert.deepEqual((waits as number[]).slice(3), Array(7).fill(0));
});

test("a pinned file is refused a quarter of an hour after the store took the last byte, although others write", async () => {
  const cluster = new Cluster(10);
  for (let n = 0; n < 10; n++) await cluster.put(blockIdOf(1n, n));
  cluster.states.set(fileOf(1), "persisting");
  cluster.isPinned = true;
  const outcome = await amongWriters(cluster, cluster.write(2, 1));
  assert.ok(isRockpoolError(outcome, "RESOURCE_EXHAUSTED"), String(outcome));
  assert.match(outcome.message, /some of these files wait for the under store/);
});

test("a small file that waits for the under store does not prolong a deadlock of large ones", async () => {
  const cluster = new Cluster(5, 5);
  for (const [at, worker] of cluster.workers.entries()) {
    await cluster.put(blockIdOf(8n, at), worker, BLOCK_BYTES / 2);
    await cluster.put(blockIdOf(9n, at), worker, 1);
  }
  cluster.states.set(fileOf(8), "needed");
  cluster.states.set(fileOf(9), "persisting");
  cluster.isPinned = true;
  const [older, younger] = await cluster.outcomes(cluster.write(1, 7), cluster.write(2, 7));
  assert.equal(older, null);
  assertGaveWay(younger);
  assert.ok(cluster.time.nowMs < STORE_OUTAGE_MS);
});
