/**
 * The HTTP/2 engine as a server: whatever a client sends, it must go on or say goodbye, and tell
 * the same however the bytes are split.
 * @module
 */
import { Flag, FrameType, frameOf } from "../../src/network/h2/frame.ts";
import { framesOf, HELLO, REQUEST, RESPONSE, Recorder } from "../../src/network/h2/wire_fixture.ts";
import type { FuzzTarget } from "./fuzzer.ts";

const CONTINUED = Flag.endStream;
const WHOLE = Flag.endStream | Flag.endHeaders;

function conversations(): Uint8Array[] {
  const word = Buffer.from([0, 0, 0, 8]);
  const request = frameOf(FrameType.headers, Flag.endHeaders, 1, REQUEST);
  const rest = [
    [frameOf(FrameType.headers, WHOLE, 1, REQUEST), frameOf(FrameType.ping, 0, 0, Buffer.alloc(8))],
    [
      request,
      frameOf(FrameType.data, Flag.endStream | Flag.padded, 1, Buffer.from("\x02body\0\0")),
    ],
    [
      frameOf(FrameType.headers, CONTINUED, 1, REQUEST.subarray(0, 3)),
      frameOf(FrameType.continuation, Flag.endHeaders, 1, REQUEST.subarray(3)),
    ],
    [request, frameOf(FrameType.rstStream, 0, 1, word)],
    [request, frameOf(FrameType.windowUpdate, 0, 1, word), frameOf(FrameType.headers, WHOLE, 1)],
    [frameOf(FrameType.settings, 0, 0, Buffer.from([0, 4, 0, 0, 0, 9])), request],
    [frameOf(FrameType.goAway, 0, 0, Buffer.alloc(8)), frameOf(FrameType.priority, 0, 3, word)],
  ];
  // The first byte says where the input is split.
  return rest.map((frames) => Buffer.concat([Buffer.from([40]), HELLO, ...frames]));
}

function outcomeOf(pieces: readonly Buffer[]): {
  readonly events: string;
  readonly output: Buffer;
} {
  const host = new Recorder();
  host.onEnd = (stream) => {
    stream.sendFields(RESPONSE, false);
    stream.sendData(Buffer.from("answer"), true);
  };
  for (const piece of pieces) host.connection.receive(piece);
  return { events: host.events.join("\n"), output: host.output() };
}

const server: FuzzTarget = {
  name: "http2-server",
  weight: 2,
  seeds: conversations,
  run(input) {
    const [at = 0] = input;
    const bytes = Buffer.from(input.subarray(1));
    const whole = outcomeOf([bytes]);
    const split = outcomeOf([bytes.subarray(0, at), bytes.subarray(at)]);
    if (whole.events !== split.events || !whole.output.equals(split.output))
      throw new Error("Bytes mean something else when they are split");
    const goodbye = framesOf(whole.output).find(({ type }) => type === FrameType.goAway);
    const kinds = new Set(framesOf(whole.output).map(({ type }) => type));
    return goodbye === undefined
      ? `goes on ${[...kinds]}`
      : `ends ${goodbye.payload.subarray(8).toString("latin1").replace(/\d+/g, "#")}`;
  },
};

export const HTTP2_TARGETS: readonly FuzzTarget[] = [server];
