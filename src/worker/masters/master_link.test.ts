import assert from "node:assert/strict";
import { test } from "node:test";
import { type BlockId, blockIdOf } from "../../base/common/ids.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import { openChannel } from "../../network/rpc/channel.ts";
import type { BlockChange } from "../api/worker_api.ts";
import { FakeMaster, until } from "../worker_fixture.ts";
import { CHANGES_MAX, MasterLink } from "./master_link.ts";

const id = (container: number) => blockIdOf(BigInt(container), 0);

test("when too many blocks change during a registration, another one follows, and later changes are told", async () => {
  const master = new FakeMaster();
  await master.start();
  const channel = openChannel({
    ...{ host: "127.0.0.1", port: master.port },
    auth: { kind: "simple", user: "worker" },
  });
  const blocks = new Set<BlockId>();
  const place = { tierAlias: "MEM", mediumType: "MEM" };
  let tell: (change: BlockChange) => void = () => {};
  const link = new MasterLink({
    channel,
    store: {
      onChange: (listener) => {
        tell = listener;
        return () => {};
      },
      blockIds: () => [...blocks],
      has: (blockId) => blocks.has(blockId),
      remove: async () => false,
      lostDirectories: () => new Map(),
      placeOf: () => place,
      status: () => [],
    },
    world: nodeWorld(),
    options: {
      ...{ address: {}, heartbeatIntervalMs: 10, buildVersion: "", buildRevision: "" },
      ...{ vcpuCount: 1, configuration: [], isDecommissioned: () => false },
    },
    onEvent: () => {},
  });
  master.onRegistration = () => {
    master.onRegistration = () => {};
    for (let n = 0; n <= CHANGES_MAX; n++) tell({ kind: "removed", blockId: id(n) });
  };
  try {
    link.start();
    await until(() => master.heartbeats.length > 1);
    assert.equal(master.registrations, 2);
    blocks.add(id(1));
    tell({ kind: "added", blockId: id(1) });
    await until(() => master.blocks.has(id(1)));
  } finally {
    await link.stop();
    await master.stop();
  }
});
