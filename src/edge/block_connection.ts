/**
 * An HTTP connection to a worker's web port that reads answers directly into the memory in which
 * they are passed on.
 *
 * Node's HTTP client returns data in pieces of 64 KiB, each in its own memory, which must then be
 * copied together. That is most of the cost of passing on a block. This client supports only the
 * part of HTTP/1.1 that workers use: one request at a time, and answers with a length.
 * @module
 */
import type { Socket } from "node:net";
import type { HostPort } from "../conf/key_spec.ts";
import { formatHostPort } from "../conf/key_spec.ts";
import { dial } from "../tls/dial.ts";
import { ChecksummedChunkReader, type Memory, type Stretch } from "./stretches.ts";

/** A worker that is silent for this long is left to the client library, which hedges its reads. */
const SILENCE_MAX_MS = 800;
/** Room for the head of an answer, and for the first bytes of its body. */
const WINDOW_BYTES = 16 * 1024;
/** Complete stretches that may wait to be read, while the next one arrives. */
const AHEAD_MAX = 2;
const END_OF_HEAD = "\r\n\r\n";

type Head = { readonly status: number; readonly lengthBytes: number };

function headOf(text: string): Head {
  const [, status = ""] = /^HTTP\/1\.1 (\d{3}) /.exec(text) ?? [];
  const [, length = ""] = /\r\ncontent-length: *(\d+)/i.exec(text) ?? [];
  if (status === "") throw new Error("it does not speak HTTP");
  // Without a length, the end of this answer and the start of the next one are unknown.
  if (length === "") throw new Error("it does not say how long its answer is");
  return { status: Number(status), lengthBytes: Number(length) };
}

export class BlockConnection {
  readonly #place: HostPort;
  readonly #socket: Socket;
  readonly #window = Buffer.allocUnsafeSlow(WINDOW_BYTES);
  #windowBytes = 0;
  #head: Head | null = null;
  /**
   * The reader of the current answer's body; null before its head, and for an answer without
   * stretches.
   */
  #body: ChecksummedChunkReader | null = null;
  /** Bytes of the current answer that have not arrived. */
  #missingBytes = 0;
  #ahead: Stretch[] = [];
  #failure: Error | null = null;
  #isSilent = false;
  #wake: (() => void) | null = null;

  /**
   * @param ended called when the connection accepts no further request
   * @param tls folder of the certificates; undefined: the connection is not encrypted
   */
  constructor(place: HostPort, ended: () => void, tls: string | undefined) {
    this.#place = place;
    const { host, port } = place;
    const onread = {
      buffer: () => this.#room(),
      callback: (count: number, bytes: Uint8Array) => this.#arrived(count, bytes),
    };
    this.#socket = dial({ host, port, noDelay: true, onread }, tls);
    this.#socket.on("error", (error) => this.#fail(error.message));
    this.#socket.on("close", () => {
      this.#fail("it closed the connection");
      ended();
    });
    // A time-out without a waiting reader is our own fault: we did not read.
    this.#socket.on("timeout", () => {
      if (this.#wake === null) return;
      this.#isSilent = true;
      this.#fail("it is silent");
    });
  }

  /** True when the connection has ended because the worker sent nothing. */
  get isSilent(): boolean {
    return this.#isSilent;
  }

  /** True when the connection is ready for another request. */
  get isFree(): boolean {
    const isWhole = this.#body !== null && this.#missingBytes === 0;
    return this.#failure === null && isWhole && this.#ahead.length === 0;
  }

  close(): void {
    this.#fail("it is not needed any more");
  }

  /**
   * Sends a request. @returns the status of the answer. If it is 206, read the stretches with
   * `next` @throws Error
   */
  async ask(path: string, startBytes: number, lengthBytes: number): Promise<number> {
    this.#head = null;
    this.#body = null;
    this.#socket.write(
      `GET ${path} HTTP/1.1\r\nHost: ${formatHostPort(this.#place)}\r\n` +
        `Range: bytes=${startBytes}-${startBytes + lengthBytes - 1}${END_OF_HEAD}`,
    );
    for (;;) {
      const head = this.#head as Head | null; // it arrives during the wait
      if (head !== null) return head.status;
      await this.#more();
    }
  }

  /** The next stretch; null after the last one. @throws Error */
  async next(): Promise<Stretch | null> {
    for (;;) {
      const stretch = this.#ahead.shift();
      if (stretch !== undefined) {
        if (this.#ahead.length === AHEAD_MAX - 1) this.#socket.resume();
        return stretch;
      }
      if (this.#body !== null && this.#missingBytes === 0) return null;
      await this.#more();
    }
  }

  async #more(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    this.#socket.setTimeout(SILENCE_MAX_MS);
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    this.#wake = null;
  }

  #fail(why: string): void {
    this.#failure ??= new Error(why);
    this.#windowBytes = 0; // Node may ask for a buffer once more
    this.#socket.destroy();
    this.#wake?.();
  }

  /**
   * The buffer for the next read. Node asks for it right after each arrival; after a complete
   * answer it is for the next head.
   */
  #room(): Uint8Array {
    const window = this.#window.subarray(this.#windowBytes);
    if (this.#body === null || this.#missingBytes === 0) return window;
    try {
      return this.#body.room();
    } catch (error) {
      this.#fail((error as Error).message); // `room` only throws Errors
      return window;
    }
  }

  /** @returns whether to read on */
  #arrived(count: number, bytes: Uint8Array): boolean {
    try {
      if (this.#body === null || bytes.buffer === this.#window.buffer) this.#begin(count);
      else this.#take(this.#body, bytes.subarray(0, count) as Memory); // not shared memory
    } catch (error) {
      this.#fail((error as Error).message); // only Errors are thrown here
    }
    return this.#ahead.length < AHEAD_MAX;
  }

  #begin(count: number): void {
    this.#windowBytes += count;
    const end = this.#window.subarray(0, this.#windowBytes).indexOf(END_OF_HEAD);
    if (this.#head !== null || (end < 0 && this.#windowBytes === WINDOW_BYTES))
      throw new Error("it says what nobody asked for");
    if (end < 0) return;
    const head = headOf(this.#window.toString("latin1", 0, end));
    const rest = this.#window.subarray(end + END_OF_HEAD.length, this.#windowBytes);
    this.#windowBytes = 0;
    this.#head = head;
    if (head.status === 206) {
      const body = new ChecksummedChunkReader(Buffer.allocUnsafeSlow);
      this.#body = body;
      this.#missingBytes = head.lengthBytes;
      for (let at = 0; at < rest.length; ) {
        const room = body.room();
        const some = rest.subarray(at, at + room.length);
        room.set(some);
        this.#take(body, room.subarray(0, some.length));
        at += some.length;
      }
    }
    this.#wake?.();
  }

  #take(body: ChecksummedChunkReader, bytes: Memory): void {
    this.#missingBytes -= bytes.length;
    if (this.#missingBytes < 0) throw new Error("it says more than it announced");
    const stretch = body.arrived(bytes);
    if (stretch !== null) this.#ahead.push(stretch);
    if (stretch !== null || this.#missingBytes === 0) this.#wake?.();
  }
}
