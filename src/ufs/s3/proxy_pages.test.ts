/** A proxy in front of a store answers with the status 200, and not with what was asked for. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { after, before, beforeEach, test } from "node:test";
import { AzureBucket } from "../azure/azure_bucket.ts";
import { openHdfsStream, WebHdfsClient } from "../hdfs/webhdfs_client.ts";
import { S3Bucket } from "./s3_client.ts";

const PAGE = "<html><body>Back soon</body></html>";
const AWAY = { status: "UNAVAILABLE", message: /status 200 and no result/ };
let headers: Record<string, string> = {};
let endpoint = "";

const server = createServer((request, response) => {
  if (request.url?.includes("op=OPEN"))
    return void response.end(JSON.stringify({ Location: `${endpoint}/data-node` }));
  const all = { "content-type": "text/html", "content-length": PAGE.length, ...headers };
  request.resume().on("end", () => response.writeHead(200, all).end(PAGE));
});
before(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`; // it listens on TCP
});
beforeEach(() => {
  headers = {};
});
after(() => {
  server.closeAllConnections();
  server.close();
});

const s3 = () =>
  new S3Bucket({
    ...{ bucket: "box", endpoint, region: "us-east-1", isPathStyle: true, attemptsMax: 1 },
    credentials: { accessKeyId: "id", secretAccessKey: "key" },
  });
const azure = () =>
  new AzureBucket({
    ...{ uri: "wasb://box@pond", container: "box", account: "pond", endpoint, attemptsMax: 1 },
    credentials: { kind: "sas", token: "sig=x" },
  });

for (const [name, open] of Object.entries({ s3, azure }))
  test(`${name}: a page is neither an object, nor a listing, nor a success`, async () => {
    const bucket = open();
    await assert.rejects(bucket.head("f"), AWAY);
    await assert.rejects(bucket.get("f", { first: 0, last: 9 }, "etag"), AWAY);
    await assert.rejects(bucket.list("").next(), AWAY);
    await assert.rejects(bucket.put("f", Buffer.from("x")), AWAY);
    await assert.rejects(bucket.remove("f"), AWAY);
  });

test("s3: nor is a page of another type, or one with the headers of a static file", async () => {
  const bucket = s3();
  headers = { "content-type": "application/json" };
  await assert.rejects(bucket.head("f"), AWAY);
  await assert.rejects(bucket.get("f", { first: 0, last: 9 }, "etag"), AWAY);
  for (headers of [headers, { etag: '"page"', "last-modified": "Wed, 21 Oct 2015 07:28:00 GMT" }]) {
    await assert.rejects(bucket.put("f", Buffer.from("x")), AWAY);
    await assert.rejects(bucket.remove("f"), AWAY);
  }
});

test("s3: a page that answers only the GET does not pass for the object", async (t) => {
  const bucket = s3();
  headers = { etag: '"page"' };
  t.mock.method(bucket, "head", async () => ({ etag: "etag", lengthBytes: 10 }));
  await assert.rejects(bucket.get("f", { first: 0, last: 9 }, "etag"), /not confirmed/);
});

test("hdfs: a page is neither a file, nor a missing one, nor a success", async () => {
  const client = new WebHdfsClient({
    nameNodes: [new URL(endpoint).host],
    user: "u",
    uri: "hdfs://h",
  });
  for (headers of [{ "content-type": "text/plain" }, {}])
    await assert.rejects(openHdfsStream(client, "/f", { first: 0, end: 9 }), AWAY);
  await assert.rejects(client.call("GET", "/f", "GETFILESTATUS", {}, true), AWAY);
  await assert.rejects(client.call("PUT", "/f", "RENAME", { destination: "/g" }, true), AWAY);
  await assert.rejects(client.call("DELETE", "/f", "DELETE", {}, true), AWAY);
});

test("a page that is stored as an object is read", async () => {
  for (const [open, name, value] of [
    [s3, "etag", '"1"'],
    [s3, "last-modified", "Wed, 21 Oct 2015 07:28:00 GMT"],
    [s3, "x-amz-request-id", "1"],
    [azure, "x-ms-request-id", "1"],
  ] as const) {
    headers = { [name]: value, ...(open === azure && { etag: '"1"' }) };
    assert.equal(await open().readSmall("f"), PAGE);
  }
});

for (const [name, open] of Object.entries({ s3, azure })) {
  test(`${name}: a whole object does not pass for a later range of it`, async () => {
    headers = { "x-ms-request-id": "1", etag: '"new"' };
    await assert.rejects(open().get("f", { first: 5, last: 9 }, "new"), /whole objects only/);
    assert.equal(await text(await open().get("f", { first: 0, last: 99 }, "new")), PAGE);
  });

  test(`${name}: another version does not pass for the one that is read`, async () => {
    headers = { "x-ms-request-id": "1", etag: '"new"' };
    await assert.rejects(open().get("f", { first: 0, last: 9 }, "old"), /has changed/);
  });
}
