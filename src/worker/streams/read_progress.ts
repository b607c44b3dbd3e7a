/**
 * Follows the messages of a ReadBlock client after its first one: how many bytes it has received,
 * and that it wants no more.
 * @module
 */
import { READ_WINDOW_BYTES } from "../../base/common/limits.ts";
import { Latch } from "../../base/world/waiting.ts";
import type { ReadRequest } from "../../network/proto/gen/block_worker.ts";

export class ReadProgress {
  /**
   * Position up to which the client has acknowledged bytes; null before its first acknowledgement.
   */
  #receivedBytes: number | null = null;
  /** Start of a read whose window grows; null for a fixed window. */
  #slowStartBytes: number | null = null;
  #failure: unknown = null;
  #isEnough = false;
  readonly #news = new Latch();
  readonly #ended = new Latch();
  /** Resolves when the client wants no more bytes, or its stream has ended otherwise. */
  readonly over = this.#ended.wait();

  /** Reads the client's messages until its stream ends. Never rejects. */
  async follow(requests: AsyncIterator<Pick<ReadRequest, "offsetReceived">>): Promise<void> {
    try {
      for (;;) {
        const next = await requests.next();
        if (next.done === true) break;
        const { offsetReceived } = next.value;
        if (offsetReceived === undefined) continue;
        this.#receivedBytes = Math.max(this.#receivedBytes ?? 0, offsetReceived);
        this.#news.open();
      }
      this.#isEnough = true;
    } catch (error) {
      this.#failure = error;
    }
    this.#ended.open();
    this.#news.open();
  }

  /**
   * Whether the client half-closed. @throws the stream's error, if the client cancelled or sent an
   * invalid message
   */
  get isEnough(): boolean {
    if (this.#failure !== null) throw this.#failure;
    return this.#isEnough;
  }

  /**
   * Resolves when bytes from `positionBytes` on may be sent, or the client wants no more. Only one
   * caller may wait at a time.
   */
  async allows(positionBytes: number): Promise<void> {
    while (!this.isEnough && !this.#isInWindow(positionBytes)) {
      this.#news.close();
      await this.#news.wait();
    }
  }

  /**
   * Lets the window grow with the bytes that the client has acknowledged, since it may want only a
   * few, and each further chunk costs a request to the under store.
   */
  startSlowly(startBytes: number): void {
    this.#slowStartBytes = startBytes;
    this.#receivedBytes ??= startBytes;
  }

  #isInWindow(positionBytes: number): boolean {
    if (this.#receivedBytes === null) return true;
    const earnedBytes = (this.#receivedBytes - (this.#slowStartBytes ?? -Infinity)) / 4;
    const aheadBytes = positionBytes - this.#receivedBytes;
    return aheadBytes <= earnedBytes && aheadBytes < READ_WINDOW_BYTES;
  }
}
