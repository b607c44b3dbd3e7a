/** Reads through Azure's SDK from a server that stalls after the first bytes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { AzureBucket } from "./azure_bucket.ts";

async function stalling(t: TestContext, silenceMaxMs: number): Promise<AzureBucket> {
  const server = createServer(({ url = "" }, response) => {
    if (!url.includes("untagged")) response.setHeader("etag", '"new"');
    response.writeHead(200, { "x-ms-request-id": "1", "content-length": 100 }).write("part");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return new AzureBucket({
    uri: "wasb://box@pond",
    container: "box",
    account: "pond",
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, // it listens on TCP
    credentials: { kind: "sas", token: "sig=x" },
    socketsMax: 1,
    attemptsMax: 1,
    silenceMaxMs,
  });
}

test("azure: a body that stalls fails instead of passing for the whole blob", async (t) => {
  await assert.rejects((await stalling(t, 200)).readSmall("f"), { status: "UNAVAILABLE" });
});

test("azure: a rejected or abandoned response frees its connection", async (t) => {
  const bucket = await stalling(t, 3_600_000);
  (await bucket.get("f")).destroy();
  await assert.rejects(bucket.get("untagged"), /etag/);
  await assert.rejects(bucket.get("f", null, "old"), /has changed/);
  await assert.rejects(bucket.get("f", { first: 5, last: 9 }), /whole objects only/);
});
