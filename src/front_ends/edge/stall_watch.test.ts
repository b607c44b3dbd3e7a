import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { MemoryFiles, TestClient } from "./edge_fixture.ts";
import { FRAME } from "./frame.ts";
import { SILENCE_MS } from "./stall_watch.ts";

const REQUESTS = [
  { op: "delete", path: "/f" },
  { op: "rename", path: "/g", to: "/f", overwrite: true },
  { op: "write", path: "/f", length: 1, overwrite: true },
];

function asking(request: (typeof REQUESTS)[number], silenceMs: number) {
  const files = new MemoryFiles();
  const client = new TestClient(files);
  const pongs: ((isAnswered: boolean) => void)[] = [];
  client.roundTrip = () => new Promise((resolve) => pongs.push(resolve));
  client.hello("writer");
  client.nowMs += silenceMs;
  client.request(1, request);
  if (request.op === "write") client.send(FRAME.data, 1, 0, Uint8Array.of(7), true);
  const pong = async () => {
    await setImmediate();
    pongs.shift()?.(true);
    await setImmediate();
  };
  return { client, pong, changeCount: () => files.operations.length + files.files.size };
}

for (const request of REQUESTS) {
  test(`a ${request.op} on a busy connection needs no round trip`, async () => {
    const { client, changeCount } = asking(request, SILENCE_MS);
    await client.answer(1);
    assert.equal(changeCount(), 1);
  });

  for (const fate of ["awaited", "cancelled", "closed"])
    test(`a ${request.op} after a silence is made only if its client waits (${fate})`, async () => {
      const { client, pong, changeCount } = asking(request, SILENCE_MS + 1);
      await setImmediate();
      if (fate === "cancelled") client.send(FRAME.cancel, 1, 0, new Uint8Array(0));
      if (fate === "closed") client.session.closed(1006, "");
      await pong();
      assert.equal(changeCount(), fate === "awaited" ? 1 : 0);
    });
}
