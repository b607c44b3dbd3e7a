import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { nodeWorld } from "../../../base/world/node_world.ts";
import { BlockUpload } from "./block_upload.ts";
import { isPassing, Uploaders } from "./uploaders.ts";
import { NO_WORKERS, workerOf } from "./workers_fixture.ts";

/** Stages a block that two workers hold, both of which fail. */
async function stageFailing(status: RockpoolError["status"]) {
  const holders = [workerOf("w1"), workerOf("w2")];
  const asked: string[] = [];
  const persistFile = async ({ host }: { host: string }) => {
    asked.push(host);
    throw new RockpoolError(status, "It has failed");
  };
  const uploaders = new Uploaders({
    world: nodeWorld(),
    workers: { ...NO_WORKERS, workers: () => holders, control: { persistFile } },
    blocks: { locationsOf: () => holders.map(({ id }) => ({ workerId: id })) },
  } as never);
  const blocks = [{ blockId: 1n, lengthBytes: 5 }] as never;
  const staging = uploaders.stage(new BlockUpload("/f", blocks, true), { blocks } as never);
  return { asked, mayResend: await staging.then(() => assert.fail(), isPassing) };
}

test("a lost block is sent again, also if the worker cannot look its file up", async () => {
  for (const status of ["DATA_LOSS", "OUT_OF_RANGE"] as const)
    assert.deepEqual(await stageFailing(status), { asked: ["w1", "w2"], mayResend: true });
});

test("a refusal of the store ends the upload at once", async () => {
  assert.deepEqual(await stageFailing("PERMISSION_DENIED"), { asked: ["w1"], mayResend: false });
});
