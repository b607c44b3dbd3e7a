import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { SocketConnection } from "./http_connection.ts";
import { HttpPool } from "./http_pool.ts";

const BODY = randomBytes(1_000_000);
const headOf = (status = 206, more = "") =>
  `HTTP/1.1 ${status} X\r\nContent-Length: ${BODY.length}\r\n${more}\r\n`;

async function serve(t: TestContext, answer: (socket: Socket) => unknown, timeoutMs = 0) {
  const sockets: Socket[] = [];
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.push(socket.on("error", () => {}).on("data", () => answer(socket)));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  const pool = new HttpPool(
    () => new SocketConnection((onread) => connect({ port, host: "127.0.0.1", onread })),
    2,
    timeoutMs,
  );
  const get = async (signal?: AbortSignal, headers = {}) => {
    const into = Buffer.alloc(BODY.length);
    const { count } = await pool.get({ target: "/", headers, signal }, into);
    assert.ok(into.subarray(0, count).equals(BODY.subarray(0, count)));
    return count;
  };
  return { get, sockets };
}

test("bodies arrive whole after heads in pieces, over a bounded number of connections", async (t) => {
  const { get, sockets } = await serve(t, async (socket) => {
    for (const character of headOf().slice(0, -1)) await setImmediate(socket.write(character));
    socket.write(Buffer.concat([Buffer.from("\n"), BODY]));
  });
  for (const count of await Promise.all([1, 2, 3, 4, 5].map(() => get())))
    assert.equal(count, BODY.length);
  assert.equal(await get(undefined, { etag: "a\r\nb" }), 0);
  assert.equal(sockets.length, 2);
});

test("a broken body counts as far as it came, and an unusual answer not at all", async (t) => {
  for (const [head, expected] of [
    [headOf(), 300_000],
    [headOf(200), 0],
    [headOf(206, "Transfer-Encoding: chunked\r\n"), 0],
    [headOf(206, "Content-Length: 5\r\n"), 0],
    ["", 0],
  ] as const) {
    const answer = Buffer.concat([Buffer.from(head), BODY.subarray(0, 300_000)]);
    const { get } = await serve(t, (socket) => socket.end(answer));
    assert.deepEqual([await get(), await get()], [expected, expected]);
  }
});

test("a silent server is left after the timeout, or on a signal", async (t) => {
  assert.equal(await (await serve(t, () => {}, 1)).get(), 0);
  const aborter = new AbortController();
  assert.equal(await (await serve(t, () => aborter.abort())).get(aborter.signal), 0);
});
