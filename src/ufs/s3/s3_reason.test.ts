import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { S3UnderFileSystem } from "./s3_ufs.ts";

test("a token that has expired is reported as such, also where the store says only 400", async () => {
  let code = "ExpiredToken";
  const server = createServer((request, response) => {
    if (request.method === "HEAD") response.writeHead(400).end();
    else if (code === "") response.end("<ListBucketResult></ListBucketResult>");
    else response.writeHead(400).end(`<Error><Code>${code}</Code></Error>`);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo; // it listens on TCP
  const ufs = new S3UnderFileSystem("/", {
    ...{ bucket: "bucket", endpoint: `http://127.0.0.1:${port}`, region: "r", isPathStyle: true },
    ...{ credentials: { accessKeyId: "key", secretAccessKey: "secret" }, attemptsMax: 1 },
  });
  try {
    const expired = { status: "PERMISSION_DENIED", code: "ExpiredToken", isPassing: true };
    await assert.rejects(ufs.status("/d/f"), expired);
    code = "";
    await assert.rejects(ufs.status("/d/f"), { status: "INVALID_ARGUMENT", http: 400 });
  } finally {
    server.closeAllConnections();
    server.close();
  }
});
