import assert from "node:assert/strict";
import { finished } from "node:stream/promises";
import { type TestContext, test } from "node:test";
import { FakeCluster, until } from "../../../test/fake_cluster.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { WorkerLiveness } from "../../network/rpc/worker_liveness.ts";
import type { ClientContext } from "../context.ts";
import { FileSystem } from "../file_system.ts";
import { addressKey } from "../workers/block_policy.ts";
import { WrittenBlocks } from "./written_blocks.ts";

const BLOCK = 64 * 1024;

/** A stream that has filled blocks on the one worker, and has no byte on its way. */
async function writing(t: TestContext, { blockCount = 2, workerSearchMs = 0 } = {}) {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  const worker = cluster.worker("w1");
  let retryCount = 0;
  const files = await FileSystem.connect({
    ...{ masters: cluster.masters, blockSizeBytes: BLOCK, timeouts: { workerSearchMs } },
    onRetry: () => void retryCount++,
  });
  t.after(() => files.close().then(() => cluster.stop()));
  const out = await files.createFile("/f", { writeType: "MUST_CACHE" });
  const commit = t.mock.method(WrittenBlocks.prototype, "add");
  out.write(Buffer.alloc(blockCount * BLOCK));
  await until(() => commit.mock.callCount() === blockCount);
  const end = (lengthBytes = 0) => finished(out.end(Buffer.alloc(lengthBytes)));
  return { cluster, worker, out, end, hasRetried: () => retryCount > 0 };
}

for (const [blockCount, restBytes] of [
  [1, 0],
  [1, 1],
  [3, 0],
] as const)
  test(`a file of ${blockCount * BLOCK + restBytes} bytes is given up when a block is gone`, async (t) => {
    const { cluster, worker, out, end } = await writing(t, { blockCount });
    worker.blocks.delete([...worker.blocks.keys()].at(-1) as bigint);
    await assert.rejects(end(restBytes), { status: "DATA_LOSS", message: /\/f is not written/ });
    assert.equal(out.fate, "removed");
    assert.equal(cluster.files.has("/f"), false);
  });

test("a file is given up when the worker with its blocks stays away", async (t) => {
  const { cluster, worker, end } = await writing(t);
  await worker.stop();
  await assert.rejects(end(), { status: "UNAVAILABLE", message: /does not answer/ });
  assert.equal(cluster.files.has("/f"), false);
});

test("the end of a file waits for a worker that comes back under another address", async (t) => {
  const { cluster, worker, end, hasRetried } = await writing(t, { workerSearchMs: Infinity });
  await worker.stop();
  const ended = end();
  await until(hasRetried);
  await worker.start();
  await ended;
  assert.equal(cluster.files.get("/f")?.lengthBytes, 2 * BLOCK);
});

test("a block is missed among more than one question holds", async (t) => {
  const { worker, end } = await writing(t, { blockCount: 101 });
  worker.blocks.delete([...worker.blocks.keys()].at(-1) as bigint);
  await assert.rejects(end(), { status: "DATA_LOSS" });
});

test("a worker is asked again after another one was waited for", async () => {
  const at = (dataPort: number) => ({ host: "w", containerHost: "", dataPort }) as WorkerNetAddress;
  const [first, second] = [at(1), at(2)];
  let hasWaited = false;
  const unary = async (address: unknown, _method: unknown, request: { blockIds: bigint[] }) => {
    if (address === first) return hasWaited ? request : { blockIds: [] };
    if (hasWaited) return { blockIds: [] };
    throw new RockpoolError("UNAVAILABLE", "It restarts");
  };
  const written = new WrittenBlocks({
    master: { blockInfo: async () => ({ locations: [] }) },
    workerPort: { unary },
    liveness: new WorkerLiveness(addressKey, async () => {}),
    timeouts: { workerSearchMs: Infinity },
    onRetry: () => {
      hasWaited = true;
    },
  } as unknown as ClientContext);
  written.add(1n, first);
  written.add(2n, second);
  await assert.rejects(written.require("/f", null), { status: "DATA_LOSS" });
});
