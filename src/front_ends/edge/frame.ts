/**
 * Frames of the edge protocol between gateway and client. Each WebSocket message holds one frame
 * (docs/reference/edge_protocol.md).
 *
 * Pure. Uses only web types, because it runs in every runtime. Little-endian:
 *
 *     offset  size  what
 *     0       1     type, one of {@link FRAME}
 *     1       1     flags: 1 the last frame of its request in this direction
 *     2       2     zero
 *     4       4     request id; 0: of the connection
 *     8       4     argument: bytes of credit (REQUEST, CREDIT), low 32 bits of the offset in the file (DATA), else 0
 *     12      4     CRC-32C of bytes 0..11 followed by the payload
 *     16            payload
 *
 * So a frame's checksum can be computed from the header and the stored checksum of the payload,
 * without reading the payload again (`src/front_ends/edge/chunks.ts`). A frame with any damaged
 * byte is rejected.
 * @module
 */

export const PROTOCOL_VERSION = 1;
/** The subprotocol that both sides name in `Sec-WebSocket-Protocol`. */
export const SUBPROTOCOL = "rockpool.v1";
/** Path of the gateway on the web ports. */
export const EDGE_PATH = "/edge";
/** Below it, plain HTTP clients get files. */
export const FILES_PATH = "/edge/files";
export const HEADER_BYTES = 16;
/** Number of header bytes that the checksum covers. */
export const SEALED_HEADER_BYTES = 12;
/** Maximum payload of every frame. */
export const PAYLOAD_BYTES_MAX = 1024 * 1024;
/** Maximum payload of a REQUEST. */
export const REQUEST_BYTES_MAX = 256 * 1024;
export const LAST = 1;

/** Numbers never change their meaning. */
export const FRAME = {
  hello: 1,
  welcome: 2,
  request: 3,
  reply: 4,
  data: 5,
  credit: 6,
  cancel: 7,
  error: 8,
  ping: 9,
  pong: 10,
  event: 11,
  moved: 12,
} as const;
export const TYPE_MAX = 12;

/** Codes for closing a socket. They are for people; clients act on the frames sent before. */
export const CLOSE = {
  /** The client sent bytes that are no frame, or an unexpected frame. */
  protocol: 4400,
  unauthenticated: 4401,
  /** This master is not the leader. */
  moved: 4301,
  /** The client did not read for too long, or sent no HELLO. */
  timeout: 4408,
  limit: 4429,
} as const;

export type Frame = {
  readonly type: number;
  readonly isLast: boolean;
  readonly id: number;
  readonly argument: number;
  /** A view on the message. */
  readonly payload: Uint8Array;
};

/** Computes a CRC-32C. @param seed 0, or the CRC of the bytes before */
export type Crc = (bytes: Uint8Array, seed?: number) => number;

export type FrameHeader = {
  readonly type: number;
  readonly isLast?: boolean;
  readonly id?: number;
  readonly argument?: number;
};

/**
 * Makes a frame with room for the payload. The checksum and the payload are still to be filled in.
 */
export function emptyFrame(header: FrameHeader, payloadBytes: number): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(HEADER_BYTES + payloadBytes);
  const view = new DataView(bytes.buffer);
  bytes[0] = header.type;
  bytes[1] = header.isLast ? LAST : 0;
  view.setUint32(4, header.id ?? 0, true);
  view.setUint32(8, header.argument ?? 0, true);
  return bytes;
}

/** Makes a complete frame with a copy of the payload. */
export function encodeFrame(
  header: FrameHeader,
  payload: Uint8Array,
  crc: Crc,
): Uint8Array<ArrayBuffer> {
  const bytes = emptyFrame(header, payload.length);
  bytes.set(payload, HEADER_BYTES);
  new DataView(bytes.buffer).setUint32(SEALED_HEADER_BYTES, frameCrc(bytes, crc), true);
  return bytes;
}

/** Computes the checksum of a frame. */
function frameCrc(bytes: Uint8Array, crc: Crc): number {
  return crc(bytes.subarray(HEADER_BYTES), crc(bytes.subarray(0, SEALED_HEADER_BYTES)));
}

/** @returns the frame, or a text that says why it is invalid */
export function decodeFrame(bytes: Uint8Array, crc: Crc): Frame | string {
  if (bytes.length < HEADER_BYTES) return "too short";
  if (bytes.length > HEADER_BYTES + PAYLOAD_BYTES_MAX) return "too long";
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  if (view.getUint32(SEALED_HEADER_BYTES, true) !== frameCrc(bytes, crc)) return "damaged";
  const type = bytes[0] as number; // the length was checked above
  const flags = bytes[1] as number; // the length was checked above
  if (type < 1 || type > TYPE_MAX || flags > LAST || view.getUint16(2, true) !== 0)
    return "unknown";
  return {
    type,
    isLast: flags === LAST,
    id: view.getUint32(4, true),
    argument: view.getUint32(8, true),
    payload: bytes.subarray(HEADER_BYTES),
  };
}
