/**
 * Header blocks and data that one stream has to send, in order. They are divided into frames as the
 * windows and the buffer allow.
 *
 * Long data is never copied, so it must not be changed before `onTaken`.
 * @module
 */
import { Flag, FRAME_HEADER_BYTES, FrameType, putFrameHead } from "./frame.ts";
import type { Output } from "./output.ts";

type Item = {
  readonly isHeaders: boolean;
  readonly bytes: Uint8Array;
  readonly isEnd: boolean;
  /** Called when the bytes are no longer needed: they are sent, or will never be. */
  readonly onTaken: (() => void) | null;
};

/** The output that frames are put into, and the limits for them. */
export type FrameLimits = {
  readonly output: Output;
  /** Longest payload of a frame. */
  readonly frameBytesMax: number;
  /** Bytes of DATA that flow control allows. */
  readonly windowBytes: number;
  /** Bytes to put before the next header block; null for none. */
  readonly blockPrefix: Uint8Array | null;
};

/** @param sending the output that may still read the bytes; null: none */
function giveBack(onTaken: (() => void) | null, sending: Output | null): void {
  if (onTaken === null) return;
  if (sending === null) onTaken();
  else sending.afterwards(onTaken);
}

export class SendQueue {
  readonly #streamId: number;
  #items: Item[] = [];
  #first = 0;
  /** Bytes of the first item that are already in frames. */
  #sentBytes = 0;
  /** The last output that contains some of the first item, uncopied. */
  #sending: Output | null = null;
  /** Bytes of data that are not in frames yet. */
  #pendingBytes = 0;
  #isEnded = false;
  #hasBegun = false;

  constructor(streamId: number) {
    this.#streamId = streamId;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  get isEmpty(): boolean {
    return this.#first === this.#items.length;
  }

  /** Whether the end of the stream is in the queue, or already sent. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Whether the first header block is in a frame. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  get isHeadersNext(): boolean {
    return this.#items[this.#first]?.isHeaders === true;
  }

  /** Whether the next frame is DATA that needs room in the windows. */
  get isDataNext(): boolean {
    const next = this.#items[this.#first];
    return next !== undefined && !next.isHeaders && next.bytes.length > this.#sentBytes;
  }

  push(item: Item): void {
    this.#items.push(item);
    this.#isEnded ||= item.isEnd;
    if (!item.isHeaders) this.#pendingBytes += item.bytes.length;
  }

  clear(): void {
    const dropped = this.#items.slice(this.#first);
    const sending = this.#sending;
    this.#items = [];
    this.#first = 0;
    this.#sentBytes = 0;
    this.#sending = null;
    this.#pendingBytes = 0;
    for (const [at, { onTaken }] of dropped.entries()) giveBack(onTaken, at === 0 ? sending : null);
  }

  #shift(): void {
    this.#sentBytes = 0;
    this.#sending = null;
    if (++this.#first === this.#items.length) {
      this.#items = [];
      this.#first = 0;
    }
  }

  /**
   * Writes the first item, which is a header block. Adds CONTINUATION frames if one frame is not
   * enough. @returns where it ends; -1 when there is no room
   */
  putHeaders(limits: FrameLimits, start: number): number {
    const { frameBytesMax } = limits;
    const into = limits.output.buffer;
    const item = this.#items[this.#first];
    if (item?.isHeaders !== true) return start;
    const { isEnd } = item;
    const { blockPrefix } = limits;
    const bytes = blockPrefix === null ? item.bytes : Buffer.concat([blockPrefix, item.bytes]);
    const frames = Math.max(1, Math.ceil(bytes.length / frameBytesMax));
    if (start + bytes.length + frames * FRAME_HEADER_BYTES > into.length) return -1;
    let at = start;
    for (let frame = 0; frame < frames; frame++) {
      const piece = bytes.subarray(frame * frameBytesMax, (frame + 1) * frameBytesMax);
      const isFirst = frame === 0;
      const isLast = frame === frames - 1;
      at = putFrameHead(into, at, {
        lengthBytes: piece.length,
        type: isFirst ? FrameType.headers : FrameType.continuation,
        flags: (isFirst && isEnd ? Flag.endStream : 0) | (isLast ? Flag.endHeaders : 0),
        streamId: this.#streamId,
      });
      into.set(piece, at);
      at += piece.length;
    }
    this.#hasBegun = true;
    this.#shift();
    return at;
  }

  /**
   * Writes one DATA frame, with data that comes before the next header block. @returns the length
   * of its payload
   */
  putData(limits: FrameLimits, start: number): number {
    const { output, frameBytesMax, windowBytes } = limits;
    const into = output.buffer;
    const payload = start + FRAME_HEADER_BYTES;
    const end = Math.min(payload + Math.min(frameBytesMax, windowBytes), into.length);
    let at = payload;
    let isEnd = false;
    for (;;) {
      const item = this.#items[this.#first];
      if (item === undefined || item.isHeaders) break;
      const { bytes } = item;
      const count = Math.min(end - at, bytes.length - this.#sentBytes);
      if (count > 0) {
        const sent = this.#sentBytes;
        const piece =
          sent === 0 && count === bytes.length ? bytes : bytes.subarray(sent, sent + count);
        if (output.put(piece, at)) this.#sending = output;
      }
      at += count;
      this.#sentBytes += count;
      this.#pendingBytes -= count;
      if (this.#sentBytes < bytes.length) break;
      const sending = this.#sending;
      this.#shift();
      giveBack(item.onTaken, sending);
      isEnd = item.isEnd;
      if (isEnd) break;
    }
    const lengthBytes = at - payload;
    putFrameHead(into, start, {
      lengthBytes,
      type: FrameType.data,
      flags: isEnd ? Flag.endStream : 0,
      streamId: this.#streamId,
    });
    return lengthBytes;
  }
}
