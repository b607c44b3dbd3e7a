/**
 * Fuzz targets for data from edge clients, the data that workers and masters exchange for them, and
 * the token file.
 * @module
 */

import { crc32c } from "../../src/base/kernels/fallback.ts";
import { decodeFrame, encodeFrame, FRAME, HEADER_BYTES } from "../../src/front_ends/edge/frame.ts";
import { parseHello, parseRequest } from "../../src/front_ends/edge/parse_request.ts";
import {
  ChecksummedChunkReader,
  type Stretch,
  writeStretchHeader,
} from "../../src/front_ends/edge/stretches.ts";
import { parseTokens, signToken, verifyToken } from "../../src/front_ends/edge/tokens.ts";
import type { FuzzTarget } from "./fuzzer.ts";
import { mustEqual } from "./round_trip.ts";

const utf8 = new TextEncoder();
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString("utf8");

const REQUESTS = [
  { op: "status", path: "/a" },
  { op: "list", path: "/", after: "a", limit: 10 },
  { op: "read", path: "/a", offset: 1, length: 2, etag: '"x"' },
  { op: "readMany", ranges: [{ path: "/a", offset: 0, length: 5, etag: '"x"' }] },
  { op: "write", path: "/a", length: 5, overwrite: true },
  { op: "write", path: "/a", length: 5, operation: "0123456789abcdef0123456789abcdef" },
  { op: "delete", path: "/a", recursive: true, operation: "0123456789abcdef0123456789abcdef" },
  { op: "rename", path: "/a", to: "/b", overwrite: false },
  { op: "watch", path: "/a", recursive: true },
  { op: "locate", path: "/a" },
].map((request) => utf8.encode(JSON.stringify(request)));

const frames: FuzzTarget = {
  name: "edge-frame",
  seeds: () => [
    ...REQUESTS.map((payload) =>
      encodeFrame({ type: FRAME.request, id: 7, argument: 1 << 20 }, payload, crc32c),
    ),
    encodeFrame({ type: FRAME.data, id: 1, isLast: true }, new Uint8Array(0), crc32c),
  ],
  run(bytes) {
    const frame = decodeFrame(bytes, crc32c);
    if (typeof frame === "string") return frame;
    const { payload, ...header } = frame;
    mustEqual([...encodeFrame(header, payload, crc32c)], [...bytes], "the frame");
    return `type ${frame.type} ${frame.isLast}`;
  },
  repair(bytes) {
    if (bytes.length < HEADER_BYTES) return bytes;
    const copy = bytes.slice();
    const crc = crc32c(copy.subarray(HEADER_BYTES), crc32c(copy.subarray(0, 12)));
    new DataView(copy.buffer).setUint32(12, crc, true);
    return copy;
  },
};

const requests: FuzzTarget = {
  name: "edge-request",
  seeds: () => [...REQUESTS, utf8.encode('{"version":1,"token":"t","frameBytes":65536}')],
  run(bytes) {
    try {
      const hello = parseHello(bytes);
      return `hello ${hello.token === undefined}`;
    } catch {
      // If it is no HELLO, it may be a request.
      return parseRequest(bytes).op;
    }
  },
};

/** Reads the stretches of a body that arrives in pieces of a given length. */
function stretchesIn(body: Uint8Array, pieceBytes: number): readonly Stretch[] {
  const reader = new ChecksummedChunkReader();
  const found: Stretch[] = [];
  try {
    for (let at = 0; at < body.length;) {
      const buffer = reader.buffer().subarray(0, pieceBytes);
      const some = body.subarray(at, at + buffer.length);
      buffer.set(some);
      const stretch = reader.arrived(buffer.subarray(0, some.length));
      if (stretch !== null) found.push(stretch);
      at += some.length;
    }
  } catch (error) {
    if (!/^A stretch of/.test((error as Error).message)) throw error;
  }
  return found;
}

const stretches: FuzzTarget = {
  name: "edge-stretches",
  seeds: () =>
    [[5], [3, 70_000, 1], [65_536, 65_536]].map((lengths) => {
      const parts = lengths.map((length) => {
        const stretch = new Uint8Array(8 + length).fill(9);
        writeStretchHeader(stretch, 0, length, 77);
        return stretch;
      });
      return Buffer.concat([Uint8Array.of(lengths.length), ...parts]);
    }),
  run(bytes) {
    const body = bytes.subarray(1);
    const read = (pieceBytes: number) =>
      stretchesIn(body, pieceBytes).map((one) => ({ crc: one.crc, bytes: text(one.bytes) }));
    // The result must not depend on the pieces.
    const whole = read(body.length);
    mustEqual(read(1 + ((bytes[0] ?? 0) % 64) * 997), whole, "the stretches");
    return `${Math.min(whole.length, 4)}`;
  },
};

const SECRET = new Uint8Array(32).fill(3);

const tokens: FuzzTarget = {
  name: "edge-tokens",
  seeds: () => [
    utf8.encode("# who\nann read 0123456789abcdef\nbob write fedcba9876543210\n"),
    utf8.encode(signToken({ user: "ann", canWrite: true, expiresMs: 9e15 }, SECRET)),
  ],
  run(bytes) {
    const identity = verifyToken(text(bytes), SECRET, 0);
    if (identity !== null) return `signed ${identity.canWrite}`;
    return `${Math.min(parseTokens(text(bytes), "tokens").size, 3)} tokens`;
  },
};

export const EDGE_TARGETS: readonly FuzzTarget[] = [frames, requests, stretches, tokens];
