import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { forwardingToLeader } from "./forward.ts";
import { plainText, readBody, startWebServer, type WebHandler } from "./server.ts";

async function serve(t: TestContext, handle: WebHandler): Promise<string> {
  const server = await startWebServer({ bindHost: "127.0.0.1", port: 0, handle, onError() {} });
  t.after(() => server.close());
  return `127.0.0.1:${server.port}`;
}

test("a standby forwards what only the leader answers, and never in a circle", async (t) => {
  let leader = await serve(t, async ({ search, body }) =>
    plainText(201, search + (await readBody(body, 99))),
  );
  const own: WebHandler = ({ path }) => plainText(path === "/own" ? 200 : 503, "standby");
  const standby = await serve(
    t,
    forwardingToLeader(own, { target: () => leader, tls: () => undefined }),
  );
  const ask = async (path: string, init = {}) => {
    const answer = await fetch(`http://${standby}${path}`, init);
    return `${answer.status} ${(await answer.text()).trim()}`;
  };
  assert.equal(await ask("/files?a=%20"), "201 ?a=%20");
  assert.equal(await ask("/files", { method: "POST", body: "bytes" }), "201 bytes");
  assert.equal(await ask("/own"), "200 standby");
  assert.equal(await ask("/healthz"), "503 standby");
  leader = standby;
  assert.equal(await ask("/files"), "503 standby");
});
