/**
 * Uploads that fail half way, by a client that reads the answer only when it has sent all, as
 * boto3 does.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { CreateBucketCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

/** More than the buffers of two sockets hold. */
const BYTES = 64 * 1024 * 1024;
/** One chunk of HTTP, which lacks the chunks of S3 inside. */
const BODY = `${BYTES.toString(16)}\r\n${"no\r\n".repeat(BYTES / 4)}\r\n0\r\n\r\n`;

type Signed = { path: string; query: Record<string, string>; headers: object };

describe("an upload to the S3 API that waits to be asked for its body", () => {
  let cluster: LocalCluster;
  let proxy: S3Proxy;

  /** Sends the head of an upload in chunks, as the SDK signs it. */
  async function announce(unsigned = {}) {
    const { hostname, port } = new URL(proxy.endpoint);
    const socket = connect(Number(port), hostname);
    const handle = async ({ path, query, headers }: Signed) => {
      const all = { ...headers, ...unsigned, expect: "100-continue" };
      const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
      socket.write(`PUT ${path}?${new URLSearchParams(query)} HTTP/1.1\r\n${lines.join("")}\r\n`);
      return { response: { statusCode: 200, headers: {} } };
    };
    const upload = { Bucket: "photos", Key: "a", Body: Readable.from([]), ContentLength: 1000 };
    await proxy.connect({ requestHandler: { handle } }).send(new PutObjectCommand(upload));
    return socket;
  }

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    proxy = await S3Proxy.start(cluster);
    const client = proxy.connect();
    await client.send(new CreateBucketCommand({ Bucket: "photos" }));
    client.destroy();
  });
  after(async () => {
    await proxy?.stop();
    await cluster?.stop();
  });

  test("hears why it has failed half way", async () => {
    const socket = await announce();
    await once(socket, "readable");
    assert.match(String(socket.read()), /^HTTP\/1.1 100 /);
    const answer = text(socket);
    assert.ifError(await new Promise<unknown>((done) => socket.end(BODY, done as () => void)));
    assert.match(await answer, /^HTTP\/1.1 400 .*<Code>/s);
  });

  test("loses its connection when it is refused before", async () => {
    const socket = await announce({ "x-amz-decoded-content-length": "1" });
    assert.match(await text(socket), /^HTTP\/1.1 403 .*connection: close/is);
  });
});
