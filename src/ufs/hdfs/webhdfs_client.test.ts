import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { TestCertificates } from "../../network/tls/certificate_fixture.ts";
import { WebHdfsClient } from "./webhdfs_client.ts";

test("a name node is trusted when its CA is named, or is in the bundle that curl uses", async (t) => {
  const made = await TestCertificates.make();
  const caFile = `${made.folder(null)}/ca.pem`;
  const server = createServer(await made.issue(), (_, response) => response.end('{"Path":"/"}'));
  const { env } = process;
  t.after(() => {
    process.env = env;
    server.close().closeAllConnections();
    made.remove();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const nameNodes = [`https://localhost:${(server.address() as AddressInfo).port}`];
  const call = (caFile: string | null) => {
    const client = new WebHdfsClient({ nameNodes, caFile, user: "ann", uri: "hdfs://test" });
    return client.call("GET", "/", "GETHOMEDIRECTORY", {}, true);
  };
  await assert.rejects(call(null), /certificate/);
  assert.deepEqual(await call(caFile), { Path: "/" });
  process.env = { ...env, CURL_CA_BUNDLE: caFile };
  assert.deepEqual(await call(null), { Path: "/" });
});
