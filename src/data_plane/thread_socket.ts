/**
 * A connection that lies on a data thread, as a socket for Node's HTTP client and server. The
 * thread does the system calls and TLS. Bytes of the buffer pool pass by reference, and others as
 * copies. socket_relay.ts is the other side.
 * @module
 */
import { Duplex } from "node:stream";
import { CHUNK_BYTES } from "../base/common/limits.ts";
import { dataPlane } from "./current_plane.ts";
import type { Endpoint } from "./link.ts";
import { lengthOfAll, Payload, releaseAll } from "./payload.ts";

/** A writer waits while so much has yet to be sent. */
const UNSENT_BYTES_MAX = 2 * CHUNK_BYTES;

export type SocketCommands = {
  /** Asks for one `data`. */
  read(): void;
  write(pieces: readonly (Uint8Array | Payload)[]): void;
  end(): void;
  /** @param drains whether bytes that count as written are still sent, as a kernel would */
  destroy(drains: boolean): void;
  setTimeout(timeoutMs: number): void;
};

export type SocketEvents = {
  connected(): void;
  data(bytes: Buffer): void;
  written(lengthBytes: number): void;
  finished(): void;
  ended(): void;
  timeout(): void;
  failed(message: string, code: string): void;
};

export class ThreadSocket extends Duplex {
  connecting: boolean;
  readonly remoteAddress: string | undefined;
  bytesRead = 0;
  bytesWritten = 0;
  timeout = 0;
  readonly #thread: Endpoint<SocketCommands, SocketEvents>;
  #isReading = false;
  #unsentBytes = 0;
  #onWritable: (() => void) | null = null;
  #onFinished: (() => void) | null = null;

  /** @param remoteAddress left out: the connection is being made */
  constructor(thread: Endpoint<SocketCommands, SocketEvents>, remoteAddress?: string) {
    const isAccepted = remoteAddress !== undefined;
    super({ allowHalfOpen: isAccepted });
    this.connecting = !isAccepted;
    this.remoteAddress = remoteAddress;
    this.#thread = thread.listen({
      connected: () => {
        this.connecting = false;
        this.emit("connect");
      },
      data: (bytes) => this.#receive(bytes),
      written: (lengthBytes) => this.#noteSent(lengthBytes),
      finished: () => this.#onFinished?.(),
      ended: () => this.push(null),
      timeout: () => this.emit("timeout"),
      failed: (message, code) => this.destroy(Object.assign(new Error(message), { code })),
    });
  }

  override _read(): void {
    if (this.#isReading || this.destroyed) return;
    this.#isReading = true;
    this.#thread.send("read");
  }

  #receive(bytes: Buffer): void {
    this.#isReading = false;
    this.bytesRead += bytes.length;
    this.push(bytes);
  }

  override _writev(chunks: { readonly chunk: Buffer }[], done: () => void): void {
    const { pool } = dataPlane();
    const pieces = chunks.map(({ chunk }) => pool.share(chunk) ?? chunk);
    this.#thread.send("write", pieces);
    releaseAll(pieces.filter((piece) => piece instanceof Payload));
    this.bytesWritten += lengthOfAll(pieces);
    this.#onWritable = done;
    this.#noteSent(-lengthOfAll(pieces));
  }

  #noteSent(lengthBytes: number): void {
    this.#unsentBytes -= lengthBytes;
    const done = this.#onWritable;
    if (done === null || this.#unsentBytes > UNSENT_BYTES_MAX) return;
    this.#onWritable = null;
    done();
  }

  override _final(done: () => void): void {
    this.#onFinished = done;
    this.#thread.send("end");
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#thread.send("destroy", this.remoteAddress !== undefined);
    this.#thread.close();
    this.#noteSent(Infinity);
    done(error);
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  setTimeout(timeoutMs: number, onTimeout?: () => void): this {
    if (timeoutMs !== this.timeout) this.#thread.send("setTimeout", timeoutMs);
    this.timeout = timeoutMs;
    if (onTimeout !== undefined) this[timeoutMs === 0 ? "off" : "once"]("timeout", onTimeout);
    return this;
  }

  // The thread sets these options itself, and never keeps its process alive.
  readonly setNoDelay = (): this => this;
  readonly setKeepAlive = (): this => this;
  readonly ref = (): this => this;
  readonly unref = (): this => this;
}
