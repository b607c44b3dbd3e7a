import assert from "node:assert/strict";
import { test } from "node:test";
import { stallingProxy } from "../../../test/fakes/stalling_proxy.ts";
import { blockIdOf } from "../../common/ids.ts";
import { BlockWorker } from "../../proto/gen/block_worker.ts";
import { openChannel, type RpcChannel } from "../../rpc/channel.ts";
import { until, withWorker } from "../worker_fixture.ts";
import { writeBlock } from "./block_calls_fixture.ts";

const { FreeWorker, RemoveBlock } = BlockWorker.methods;
const blockId = blockIdOf(1n, 0);
const REMOVALS: Record<string, (channel: RpcChannel) => Promise<unknown>> = {
  RemoveBlock: (channel) => channel.unary(RemoveBlock, { blockId }),
  FreeWorker: (channel) => channel.unary(FreeWorker, {}),
};

for (const [name, remove] of Object.entries(REMOVALS))
  test(`${name} takes no block for a client that is gone`, (t) =>
    withWorker(async ({ master, channel, port, worker }) => {
      await until(() => master.registrations === 1);
      master.persistenceOf = () => "PERSISTED";
      await writeBlock(channel, { id: blockId }, Buffer.from("mine"));
      const proxy = await stallingProxy(port, name);
      t.after(proxy.close);
      const auth = { kind: "simple", user: "tester" } as const;
      const stalled = openChannel({ host: "127.0.0.1", port: proxy.port, auth });
      const held = proxy.hold(false);
      await assert.rejects(remove(stalled), { status: "UNAVAILABLE" });
      stalled.close();
      await (await held)();
      assert.equal(worker.status().blockCount, 1);
      await remove(channel);
      assert.equal(worker.status().blockCount, 0);
      proxy.close();
    }));
