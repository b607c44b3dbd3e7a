/**
 * Reads /dev/fuse in an event loop. A thread that waits in read(2) would cost two more context
 * switches for each request, which is more than most requests take.
 *
 * A read copies the data of a write. So while programs write long pieces, a data thread reads the
 * device instead of the main thread. Only one of them reads at a time, which keeps the order.
 * @module
 */
import { CHUNK_BYTES } from "../../../base/common/limits.ts";
import { nodeCan, type PolledDevice, pollDevice } from "../../../base/world/node_internals.ts";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import type { Endpoint } from "../../../data_plane/link.ts";
import { Payload } from "../../../data_plane/payload.ts";
import type { Service } from "../../../data_plane/thread_protocol.ts";
import type { DeviceHandlers, DeviceReads } from "./device_port.ts";
import { REQUEST_BYTES_MAX } from "./protocol.ts";

/** The copy of a shorter request costs less than a message between threads. */
const LONG_REQUEST_BYTES = CHUNK_BYTES / 2;
/** After so many short requests in a row, the main thread reads again. */
const SHORT_REQUESTS_MAX = 8;

type Commands = { start(): void; stop(): void; close(): void };
type Events = { request(message: Payload | Buffer): void; stopped(): void };

type OnMessage = DeviceHandlers["onMessage"];

export class PolledReads implements DeviceReads {
  readonly #descriptor: number;
  readonly #onMessage: OnMessage;
  readonly #device: PolledDevice;
  #thread: Endpoint<Commands, Events> | undefined;
  #isOnThread = false;
  #isPaused = false;

  constructor(descriptor: number, { onMessage, onError }: DeviceHandlers) {
    this.#descriptor = descriptor;
    this.#onMessage = onMessage;
    this.#device = readRequests(descriptor, (message) => {
      if (message.length > LONG_REQUEST_BYTES) this.#moveToThread();
      onMessage(message);
    });
    this.#device.socket.on("error", (error) => {
      this.#thread?.send("close");
      this.#thread?.close();
      onError(error);
    });
  }

  get isOpen(): boolean {
    return !this.#device.socket.destroyed;
  }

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
      ?.host(DEVICE_READS, this.#descriptor)
      .listen({
        request: (message) => this.#onMessage(message instanceof Payload ? message.bytes : message),
        stopped: () => this.#settle(),
      });
    if (this.#thread === undefined) return;
    this.#device.socket.pause();
    this.#isOnThread = true;
    this.#thread.send("start");
  }

  /** The main thread takes the device, and reads it unless it is paused. */
  #settle(): void {
    this.#isOnThread = false;
    // The next process shares the descriptor's mode, and may be of a release that reads in threads.
    this.#device.setBlocking(this.#isPaused);
    if (this.#isPaused) this.#device.socket.pause();
    else this.#device.socket.resume();
  }
}

/** Answers each `start` with one `stopped`. If a read fails, so will the main thread's. */
export const DEVICE_READS: Service<number, Commands, Events> = {
  name: "deviceReads",
  start(main, descriptor) {
    /** Null while it is stopped. */
    let shortCount: number | null = null;
    const stop = () => {
      socket.pause();
      if (shortCount !== null) main.send("stopped");
      shortCount = null;
    };
    const { socket } = readRequests(descriptor, (message) => {
      const isLong = message.length > LONG_REQUEST_BYTES;
      using kept = isLong ? dataPlane().pool.keep(message) : null;
      main.send("request", kept ?? message);
      shortCount = isLong ? 0 : (shortCount ?? 0) + 1;
      if (shortCount === SHORT_REQUESTS_MAX) stop();
    });
    socket.on("error", stop);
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

function readRequests(descriptor: number, onMessage: OnMessage): PolledDevice {
  const buffer = Buffer.allocUnsafeSlow(REQUEST_BYTES_MAX);
  /** After a write of a whole chunk, another is likely. Its bytes then need no copy. */
  let pooled: Payload | null = null;
  const onRead = (message: Buffer) => {
    using _ = pooled;
    const readsInPlace = message.length > CHUNK_BYTES && nodeCan("sharedReads");
    pooled = readsInPlace ? dataPlane().pool.allocate(REQUEST_BYTES_MAX) : null;
    onMessage(message);
  };
  const device = pollDevice(descriptor, { buffer, next: () => pooled?.bytes ?? buffer, onRead });
  device.socket.on("close", () => pooled?.release());
  return device;
}
