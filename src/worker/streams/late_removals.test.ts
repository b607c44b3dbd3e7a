import assert from "node:assert/strict";
import { test } from "node:test";
import { deliverLate } from "../../../test/fakes/stalling_proxy.ts";
import { blockIdOf } from "../../base/common/ids.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import type { RpcChannel } from "../../network/rpc/channel.ts";
import { until, withWorker } from "../worker_fixture.ts";
import { writeBlock } from "./block_calls_fixture.ts";

const { FreeWorker, RemoveBlock } = BlockWorker.methods;
const blockId = blockIdOf(1n, 0);
const REMOVALS: Record<string, (channel: RpcChannel) => Promise<unknown>> = {
  RemoveBlock: (channel) => channel.unary(RemoveBlock, { blockId }),
  FreeWorker: (channel) => channel.unary(FreeWorker, {}),
};

for (const [name, remove] of Object.entries(REMOVALS))
  test(`${name} takes no block for a client that is gone`, () =>
    withWorker(async ({ master, channel, port, worker }) => {
      await until(() => master.registrations === 1);
      master.persistenceOf = () => "PERSISTED";
      await writeBlock(channel, { id: blockId }, Buffer.from("mine"));
      await deliverLate({ port, user: "tester", mark: name }, remove, async () => {
        assert.equal(worker.status().blockCount, 1);
        await remove(channel);
      });
      assert.equal(worker.status().blockCount, 0);
    }));
