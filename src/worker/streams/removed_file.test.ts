import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../common/errors.ts";
import { cancelledBy } from "../../rpc/message_stream.ts";
import { namespaceCheck } from "./removed_file.ts";

test("a short stream of a steady client needs no leader, but a client that still waits", async () => {
  const deps = {
    leaderCalls: { unary: () => assert.fail("the leader is asked") },
    clock: { wallMs: () => 0, monotonicMs: () => 0 },
  };
  const check = (requireAwaited: () => Promise<void>) =>
    namespaceCheck(deps, { caller: null, requireAwaited }, { ufsPath: "/f", fileId: 1n }, true)();
  await check(async () => {});
  await assert.rejects(
    check(() => Promise.reject(cancelledBy("client"))),
    { status: "CANCELLED" },
  );
});

test("the leader tells the id of a file whose client names none", async () => {
  const deps = {
    leaderCalls: { unary: async () => ({ fileId: 7n }) as never },
    clock: { wallMs: () => 0, monotonicMs: () => 0 },
  };
  const context = { caller: null, requireAwaited: async () => {} };
  const check = namespaceCheck(deps, context, { ufsPath: "/f", fileId: undefined }, false);
  assert.deepEqual([await check(), await check()], [7n, 7n]);
});

test("a worker that reaches no leader commits nothing for a client that may have left it", async () => {
  const deps = {
    leaderCalls: { unary: () => Promise.reject(new RockpoolError("UNAVAILABLE", "No leader")) },
    clock: { wallMs: () => 0, monotonicMs: () => 0 },
  };
  const context = { caller: null, requireAwaited: async () => {} };
  const check = namespaceCheck(deps, context, { ufsPath: "/f", fileId: 1n }, false);
  await assert.rejects(check(), { status: "UNAVAILABLE" });
});
