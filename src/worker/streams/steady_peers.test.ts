import assert from "node:assert/strict";
import { test } from "node:test";
import { SteadyPeers } from "./steady_peers.ts";

test("streams are not trusted on a new connection, nor right after a silence", () => {
  const peers = new SteadyPeers();
  const trusted = [0, 500, 1500, 4000, 34_000, 34_001, 36_000].filter((ms) => peers.note("a", ms));
  assert.deepEqual(trusted, [1500, 4000, 36_000]);
  assert.equal(peers.note("b", 36_001), false);
});
