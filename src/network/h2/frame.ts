/**
 * Frames of HTTP/2 (RFC 9113, sections 4 and 6): their header, types, flags and error codes.
 *
 *     offset  size  field
 *     0       3     length of the payload, big-endian
 *     3       1     type
 *     4       1     flags
 *     5       4     reserved bit, stream id of 31 bits, big-endian
 * @module
 */

export const FRAME_HEADER_BYTES = 9;
/** The first bytes that every client sends. */
export const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");

export const FrameType = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const Flag = {
  ack: 0x1,
  endStream: 0x1,
  endHeaders: 0x4,
  padded: 0x8,
  priority: 0x20,
} as const;

export const ErrorCode = {
  noError: 0,
  protocolError: 1,
  internalError: 2,
  flowControlError: 3,
  settingsTimeout: 4,
  streamClosed: 5,
  frameSizeError: 6,
  refusedStream: 7,
  cancel: 8,
  compressionError: 9,
  connectError: 10,
  enhanceYourCalm: 11,
} as const;

/** An error of the peer that ends the whole connection. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export type FrameHead = {
  readonly lengthBytes: number;
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
};

/** Writes the header of a frame. @returns the position of its payload */
export function putFrameHead(into: Uint8Array, at: number, head: FrameHead): number {
  const { lengthBytes, streamId } = head;
  into[at] = lengthBytes >>> 16;
  into[at + 1] = lengthBytes >>> 8;
  into[at + 2] = lengthBytes;
  into[at + 3] = head.type;
  into[at + 4] = head.flags;
  putU32(into, at + 5, streamId);
  return at + FRAME_HEADER_BYTES;
}

export function putU32(into: Uint8Array, at: number, value: number): void {
  into[at] = value >>> 24;
  into[at + 1] = value >>> 16;
  into[at + 2] = value >>> 8;
  into[at + 3] = value;
}

export function goAwayPayload(lastId: number, code: number, reason: string): Buffer {
  const text = Buffer.from(reason, "latin1");
  const payload = Buffer.alloc(8 + text.length);
  payload.writeUInt32BE(lastId, 0);
  payload.writeUInt32BE(code, 4);
  payload.set(text, 8);
  return payload;
}

/** Makes a whole frame. */
export function frameOf(
  type: number,
  flags: number,
  streamId: number,
  payload: Uint8Array = new Uint8Array(0),
): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.length);
  putFrameHead(frame, 0, { lengthBytes: payload.length, type, flags, streamId });
  frame.set(payload, FRAME_HEADER_BYTES);
  return frame;
}
