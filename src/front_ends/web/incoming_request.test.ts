import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { plainText, refuseUpgrade, startWebServer } from "./server.ts";

test("a request that offers HTTP/2 is answered like any other", async (context) => {
  const web = await startWebServer({
    bindHost: "127.0.0.1",
    port: 0,
    handle: async ({ body }) => plainText(200, `${(await text(body)).length} bytes`),
    onError: () => {},
    onUpgrade: (_, socket) => refuseUpgrade(socket, "404 Not Found", "an upgrade"),
  });
  context.after(() => web.close());
  const ask = async (upgrade: string, body = "") => {
    const headers = { connection: "Upgrade", upgrade };
    const sent = request({ host: "127.0.0.1", port: web.port, method: "POST", headers });
    const [response] = await once(sent.end(body), "response");
    return text(response);
  };
  assert.equal(await ask("h2c"), "0 bytes\n");
  assert.equal(await ask("h2c", "x".repeat(300_000)), "300000 bytes\n");
  assert.equal(await ask("WebSocket"), "an upgrade\n");
});
