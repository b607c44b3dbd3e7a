import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { after, test } from "node:test";
import * as fc from "fast-check";
import { isRockpoolError } from "../../base/common/errors.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Payload } from "../../data_plane/payload.ts";
import { FileSystemMasterClientService } from "../proto/gen/file_system_master.ts";
import { openChannel } from "./channel.ts";
import { parseTimeout, percentEncode } from "./h2_call.ts";
import { H2Server } from "./h2_server.ts";
import { MessageAssembler, prefixOf } from "./message_assembler.ts";
import { trustingAuthenticator } from "./sasl.ts";
import { unary } from "./service.ts";

const { methods: fs, name } = FileSystemMasterClientService;
const cleanups: (() => unknown)[] = [];
after(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

test("percentEncode() gives printable ASCII that decodes to the same text", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "grapheme" }), (text) => {
      const encoded = percentEncode(text);
      assert.match(encoded, /^[ -~]*$/);
      assert.equal(decodeURIComponent(encoded), text);
    }),
  );
  assert.equal(percentEncode("100 % ☹"), "100 %25 %E2%98%B9");
});

test("parseTimeout() reads all units, and nothing else", () => {
  const units = { "2H": 7_200_000, "3M": 180_000, "4S": 4000, "5m": 5, "6000u": 6, "7000000n": 7 };
  for (const [text, timeMs] of Object.entries(units)) assert.equal(parseTimeout(text), timeMs);
  for (const text of ["", "5", "m", "123456789m", "5 m", "-1S"])
    assert.equal(parseTimeout(text), null);
});

test("MessageAssembler gives the same messages, however their bytes are split", async () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 10 });
  await fc.assert(
    fc.property(messages, fc.array(fc.nat(600)), (sent, cuts) => {
      const bytes = Buffer.concat(sent.flatMap((each) => [prefixOf(each.length), each]));
      const received: string[] = [];
      const assembler = new MessageAssembler(50, null, (each) =>
        received.push((each as Buffer).toString("hex")),
      );
      const ends = [...cuts.filter((cut) => cut < bytes.length), bytes.length].sort(
        (a, b) => a - b,
      );
      for (const [at, end] of ends.entries()) assembler.add(bytes.subarray(ends[at - 1] ?? 0, end));
      assert.deepEqual(
        received,
        sent.map((each) => Buffer.from(each).toString("hex")),
      );
      assert.equal(assembler.isBetween, true);
    }),
  );
});

test("long messages are assembled in buffers of the pool, and a cut one is released", () => {
  const { pool } = dataPlane();
  const { freeBytes } = pool;
  const received: Buffer[] = [];
  const assembler = new MessageAssembler(2_000_000, pool, (message) => {
    assert.ok(message instanceof Payload && message.isShared);
    received.push(Buffer.from(message.bytes));
  });
  const message = randomBytes(1_048_584);
  const bytes = Buffer.concat([
    prefixOf(message.length),
    message,
    prefixOf(message.length),
    message,
  ]);
  for (let at = 0; at < 1.5 * message.length; at += 65_536)
    assembler.add(bytes.subarray(at, at + 65_536));
  assert.deepEqual(received, [message]);
  assembler.close();
  assert.equal(pool.freeBytes, freeBytes);
});

async function serve(): Promise<{ server: H2Server; port: number; signals: AbortSignal[] }> {
  const signals: AbortSignal[] = [];
  const server = new H2Server({
    authenticator: trustingAuthenticator("daemon"),
    messageBytesMax: 10_000_000,
  });
  server.addService({
    name,
    isAuthenticated: true,
    methods: [
      unary(fs.Exists, async (request) => {
        await new Promise((resolve) => setImmediate(resolve));
        return { exists: request.path === "/here" };
      }),
      unary(fs.CheckAccess, async (_request, { signal }) => {
        signals.push(signal);
        await once(signal, "abort");
        return {};
      }),
    ],
  });
  cleanups.push(() => server.close(0));
  return { server, port: await server.listen("127.0.0.1", 0), signals };
}

async function call(session: ClientHttp2Session, body: Buffer, fields: Record<string, string>) {
  const stream = session.request({
    ...{ ":method": "POST", ":path": fs.Exists.path, "content-type": "application/grpc" },
    ...fields,
  });
  const headers = once(stream, "response");
  let trailers: Record<string, unknown> = {};
  stream.on("trailers", (received) => {
    trailers = received;
  });
  stream.resume();
  stream.end(body);
  await once(stream, "close");
  return { ...(await headers)[0], ...trailers };
}

test("a call has the status that its message, its deadline or its method give it", async () => {
  const { port, signals } = await serve();
  const session = connect(`http://127.0.0.1:${port}`);
  cleanups.push(() => session.destroy());
  const request = fs.Exists.request.encode({ path: "/here" });
  const sound = Buffer.concat([prefixOf(request.length), request]);
  const compressed = Buffer.from(sound);
  compressed[0] = 1;
  const statusOf = async (body: Buffer, fields = {}) =>
    (await call(session, body, fields))["grpc-status"];
  assert.equal(await statusOf(sound), "0");
  assert.equal(await statusOf(Buffer.concat([sound, sound])), "3");
  assert.equal(await statusOf(Buffer.alloc(0)), "3");
  assert.equal(await statusOf(sound.subarray(0, 6)), "3");
  assert.equal(await statusOf(compressed), "12");
  assert.equal(await statusOf(sound, { ":path": "/no/such" }), "12");
  assert.equal(await statusOf(sound, { "grpc-timeout": "soon" }), "3");
  const late = { ":path": fs.CheckAccess.path, "grpc-timeout": "20m" };
  assert.equal(await statusOf(Buffer.from([0, 0, 0, 0, 0]), late), "4");
  assert.equal(signals[0]?.aborted, true);
  assert.equal((await call(session, sound, { "content-type": "text/plain" }))[":status"], 415);
});

test("close() under load fails no call that was taken; the others are UNAVAILABLE, to be repeated", async () => {
  const { server, port } = await serve();
  const channel = openChannel({ host: "127.0.0.1", port, auth: { kind: "none" } });
  cleanups.push(() => channel.close());
  let isClosed = false;
  let answered = 0;
  const callers = Array.from({ length: 50 }, async () => {
    for (;;)
      try {
        assert.equal((await channel.unary(fs.Exists, { path: "/here" })).exists, true);
        answered++;
      } catch (error) {
        assert.ok(isRockpoolError(error, "UNAVAILABLE"), `${error}`);
        assert.equal(isClosed, true);
        return;
      }
  });
  while (answered < 500) await new Promise((resolve) => setTimeout(resolve, 1));
  isClosed = true;
  await server.close(60_000);
  await Promise.all(callers);
});
