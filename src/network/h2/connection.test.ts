import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { ConnectionOptions } from "./connection.ts";
import { ErrorCode, Flag, FrameType, frameOf } from "./frame.ts";
import { encodeFields } from "./hpack.ts";
import {
  converse,
  framesOf,
  goAwayCode,
  HELLO,
  REQUEST,
  RESPONSE,
  Recorder,
  TRAILERS,
} from "./wire_fixture.ts";

const number = (value: number) => {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
};
const headers = (id: number, isEnd = true) =>
  frameOf(FrameType.headers, Flag.endHeaders | (isEnd ? Flag.endStream : 0), id, REQUEST);
const data = (id: number, text: string, flags = 0) =>
  frameOf(FrameType.data, flags, id, Buffer.from(text));
const reset = (id: number) => frameOf(FrameType.rstStream, 0, id, number(ErrorCode.cancel));
const settings = (id: number, value: number) =>
  frameOf(FrameType.settings, 0, 0, Buffer.concat([Buffer.from([0, id]), number(value)]));

/** A server that has exchanged preface and SETTINGS with a client. */
function server(options: Partial<ConnectionOptions> = {}, hello = HELLO): Recorder {
  const recorder = new Recorder(options);
  recorder.connection.receive(hello);
  recorder.output();
  return recorder;
}

/** Lets a server answer each request with a body of this length, and trailers. */
function answering(recorder: Recorder, lengthBytes: number): Recorder {
  recorder.onEnd = (stream) => {
    stream.sendFields(RESPONSE, false);
    stream.sendData(Buffer.alloc(lengthBytes, "x"));
    stream.sendFields(TRAILERS, true);
  };
  return recorder;
}

test("our client and server exchange requests, bodies and trailers of any length", async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(300_000), { maxLength: 6 }), (lengths) => {
      const client = new Recorder({ role: "client" });
      const host = new Recorder();
      host.onEnd = (stream) => {
        stream.sendFields(RESPONSE, false);
        stream.sendData(Buffer.alloc(lengths[(stream.id - 1) / 2] ?? 0, "y"));
        stream.sendFields(TRAILERS, true);
      };
      for (const length of lengths) {
        const stream = client.connection.open({
          ...{ fields: () => {}, data: () => {}, end: () => {}, sent: () => {}, cut: () => {} },
        });
        stream.handler = client.follow(stream);
        stream.sendFields(REQUEST, false);
        stream.sendData(Buffer.alloc(length, "x"), true);
      }
      converse(client, host);
      const received = (recorder: Recorder, id: number) =>
        recorder.events
          .filter((event) => event.startsWith(`${id} data `))
          .reduce((sum, event) => sum + event.length - `${id} data `.length, 0);
      for (const [at, length] of lengths.entries()) {
        assert.equal(received(host, 2 * at + 1), length);
        assert.equal(received(client, 2 * at + 1), length);
        assert.ok(client.events.includes(`${2 * at + 1} grpc-status=0`));
      }
      assert.equal(host.connection.streamCount + client.connection.streamCount, 0);
    }),
    { numRuns: 30 },
  );
});

test("receive() gives the same events however the bytes are split", async () => {
  const padded = frameOf(
    FrameType.data,
    Flag.padded,
    1,
    Buffer.concat([Buffer.from([5]), Buffer.from("padded"), Buffer.alloc(5)]),
  );
  const input = Buffer.concat([
    ...[HELLO, headers(1, false), data(1, "some"), padded, headers(3)],
    ...[frameOf(FrameType.headers, Flag.endStream, 5, REQUEST.subarray(0, 2))],
    frameOf(FrameType.continuation, Flag.endHeaders, 5, REQUEST.subarray(2)),
    ...[frameOf(FrameType.ping, 0, 0, Buffer.from("12345678")), settings(4, 70_000)],
    ...[data(1, ""), data(1, "more", Flag.endStream), headers(7, false), reset(7), headers(4)],
  ]);
  const outcome = (pieces: readonly Buffer[]) => {
    const recorder = new Recorder();
    for (const piece of pieces) recorder.connection.receive(piece);
    return { events: recorder.events, output: recorder.output().toString("hex") };
  };
  const whole = outcome([input]);
  assert.equal(whole.events.length, 13, whole.events.join("\n"));
  await fc.assert(
    fc.property(fc.array(fc.nat(input.length)), (cuts) => {
      const ends = [...cuts, input.length].sort((a, b) => a - b);
      const pieces = ends.map((end, at) => input.subarray(ends[at - 1] ?? 0, end));
      assert.deepEqual(outcome(pieces), whole);
    }),
  );
});

test("a full window holds back data and the trailers after it, but not other streams and PINGs", () => {
  const host = answering(server({}, Buffer.concat([HELLO, settings(4, 10)])), 25);
  host.connection.receive(Buffer.concat([headers(1), headers(3)]));
  const sent = (bytes: Buffer) =>
    framesOf(bytes).map(
      ({ type, streamId, payload }) =>
        `${type} ${streamId}${type === 0 ? ` ${payload.length}` : ""}`,
    );
  assert.deepEqual(sent(host.output()), ["1 1", "0 1 10", "1 3", "0 3 10"]);
  const window = (id: number, more: number) => frameOf(FrameType.windowUpdate, 0, id, number(more));
  host.connection.receive(window(3, 100));
  host.connection.receive(frameOf(FrameType.ping, 0, 0, Buffer.alloc(8)));
  assert.deepEqual(sent(host.output()), ["6 0", "0 3 15", "1 3"]);
  host.connection.receive(settings(4, 0)); // takes 10 from stream 1, whose window is then negative
  host.connection.receive(window(1, 10));
  assert.deepEqual(sent(host.output()), ["4 0"]);
  host.connection.receive(window(1, 15));
  assert.deepEqual(sent(host.output()), ["0 1 15", "1 1"]);
  assert.equal(host.connection.streamCount, 0);
});

test("streams take turns of one frame, so that a small answer never waits for a large one", () => {
  const host = server({}, Buffer.concat([HELLO, settings(4, 1_000_000)]));
  host.connection.receive(frameOf(FrameType.windowUpdate, 0, 0, number(10_000_000)));
  answering(host, 900_000).connection.receive(headers(1));
  answering(host, 20).connection.receive(headers(3));
  const order = framesOf(host.output())
    .filter(({ type }) => type === FrameType.data)
    .map(({ streamId }) => streamId);
  assert.ok(order.indexOf(3) <= 1, `turn ${order.indexOf(3)} of ${order.length}`);
  assert.equal(order.length, 56);
});

test("a peer that allows no header table is told once that ours is empty", () => {
  const host = answering(server({}, Buffer.concat([HELLO, settings(1, 0)])), 1);
  host.connection.receive(Buffer.concat([headers(1), headers(3)]));
  const blocks = framesOf(host.output()).filter(({ type }) => type === FrameType.headers);
  assert.deepEqual(
    blocks.map(({ payload }) => payload[0] === 0x20),
    [true, false, false, false],
  );
});

test("a stream's window grows again when its bytes are taken, the connection's at once", () => {
  const host = server();
  host.isCrediting = false;
  const chunk = data(1, "x".repeat(10_000));
  host.connection.receive(Buffer.concat([headers(1, false), ...Array(10).fill(chunk)]));
  assert.equal(host.connection.isFailed, false);
  assert.deepEqual(framesOf(host.output()), []);
  host.streams[0]?.credit(50_000);
  assert.deepEqual(
    framesOf(host.output()).map(({ streamId, payload }) => [streamId, payload.readUInt32BE()]),
    [[1, 50_000]],
  );
  host.connection.receive(Buffer.concat(Array(6).fill(chunk)));
  assert.equal(host.events.at(-1), `1 cut ${ErrorCode.flowControlError}`);
  assert.equal(host.connection.isFailed, false);
});

test("drain() sends one GOAWAY, serves open streams and ignores later ones", () => {
  const host = server();
  host.connection.receive(headers(1, false));
  host.connection.drain();
  host.connection.drain();
  const [goAway, ...more] = framesOf(host.output());
  assert.deepEqual([goAway?.payload.readUInt32BE(0), more], [1, []]);
  // The fields of an ignored stream still enter the header table: the next block refers to them.
  const indexed = Buffer.concat([REQUEST, Buffer.from("4001610162", "hex")]);
  host.connection.receive(frameOf(FrameType.headers, Flag.endHeaders, 3, indexed));
  host.connection.receive(Buffer.concat([data(3, "late"), reset(3), headers(5)]));
  assert.deepEqual(framesOf(host.output()), []);
  const trailers = Flag.endHeaders | Flag.endStream;
  answering(host, 5).connection.receive(
    frameOf(FrameType.headers, trailers, 1, Buffer.from([0xbe])),
  );
  assert.equal(framesOf(host.output()).length, 3);
  assert.deepEqual([host.connection.streamCount, host.connection.isFailed], [0, false]);
  assert.deepEqual(host.events.slice(1), ["1 a=b", "1 end"]);
});

test("a client's streams above the GOAWAY's id are cut as refused, and it opens no more", () => {
  const client = new Recorder({ role: "client" });
  const none = { fields: () => {}, data: () => {}, end: () => {}, sent: () => {}, cut: () => {} };
  for (let count = 0; count < 2; count++) {
    const stream = client.connection.open(none);
    stream.handler = client.follow(stream);
    stream.sendFields(REQUEST, true);
  }
  const goAway = frameOf(FrameType.goAway, 0, 0, Buffer.concat([number(1), number(0)]));
  client.connection.receive(Buffer.concat([frameOf(FrameType.settings, 0, 0), goAway]));
  assert.deepEqual(client.events, [`3 cut ${ErrorCode.refusedStream}`, "going away"]);
  assert.equal(client.connection.mayOpen, false);
});

test("an answer before the end of the request tells the client to stop sending", () => {
  const host = server();
  host.connection.receive(headers(1, false));
  host.streams[0]?.sendFields(RESPONSE, true);
  const last = framesOf(host.output()).at(-1);
  assert.deepEqual([last?.type, last?.payload.readUInt32BE()], [FrameType.rstStream, 0]);
  host.connection.receive(Buffer.concat([data(1, "late"), data(1, "", Flag.endStream)]));
  assert.deepEqual([framesOf(host.output()), host.connection.isFailed], [[], false]);
});

test("reset streams count until their handlers have finished", () => {
  const host = server({ maxConcurrentStreams: 10 });
  for (let id = 1; id <= 39; id += 2)
    host.connection.receive(Buffer.concat([headers(id), reset(id)]));
  assert.equal(host.streams.length, 10);
  const refusals = framesOf(host.output());
  assert.deepEqual(new Set(refusals.map(({ payload }) => payload.readUInt32BE())), new Set([7]));
  assert.equal(refusals.length, 10);
  host.streams[0]?.sendFields(RESPONSE, true);
  host.streams[1]?.reset();
  assert.equal(host.connection.streamCount, 8);
  host.connection.receive(headers(41));
  assert.equal(host.streams.length, 11);
});

const FLOODS = {
  "resets of requests": (at: number) => Buffer.concat([headers(2 * at + 1), reset(2 * at + 1)]),
  PINGs: () => frameOf(FrameType.ping, 0, 0, Buffer.alloc(8)),
  SETTINGS: () => frameOf(FrameType.settings, 0, 0),
  "empty DATA": (at: number) => (at === 0 ? headers(1, false) : data(1, "")),
  PRIORITY: () => frameOf(FrameType.priority, 0, 1, Buffer.alloc(5)),
  "frames of unknown types": () => frameOf(99, 0, 0),
  "malformed requests": (at: number) =>
    frameOf(FrameType.headers, Flag.endHeaders, 2 * at + 1, RESPONSE),
};

for (const [name, frame] of Object.entries(FLOODS))
  test(`a flood of ${name} ends the connection; a few each second do not`, () => {
    const patient = server();
    patient.onEnd = (stream) => stream.reset();
    for (let at = 0; at < 10_000; at++) {
      patient.connection.receive(frame(at));
      patient.output();
      if (at % 1000 === 0) patient.connection.tick();
    }
    assert.equal(patient.connection.isFailed, false);
    const host = server();
    host.onEnd = (stream) => stream.reset();
    let count = 0;
    while (!host.connection.isFailed && count < 10_000) host.connection.receive(frame(count++));
    assert.ok(count < 2500, `${count} frames`);
    assert.equal(goAwayCode(host.output()), ErrorCode.enhanceYourCalm);
  });

test("a client answers any number of PINGs, since servers send one for a change", () => {
  const client = new Recorder({ role: "client" });
  converse(client, new Recorder());
  const ping = frameOf(FrameType.ping, 0, 0, Buffer.alloc(8));
  for (let count = 0; count < 10_000; count++) {
    client.connection.receive(ping);
    assert.deepEqual(client.output(), frameOf(FrameType.ping, Flag.ack, 0, Buffer.alloc(8)));
  }
  for (let count = 0; count < 20_000; count++) client.connection.receive(ping);
  assert.ok(client.connection.isFailed, "its answers are not read");
});

test("a peer that never reads its answers is cut off", () => {
  const host = server();
  const ping = frameOf(FrameType.ping, 0, 0, Buffer.alloc(8));
  let count = 0;
  for (; !host.connection.isFailed && count < 100_000; count++) {
    host.connection.receive(ping);
    host.connection.tick();
  }
  assert.ok(count < 20_000, `${count} answers`);
});

test("a header block without an end ends the connection, however small its frames are", () => {
  for (const lengthBytes of [0, 1, 16_000]) {
    const host = server();
    host.connection.receive(frameOf(FrameType.headers, 0, 1));
    const part = frameOf(FrameType.continuation, 0, 1, Buffer.alloc(lengthBytes));
    let count = 0;
    for (; !host.connection.isFailed && count < 100; count++) host.connection.receive(part);
    assert.ok(count < 100, `${count} frames of ${lengthBytes} B`);
    assert.equal(goAwayCode(host.output()), ErrorCode.enhanceYourCalm);
  }
});

test("a list of fields that is too long ends its stream, not the connection", () => {
  const host = server();
  const long = encodeFields([{ name: "a", value: "x".repeat(9000) }]);
  const block = Buffer.concat([REQUEST, long]);
  host.connection.receive(frameOf(FrameType.headers, Flag.endHeaders, 1, block));
  host.connection.receive(headers(3));
  assert.deepEqual(host.events, ["3 :method=POST,:scheme=http,:path=/a", "3 end"]);
});

test("bytes that are not HTTP/2 end the connection with the reason", () => {
  const host = new Recorder();
  host.connection.receive(Buffer.from("GET / HTTP/1.1\r\n\r\n"));
  assert.equal(host.connection.isFailed, true);
  assert.match(host.output().toString("latin1"), /speaks HTTP\/2/);
});

test("the memory of data is given back once, however its stream ends", () => {
  const host = server();
  host.connection.receive(Buffer.concat([headers(1, false), headers(3, false), headers(5, false)]));
  const taken = [0, 0, 0, 0];
  const [sent, cut, own] = host.streams;
  for (const [at, stream] of [sent, cut, own].entries()) {
    stream?.sendFields(RESPONSE, false);
    stream?.sendData(Buffer.from("answer"), false, () => taken.splice(at, 1, (taken[at] ?? 0) + 1));
  }
  assert.deepEqual(taken, [0, 0, 0, 0]);
  host.connection.receive(reset(3));
  own?.reset();
  assert.deepEqual(taken, [0, 1, 1, 0]);
  host.output();
  assert.deepEqual(taken, [1, 1, 1, 0]);
  own?.sendData(Buffer.from("late"), false, () => taken.splice(3, 1, 1));
  host.connection.close();
  assert.deepEqual(taken, [1, 1, 1, 1]);
});

test("close() tells each stream once that it has ended", () => {
  const host = server();
  host.connection.receive(Buffer.concat([headers(1, false), headers(3, false)]));
  host.connection.close();
  host.connection.close();
  assert.deepEqual(host.events.slice(2), ["1 cut 8", "3 cut 8"]);
  host.streams[0]?.sendData(Buffer.from("late"), true);
  assert.equal(host.connection.streamCount, 1);
});
