/**
 * The data thread's side of a ThreadSocket.
 * @module
 */
import type { Socket } from "node:net";
import { codeOf } from "../base/common/errors.ts";
import type { Endpoint } from "./link.ts";
import { lengthOfAll, Payload } from "./payload.ts";
import type { SocketCommands, SocketEvents } from "./thread_socket.ts";

/** The socket is not read while so much waits for the main thread. */
const WAITING_BYTES_MAX = 512 * 1024;
/** Shorter writes are reported once they add up to this. */
const REPORTED_BYTES = 512 * 1024;
const DRAIN_TIMEOUT_MS = 10_000;
const KEEPALIVE_MS = 60_000;

export class SocketRelay {
  readonly #main: Endpoint<SocketEvents, SocketCommands>;
  readonly #socket: Socket;
  /** Received bytes that the main thread has not asked for yet. */
  readonly #waiting: Buffer[] = [];
  #wantsData = false;
  #unreportedBytes = 0;

  constructor(main: Endpoint<SocketEvents, SocketCommands>, socket: Socket) {
    this.#socket = Object.assign(socket, { allowHalfOpen: true });
    socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
    socket.on("connect", () => main.send("connected"));
    socket.on("data", (bytes: Buffer) => this.#receive(bytes));
    socket.on("timeout", () => main.send("timeout"));
    socket.on("end", () => this.#flush().send("ended"));
    socket.on("error", (error) => this.#flush().send("failed", error.message, codeOf(error)));
    this.#main = main.listen({
      read: () => this.#read(),
      write: (pieces) => this.#write(pieces),
      end: () => socket.end(() => main.send("finished")),
      setTimeout: (timeoutMs) => socket.setTimeout(timeoutMs),
      destroy: (drains) => {
        if (!drains || socket.writableLength === 0) socket.destroy();
        else socket.setTimeout(DRAIN_TIMEOUT_MS, () => socket.destroy()).destroySoon();
        this.#flush().close();
      },
    });
    socket.resume();
  }

  #read(): void {
    if (this.#socket.readableEnded || this.#socket.destroyed) return;
    this.#wantsData = true;
    this.#socket.resume();
    if (this.#waiting.length > 0) this.#receive(Buffer.concat(this.#waiting.splice(0)));
  }

  #receive(bytes: Buffer): void {
    if (this.#wantsData) {
      this.#wantsData = false;
      this.#main.send("data", bytes);
    } else if (this.#waiting.push(bytes) && lengthOfAll(this.#waiting) >= WAITING_BYTES_MAX)
      this.#socket.pause();
  }

  /** Nothing more will be received, so the main thread gets all that has been. */
  #flush(): Endpoint<SocketEvents, SocketCommands> {
    if (this.#waiting.length > 0) this.#main.send("data", Buffer.concat(this.#waiting.splice(0)));
    return this.#main;
  }

  #write(pieces: readonly (Uint8Array | Payload)[]): void {
    this.#socket.cork();
    for (const piece of pieces) {
      const kept = piece instanceof Payload ? piece.slice() : Payload.of(piece);
      this.#socket.write(kept.bytes, () => {
        kept.release();
        this.#noteWritten(kept.length);
      });
    }
    this.#socket.uncork();
  }

  #noteWritten(lengthBytes: number): void {
    this.#unreportedBytes += lengthBytes;
    if (this.#unreportedBytes < REPORTED_BYTES) return;
    this.#main.send("written", this.#unreportedBytes);
    this.#unreportedBytes = 0;
  }
}
