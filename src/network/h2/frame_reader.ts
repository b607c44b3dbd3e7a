/**
 * Divides a stream of bytes, which may come in pieces of any size, into frames.
 *
 * Bytes of DATA frames are passed on as they come, without padding, as views of the input. Other
 * frames are passed on whole. So their length is limited to the default of 16 KiB, even if DATA
 * frames may be longer.
 * @module
 */
import { ConnectionError, ErrorCode, Flag, FRAME_HEADER_BYTES, FrameType } from "./frame.ts";
import { FRAME_BYTES_DEFAULT } from "./settings.ts";

const EMPTY = Buffer.alloc(0);

export interface FrameReceiver {
  /** A whole frame of any type except DATA. The payload is valid until this returns. */
  frame(type: number, flags: number, streamId: number, payload: Buffer): void;
  /** A DATA frame begins. @param lengthBytes with padding, as flow control counts it */
  dataBegins(streamId: number, lengthBytes: number): void;
  /** Some bytes of the DATA frame, valid until this returns. */
  data(bytes: Buffer): void;
  dataEnds(isEndOfStream: boolean): void;
}

export class FrameReader {
  readonly #receiver: FrameReceiver;
  readonly #dataBytesMax: number;
  readonly #head = Buffer.alloc(FRAME_HEADER_BYTES);
  #headBytes = 0;
  #isInPayload = false;
  #type = 0;
  #flags = 0;
  #streamId = 0;
  /** Bytes of the payload that have not come yet; for DATA, without padding. */
  #missingBytes = 0;
  /** Padding of a DATA frame that has not come yet; -1 before its length is read. */
  #paddingBytes = 0;
  /** First part of a payload that comes in several parts. */
  #partial: Buffer | null = null;
  #partialBytes = 0;

  constructor(receiver: FrameReceiver, dataBytesMax: number) {
    this.#receiver = receiver;
    this.#dataBytesMax = dataBytesMax;
  }

  /** Whether a frame is only partly received. */
  get isWithinFrame(): boolean {
    return this.#headBytes > 0 || this.#isInPayload;
  }

  /** How many of the next bytes are known to be data of the current frame. */
  get expectedDataBytes(): number {
    const isInData = this.#isInPayload && this.#type === FrameType.data && this.#paddingBytes >= 0;
    return isInData ? this.#missingBytes : 0;
  }

  /** Reads the next bytes. @throws ConnectionError; `read` must not be called again then */
  read(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length) {
      if (!this.#isInPayload) at = this.#readHead(bytes, at);
      else if (this.#type === FrameType.data) at = this.#readData(bytes, at);
      else at = this.#readWhole(bytes, at);
    }
  }

  #readHead(bytes: Buffer, start: number): number {
    const wanted = FRAME_HEADER_BYTES - this.#headBytes;
    const end = Math.min(start + wanted, bytes.length);
    if (end - start === FRAME_HEADER_BYTES) {
      this.#begin(bytes, start);
      return end;
    }
    bytes.copy(this.#head, this.#headBytes, start, end);
    this.#headBytes += end - start;
    if (this.#headBytes < FRAME_HEADER_BYTES) return end;
    this.#headBytes = 0;
    this.#begin(this.#head, 0);
    return end;
  }

  #begin(head: Buffer, at: number): void {
    const lengthBytes = head.readUIntBE(at, 3);
    this.#type = head[at + 3] ?? 0;
    this.#flags = head[at + 4] ?? 0;
    this.#streamId = head.readUInt32BE(at + 5) & 0x7fff_ffff;
    this.#missingBytes = lengthBytes;
    const isData = this.#type === FrameType.data;
    if (lengthBytes > (isData ? this.#dataBytesMax : FRAME_BYTES_DEFAULT))
      throw new ConnectionError(
        ErrorCode.frameSizeError,
        `A frame of ${lengthBytes} B is too long`,
      );
    this.#isInPayload = true;
    if (!isData) {
      if (lengthBytes === 0) this.#deliver(EMPTY);
      return;
    }
    const isPadded = (this.#flags & Flag.padded) !== 0;
    if (isPadded && lengthBytes === 0)
      throw new ConnectionError(
        ErrorCode.frameSizeError,
        "A padded frame has no length of padding",
      );
    this.#paddingBytes = isPadded ? -1 : 0;
    this.#receiver.dataBegins(this.#streamId, lengthBytes);
    if (lengthBytes === 0) this.#endData();
  }

  #readData(bytes: Buffer, start: number): number {
    let at = start;
    if (this.#paddingBytes < 0) {
      const padding = bytes[at++] ?? 0;
      if (padding >= this.#missingBytes)
        throw new ConnectionError(ErrorCode.protocolError, "A frame has more padding than bytes");
      this.#paddingBytes = padding;
      this.#missingBytes -= 1 + padding;
    }
    const end = Math.min(at + this.#missingBytes, bytes.length);
    if (end > at) this.#receiver.data(bytes.subarray(at, end));
    this.#missingBytes -= end - at;
    if (this.#missingBytes > 0) return end;
    const skipped = Math.min(this.#paddingBytes, bytes.length - end);
    this.#paddingBytes -= skipped;
    if (this.#paddingBytes === 0) this.#endData();
    return end + skipped;
  }

  #endData(): void {
    this.#isInPayload = false;
    this.#receiver.dataEnds((this.#flags & Flag.endStream) !== 0);
  }

  #readWhole(bytes: Buffer, start: number): number {
    const end = Math.min(start + this.#missingBytes, bytes.length);
    const isWhole = end - start === this.#missingBytes;
    if (isWhole && this.#partialBytes === 0) {
      this.#deliver(bytes.subarray(start, end));
      return end;
    }
    this.#partial ??= Buffer.allocUnsafeSlow(FRAME_BYTES_DEFAULT);
    bytes.copy(this.#partial, this.#partialBytes, start, end);
    this.#partialBytes += end - start;
    this.#missingBytes -= end - start;
    if (isWhole) this.#deliver(this.#partial.subarray(0, this.#partialBytes));
    return end;
  }

  #deliver(payload: Buffer): void {
    this.#isInPayload = false;
    this.#partialBytes = 0;
    this.#receiver.frame(this.#type, this.#flags, this.#streamId, payload);
  }
}
