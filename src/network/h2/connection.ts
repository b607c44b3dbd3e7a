/**
 * The protocol of one HTTP/2 connection (RFC 9113), without its socket. Turns received bytes into
 * events, and calls into bytes to send.
 *
 * `receive` takes received bytes, split in any way, and `fill` writes the bytes to send. Neither
 * throws because of the peer: if the peer breaks the protocol, it gets a GOAWAY, `isFailed` is
 * true, and nothing more is read. Pure: `tick` tells that time has passed.
 *
 * The work and memory that a peer can cause are bounded. A stream counts until its handler has
 * finished with the request, even if the peer resets it earlier. Frames without progress (PING,
 * SETTINGS, PRIORITY, empty DATA, resets of unanswered requests) are limited per second. There are
 * also limits for answers that the peer does not read, and for received data that no handler has
 * taken.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import { invariant } from "../../base/common/invariant.ts";
import { TransientMap } from "../../base/common/transient_map.ts";
import { faultOf, fieldOf, isInformational, type Message } from "./fields.ts";
import { ConnectionError, ErrorCode, Flag, FrameType, goAwayPayload, PREFACE } from "./frame.ts";
import { FrameReader, type FrameReceiver } from "./frame_reader.ts";
import { blockOf, HeaderBlock } from "./header_block.ts";
import { type DecodedBlock, HpackDecoder } from "./hpack.ts";
import { Outbox } from "./outbox.ts";
import type { Output } from "./output.ts";
import { ReceiveWindow } from "./receive_window.ts";
import { RecentIds } from "./recent_ids.ts";
import {
  applySettings,
  encodeSettings,
  type OwnSettings,
  TABLE_BYTES_DEFAULT,
  WINDOW_BYTES_DEFAULT,
} from "./settings.ts";
import type { Field } from "./static_table.ts";
import { Http2Stream, type StreamHandler, type StreamHost } from "./stream.ts";

export type ConnectionOptions = OwnSettings & {
  readonly role: "server" | "client";
  /** Receive window of the whole connection. */
  readonly connectionWindowBytes: number;
};

export interface ConnectionHandler {
  /**
   * A client has opened a stream. @returns the handler for the rest of the request; null when the
   * stream was answered or reset at once
   */
  request(stream: Http2Stream, fields: readonly Field[]): StreamHandler | null;
  /** There may be bytes to send: call `fill`. Called often. */
  outputReady(): void;
  /** The peer takes no new streams. */
  goingAway(): void;
  pingAnswered(): void;
  /** Decides when a PING is answered. Left out: at once. */
  pinged?(answer: () => void): void;
}

/** Allowed frames without progress: this many at once, and as many more each second. */
const IDLE_FRAMES_MAX = 2000;
/** Unread answers to such frames, in bytes, after which a further one fails the connection. */
const BACKLOG_BYTES_MAX = 256 * 1024;
const STREAM_ID_MAX = 0x7fff_ffff;

/** Checks the fields of a response or trailers. @returns an error code; null when they are valid */
function faultOfMore(stream: Http2Stream, decoded: DecodedBlock, isEnd: boolean): number | null {
  if (stream.isRemoteEnded) return ErrorCode.streamClosed;
  if (decoded.isTooLong) return ErrorCode.enhanceYourCalm;
  const isFirst = !stream.hasReceivedFields;
  const isFaulty = !isValid(decoded, isFirst ? "response" : "trailers");
  return isFaulty || (!isFirst && !isEnd) ? ErrorCode.protocolError : null;
}

function isValid(block: DecodedBlock, message: Message): boolean {
  if (block.validAs !== message && faultOf(block.fields, message) !== null) return false;
  block.validAs = message;
  return true;
}

export class Http2Connection implements FrameReceiver, StreamHost {
  readonly #options: ConnectionOptions;
  readonly #handler: ConnectionHandler;
  readonly #reader: FrameReader;
  readonly #decoder: HpackDecoder;
  readonly #outbox: Outbox;
  readonly #streams = new TransientMap<number, Http2Stream>();
  readonly #recent = new RecentIds();
  /** Received bytes of the client's preface. */
  #prefaceBytes = 0;
  #hasSettings = false;
  #block: HeaderBlock | null = null;
  /** Stream of the DATA frame being received; null when its data is to be dropped. */
  #dataStream: Http2Stream | null = null;
  /** Length of the DATA frame being received. */
  #frameBytes = 0;
  #deliveredBytes = 0;
  readonly #window: ReceiveWindow;
  #nextId = 1;
  /** Highest id of the peer's streams that were accepted. */
  #lastId = 0;
  #leaving: "no" | "draining" | "failed" = "no";
  #isPeerLeaving = false;
  /** Requests that the peer has reset and whose handlers still work on them. */
  #abandonedCount = 0;
  #idleFrames = 0;
  #progress = 0;

  constructor(options: ConnectionOptions, handler: ConnectionHandler) {
    this.#options = options;
    this.#handler = handler;
    invariant(
      options.initialWindowSize >= WINDOW_BYTES_DEFAULT,
      "a peer may fill a default window",
    );
    this.#reader = new FrameReader(this, options.maxFrameSize);
    this.#decoder = new HpackDecoder(TABLE_BYTES_DEFAULT, options.maxHeaderListSize);
    this.#outbox = new Outbox(() => handler.outputReady());
    if (options.role === "client") {
      this.#prefaceBytes = PREFACE.length;
      this.#outbox.preface();
    }
    this.#outbox.frame(FrameType.settings, 0, 0, encodeSettings(options));
    this.#window = new ReceiveWindow(options.connectionWindowBytes, (bytes) => {
      if (!this.isFailed) this.#outbox.frameOfNumber(FrameType.windowUpdate, 0, bytes);
    });
  }

  /** Whether the peer's first SETTINGS have come. */
  get isEstablished(): boolean {
    return this.#hasSettings;
  }

  /** Whether a frame or a header block is only partly received. */
  get isIncomplete(): boolean {
    return this.#block !== null || this.#reader.isWithinFrame;
  }

  /** A number that changes with each received frame and piece of data. */
  get progress(): number {
    return this.#progress;
  }

  get isFailed(): boolean {
    return this.#leaving === "failed";
  }

  get isDraining(): boolean {
    return this.#leaving === "draining";
  }

  /** Open streams, and reset ones whose handlers still work on them. */
  get streamCount(): number {
    return this.#streams.size + this.#abandonedCount;
  }

  get hasOutput(): boolean {
    return this.#outbox.hasOutput;
  }

  receive(bytes: Buffer): void {
    if (this.isFailed) return;
    try {
      const start = this.#readPreface(bytes);
      if (start < bytes.length) this.#reader.read(start === 0 ? bytes : bytes.subarray(start));
    } catch (error) {
      if (error instanceof ConnectionError) this.#fail(error.code, error.message);
      else if (error instanceof DecodeError) this.#fail(ErrorCode.compressionError, error.message);
      else throw error;
    }
  }

  /** Puts bytes to send into an output whose buffer has at least 64 KiB. @returns their number */
  fill(output: Output): number {
    return this.#outbox.fill(output);
  }

  /** To be called once a second. */
  tick(): void {
    this.#idleFrames = Math.max(0, this.#idleFrames - IDLE_FRAMES_MAX);
  }

  ping(): void {
    this.#outbox.frame(FrameType.ping, 0, 0, Buffer.alloc(8));
  }

  /** Whether `open` may be called. */
  get mayOpen(): boolean {
    return (
      this.#leaving === "no" &&
      !this.#isPeerLeaving &&
      this.#nextId <= STREAM_ID_MAX &&
      this.#streams.size < this.streamsMax
    );
  }

  /** Where the next bytes belong, if they are data that a handler takes in place. */
  get target(): Buffer | null {
    const { expectedDataBytes } = this.#reader;
    if (expectedDataBytes === 0 || this.#dataStream?.isOpen !== true) return null;
    return this.#dataStream.handler?.target?.()?.subarray(0, expectedDataBytes) ?? null;
  }

  /** The data that waits in the stream whose turn is next. */
  get nextDataBytes(): number {
    return this.#outbox.nextDataBytes;
  }

  /** How many streams the peer takes at a time. */
  get streamsMax(): number {
    return this.#outbox.peer.maxConcurrentStreams;
  }

  /**
   * Opens a stream. The caller must send its first fields in the same turn of the event loop,
   * because streams must begin in the order of their ids.
   */
  open(handler: StreamHandler): Http2Stream {
    invariant(
      this.#options.role === "client" && this.mayOpen,
      "a client opens streams while it may",
    );
    const stream = this.#newStream(this.#nextId);
    this.#nextId += 2;
    stream.handler = handler;
    return stream;
  }

  /**
   * Sends a GOAWAY: open streams are served to their end, and new ones are ignored, which clients
   * repeat on another connection. Does nothing when called again.
   */
  drain(): void {
    if (this.#leaving !== "no") return;
    this.#leaving = "draining";
    this.#sendGoAway(ErrorCode.noError, "");
  }

  /** To be called when the socket is closed. */
  close(): void {
    this.#leaving = "failed";
    this.#cutAll(ErrorCode.cancel);
  }

  #fail(code: number, reason: string): void {
    if (this.isFailed) return;
    this.#leaving = "failed";
    this.#cutAll(code);
    this.#sendGoAway(code, reason);
  }

  #cutAll(code: number): void {
    this.#outbox.clear();
    for (const stream of [...this.#streams.values()]) this.#cut(stream, code);
  }

  #sendGoAway(code: number, reason: string): void {
    this.#outbox.frame(FrameType.goAway, 0, 0, goAwayPayload(this.#lastId, code, reason));
  }

  #newStream(id: number): Http2Stream {
    const stream = new Http2Stream(id, this, {
      send: this.#outbox.peer.initialWindowSize,
      receive: this.#options.initialWindowSize,
    });
    this.#streams.set(id, stream);
    return stream;
  }

  // Calls from streams (StreamHost).

  hasMore(stream: Http2Stream): void {
    this.#outbox.enqueue(stream);
  }

  credit(stream: Http2Stream, bytes: number): void {
    stream.heldBytes -= bytes;
    invariant(stream.heldBytes >= 0, "room is given for what was received");
    this.#window.release(bytes);
    stream.creditBytes += bytes;
    if (stream.isRemoteEnded || stream.creditBytes * 4 < this.#options.initialWindowSize) return;
    stream.receiveWindowBytes += stream.creditBytes;
    this.#outbox.frameOfNumber(FrameType.windowUpdate, stream.id, stream.creditBytes);
    stream.creditBytes = 0;
  }

  reset(stream: Http2Stream, errorCode: number): void {
    this.#forget(stream, "reset");
    // The server does not know of a request that was not sent.
    if (this.#options.role === "client" && !stream.queue.hasBegun) return;
    this.#outbox.frameOfNumber(FrameType.rstStream, stream.id, errorCode);
  }

  sentAll(stream: Http2Stream): void {
    if (stream.isRemoteEnded) {
      stream.close();
      this.#forget(stream, "whole");
    } else if (this.#options.role === "server") stream.reset(ErrorCode.noError); // The client need not send the rest.
  }

  settled(): void {
    if (this.#options.role === "server") this.#abandonedCount--;
    this.#handler.outputReady(); // A draining connection may be closed now.
  }

  #forget(stream: Http2Stream, ending: "reset" | "whole"): void {
    this.#streams.delete(stream.id);
    this.#recent.add(stream.id, ending);
    this.#window.release(stream.heldBytes);
    stream.heldBytes = 0;
    if (this.#dataStream === stream) this.#dataStream = null;
  }

  /** Ends a stream because of the peer. Its handler is told, and counts until it has finished. */
  #cut(stream: Http2Stream, errorCode: number): void {
    this.#forget(stream, "whole");
    if (this.#options.role === "server" && !stream.queue.isEnded) this.#abandonedCount++;
    stream.cut(errorCode);
  }

  /** Resets a stream because the peer broke the protocol on it. */
  #refuse(id: number, errorCode: number): void {
    this.#countIdleFrame();
    const stream = this.#streams.get(id);
    if (stream !== undefined) this.#cut(stream, errorCode);
    this.#recent.add(id, "reset");
    this.#outbox.frameOfNumber(FrameType.rstStream, id, errorCode);
  }

  // Received frames (FrameReceiver).

  #readPreface(bytes: Buffer): number {
    if (this.#prefaceBytes === PREFACE.length) return 0;
    const count = Math.min(PREFACE.length - this.#prefaceBytes, bytes.length);
    const wanted = PREFACE.subarray(this.#prefaceBytes, this.#prefaceBytes + count);
    if (!wanted.equals(bytes.subarray(0, count)))
      throw new ConnectionError(
        ErrorCode.protocolError,
        "This port speaks HTTP/2 with prior knowledge",
      );
    this.#prefaceBytes += count;
    return count;
  }

  #countIdleFrame(weight = 1): void {
    this.#idleFrames += weight;
    if (this.#idleFrames > IDLE_FRAMES_MAX || this.#outbox.backlogBytes > BACKLOG_BYTES_MAX)
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "Too many frames that move nothing");
  }

  /**
   * Checks that a frame is allowed now, and belongs to a stream or to the connection as its type
   * demands.
   */
  #expect(type: number, streamId: number): void {
    const isOfStream =
      type === FrameType.data ||
      type === FrameType.headers ||
      type === FrameType.priority ||
      type === FrameType.rstStream ||
      type === FrameType.continuation;
    const isOfConnection =
      type === FrameType.settings || type === FrameType.ping || type === FrameType.goAway;
    if (!this.#hasSettings && type !== FrameType.settings)
      throw new ConnectionError(ErrorCode.protocolError, "SETTINGS come first");
    if ((isOfStream && streamId === 0) || (isOfConnection && streamId !== 0))
      throw new ConnectionError(
        ErrorCode.protocolError,
        `A frame of type ${type} has a wrong stream`,
      );
    const isContinued = type === FrameType.continuation && this.#block?.streamId === streamId;
    if (this.#block !== null ? !isContinued : type === FrameType.continuation)
      throw new ConnectionError(ErrorCode.protocolError, "A header block is in pieces");
  }

  frame(type: number, flags: number, streamId: number, payload: Buffer): void {
    if (this.isFailed) return;
    if (type !== FrameType.continuation) this.#progress++;
    this.#expect(type, streamId);
    switch (type) {
      case FrameType.headers:
        this.#onHeaders(flags, streamId, payload);
        return;
      case FrameType.continuation:
        this.#onContinuation(flags, payload);
        return;
      case FrameType.priority:
        this.#onPriority(streamId, payload);
        return;
      case FrameType.rstStream:
        this.#onReset(streamId, payload);
        return;
      case FrameType.settings:
        this.#onSettings(flags, payload);
        return;
      case FrameType.ping:
        this.#onPing(flags, payload);
        return;
      case FrameType.goAway:
        this.#onGoAway(payload);
        return;
      case FrameType.windowUpdate:
        this.#onWindowUpdate(streamId, payload);
        return;
      case FrameType.pushPromise:
        throw new ConnectionError(ErrorCode.protocolError, "Nobody may push");
      default: // Other types are extensions, which must be ignored.
        this.#countIdleFrame();
    }
  }

  /** Whether the id was never used. */
  #isIdle(id: number): boolean {
    const isOurs = (id % 2 === 1) === (this.#options.role === "client");
    return isOurs ? id >= this.#nextId : id > this.#lastId && !this.#isIgnored(id);
  }

  /** Whether a stream began after our GOAWAY. */
  #isIgnored(id: number): boolean {
    return this.#leaving === "draining" && id > this.#lastId;
  }

  #onHeaders(flags: number, id: number, payload: Buffer): void {
    const { block, dependsOn } = blockOf(payload, flags);
    const isEnd = (flags & Flag.endStream) !== 0;
    if ((flags & Flag.endHeaders) === 0) {
      this.#block = new HeaderBlock(id, isEnd);
      this.#block.add(block);
    } else this.#onBlock(id, this.#decoder.decode(block), isEnd, dependsOn === id);
  }

  #onContinuation(flags: number, payload: Buffer): void {
    const block = this.#block;
    if (block === null) return;
    block.add(payload);
    if ((flags & Flag.endHeaders) === 0) return;
    this.#block = null;
    this.#onBlock(block.streamId, this.#decoder.decode(block.whole()), block.isEndOfStream, false);
  }

  #onBlock(id: number, decoded: DecodedBlock, isEnd: boolean, isLoop: boolean): void {
    const stream = this.#streams.get(id);
    const ending = this.#recent.endingOf(id);
    if (stream === undefined && (ending === "reset" || this.#isIgnored(id))) return;
    if (ending === "whole")
      throw new ConnectionError(ErrorCode.streamClosed, "HEADERS are for a stream that has ended");
    const fault =
      stream === undefined
        ? this.#faultOfRequest(id, decoded, isLoop)
        : faultOfMore(stream, decoded, isEnd);
    if (fault !== null) this.#refuse(id, fault);
    else if (stream === undefined) this.#begin(id, decoded.fields, isEnd);
    else if (stream.hasReceivedFields || isEnd || !isInformational(decoded.fields)) {
      stream.hasReceivedFields = true;
      stream.handler?.fields(decoded.fields);
      if (isEnd && stream.isOpen) this.#endRemote(stream);
    }
  }

  #faultOfRequest(id: number, decoded: DecodedBlock, isLoop: boolean): number | null {
    if (this.#options.role === "client" || id % 2 === 0 || id <= this.#lastId)
      throw new ConnectionError(ErrorCode.protocolError, `Stream ${id} cannot begin`);
    this.#lastId = id;
    if (this.streamCount >= this.#options.maxConcurrentStreams) return ErrorCode.refusedStream;
    if (decoded.isTooLong) return ErrorCode.enhanceYourCalm;
    const isFaulty = isLoop || !isValid(decoded, "request");
    return isFaulty ? ErrorCode.protocolError : null;
  }

  #begin(id: number, fields: readonly Field[], isEnd: boolean): void {
    const stream = this.#newStream(id);
    stream.hasReceivedFields = true;
    const length = fieldOf(fields, "content-length");
    if (length !== undefined && /^\d{1,15}$/.test(length)) stream.missingBytes = Number(length);
    stream.handler = this.#handler.request(stream, fields);
    if (isEnd && stream.isOpen) this.#endRemote(stream);
  }

  #endRemote(stream: Http2Stream): void {
    if (stream.missingBytes > 0) {
      this.#refuse(stream.id, ErrorCode.protocolError);
      return;
    }
    stream.isRemoteEnded = true;
    stream.handler?.end();
    if (stream.isOpen && stream.queue.isEnded && stream.queue.isEmpty) this.sentAll(stream);
  }

  dataBegins(id: number, lengthBytes: number): void {
    this.#expect(FrameType.data, id);
    this.#frameBytes = lengthBytes;
    this.#deliveredBytes = 0;
    this.#window.take(lengthBytes);
    const stream = this.#streams.get(id);
    this.#dataStream = stream ?? null;
    if (stream === undefined) {
      if (this.#isIdle(id))
        throw new ConnectionError(ErrorCode.protocolError, "DATA is for a stream that never began");
      if (this.#recent.endingOf(id) !== "reset" && !this.#isIgnored(id))
        this.#refuse(id, ErrorCode.streamClosed);
      return;
    }
    stream.receiveWindowBytes -= lengthBytes;
    stream.heldBytes += lengthBytes;
    this.#window.hold(lengthBytes);
    if (stream.isRemoteEnded) this.#refuse(id, ErrorCode.streamClosed);
    else if (!stream.hasReceivedFields) this.#refuse(id, ErrorCode.protocolError);
    else if (stream.receiveWindowBytes < 0) this.#refuse(id, ErrorCode.flowControlError);
  }

  data(bytes: Buffer): void {
    const stream = this.#dataStream;
    this.#deliveredBytes += bytes.length;
    this.#progress++;
    if (stream === null || this.isFailed) return;
    if (stream.missingBytes >= 0) {
      stream.missingBytes -= bytes.length;
      if (stream.missingBytes < 0) this.#refuse(stream.id, ErrorCode.protocolError);
    }
    if (stream.isOpen) stream.handler?.data(bytes);
  }

  dataEnds(isEndOfStream: boolean): void {
    const stream = this.#dataStream;
    this.#dataStream = null;
    if (this.isFailed) return;
    this.#window.release(0);
    if (this.#deliveredBytes === 0 && !isEndOfStream) this.#countIdleFrame();
    if (stream === null || !stream.isOpen) return;
    const paddingBytes = this.#frameBytes - this.#deliveredBytes;
    if (paddingBytes > 0) stream.credit(paddingBytes);
    if (isEndOfStream) this.#endRemote(stream);
  }

  #onPriority(id: number, payload: Buffer): void {
    this.#countIdleFrame();
    if (payload.length !== 5) this.#refuse(id, ErrorCode.frameSizeError);
    else if ((payload.readUInt32BE(0) & 0x7fff_ffff) === id)
      this.#refuse(id, ErrorCode.protocolError);
  }

  #onReset(id: number, payload: Buffer): void {
    if (payload.length !== 4)
      throw new ConnectionError(ErrorCode.frameSizeError, "RST_STREAM has no code");
    if (this.#isIdle(id))
      throw new ConnectionError(
        ErrorCode.protocolError,
        "RST_STREAM is for a stream that never began",
      );
    const stream = this.#streams.get(id);
    if (stream?.hasSentData !== true) this.#countIdleFrame();
    if (stream !== undefined) this.#cut(stream, payload.readUInt32BE(0));
  }

  #onSettings(flags: number, payload: Buffer): void {
    if ((flags & Flag.ack) !== 0) {
      if (payload.length > 0)
        throw new ConnectionError(ErrorCode.frameSizeError, "An acknowledgement has settings");
      if (!this.#hasSettings)
        throw new ConnectionError(ErrorCode.protocolError, "SETTINGS come first");
      return;
    }
    if (this.#hasSettings) this.#countIdleFrame();
    this.#hasSettings = true;
    const { peer } = this.#outbox;
    const before = peer.initialWindowSize;
    applySettings(payload, peer);
    this.#outbox.settingsChanged();
    this.#outbox.acknowledge(FrameType.settings, new Uint8Array(0));
    const more = peer.initialWindowSize - before;
    if (more !== 0) for (const stream of [...this.#streams.values()]) this.#widen(stream, more);
  }

  #onPing(flags: number, payload: Buffer): void {
    if (payload.length !== 8)
      throw new ConnectionError(ErrorCode.frameSizeError, "A PING has not 8 bytes");
    if ((flags & Flag.ack) !== 0) {
      this.#handler.pingAnswered();
      return;
    }
    this.#countIdleFrame(this.#options.role === "client" ? 0 : 1); // calls make servers send them
    const kept = Buffer.from(payload);
    const answer = () => this.#outbox.acknowledge(FrameType.ping, kept);
    if (this.#handler.pinged === undefined) answer();
    else this.#handler.pinged(answer);
  }

  #onGoAway(payload: Buffer): void {
    if (payload.length < 8)
      throw new ConnectionError(ErrorCode.frameSizeError, "A GOAWAY is cut off");
    const lastId = payload.readUInt32BE(0) & 0x7fff_ffff;
    this.#isPeerLeaving = true;
    if (this.#options.role === "client")
      for (const stream of [...this.#streams.values()])
        if (stream.id > lastId) this.#cut(stream, ErrorCode.refusedStream);
    this.#handler.goingAway();
  }

  #onWindowUpdate(id: number, payload: Buffer): void {
    if (payload.length !== 4)
      throw new ConnectionError(ErrorCode.frameSizeError, "A WINDOW_UPDATE has no number");
    const bytes = payload.readUInt32BE(0) & 0x7fff_ffff;
    if (id === 0) {
      if (bytes === 0)
        throw new ConnectionError(ErrorCode.protocolError, "A window grows by nothing");
      if (!this.#outbox.widen(bytes))
        throw new ConnectionError(
          ErrorCode.flowControlError,
          "The connection's window is too large",
        );
      return;
    }
    if (this.#isIdle(id))
      throw new ConnectionError(
        ErrorCode.protocolError,
        "A window is of a stream that never began",
      );
    const stream = this.#streams.get(id);
    if (bytes === 0) this.#refuse(id, ErrorCode.protocolError);
    else if (stream !== undefined) this.#widen(stream, bytes);
  }

  #widen(stream: Http2Stream, bytes: number): void {
    stream.sendWindowBytes += bytes;
    if (stream.sendWindowBytes > 0x7fff_ffff) this.#refuse(stream.id, ErrorCode.flowControlError);
    else this.#outbox.enqueue(stream);
  }
}
