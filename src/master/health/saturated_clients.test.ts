import assert from "node:assert/strict";
import { test } from "node:test";
import { SaturatedClients } from "./saturated_clients.ts";

test("users see the reports of their own clients, until these expire", () => {
  let nowMs = 0;
  const clients = new SaturatedClients({ monotonicMs: () => nowMs });
  clients.note("ada@a/mount", "data1 data2");
  nowMs = 10_000;
  clients.note("bob@b/s3", "main");
  clients.note("eve@c", "x".repeat(100));
  assert.deepEqual(clients.of("ada"), [{ client: "ada@a/mount", threads: ["data1", "data2"] }]);
  nowMs = 15_000;
  assert.deepEqual(clients.of(null), [{ client: "bob@b/s3", threads: ["main"] }]);
});
