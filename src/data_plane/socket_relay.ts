/**
 * The data thread's side of a ThreadSocket. Received bytes wait in the buffer pool: garbage on each
 * of many threads would add up, and the C library's allocator keeps what a thread has freed.
 * @module
 */
import type { Socket } from "node:net";
import { codeOf } from "../base/common/errors.ts";
import type { Reads } from "../base/world/node_internals.ts";
import { dataPlane } from "./current_plane.ts";
import type { Endpoint } from "./link.ts";
import { lengthOfAll, Payload, releaseAll } from "./payload.ts";
import type { SocketCommands, SocketEvents } from "./thread_socket.ts";

/** The socket is not read while so much waits for the main thread. */
const WAITING_MAX = { bytes: 512 * 1024, reads: 256 };
const KEEPALIVE_MS = 60_000;
/** For all sockets of a thread. Its bytes are copied before any other read. */
const SCRATCH = Buffer.allocUnsafeSlow(256 * 1024);

export class SocketRelay {
  readonly #main: Endpoint<SocketEvents, SocketCommands>;
  readonly #socket: Socket;
  /** Received bytes that the main thread has not asked for yet. */
  readonly #waiting: Payload[] = [];
  #wantsData = false;

  /** @param open gives a socket that reads in this way */
  constructor(main: Endpoint<SocketEvents, SocketCommands>, open: (reads: Reads) => Socket) {
    this.#main = main;
    const socket = open({ buffer: SCRATCH, onRead: (bytes) => this.#receive(bytes) });
    this.#socket = Object.assign(socket, { allowHalfOpen: true });
    socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
    socket.on("connect", () => main.send("connected"));
    socket.on("timeout", () => main.send("timeout"));
    socket.on("end", () => this.#flush().send("ended"));
    socket.on("error", (error) => this.#flush().send("failed", error.message, codeOf(error)));
    main.listen({
      read: () => this.#read(),
      write: (pieces) => this.#write(pieces),
      end: () => socket.end(() => main.send("finished")),
      setTimeout: (timeoutMs) => socket.setTimeout(timeoutMs),
      destroy: () => {
        socket.destroy();
        releaseAll(this.#waiting.splice(0));
        main.close();
      },
    });
    socket.resume();
  }

  #read(): void {
    if (this.#socket.readableEnded || this.#socket.destroyed) return;
    this.#wantsData = true;
    this.#flush();
    this.#socket.resume();
  }

  #receive(bytes: Buffer): void {
    // There is no socket yet for bytes that were read before the relay was made.
    const socket: Socket | undefined = this.#socket;
    if (socket?.destroyed) return;
    this.#waiting.push(dataPlane().pool.keep(bytes));
    if (this.#wantsData) this.#flush();
    else if (this.#isFull) socket?.pause();
  }

  get #isFull(): boolean {
    const waiting = this.#waiting;
    return waiting.length >= WAITING_MAX.reads || lengthOfAll(waiting) >= WAITING_MAX.bytes;
  }

  /** Gives the main thread all that has been received. */
  #flush(): Endpoint<SocketEvents, SocketCommands> {
    if (this.#waiting.length === 0) return this.#main;
    this.#wantsData = false;
    this.#main.send("data", this.#waiting);
    releaseAll(this.#waiting.splice(0));
    return this.#main;
  }

  #write(pieces: readonly (Uint8Array | Payload)[]): void {
    const kept = pieces.map((one) => (one instanceof Payload ? one.slice() : Payload.of(one)));
    const onWritten = (error?: Error | null) => {
      releaseAll(kept);
      if (!error) this.#main.send("written"); // otherwise `failed` follows
    };
    this.#socket.cork();
    for (const piece of kept)
      this.#socket.write(piece.bytes, piece === kept.at(-1) ? onWritten : undefined);
    this.#socket.uncork();
  }
}
