import assert from "node:assert/strict";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { test } from "node:test";
import { crc32c } from "../../base/kernels/fallback.ts";
import { FakeTime } from "../../base/world/time_fixture.ts";
import { startWebServer } from "../web/server.ts";
import { MemoryFiles } from "./edge_fixture.ts";
import { edgeRoutes } from "./http_routes.ts";
import { MemoryBudget } from "./memory_budget.ts";
import { edgeCounters } from "./ports.ts";
import { leaderCalls } from "./single_calls.ts";

test("a link whose visitor has stalled is cut off for one that waits", async (t) => {
  const time = new FakeTime();
  // Two downloads fit, and three connections.
  const memory = new MemoryBudget(850 * 1024, { world: { clock: time.clock, timers: time } });
  const files = new MemoryFiles();
  files.files.set("/film", Buffer.alloc(64 << 20));
  const calls = leaderCalls(files, memory, () => ({ user: "ann", canWrite: false }));
  const handle = edgeRoutes({
    ...{ memory, crc: crc32c, counters: edgeCounters(), allowsAllOrigins: false },
    target: () => ({ calls, routing: { leader: null, masters: [] } }),
    refusalOf: () => null,
    onEvent: (event) => assert.fail(event.kind),
  });
  const onError = (_: string, error: unknown) => assert.fail(String(error));
  const web = await startWebServer({ bindHost: "127.0.0.1", port: 0, handle, onError });
  t.after(() => web.close());
  const visit = async () => {
    const request = get(`http://127.0.0.1:${web.port}/edge/files/film`, { agent: false });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return response.on("error", () => {});
  };
  const stalled = [await visit(), await visit()];
  const statuses: unknown[] = [];
  while (statuses.at(-1) !== 200) {
    let status: number | undefined;
    void visit().then(({ statusCode }) => (status = statusCode));
    while (status === undefined) await time.pass(100);
    statuses.push(status);
  }
  assert.equal(statuses[0], 503, "within their grace period, the wait ends first");
  const ends = stalled.map((one) => new Promise((end) => one.resume().on("close", end)));
  await Promise.all(ends);
  assert.deepEqual(stalled.map(({ complete }) => complete).sort(), [false, true]);
});
