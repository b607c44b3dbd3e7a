import assert from "node:assert/strict";
import { after, test } from "node:test";
import { GrpcServer } from "../../../test/rpc/grpc_server.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { blockIdOf, fileIdOf } from "../../base/common/ids.ts";
import { BlockWorker, type CacheRequest } from "../../network/proto/gen/block_worker.ts";
import {
  type PersistFileRequest,
  type PersistFileResponseInit,
  WorkerControl,
} from "../../network/proto/gen/rockpool_internal.ts";
import { admitAs } from "../../network/rpc/admission_fixture.ts";
import { SaslAuthentication } from "../../network/rpc/sasl.ts";
import { bidi, type ServiceTable, unary } from "../../network/rpc/service.ts";
import type { PersistTask } from "../leader/durability/persist_task.ts";
import { WorkerControlClient } from "./worker_control.ts";

const cleanups: (() => unknown)[] = [];
after(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

type Handler = (
  request: PersistFileRequest,
  user: string,
  signal: AbortSignal,
) => PersistFileResponseInit | Promise<PersistFileResponseInit>;

async function startWorker(handle: Handler, others: readonly ServiceTable[] = []) {
  const sasl = new SaslAuthentication({
    admission: admitAs("owner"),
    impersonation: new Map(),
    groupsOf: async () => [],
    staleMs: 1000,
    nowMs: () => Date.now(),
  });
  const server = new GrpcServer({ authenticator: sasl, messageBytesMax: 4_000_000 });
  server.addService(sasl.table());
  server.addService({
    name: WorkerControl.name,
    isAuthenticated: true,
    methods: [
      bidi(WorkerControl.methods.StageFile, async (requests, out, { caller, signal }) => {
        for await (const { file } of requests)
          if (file) out.send({ staged: await handle(file, caller?.user ?? "", signal) });
      }),
    ],
  });
  for (const table of others) server.addService(table);
  cleanups.push(() => server.close(0));
  const client = new WorkerControlClient({ kind: "simple", user: "rockpool" });
  cleanups.push(() => client.close());
  return { address: addressOf(await server.listen("127.0.0.1", 0)), client, server };
}

function addressOf(rpcPort: number): WorkerNetAddress {
  return {
    host: "not-resolvable.invalid",
    containerHost: "127.0.0.1",
    rpcPort,
    dataPort: rpcPort,
    webPort: 0,
    domainSocketPath: "",
    tiers: [],
  };
}

const TASK: PersistTask = {
  fileId: fileIdOf(7n),
  tempUfsPath: "file:///ufs/.tmp.7",
  blocks: [
    { blockId: blockIdOf(7n, 0), lengthBytes: 100 },
    { blockId: blockIdOf(7n, 1), lengthBytes: 23 },
  ],
  owner: "o",
  group: "g",
  mode: 0o640,
  mountId: 3n,
};

const NEVER = new AbortController().signal;

test("persistFile() sends the whole task, and returns the worker's result", async () => {
  const seen: { request: PersistFileRequest; user: string }[] = [];
  const { client, address } = await startWorker((request, user) => {
    seen.push({ request, user });
    return { length: 123, ufsFingerprint: "print" };
  });
  const answer = await client.persistFile(address, TASK, NEVER);
  assert.deepEqual(answer, { lengthBytes: 123, ufsFingerprint: "print" });
  const { blocks, ...file } = TASK;
  assert.deepEqual(seen, [
    {
      user: "rockpool",
      request: {
        ...file,
        content: undefined,
        object: undefined,
        isGrowing: undefined,
        isStreamed: undefined,
        blocks: blocks.map(({ blockId, lengthBytes: length }) => ({ blockId, length })),
      },
    },
  ]);
});

test("persistFile() fails with the worker's error, or UNAVAILABLE when it is unreachable", async () => {
  const { client, address, server } = await startWorker(() => {
    throw new RockpoolError("DATA_LOSS", "Block 5 is damaged");
  });
  await assert.rejects(
    client.persistFile(address, TASK, NEVER),
    (error) => isRockpoolError(error, "DATA_LOSS") && error.message === "Block 5 is damaged",
  );
  await server.close(0);
  await assert.rejects(client.persistFile(address, TASK, NEVER), (error) =>
    isRockpoolError(error, "UNAVAILABLE"),
  );
});

test("persistFile() ends when its signal aborts, and cancels the worker's task", async () => {
  const abort = new AbortController();
  let hears: (value: unknown) => void = () => {};
  const heard = new Promise((resolve) => {
    hears = resolve;
  });
  const { client, address } = await startWorker((_request, _user, signal) => {
    signal.addEventListener("abort", hears);
    abort.abort();
    return new Promise(() => {});
  });
  await assert.rejects(client.persistFile(address, TASK, abort.signal));
  await heard;
});

test("persistFile() reaches more workers than there may be open connections", async () => {
  const { client, address } = await startWorker(() => ({ length: 123 }));
  for (let port = 1; port <= 70; port++) {
    const gone = client.persistFile(addressOf(port), TASK, AbortSignal.abort());
    await assert.rejects(gone);
  }
  const answer = await client.persistFile(address, TASK, NEVER);
  assert.deepEqual(answer, { lengthBytes: 123, ufsFingerprint: "" });
});

test("cacheBlock() sends a worker with the block and its location in the under store, and waits", async () => {
  const seen: CacheRequest[] = [];
  const cache = unary(BlockWorker.methods.Cache, (request) => {
    seen.push(request);
    return {};
  });
  const table = { name: BlockWorker.name, isAuthenticated: true, methods: [cache] };
  const { client, address } = await startWorker(() => ({ length: 0 }), [table]);
  const block = { blockId: blockIdOf(7n, 1), lengthBytes: 23, offsetBytes: 100 };
  const ufs = { path: "/ufs/f", mountId: 3n };
  await client.cacheBlock(address, { ...block, source: { ...address, dataPort: 5 }, ufs }, NEVER);
  await client.cacheBlock(address, { ...block, source: null, ufs: null }, NEVER);
  const [full, bare] = seen;
  assert.deepEqual(
    [full?.blockId, full?.length, full?.async, full?.sourceHost, full?.sourcePort],
    [block.blockId, 23, false, "127.0.0.1", 5],
  );
  const { ufsPath, mountId, offsetInFile, blockSize } = full?.openUfsBlockOptions ?? {};
  assert.deepEqual([ufsPath, mountId, offsetInFile, blockSize], ["/ufs/f", 3n, 100, 23]);
  assert.deepEqual([bare?.sourceHost, bare?.openUfsBlockOptions?.ufsPath], [undefined, undefined]);
});
