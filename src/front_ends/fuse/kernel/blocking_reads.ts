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
  readonly isOnThread = false;
  isOpen = true;
  readonly #descriptor: number;
  readonly #handlers: DeviceHandlers;
  readonly #buffer = Buffer.allocUnsafeSlow(REQUEST_BYTES_MAX);
  #isPaused = false;
  /** A read cannot be cancelled, so its request waits here during a pause. */
  #held: (() => void) | null = null;

  constructor(descriptor: number, handlers: DeviceHandlers) {
    this.#descriptor = descriptor;
    this.#handlers = handlers;
    this.#read();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    const held = this.#held;
    [this.#isPaused, this.#held] = [false, null];
    held?.();
  }

  readonly #read = (): void => {
    read(this.#descriptor, this.#buffer, 0, REQUEST_BYTES_MAX, null, (error, count) => {
      if (this.#isPaused) this.#held = () => this.#take(error, count);
      else this.#take(error, count);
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
