/**
 * Reads /dev/fuse in an event loop. A thread that waits in read(2) would cost two more context
 * switches for each request, which is more than most requests take.
 *
 * A read copies the data of a write. So while programs write long pieces, a data thread reads the
 * device instead of the main thread. Only one of them reads at a time, which keeps the order.
 *
 * Node polls only the descriptors that it takes for sockets or pipes. So the device is opened as
 * the handle of a pipe, which Node does not document.
 * @module
 */
import { Socket, type SocketConstructorOpts } from "node:net";
import { invariant } from "../../../base/common/invariant.ts";
import { CHUNK_BYTES } from "../../../base/common/limits.ts";
import { newPipe, type Pipe } from "../../../base/world/handles.ts";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import type { Endpoint } from "../../../data_plane/link.ts";
import { Payload } from "../../../data_plane/payload.ts";
import type { Service } from "../../../data_plane/thread_protocol.ts";
import { REQUEST_BYTES_MAX } from "./protocol.ts";

/** The copy of a shorter request costs less than a message between threads. */
const LONG_REQUEST_BYTES = CHUNK_BYTES / 2;
/** After so many short requests in a row, the main thread reads again. */
const SHORT_REQUESTS_MAX = 8;

type Commands = { start(): void; stop(): void; close(): void };
type Events = { request(message: Payload | Buffer): void; stopped(): void };

/** Gets one whole request, in memory that is reused unless the pool keeps it. */
type OnMessage = (message: Buffer) => void;

export class DeviceReads {
  readonly #descriptor: number;
  readonly #onMessage: OnMessage;
  readonly #handle: Pipe;
  readonly #socket: Socket;
  #thread: Endpoint<Commands, Events> | undefined;
  #isOnThread = false;
  #isPaused = false;

  /** @param onError for a read that fails, as at the end of the mount. It closes the descriptor */
  constructor(descriptor: number, onMessage: OnMessage, onError: (error: Error) => void) {
    this.#descriptor = descriptor;
    this.#onMessage = onMessage;
    this.#handle = pipeOf(descriptor);
    // Data threads may still have answers for this descriptor, whose number would be used again.
    const close = this.#handle.close.bind(this.#handle);
    this.#handle.close = (done) => {
      this.#thread?.send("close");
      this.#thread?.close();
      void dataPlane()
        .settled()
        .then(() => close(done));
    };
    this.#socket = readRequests(this.#handle, (message) => {
      if (message.length > LONG_REQUEST_BYTES) this.#moveToThread();
      onMessage(message);
    }).on("error", onError);
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Whether a data thread may still pass on requests, also after `pause`. */
  get isOnThread(): boolean {
    return this.#isOnThread;
  }

  pause(): void {
    this.#isPaused = true;
    if (this.#isOnThread) this.#thread?.send("stop");
    else this.#settle();
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#isOnThread) this.#settle();
  }

  #moveToThread(): void {
    this.#thread ??= dataPlane()
      .nextThread()
      ?.open(DEVICE_READS, this.#descriptor)
      .listen({
        request: (message) => this.#onMessage(message instanceof Payload ? message.bytes : message),
        stopped: () => this.#settle(),
      });
    if (this.#thread === undefined) return;
    this.#socket.pause();
    this.#isOnThread = true;
    this.#thread.send("start");
  }

  /** The main thread takes the device, and reads it unless it is paused. */
  #settle(): void {
    this.#isOnThread = false;
    // The next process shares the descriptor's mode, and may be of a release that reads in threads.
    this.#handle.setBlocking(this.#isPaused);
    if (this.#isPaused) this.#socket.pause();
    else this.#socket.resume();
  }
}

/** Answers each `start` with one `stopped`. If a read fails, so will the main thread's. */
export const DEVICE_READS: Service<number, Commands, Events> = {
  name: "deviceReads",
  start(main, descriptor) {
    const handle = pipeOf(descriptor);
    handle.close = (done) => {
      handle.readStop(); // the descriptor belongs to the main thread
      setImmediate(done);
    };
    /** Null while it is stopped. */
    let shortCount: number | null = null;
    const stop = () => {
      socket.pause();
      if (shortCount !== null) main.send("stopped");
      shortCount = null;
    };
    const socket = readRequests(handle, (message) => {
      const isLong = message.length > LONG_REQUEST_BYTES;
      using kept = isLong ? dataPlane().pool.keep(message) : null;
      main.send("request", kept ?? message);
      shortCount = isLong ? 0 : (shortCount ?? 0) + 1;
      if (shortCount === SHORT_REQUESTS_MAX) stop();
    }).on("error", stop);
    main.listen({
      start() {
        shortCount = 0;
        if (socket.destroyed) stop();
        else socket.resume();
      },
      stop,
      close() {
        socket.destroy();
        main.close();
      },
    });
  },
};

function pipeOf(descriptor: number): Pipe {
  const handle = newPipe("plain");
  invariant(handle.open(descriptor) === 0, "a pipe takes any open descriptor");
  return handle;
}

function readRequests(handle: Pipe, onMessage: OnMessage): Socket {
  const reused = Buffer.allocUnsafeSlow(REQUEST_BYTES_MAX);
  /** After a write of a whole chunk, another is likely. Its bytes then need no copy. */
  let pooled: Payload | null = null;
  const buffer = () => pooled?.bytes ?? reused;
  const callback = (lengthBytes: number, into: Buffer) => {
    using _ = pooled;
    pooled = lengthBytes > CHUNK_BYTES ? dataPlane().pool.allocate(REQUEST_BYTES_MAX) : null;
    onMessage(into.subarray(0, lengthBytes));
    return true;
  };
  return new Socket({ handle, onread: { buffer, callback } } as SocketConstructorOpts).resume();
}
