import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { receivedBody } from "./received_body.ts";

type Answer = (incoming: IncomingMessage, response: ServerResponse) => Promise<void>;

/** Serves requests while `ask` runs. */
async function serving(answer: Answer, ask: (port: number) => Promise<void>): Promise<void> {
  const server = createServer((incoming, response) => void answer(incoming, response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    await ask((server.address() as AddressInfo).port);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

async function put(port: number, body: Uint8Array): Promise<string> {
  const sent = request({ port, host: "127.0.0.1", method: "PUT" });
  const answered = once(sent, "response") as Promise<[IncomingMessage]>;
  sent.on("error", () => undefined); // after an answer, if the rest of the body is not read
  sent.end(body);
  const [answer] = await answered;
  let text = "";
  for await (const piece of answer) text += piece;
  return text;
}

test("receivedBody() gives all bytes in order, to slow readers, too", async () => {
  const bodies = [0, 1, 70_000, 5_000_000].map((lengthBytes) => randomBytes(lengthBytes));
  const answer: Answer = async (incoming, response) => {
    const hash = createHash("md5");
    for await (const piece of receivedBody(incoming)) {
      await new Promise(setImmediate);
      hash.update(piece);
    }
    response.end(hash.digest("hex"));
  };
  await serving(answer, async (port) => {
    for (const body of bodies) {
      assert.equal(await put(port, body), createHash("md5").update(body).digest("hex"));
    }
  });
});

test("a reader that stops early can still answer", async () => {
  const answer: Answer = async (incoming, response) => {
    for await (const _ of receivedBody(incoming)) break;
    response.end("enough");
    incoming.resume();
  };
  await serving(answer, async (port) =>
    assert.equal(await put(port, randomBytes(5_000_000)), "enough"),
  );
});

test("receivedBody() fails when the client goes away, also before it is read", async () => {
  for (const isLate of [false, true]) {
    let leave = () => {};
    let tell: (error: unknown) => void = () => {};
    const outcome = new Promise((resolve) => {
      tell = resolve;
    });
    const answer: Answer = async (incoming) => {
      leave();
      if (isLate) await once(incoming, "close").catch(() => undefined);
      try {
        for await (const _ of receivedBody(incoming));
        tell(null);
      } catch (error) {
        tell(error);
      }
    };
    await serving(answer, async (port) => {
      const headers = { "content-length": 1000 };
      const sent = request({ port, host: "127.0.0.1", method: "PUT", headers });
      sent.on("error", () => undefined);
      leave = () => sent.destroy();
      sent.write("a");
      assert.ok((await outcome) instanceof Error);
    });
  }
});
