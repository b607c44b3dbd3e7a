/**
 * One running request of a client: its incoming and outgoing data.
 *
 * Data is sent only with credit. Data and replies both wait until the socket has room. So a slow
 * client costs only one buffer of the socket, and one chunk for each of its reads.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { abortable } from "../../base/world/waiting.ts";
import { crcOf, piecesOf } from "./chunks.ts";
import { Credit, cancelled } from "./credit.ts";
import {
  type Crc,
  emptyFrame,
  encodeFrame,
  FRAME,
  HEADER_BYTES,
  SEALED_HEADER_BYTES,
} from "./frame.ts";
import { FIRST_UPLOAD_BYTES, type Release, type Transfer } from "./memory_budget.ts";
import type { EdgeChunk, EdgeCounters, EdgeWire } from "./ports.ts";
import { failureOf } from "./single_calls.ts";

/** Nothing more is written while the socket buffers more than this. */
export const BUFFERED_BYTES_MAX = 1024 * 1024;
/**
 * Limits for the unprocessed part of an upload: bytes, and frames, since each frame has its own
 * cost.
 */
export const UPLOAD_WINDOW_BYTES = 1024 * 1024;
const UPLOAD_FRAMES_MAX = 4096;
/** Not 0, since nobody reports when a ping or pong has left. */
export const FLUSHED_BYTES = 16 * 1024;

export type CallDeps = {
  readonly wire: EdgeWire;
  readonly crc: Crc;
  readonly counters: EdgeCounters;
};

export type CallOptions = {
  readonly id: number;
  /** Largest payload of a DATA frame. */
  readonly frameBytes: number;
  readonly creditBytes: number;
};

export class EdgeCall {
  readonly id: number;
  readonly frameBytes: number;
  readonly credit: Credit;
  readonly #deps: CallDeps;
  readonly #aborter = new AbortController();
  #arrived: Uint8Array[] = [];
  #arrivedBytes = 0;
  #hasArrivedAll = false;
  /** Null unless it is an upload. */
  #upload: Transfer | null = null;
  #uploadFailure: RockpoolError | null = null;
  #wake: (() => void) | null = null;
  #creditAwaitedMs: number | null = null;
  /** The wire's `queuedCount` after the latest data of this call. */
  #dataCount = 0;

  constructor(deps: CallDeps, options: CallOptions) {
    this.#deps = deps;
    this.id = options.id;
    this.frameBytes = options.frameBytes;
    this.credit = new Credit(options.creditBytes);
  }

  get signal(): AbortSignal {
    return this.#aborter.signal;
  }

  /** True for an upload that waits for memory. */
  get awaitsAdmission(): boolean {
    return this.#upload?.isWaiting() === true;
  }

  /** True while the socket holds data of this call, also after the call has ended. */
  get hasUnsentData(): boolean {
    const { wire } = this.#deps;
    return wire.bufferedBytes() > FLUSHED_BYTES && wire.sentCount() < this.#dataCount;
  }

  abort(): void {
    this.#aborter.abort(cancelled());
    this.#wake?.();
  }

  /** Ends the call if it has waited too long for credit. @returns whether it did */
  endIfForgotten(nowMs: number, creditWaitMs: number): boolean {
    if (!this.credit.isAwaited) this.#creditAwaitedMs = null;
    this.#creditAwaitedMs ??= this.credit.isAwaited ? nowMs : null;
    if (this.#creditAwaitedMs === null || nowMs - this.#creditAwaitedMs <= creditWaitMs)
      return false;
    this.cutOff(
      new RockpoolError(
        "UNAVAILABLE",
        "What was asked for is not taken",
        "Read on from where it stood",
      ),
    );
    return true;
  }

  /** Ends a read with an error, unless it has ended. */
  cutOff(error: RockpoolError): void {
    if (!this.signal.aborted) this.fail(error);
    this.abort();
  }

  /** Sends a JSON document. By default this is the last frame. */
  async reply(document: unknown, isLast = true): Promise<void> {
    await this.whenDrained();
    this.#send(FRAME.reply, isLast, 0, new TextEncoder().encode(JSON.stringify(document)));
  }

  /** Sends an event. @returns false when the socket had no room, so that the event was dropped */
  event(document: unknown): boolean {
    if (this.signal.aborted) return true; // the call has ended
    if (this.#deps.wire.bufferedBytes() > BUFFERED_BYTES_MAX) return false;
    this.#send(FRAME.event, false, 0, new TextEncoder().encode(JSON.stringify(document)));
    return true;
  }

  /** Sends a DATA frame with a prepared payload of at most `frameBytes`. */
  async data(payload: Uint8Array, isLast: boolean): Promise<void> {
    await this.credit.spend(payload.length, this.signal);
    await this.whenDrained();
    this.#send(FRAME.data, isLast, 0, payload);
    this.#dataCount = this.#deps.wire.queuedCount();
  }

  /** Sends part of a file, beginning at an offset, in as many frames as necessary. */
  async chunk(chunk: EdgeChunk, offsetBytes: number): Promise<void> {
    const { crc, counters, wire } = this.#deps;
    let at = 0;
    for (const piece of piecesOf(chunk, this.frameBytes)) {
      const lengthBytes = piece.bytes.length;
      await this.credit.spend(lengthBytes, this.signal);
      await this.whenDrained();
      const argument = (offsetBytes + at) % 2 ** 32;
      const header = emptyFrame({ type: FRAME.data, id: this.id, argument }, 0);
      const sealed = crc(header.subarray(0, SEALED_HEADER_BYTES));
      new DataView(header.buffer).setUint32(SEALED_HEADER_BYTES, crcOf(piece, sealed), true);
      if (piece.crcs !== null) counters.bytesWithStoredChecksums += lengthBytes;
      wire.send(header, piece.bytes);
      this.#dataCount = wire.queuedCount();
      counters.bytesSent += HEADER_BYTES + lengthBytes;
      at += lengthBytes;
    }
  }

  end(): void {
    this.#send(FRAME.data, true, 0, new Uint8Array(0));
  }

  fail(error: RockpoolError): void {
    const text = JSON.stringify(failureOf(error));
    this.#send(FRAME.error, true, 0, new TextEncoder().encode(text));
  }

  /**
   * Takes a part of an upload. @returns false when the client had no credit for it, or there is no
   * upload
   */
  arrived(bytes: Uint8Array, isLast: boolean): boolean {
    if (this.#upload === null || this.#hasArrivedAll) return false;
    if (this.#arrived.length >= UPLOAD_FRAMES_MAX) return false;
    if (bytes.length === 0 && !isLast) return false;
    this.#arrivedBytes += bytes.length;
    const windowBytes = this.awaitsAdmission ? FIRST_UPLOAD_BYTES : UPLOAD_WINDOW_BYTES;
    if (this.#arrivedBytes > windowBytes) return false;
    // A short frame would keep all that the socket has read with it.
    this.#arrived.push(bytes.buffer.byteLength > 2 * bytes.length ? new Uint8Array(bytes) : bytes);
    this.#hasArrivedAll = isLast;
    this.#wake?.();
    return true;
  }

  /**
   * Allows the client to send, and opens the whole window once the upload is admitted. Must be
   * called before any `await`, since its frames may already be here.
   * @throws as `Transfer.admitted`
   */
  async acceptUpload(transfer: Transfer): Promise<void> {
    this.#upload = transfer;
    await transfer.admitted;
    this.#giveCredit(UPLOAD_WINDOW_BYTES - FIRST_UPLOAD_BYTES);
  }

  /** Makes the body of an upload fail. One that has arrived whole is left to end. */
  failUpload(error: RockpoolError): void {
    if (!this.#hasArrivedAll) this.#uploadFailure = error;
    this.#wake?.();
  }

  /**
   * Tells the client that its upload waits for admission, or that its bytes are still arriving.
   * @param isArriving whether the connection has had bytes since the last call
   */
  showProgress(isArriving: boolean): void {
    const isAwaited = !this.#hasArrivedAll && this.#arrivedBytes < UPLOAD_WINDOW_BYTES;
    if (this.awaitsAdmission || (this.#upload !== null && isArriving && isAwaited))
      this.#send(FRAME.credit, false, 0, new Uint8Array(0));
  }

  #giveCredit(bytes: number): void {
    if (!this.#hasArrivedAll) this.#send(FRAME.credit, false, bytes, new Uint8Array(0));
  }

  /** The bytes of the upload. The client gets new credit as they are read. Iterate once. */
  async *upload(): AsyncGenerator<Uint8Array, void, undefined> {
    for (;;) {
      if (this.signal.aborted) throw cancelled();
      if (this.#uploadFailure !== null) throw this.#uploadFailure;
      this.#upload?.rate.wait();
      const bytes = this.#arrived.shift();
      if (bytes !== undefined) {
        this.#upload?.rate.moved(bytes.length);
        if (bytes.length > 0) yield bytes;
        this.#arrivedBytes -= bytes.length;
        this.#giveCredit(bytes.length);
      } else if (this.#hasArrivedAll) return this.#upload?.rate.moved(0);
      else
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
    }
  }

  /** Resolves when the socket buffers at most so much. @throws RockpoolError CANCELLED */
  whenDrained(bytesMax = BUFFERED_BYTES_MAX): Promise<void> {
    return this.#drainWhile(() => this.#deps.wire.bufferedBytes() > bytesMax);
  }

  /** Resolves when the socket no longer holds data of this call. @throws as `whenDrained` */
  whenSent(): Promise<void> {
    return this.#drainWhile(() => this.hasUnsentData);
  }

  /** Gives memory back once the call's data has left or the socket has closed, cancelled or not. */
  releaseWhenSent(release: Release): void {
    if (this.hasUnsentData)
      void this.#deps.wire.drained().then(() => this.releaseWhenSent(release));
    else release();
  }

  async #drainWhile(isAwaited: () => boolean): Promise<void> {
    while (isAwaited()) await abortable(this.#deps.wire.drained(), this.signal);
    if (this.signal.aborted) throw cancelled();
  }

  #send(type: number, isLast: boolean, argument: number, payload: Uint8Array): void {
    this.#give(encodeFrame({ type, isLast, id: this.id, argument }, payload, this.#deps.crc));
  }

  #give(frame: Uint8Array): void {
    this.#deps.wire.send(frame);
    this.#deps.counters.bytesSent += frame.length;
  }
}

export function badRequest(what: string): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    `The request ${what}`,
    "See docs/reference/edge_protocol.md",
  );
}
