/**
 * The protocol between masters on the journal port: frames over TCP.
 *
 * Little-endian:
 * ```
 *  0 u32 body length   4 u8 type   5 u8 version (3)   6 u16 flags (0)
 *  8 u64 sequence: 1 for the first frame of a connection and direction, then one more each
 * 16 u32 CRC-32C of bytes 0..16 and of the body
 * 20 body
 * ```
 * | type | body | who |
 * |---|---|---|
 * | 1 hello | {@link Hello} | first frame of the side that dialled |
 * | 2 answer | {@link HelloAnswer} | the other side: messages may follow, or, with a refusal, the
 * connection is closed | | 3 message | one message of Raft | dialling side |
 * | 4 ping, 5 pong | empty | dialling side, and its answer |
 * | 6 fetch | {@link Fetch} | dialling side of a connection for checkpoints, one at a time |
 * | 7 chunk | {@link Chunk} | its answer |
 *
 * A connection carries messages one way, so each member dials every other one. Bodies are coded
 * with common/codec. A frame that is malformed, too long or unexpected ends the connection.
 * @module
 */
import { ByteWriter, DecodeError } from "../../../base/common/bytes.ts";
import {
  bool,
  branded,
  bytes,
  type Codec,
  decode,
  list,
  nullable,
  oneOf,
  struct,
  text,
  u64,
  uint,
  union,
  type ValueOf,
} from "../../../base/common/codec.ts";
import type { MemberId } from "../../../base/common/ids.ts";
import { ENTRY_BYTES_MAX } from "../../../base/common/limits.ts";
import { decodeMembership, encodeMembership } from "../../raft/membership.ts";
import type { Entry, Membership, Message } from "../../raft/messages.ts";
import { type Greeting, REFUSAL_REASONS } from "../api/peer_transport.ts";
import type { Crc32c } from "../log/record.ts";

export const FRAME_HEADER_BYTES = 20;
const FRAME_VERSION = 3;
export const PROTOCOL_VERSION = 3;
/**
 * Space for an append of the largest size, one more entry of the largest size, and their framing.
 */
export const FRAME_BYTES_MAX = 4 * ENTRY_BYTES_MAX;
/** Limit before the peer is known: enough for a greeting with its addresses. */
export const HELLO_BYTES_MAX = 16 * 1024;

export const FRAME_TYPES = {
  hello: 1,
  answer: 2,
  message: 3,
  ping: 4,
  pong: 5,
  fetch: 6,
  chunk: 7,
} as const;

const memberId = branded<MemberId, bigint>(u64);

const GREETING: Codec<Greeting> = struct({
  standing: oneOf("undecided", "founder", "joiner"),
  id: memberId,
  address: text,
  incarnation: u64,
  groupId: u64,
  hasHistory: bool,
  memberAsOf: nullable(uint),
  namesAsOf: nullable(uint),
  founders: list(text),
});

export const HELLO = struct({
  protocolVersion: uint,
  purpose: oneOf("messages", "checkpoint"),
  /** 0: any master at that address. */
  to: memberId,
  greeting: GREETING,
});
export type Hello = ValueOf<typeof HELLO>;

export const HELLO_ANSWER = struct({
  protocolVersion: uint,
  greeting: GREETING,
  refusal: nullable(struct({ reason: oneOf(...REFUSAL_REASONS), explanation: text })),
  knownAs: oneOf("same", "other", "nobody"),
});
export type HelloAnswer = ValueOf<typeof HELLO_ANSWER>;

export const FETCH = struct({ index: uint, term: uint, offsetBytes: uint, lengthBytes: uint });
export type Fetch = ValueOf<typeof FETCH>;

/** Null: the checkpoint does not exist. */
export const CHUNK = nullable(struct({ totalBytes: uint, bytes }));
export type Chunk = ValueOf<typeof CHUNK>;

const MEMBERSHIP: Codec<Membership> = {
  write: (w, membership) => w.bytes(encodeMembership(membership)),
  read: (r) => decodeMembership(r.bytes()),
};

const envelope = { from: memberId, to: memberId, term: uint };
export const ENTRY_KINDS = [
  "noop",
  "command",
  "config",
  "commands",
] as const satisfies readonly Entry["kind"][];

/**
 * Coded by hand for speed, since a frame may hold thousands: index, term, position of the kind,
 * payload. A decoded payload is a view of the frame's bytes, which nothing else uses.
 */
const ENTRY: Codec<Entry> = {
  write(w, { index, term, kind, payload }) {
    w.varint(index);
    w.varint(term);
    w.u8(ENTRY_KINDS.indexOf(kind));
    w.bytes(payload);
  },
  read(r) {
    const index = r.varint();
    const term = r.varint();
    const at = r.u8();
    const kind = ENTRY_KINDS[at];
    if (kind === undefined) throw new DecodeError(`No kind of entry at ${at}`);
    return { index, term, kind, payload: r.bytes() };
  },
};
const voteRequest = { ...envelope, lastLogIndex: uint, lastLogTerm: uint, isTransfer: bool };
const voteResponse = {
  ...envelope,
  isGranted: bool,
  committed: struct({ index: uint, term: uint }),
};

/** Tags never change their meaning. */
export const MESSAGE: Codec<Message> = union({
  requestVote: [1, struct(voteRequest)],
  requestPreVote: [2, struct(voteRequest)],
  voteResponse: [3, struct(voteResponse)],
  preVoteResponse: [4, struct(voteResponse)],
  appendEntries: [
    5,
    struct({
      ...envelope,
      prevLogIndex: uint,
      prevLogTerm: uint,
      entries: list(ENTRY),
      leaderCommit: uint,
    }),
  ],
  appendAccepted: [6, struct({ ...envelope, matchIndex: uint })],
  appendRejected: [
    7,
    struct({
      ...envelope,
      rejectedIndex: uint,
      hintIndex: uint,
      hintTerm: uint,
      isRepairing: bool,
    }),
  ],
  heartbeat: [8, struct({ ...envelope, commitIndex: uint, readContext: uint })],
  heartbeatResponse: [9, struct({ ...envelope, readContext: uint })],
  timeoutNow: [10, struct(envelope)],
  snapshot: [
    11,
    struct({ ...envelope, snapshot: struct({ index: uint, term: uint, membership: MEMBERSHIP }) }),
  ],
});

export type Frame =
  | { readonly kind: "hello"; readonly hello: Hello }
  | { readonly kind: "answer"; readonly answer: HelloAnswer }
  | { readonly kind: "message"; readonly message: Message }
  | { readonly kind: "ping" }
  | { readonly kind: "pong" }
  | { readonly kind: "fetch"; readonly fetch: Fetch }
  | { readonly kind: "chunk"; readonly chunk: Chunk };

export type Append = Extract<Message, { kind: "appendEntries" }>;

/** Encodes the frames that carry entries, to the same bytes as {@link encodeFrame}. */
export interface AppendEncoder {
  /** @returns bytes that are valid until `release`; null when its memory is full */
  encodeAppend(message: Append, sequence: number): Uint8Array | null;
  /** To be called once for each frame, when its socket has taken it or is closed. */
  readonly release: () => void;
}

const bodyWriter = new ByteWriter();

/** @returns bytes that are valid until the next call */
function bodyOf(frame: Frame): Uint8Array {
  bodyWriter.reset();
  switch (frame.kind) {
    case "hello":
      HELLO.write(bodyWriter, frame.hello);
      break;
    case "answer":
      HELLO_ANSWER.write(bodyWriter, frame.answer);
      break;
    case "message":
      MESSAGE.write(bodyWriter, frame.message);
      break;
    case "fetch":
      FETCH.write(bodyWriter, frame.fetch);
      break;
    case "chunk":
      CHUNK.write(bodyWriter, frame.chunk);
      break;
    case "ping":
    case "pong":
      break;
  }
  return bodyWriter.view();
}

function frameOf(type: number, body: Uint8Array): Frame {
  switch (type) {
    case FRAME_TYPES.hello:
      return { kind: "hello", hello: decode(HELLO, body) };
    case FRAME_TYPES.answer:
      return { kind: "answer", answer: decode(HELLO_ANSWER, body) };
    case FRAME_TYPES.message:
      return { kind: "message", message: decode(MESSAGE, body) };
    case FRAME_TYPES.ping:
      return { kind: "ping" };
    case FRAME_TYPES.pong:
      return { kind: "pong" };
    case FRAME_TYPES.fetch:
      return { kind: "fetch", fetch: decode(FETCH, body) };
    case FRAME_TYPES.chunk:
      return { kind: "chunk", chunk: decode(CHUNK, body) };
    default:
      throw new DecodeError(`No frame has type ${type}`);
  }
}

/** @param sequence 1 for the first frame sent on a connection, rising by one */
export function encodeFrame(frame: Frame, sequence: number, crc32c: Crc32c): Uint8Array {
  const body = bodyOf(frame);
  const out = Buffer.allocUnsafe(FRAME_HEADER_BYTES + body.length);
  out.writeUInt32LE(body.length, 0);
  out.writeUInt32LE(FRAME_TYPES[frame.kind] | (FRAME_VERSION << 8), 4);
  out.writeUIntLE(sequence, 8, 6);
  out.writeUInt16LE(0, 14);
  out.set(body, FRAME_HEADER_BYTES);
  out.writeUInt32LE(crc32c(body, crc32c(out.subarray(0, 16))), 16);
  return out;
}

/** Splits a stream into frames, wherever its chunks end. */
export class FrameReader {
  readonly #crc32c: Crc32c;
  #bytesMax: number;
  #sequence = 0;
  readonly #header = Buffer.alloc(FRAME_HEADER_BYTES);
  readonly #covered = this.#header.subarray(0, 16);
  /** Each frame gets memory of its own, since entries keep it. Null while the header is read. */
  #body: Uint8Array | null = null;
  /** How much of the header or body has arrived. */
  #filledBytes = 0;

  constructor(crc32c: Crc32c, bytesMax: number) {
    this.#crc32c = crc32c;
    this.#bytesMax = bytesMax;
  }

  /** Raises the limit once the peer is known. */
  allow(bytesMax: number): void {
    this.#bytesMax = bytesMax;
  }

  /**
   * @param chunk borrowed until the last frame is taken
   * @returns the frames that `chunk` completes
   * @throws DecodeError when the stream is malformed; the reader cannot be used after that
   */
  *push(chunk: Uint8Array): Generator<Frame> {
    for (let at = 0; ;) {
      const part = this.#body ?? this.#header;
      const count = Math.min(part.length - this.#filledBytes, chunk.length - at);
      part.set(new Uint8Array(chunk.buffer, chunk.byteOffset + at, count), this.#filledBytes);
      at += count;
      this.#filledBytes += count;
      if (this.#filledBytes < part.length) return;
      this.#filledBytes = 0;
      if (this.#body === null) this.#body = new Uint8Array(this.#bodyBytes());
      else {
        this.#body = null;
        yield this.#decode(part);
        if (at === chunk.length) return;
      }
    }
  }

  #bodyBytes(): number {
    const bodyBytes = this.#header.readUInt32LE(0);
    if (bodyBytes + FRAME_HEADER_BYTES > this.#bytesMax)
      throw new DecodeError(`A frame claims ${bodyBytes} B; ${this.#bytesMax} B are the most`);
    return bodyBytes;
  }

  #decode(body: Uint8Array): Frame {
    const header = this.#header;
    if (header.readUInt32LE(16) !== this.#crc32c(body, this.#crc32c(this.#covered)))
      throw new DecodeError("The CRC-32C of a frame does not match");
    const kind = header.readUInt32LE(4);
    if (kind >>> 8 !== FRAME_VERSION)
      throw new DecodeError(`A frame has version ${(kind >>> 8) & 0xff}`);
    this.#sequence += 1;
    if (header.readUInt32LE(8) + header.readUInt32LE(12) * 2 ** 32 !== this.#sequence)
      throw new DecodeError(`Frame ${this.#sequence} has another sequence number`);
    return frameOf(kind & 0xff, body);
  }
}
