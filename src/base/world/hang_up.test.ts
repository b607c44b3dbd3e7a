import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { onHangUp, pollSockets } from "./hang_up.ts";

test("a client that has come and gone while the server stood still is known as gone", async (t) => {
  const server = createServer();
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo; // it listens on TCP
  const request = JSON.stringify("POST / HTTP/1.1\r\nHost: h\r\n\r\n");
  const client = `net.connect(${port}, "127.0.0.1").end(${request}, () => process.exit())`;
  execFileSync(process.execPath, ["-e", client]);
  const [incoming, response] = await once(server, "request");
  const tell = t.mock.fn();
  onHangUp(incoming, response, tell);
  await pollSockets();
  assert.equal(tell.mock.callCount(), 1);
});
