/**
 * SETTINGS of HTTP/2 (RFC 9113, section 6.5.2): pairs of a 16-bit id and a 32-bit value.
 * @module
 */
import { ConnectionError, ErrorCode, putU32 } from "./frame.ts";

export const WINDOW_BYTES_DEFAULT = 65_535;
export const WINDOW_BYTES_MAX = 0x7fff_ffff;
export const FRAME_BYTES_DEFAULT = 16_384;
export const TABLE_BYTES_DEFAULT = 4096;
const FRAME_BYTES_MAX = 0xff_ffff;
const PAIR_BYTES = 6;

const Id = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

/** The peer's settings that matter for sending. */
export type Settings = {
  headerTableSize: number;
  maxConcurrentStreams: number;
  initialWindowSize: number;
  maxFrameSize: number;
};

/** Settings that are valid until the peer's SETTINGS come. */
export function defaultSettings(): Settings {
  return {
    headerTableSize: TABLE_BYTES_DEFAULT,
    maxConcurrentStreams: Number.POSITIVE_INFINITY,
    initialWindowSize: WINDOW_BYTES_DEFAULT,
    maxFrameSize: FRAME_BYTES_DEFAULT,
  };
}

export type OwnSettings = {
  readonly maxConcurrentStreams: number;
  readonly initialWindowSize: number;
  readonly maxFrameSize: number;
  readonly maxHeaderListSize: number;
};

export function encodeSettings(settings: OwnSettings): Uint8Array {
  const pairs = [
    [Id.enablePush, 0],
    [Id.maxConcurrentStreams, settings.maxConcurrentStreams],
    [Id.initialWindowSize, settings.initialWindowSize],
    [Id.maxFrameSize, settings.maxFrameSize],
    [Id.maxHeaderListSize, settings.maxHeaderListSize],
  ] as const;
  const bytes = new Uint8Array(pairs.length * PAIR_BYTES);
  for (const [at, [id, value]] of pairs.entries()) {
    bytes[at * PAIR_BYTES + 1] = id;
    putU32(bytes, at * PAIR_BYTES + 2, value);
  }
  return bytes;
}

/**
 * Applies a SETTINGS frame of the peer to `settings`. @throws ConnectionError for values that are
 * not allowed
 */
export function applySettings(payload: Buffer, settings: Settings): void {
  if (payload.length % PAIR_BYTES !== 0)
    throw new ConnectionError(ErrorCode.frameSizeError, "SETTINGS are not made of whole pairs");
  for (let at = 0; at < payload.length; at += PAIR_BYTES) {
    applySetting(payload.readUInt16BE(at), payload.readUInt32BE(at + 2), settings);
  }
}

function applySetting(id: number, value: number, settings: Settings): void {
  const refuseUnless = (isAllowed: boolean, code: number, name: string) => {
    if (!isAllowed) throw new ConnectionError(code, `${name} may not be ${value}`);
  };
  switch (id) {
    case Id.headerTableSize:
      settings.headerTableSize = value;
      return;
    case Id.enablePush:
      refuseUnless(value <= 1, ErrorCode.protocolError, "ENABLE_PUSH");
      return;
    case Id.maxConcurrentStreams:
      settings.maxConcurrentStreams = value;
      return;
    case Id.initialWindowSize:
      refuseUnless(value <= WINDOW_BYTES_MAX, ErrorCode.flowControlError, "INITIAL_WINDOW_SIZE");
      settings.initialWindowSize = value;
      return;
    case Id.maxFrameSize: {
      const isAllowed = value >= FRAME_BYTES_DEFAULT && value <= FRAME_BYTES_MAX;
      refuseUnless(isAllowed, ErrorCode.protocolError, "MAX_FRAME_SIZE");
      settings.maxFrameSize = value;
      return;
    }
    default: // Unknown ones are ignored, and MAX_HEADER_LIST_SIZE is advice.
  }
}
