import assert from "node:assert/strict";
import { test } from "node:test";
import { deferred } from "../../../base/world/waiting.ts";
import type { WorkerInfo } from "../../model/api.ts";
import { CopyScheduler, type CopyTask } from "./copy_scheduler.ts";

const workerOf = (id: bigint, usedBytes: number) =>
  ({ id, tiers: [{ capacityBytes: 100, usedBytes }] }) as unknown as WorkerInfo;
const taskOf = (mountId: bigint) => ({ ufs: { path: "/f", mountId } }) as CopyTask;
const [EMPTY, FULL, TASK] = [workerOf(1n, 0), workerOf(2n, 100), taskOf(1n)];
const { signal } = new AbortController();

test("load jobs leave a slot for replication, and both leave one for readers", () => {
  const scheduler = new CopyScheduler({ cacheBlock: () => deferred().promise });
  const fill = (purpose: "load" | "replication", worker: WorkerInfo, task: CopyTask) => {
    let count = 0;
    for (; scheduler.available([worker], task, purpose).length > 0; count++)
      void scheduler.copy(worker, task, signal);
    return count;
  };
  assert.equal(fill("load", EMPTY, TASK), 6);
  assert.equal(fill("replication", EMPTY, TASK), 1);
  assert.equal(fill("load", FULL, TASK), 6, "another worker");
  assert.equal(fill("load", EMPTY, taskOf(2n)), 6, "another store");
});

test("an idle worker comes before an emptier one, and a failed copy frees its slot", async () => {
  const answer = deferred();
  const scheduler = new CopyScheduler({ cacheBlock: () => answer.promise });
  const ranked = () => scheduler.available([FULL, EMPTY], TASK, "load");
  let freedCount = 0;
  scheduler.onFreeSlot(() => freedCount++);
  const copy = scheduler.copy(EMPTY, TASK, signal);
  assert.deepEqual(ranked(), [FULL, EMPTY]);
  answer.reject(new Error("lost"));
  await assert.rejects(copy, /lost/);
  assert.deepEqual([ranked(), freedCount], [[EMPTY, FULL], 1]);
});
