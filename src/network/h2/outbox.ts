/**
 * The bytes that a connection has to send: first frames about the connection, then frames of the
 * streams, which take turns of one DATA frame each.
 *
 * Data is put into frames only when there is room to send them. So answers to a PING overtake
 * waiting data, and a stream that is reset discards its unsent data.
 * @module
 */
import { Flag, FRAME_HEADER_BYTES, PREFACE, putFrameHead, putU32 } from "./frame.ts";
import { NO_DYNAMIC_TABLE } from "./hpack.ts";
import type { Output } from "./output.ts";
import type { SendQueue } from "./send_queue.ts";
import { defaultSettings, TABLE_BYTES_DEFAULT, WINDOW_BYTES_DEFAULT } from "./settings.ts";

/** Shortest DATA frame at the end of a buffer, unless the stream has no more data. */
const DATA_BYTES_MIN = 4096;

/** The sending side of a stream. */
export interface Sender {
  readonly queue: SendQueue;
  /** May be negative after a change of settings. */
  sendWindowBytes: number;
  /** Whether the stream waits for its turn, or for the connection's window. */
  isQueued: boolean;
  /** Called when some of its data was put into a frame. */
  sentData(): void;
  /** Called when its last frame was made. */
  sentAll(): void;
}

export class Outbox {
  readonly peer = defaultSettings();
  readonly #onReady: () => void;
  /** Finished frames about the connection. */
  #frames = Buffer.allocUnsafe(256);
  #framesStart = 0;
  #framesEnd = 0;
  /** Streams that wait for their turn, the next one first. */
  #line: Sender[] = [];
  /** Streams that wait for the connection's window. */
  #blocked: Sender[] = [];
  #windowBytes = WINDOW_BYTES_DEFAULT;
  #mustResizeTable = false;

  constructor(onReady: () => void) {
    this.#onReady = onReady;
  }

  get hasOutput(): boolean {
    return this.#framesEnd > this.#framesStart || this.#line.length > 0;
  }

  get nextDataBytes(): number {
    return this.#line[0]?.queue.pendingBytes ?? 0;
  }

  /** Bytes of frames about the connection that are not sent yet. */
  get backlogBytes(): number {
    return this.#framesEnd - this.#framesStart;
  }

  #reserve(lengthBytes: number): number {
    if (this.#framesStart === this.#framesEnd) {
      this.#framesStart = 0;
      this.#framesEnd = 0;
    }
    const at = this.#framesEnd;
    this.#framesEnd += lengthBytes;
    if (this.#framesEnd > this.#frames.length) {
      const grown = Buffer.allocUnsafe(2 * this.#framesEnd);
      this.#frames.copy(grown, 0, this.#framesStart, at);
      this.#framesEnd -= this.#framesStart;
      this.#framesStart = 0;
      this.#frames = grown;
      return this.#framesEnd - lengthBytes;
    }
    return at;
  }

  preface(): void {
    const at = this.#reserve(PREFACE.length);
    this.#frames.set(PREFACE, at);
  }

  frame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    const lengthBytes = payload.length;
    const at = this.#reserve(FRAME_HEADER_BYTES + lengthBytes);
    const head = { lengthBytes, type, flags, streamId };
    this.#frames.set(payload, putFrameHead(this.#frames, at, head));
    this.#onReady();
  }

  /** A frame whose payload is one number of 32 bits. */
  frameOfNumber(type: number, streamId: number, value: number): void {
    const at = this.#reserve(FRAME_HEADER_BYTES + 4);
    const head = { lengthBytes: 4, type, flags: 0, streamId };
    putU32(this.#frames, putFrameHead(this.#frames, at, head), value);
    this.#onReady();
  }

  acknowledge(type: number, payload: Uint8Array): void {
    this.frame(type, Flag.ack, 0, payload);
  }

  /** To be called when the peer's SETTINGS have changed. */
  settingsChanged(): void {
    // Remembered even if the limit is raised again before the next block: the peer's decoder must
    // be told of the lowest one.
    if (this.peer.headerTableSize < TABLE_BYTES_DEFAULT) this.#mustResizeTable = true;
  }

  /** Enlarges the connection's window. @returns false when it would exceed its limit */
  widen(bytes: number): boolean {
    this.#windowBytes += bytes;
    if (this.#windowBytes > 0x7fff_ffff) return false;
    const blocked = this.#blocked;
    this.#blocked = [];
    for (const sender of blocked) {
      sender.isQueued = false;
      this.enqueue(sender);
    }
    return true;
  }

  /** To be called when a stream has more to send, or more window. */
  enqueue(sender: Sender): void {
    if (sender.isQueued || sender.queue.isEmpty) return;
    if (sender.queue.isDataNext && sender.sendWindowBytes <= 0) return;
    sender.isQueued = true;
    this.#line.push(sender);
    this.#onReady();
  }

  /** Discards the waiting streams: none of them sends anything more. */
  clear(): void {
    this.#line = [];
    this.#blocked = [];
  }

  /**
   * Fills an output whose buffer has at least 64 KiB. @returns the number of bytes to send
   */
  fill(output: Output): number {
    const into = output.buffer;
    let at = Math.min(this.backlogBytes, into.length);
    this.#frames.copy(into, 0, this.#framesStart, this.#framesStart + at);
    this.#framesStart += at;
    while (this.#line.length > 0 && at < into.length) {
      const end = this.#turn(output, at);
      if (end < 0) break;
      at = end;
    }
    return at;
  }

  /**
   * Writes frames of the first waiting stream. @returns where they end; -1 when there is no room
   * for them
   */
  #turn(output: Output, start: number): number {
    const into = output.buffer;
    const [sender] = this.#line;
    if (sender === undefined) return start;
    const { queue } = sender;
    let at = start;
    let hasSentData = false;
    while (!queue.isEmpty) {
      const windowBytes = Math.max(0, Math.min(this.#windowBytes, sender.sendWindowBytes));
      const frameBytesMax = Math.min(this.peer.maxFrameSize, output.turnBytesMax);
      const blockPrefix = this.#mustResizeTable ? NO_DYNAMIC_TABLE : null;
      const limits = { output, frameBytesMax, windowBytes, blockPrefix };
      if (queue.isHeadersNext) {
        const end = queue.putHeaders(limits, at);
        if (end < 0) return at === start ? -1 : at;
        this.#mustResizeTable = false;
        at = end;
        continue;
      }
      if (hasSentData) break;
      if (queue.isDataNext && windowBytes === 0) {
        this.#line.shift();
        sender.isQueued = sender.sendWindowBytes > 0;
        if (sender.isQueued) this.#blocked.push(sender);
        return at;
      }
      const spareBytes = into.length - at - FRAME_HEADER_BYTES;
      if (spareBytes < Math.min(DATA_BYTES_MIN, queue.pendingBytes + 1))
        return at === start ? -1 : at;
      const sentBytes = queue.putData(limits, at);
      at += FRAME_HEADER_BYTES + sentBytes;
      this.#windowBytes -= sentBytes;
      sender.sendWindowBytes -= sentBytes;
      hasSentData = true;
    }
    this.#line.shift();
    sender.isQueued = false;
    this.enqueue(sender);
    if (hasSentData) sender.sentData();
    if (queue.isEmpty && queue.isEnded) sender.sentAll();
    return at;
  }
}
