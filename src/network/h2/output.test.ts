import assert from "node:assert/strict";
import { test } from "node:test";
import { Flag, FrameType, frameOf } from "./frame.ts";
import { Output } from "./output.ts";
import { HELLO, REQUEST, RESPONSE, Recorder } from "./wire_fixture.ts";

const LONG = Buffer.alloc(20_000, "a");

/** A stream of a server that was asked for something. */
function asked() {
  const host = new Recorder();
  const flags = Flag.endHeaders | Flag.endStream;
  host.connection.receive(Buffer.concat([HELLO, frameOf(FrameType.headers, flags, 1, REQUEST)]));
  host.output();
  const [stream] = host.streams;
  assert.ok(stream !== undefined);
  stream.sendFields(RESPONSE, false);
  return { host, stream };
}

test("long data is sent from where it lies, and given back when it is written", () => {
  const { host, stream } = asked();
  const taken: string[] = [];
  stream.sendData(Buffer.from("short"), false, () => taken.push("short"));
  stream.sendData(LONG, false, () => taken.push("long"));
  const output = new Output(Buffer.alloc(65_536));
  const pieces = output.pieces(host.connection.fill(output));
  assert.ok(pieces.some(({ buffer, length }) => buffer === LONG.buffer && length > 8192));
  assert.deepEqual(taken, ["short"]);
  output.written();
  assert.deepEqual(taken, ["short", "long"]);
});

test("data of a stream that is reset meanwhile is given back when it is written", () => {
  const { host, stream } = asked();
  let isTaken = false;
  const beyondWindow = Buffer.alloc(200_000);
  stream.sendData(beyondWindow, false, () => {
    isTaken = true;
  });
  const output = new Output(Buffer.alloc(65_536));
  assert.ok(host.connection.fill(output) > 16_384);
  stream.reset();
  assert.equal(isTaken, false);
  output.written();
  assert.equal(isTaken, true);
});

test("an output for a socket that encrypts is one piece", () => {
  const output = new Output(Buffer.alloc(65_536), true);
  output.put(LONG, 9);
  assert.equal(output.pieces(9 + LONG.length).length, 1);
});
