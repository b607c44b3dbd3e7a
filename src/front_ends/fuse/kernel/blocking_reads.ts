/**
 * Reads /dev/fuse with a thread of Node's pool, for a Node that cannot poll the device. That costs
 * two more context switches for each request.
 * @module
 */
import { read } from "node:fs";
import { codeOf } from "../../../base/common/errors.ts";
import type { DeviceHandlers, DeviceReads } from "./device_port.ts";
import { REQUEST_BYTES_MAX } from "./protocol.ts";

/** A process that polled may have left the descriptor non-blocking, which only it could undo. */
const EMPTY_WAIT_MS = 1;
/** Nothing is waiting, or the request was withdrawn. */
const PASSING = new Set(["EAGAIN", "EINTR", "ENOENT"]);

export class BlockingReads implements DeviceReads {
  isOpen = true;
  readonly #descriptor: number;
  readonly #handlers: DeviceHandlers;
  readonly #buffer = Buffer.allocUnsafeSlow(REQUEST_BYTES_MAX);
  #isPaused = false;
  /** A read cannot be cancelled, so one more request may come after a pause. */
  #isReading = false;

  constructor(descriptor: number, handlers: DeviceHandlers) {
    this.#descriptor = descriptor;
    this.#handlers = handlers;
    this.#read();
  }

  get isOnThread(): boolean {
    return this.#isReading;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#read();
  }

  readonly #read = (): void => {
    if (this.#isPaused || this.#isReading || !this.isOpen) return;
    this.#isReading = true;
    read(this.#descriptor, this.#buffer, 0, REQUEST_BYTES_MAX, null, (error, count) => {
      this.#isReading = false;
      this.#take(error, count);
    });
  };

  #take(error: Error | null, count: number): void {
    if (error === null) {
      this.#handlers.onMessage(this.#buffer.subarray(0, count));
      this.#read();
    } else if (PASSING.has(codeOf(error))) setTimeout(this.#read, EMPTY_WAIT_MS);
    else {
      this.isOpen = false;
      this.#handlers.onError(error);
    }
  }
}
