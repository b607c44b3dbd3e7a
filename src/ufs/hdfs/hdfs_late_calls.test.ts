/** Tests with a fake server that holds a removal, as a router does while a name node hangs. */
import assert from "node:assert/strict";
import type { ServerResponse } from "node:http";
import { test } from "node:test";
import { serve } from "./hdfs_fixture.ts";
import { UnknownOutcome, WebHdfsClient } from "./webhdfs_client.ts";

/** @param onProbe gives the beans, and may answer the removal; null: the server is silent */
async function remove(onProbe: (held: ServerResponse) => object[] | null): Promise<unknown> {
  let held: ServerResponse | null = null;
  const server = await serve(({ method }, response) => {
    if (method === "DELETE") held = response;
    else if (held !== null) {
      const beans = onProbe(held);
      if (beans !== null) response.end(JSON.stringify({ beans }));
    }
  });
  const options = { nameNodes: [server], user: "u", uri: "hdfs://fake" };
  const client = new WebHdfsClient({ ...options, silenceMaxMs: 2000 });
  return client.call("DELETE", "/f", "DELETE", {}, true);
}

const ROUTER = [{ name: "Hadoop:service=Router,name=JvmMetrics" }];

test("a removal is waited for while a router holds it", async () => {
  let probes = 0;
  const answer = await remove((held) => {
    if (++probes === 2) held.end('{"boolean":true}');
    return ROUTER;
  });
  assert.deepEqual(answer, { boolean: true });
});

test("a router that once leaves its page unanswered is waited for", async () => {
  let probes = 0;
  const answer = await remove((held) => {
    if (++probes === 3) held.end('{"boolean":true}');
    return probes === 2 ? null : ROUTER;
  });
  assert.deepEqual(answer, { boolean: true });
});

test("a removal is given up at a router that has stopped answering", async () => {
  let probes = 0;
  await assert.rejects(
    remove(() => (++probes === 1 ? ROUTER : null)),
    UnknownOutcome,
  );
});

test("a removal is given up at a name node, and at a server that hangs", async () => {
  for (const beans of [[], null])
    await assert.rejects(
      remove(() => beans),
      UnknownOutcome,
    );
});
