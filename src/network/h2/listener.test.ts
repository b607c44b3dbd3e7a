import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { connect as connectSocket, type Socket } from "node:net";
import { after, test } from "node:test";
import { fieldOf } from "./fields.ts";
import { PREFACE } from "./frame.ts";
import { encodeFields } from "./hpack.ts";
import { Http2Listener, type ListenerOptions } from "./listener.ts";
import type { Http2Stream } from "./stream.ts";
import { CONNECTION, HELLO, RESPONSE } from "./wire_fixture.ts";

const cleanups: (() => unknown)[] = [];
after(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

const TIMEOUTS: ListenerOptions["timeouts"] = {
  helloMs: 60_000,
  frameMs: 60_000,
  keepalive: null,
  idleMs: 60_000,
};

/** Starts a server that sends each body back, and the request's "x-" fields as trailers. */
async function echo(options: Partial<ListenerOptions> = {}): Promise<[Http2Listener, number]> {
  const listener = new Http2Listener({
    connection: CONNECTION,
    timeouts: TIMEOUTS,
    watchMs: 5,
    onRequest(stream, fields) {
      stream.sendFields(RESPONSE, false);
      const trailers = encodeFields(fields.filter(({ name }) => name.startsWith("x-")));
      return {
        fields: () => {},
        data: (bytes) =>
          // The peer may send more once the copy is sent.
          stream.sendData(Buffer.from(bytes), false, () => stream.credit(bytes.length)),
        end: () => stream.sendFields(trailers, true),
        sent: () => {},
        cut: () => stream.reset(),
      };
    },
    ...options,
  });
  cleanups.push(() => listener.destroy());
  return [listener, await listener.listen("127.0.0.1", 0)];
}

function open(port: number): ClientHttp2Session {
  const session = connect(`http://127.0.0.1:${port}`);
  session.on("error", () => {});
  cleanups.push(() => session.destroy());
  return session;
}

async function exchange(session: ClientHttp2Session, body: Buffer, fields = {}) {
  const stream = session.request({ ":method": "POST", ":path": "/", ...fields });
  const parts: Buffer[] = [];
  let trailers: Record<string, unknown> = {};
  stream.on("data", (part: Buffer) => parts.push(part));
  stream.on("trailers", (received) => {
    trailers = received;
  });
  stream.end(body);
  await once(stream, "end");
  return { body: Buffer.concat(parts), trailers };
}

async function raw(port: number, first: Buffer): Promise<Socket> {
  const socket = connectSocket(port, "127.0.0.1");
  cleanups.push(() => socket.destroy());
  await once(socket, "connect");
  socket.on("error", () => {});
  socket.resume();
  socket.write(first);
  return socket;
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 2));
}

test("Node's client gets back what it sends, on many streams at a time", async () => {
  const [listener, port] = await echo();
  const sessions = [open(port), open(port)];
  const lengths = [0, 1, 16_384, 100_000, 1_000_000, 3_000_000];
  await Promise.all(
    sessions.flatMap((session) =>
      lengths.map(async (length) => {
        const sent = randomBytes(length);
        assert.ok((await exchange(session, sent)).body.equals(sent), `${length} B`);
      }),
    ),
  );
  assert.equal(listener.connectionCount, 2);
});

test("large answers that the system takes in small parts arrive unchanged", async () => {
  const lengthBytes = 12_000_000;
  const [, port] = await echo({
    onRequest(stream, fields) {
      const [, mark = ""] = /^\/(\d)$/.exec(fieldOf(fields, ":path") ?? "") ?? [];
      stream.sendFields(RESPONSE, false);
      stream.sendData(Buffer.alloc(lengthBytes, mark), true);
      return { fields: () => {}, data: () => {}, end: () => {}, sent: () => {}, cut: () => {} };
    },
  });
  const windowBytes = 2 * lengthBytes;
  await Promise.all(
    ["1", "2", "3", "4"].map(async (mark) => {
      const settings = { initialWindowSize: windowBytes };
      const session = connect(`http://127.0.0.1:${port}`, { settings });
      cleanups.push(() => session.destroy());
      await once(session, "connect");
      session.setLocalWindowSize(windowBytes);
      const stream = session.request({ ":path": `/${mark}` });
      let received = 0;
      for await (const part of stream) {
        assert.ok((part as Buffer).equals(Buffer.alloc(part.length, mark)), `of ${mark}`);
        received += part.length;
      }
      assert.equal(received, lengthBytes);
    }),
  );
});

test("fields compressed by Node's client are decoded, with any size of the header table", async () => {
  const [, port] = await echo();
  for (const headerTableSize of [4096, 0]) {
    const session = connect(`http://127.0.0.1:${port}`, { settings: { headerTableSize } });
    cleanups.push(() => session.destroy());
    for (let at = 0; at < 100; at++) {
      const codes = Array.from({ length: at }, (_, i) => 33 + ((i * at * 7) % 94));
      const fields = { "x-text": `a${String.fromCharCode(...codes)}`, [`x-${at % 5}`]: "same" };
      const { trailers } = await exchange(session, Buffer.alloc(0), fields);
      assert.deepEqual(Object.fromEntries(Object.entries(trailers)), fields);
    }
  }
});

test("a client that does not read blocks only itself, and its waiting data stays bounded", async () => {
  const streams: Http2Stream[] = [];
  const [, port] = await echo({
    onRequest(stream) {
      streams.push(stream);
      stream.sendFields(RESPONSE, false);
      const more = () => {
        while (stream.pendingBytes < 100_000) stream.sendData(Buffer.alloc(50_000));
      };
      more();
      return {
        fields: () => {},
        data: () => {},
        end: () => {},
        sent: more,
        cut: () => stream.reset(),
      };
    },
  });
  const slow = open(port).request({ ":path": "/" });
  const quick = open(port).request({ ":path": "/" });
  let received = 0;
  quick.on("data", (part: Buffer) => {
    received += part.length;
  });
  await until(() => received > 20_000_000);
  assert.ok((streams[0]?.pendingBytes ?? 0) >= 100_000);
  slow.close();
  quick.close();
  await until(() => streams.every(({ isOpen }) => !isOpen));
});

test("connections that are silent, or stop in the middle of a frame, are closed", async () => {
  const keepalive = { timeMs: 30, timeoutMs: 30 };
  const [listener, port] = await echo({
    timeouts: { helloMs: 30, frameMs: 30, keepalive: null, idleMs: 60_000 },
  });
  const silent = await raw(port, PREFACE.subarray(0, 10));
  const unfinished = await raw(port, Buffer.concat([HELLO, Buffer.from([0, 0, 99, 1, 4, 0, 0])]));
  await Promise.all([once(silent, "close"), once(unfinished, "close")]);
  await until(() => listener.connectionCount === 0);
  const [, pinging] = await echo({ timeouts: { ...TIMEOUTS, keepalive } });
  const gone = await raw(pinging, HELLO); // answers no PING
  const session = open(pinging);
  await once(gone, "close");
  assert.equal((await exchange(session, Buffer.from("here"))).body.toString(), "here");
});

test("a connection without streams is drained after a while", async () => {
  const [listener, port] = await echo({ timeouts: { ...TIMEOUTS, idleMs: 30 } });
  const [errorCode] = await once(open(port), "goaway");
  assert.equal(errorCode, 0);
  await until(() => listener.connectionCount === 0);
});

test("a connection whose presence was asked for outlasts an idle one", async () => {
  const [listener, port] = await echo({
    timeouts: { ...TIMEOUTS, idleMs: 500 },
    onRequest(stream, _fields, origin) {
      origin.presence();
      const end = () => stream.sendFields(RESPONSE, true);
      return { fields: () => {}, data: () => {}, end, sent: () => {}, cut: () => {} };
    },
  });
  const kept = open(port);
  await once(kept.request({ ":path": "/" }).resume(), "close");
  await once(open(port), "goaway");
  await until(() => listener.connectionCount <= 1);
  assert.equal(kept.closed, false);
});

test("drain() lets a stream finish, and closes its connection then", async () => {
  const [listener, port] = await echo();
  const session = open(port);
  const stream = session.request({ ":method": "POST", ":path": "/" });
  stream.write("before ");
  await once(stream, "data");
  const drained = listener.drain();
  await once(session, "goaway");
  stream.end("after");
  assert.equal(String((await once(stream, "data"))[0]), "after");
  await drained;
});

test("drain() ends a connection also when its last stream is reset", async () => {
  const [listener, port] = await echo();
  const stream = open(port).request({ ":method": "POST", ":path": "/" });
  stream.on("error", () => {});
  stream.write("begun");
  await once(stream, "data");
  const drained = listener.drain();
  stream.close(8);
  await drained;
});
