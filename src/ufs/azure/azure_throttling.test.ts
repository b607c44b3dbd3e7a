import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { AzureClient } from "./azure_client.ts";

test("ServerBusy is retried, also for a write that is sent once, and confirmed each time", async (t) => {
  let requests = 0;
  const server = createServer((request, response) => {
    request.resume();
    if (++requests > 2) return void response.writeHead(201).end();
    response.writeHead(503, { "x-ms-error-code": "ServerBusy", "content-type": "application/xml" });
    response.end("<Error><Code>ServerBusy</Code><Message>Busy</Message></Error>");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const client = new AzureClient({
    account: "account",
    container: "box",
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}/account`,
    credentials: { kind: "key", key: "a2V5" },
  });
  const confirm = t.mock.fn(() => {});
  await client.call("write", (container) => container.getBlockBlobClient("a").upload("x", 1), {
    isOnce: true,
    confirm,
  });
  assert.deepEqual([requests, confirm.mock.callCount()], [3, 3]);
});
