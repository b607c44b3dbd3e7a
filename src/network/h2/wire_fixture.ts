/**
 * Connections without sockets, for tests: they record their events, and the test carries bytes from
 * one to the other.
 * @module
 */
import { type ConnectionHandler, type ConnectionOptions, Http2Connection } from "./connection.ts";
import { FRAME_HEADER_BYTES, FrameType, frameOf, PREFACE } from "./frame.ts";
import { encodeFields } from "./hpack.ts";
import { Output } from "./output.ts";
import type { Field } from "./static_table.ts";
import type { Http2Stream, StreamHandler } from "./stream.ts";

export const CONNECTION: ConnectionOptions = {
  role: "server",
  connectionWindowBytes: 1_000_000,
  maxConcurrentStreams: 100,
  initialWindowSize: 100_000,
  maxFrameSize: 65_536,
  maxHeaderListSize: 8192,
};

/** Shared buffer for output, which is copied at once. */
const OUTPUT = Buffer.alloc(65_536);

/** One end of a connection, which records what it receives. Consecutive data is one event. */
export class Recorder implements ConnectionHandler {
  readonly connection: Http2Connection;
  readonly events: string[] = [];
  readonly streams: Http2Stream[] = [];
  /** Called on a server when a request has ended. */
  onEnd: (stream: Http2Stream) => void = () => {};
  isCrediting = true;

  constructor(options: Partial<ConnectionOptions> = {}) {
    this.connection = new Http2Connection({ ...CONNECTION, ...options }, this);
  }

  request(stream: Http2Stream, fields: readonly Field[]): StreamHandler {
    this.events.push(`${stream.id} ${fields.map(({ name, value }) => `${name}=${value}`)}`);
    return this.follow(stream);
  }

  outputReady(): void {}

  pingAnswered(): void {}

  goingAway(): void {
    this.events.push("going away");
  }

  follow(stream: Http2Stream): StreamHandler {
    this.streams.push(stream);
    const tell = (event: string) => this.events.push(`${stream.id} ${event}`);
    return {
      fields: (fields) => tell(`${fields.map(({ name, value }) => `${name}=${value}`)}`),
      data: (bytes) => {
        const last = this.events.at(-1) ?? "";
        if (last.startsWith(`${stream.id} data `)) this.events.pop();
        const before = last.startsWith(`${stream.id} data `) ? last : `${stream.id} data `;
        this.events.push(before + bytes.toString("latin1"));
        if (this.isCrediting) stream.credit(bytes.length);
      },
      end: () => {
        tell("end");
        this.onEnd(stream);
      },
      sent: () => {},
      cut: (errorCode) => tell(`cut ${errorCode}`),
    };
  }

  /** All bytes to send now. */
  output(): Buffer {
    const parts: Buffer[] = [];
    for (;;) {
      const output = new Output(OUTPUT);
      const lengthBytes = this.connection.fill(output);
      if (lengthBytes === 0) return Buffer.concat(parts);
      parts.push(Buffer.concat(output.pieces(lengthBytes)));
      output.written();
    }
  }
}

/** Carries bytes between two ends until neither has more to send. */
export function converse(a: Recorder, b: Recorder): void {
  for (;;) {
    const fromA = a.output();
    b.connection.receive(fromA);
    const fromB = b.output();
    a.connection.receive(fromB);
    if (fromA.length + fromB.length === 0) return;
  }
}

export type Frame = {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  readonly payload: Buffer;
};

export function framesOf(bytes: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + FRAME_HEADER_BYTES + bytes.readUIntBE(at, 3);
    frames.push({
      type: bytes.readUInt8(at + 3),
      flags: bytes.readUInt8(at + 4),
      streamId: bytes.readUInt32BE(at + 5),
      payload: bytes.subarray(at + FRAME_HEADER_BYTES, end),
    });
    at = end;
  }
  return frames;
}

/** Error code of the GOAWAY in sent bytes; null if there is none. */
export function goAwayCode(bytes: Buffer): number | null {
  const frame = framesOf(bytes).find(({ type }) => type === FrameType.goAway);
  return frame === undefined ? null : frame.payload.readUInt32BE(4);
}

/** The first bytes of a client: the preface and empty SETTINGS. */
export const HELLO = Buffer.concat([PREFACE, frameOf(FrameType.settings, 0, 0)]);

export const REQUEST = encodeFields([
  { name: ":method", value: "POST" },
  { name: ":scheme", value: "http" },
  { name: ":path", value: "/a" },
]);
export const RESPONSE = encodeFields([{ name: ":status", value: "200" }]);
export const TRAILERS = encodeFields([{ name: "grpc-status", value: "0" }]);
