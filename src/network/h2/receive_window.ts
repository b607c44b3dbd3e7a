/**
 * The flow control window of a whole connection, for data that the peer sends.
 *
 * The peer may send more as soon as bytes have come, so that a stream whose data nobody reads does
 * not block the others. The window closes only when HELD_BYTES_MAX are waiting to be read.
 * @module
 */
import { ConnectionError, ErrorCode } from "./frame.ts";
import { WINDOW_BYTES_DEFAULT } from "./settings.ts";

/** Received bytes of all streams that no handler has taken yet. */
const HELD_BYTES_MAX = 128 * 1024 * 1024;

export class ReceiveWindow {
  readonly #sizeBytes: number;
  readonly #onWiden: (bytes: number) => void;
  #windowBytes = WINDOW_BYTES_DEFAULT;
  /** Received bytes by which the peer's window is not enlarged again yet. */
  #owedBytes: number;
  #heldBytes = 0;

  constructor(sizeBytes: number, onWiden: (bytes: number) => void) {
    this.#sizeBytes = Math.max(sizeBytes, WINDOW_BYTES_DEFAULT);
    this.#onWiden = onWiden;
    this.#owedBytes = this.#sizeBytes - WINDOW_BYTES_DEFAULT;
    if (this.#owedBytes > 0) this.#widen();
  }

  /** Counts received bytes. @throws ConnectionError when the peer has sent more than it may */
  take(bytes: number): void {
    this.#windowBytes -= bytes;
    this.#owedBytes += bytes;
    if (this.#windowBytes < 0)
      throw new ConnectionError(
        ErrorCode.flowControlError,
        "More came than the connection's window",
      );
  }

  /** Counts received bytes that wait for a handler. */
  hold(bytes: number): void {
    this.#heldBytes += bytes;
  }

  /** Counts bytes that a handler has taken, or that were dropped. */
  release(bytes: number): void {
    this.#heldBytes -= bytes;
    if (this.#owedBytes * 2 >= this.#sizeBytes && this.#heldBytes <= HELD_BYTES_MAX) this.#widen();
  }

  #widen(): void {
    const bytes = this.#owedBytes;
    this.#owedBytes = 0;
    this.#windowBytes += bytes;
    this.#onWiden(bytes);
  }
}
