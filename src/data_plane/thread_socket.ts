/**
 * A connection that lies on a data thread, as a socket for Node's HTTP client and server. The
 * thread does the system calls and TLS. Bytes of the buffer pool pass by reference, and others as
 * copies. As on any socket, a write is done once the kernel has its bytes. socket_relay.ts is the
 * other side.
 * @module
 */
import { Duplex } from "node:stream";
import { copyOf } from "../base/kernels/copy_bytes.ts";
import { dataPlane } from "./current_plane.ts";
import type { Endpoint } from "./link.ts";
import { lengthOfAll, Payload, releaseAll } from "./payload.ts";

export type SocketCommands = {
  /** Asks for one `data`. */
  read(): void;
  /** One at a time. It is answered by `written`. */
  write(pieces: readonly (Uint8Array | Payload)[]): void;
  end(): void;
  destroy(): void;
  setTimeout(timeoutMs: number): void;
};

export type SocketEvents = {
  connected(): void;
  data(pieces: readonly Payload[]): void;
  written(): void;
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
  #onWritten: (() => void) | null = null;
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
      data: (pieces) => this.#receive(copyOf(...pieces.map(({ bytes }) => bytes))),
      written: () => this.#written(),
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
    this.#onWritten = done;
  }

  #written(): void {
    const done = this.#onWritten;
    this.#onWritten = null;
    done?.();
  }

  override _final(done: () => void): void {
    this.#onFinished = done;
    this.#thread.send("end");
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#thread.send("destroy");
    this.#thread.close();
    this.#written();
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
