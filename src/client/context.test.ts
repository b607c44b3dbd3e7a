import assert from "node:assert/strict";
import { test } from "node:test";
import { WorkerDirectory } from "./context.ts";
import type { MasterClient } from "./master_client.ts";

test("a list with too few workers is soon fetched again", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const known = [true, false].map((isLive) => ({ isLive, address: {} }));
  const directory = new WorkerDirectory({ workers: async () => known } as unknown as MasterClient);
  const countFor = async (wanted: number) => {
    directory.expect(wanted);
    return (await directory.list(null)).length;
  };
  assert.equal(await countFor(2), 2);
  known.push({ isLive: true, address: {} });
  assert.equal(await countFor(2), 2);
  nowMs += 2000;
  assert.equal(await countFor(1), 2);
  assert.equal(await countFor(2), 3);
});
