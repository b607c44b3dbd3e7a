/**
 * The received messages of a call that nobody has read yet.
 * @module
 */
import { Payload } from "../../data_plane/payload.ts";
import type { Incoming } from "./chunks.ts";
import { weightOf } from "./grpc_stream.ts";
import type { MessageSource } from "./message_stream.ts";

export class Inbox implements MessageSource {
  readonly #waiting: Incoming[] = [];
  readonly #consumed: (bytes: number) => void;
  #isClosed = false;

  /** @param consumed see `CallStream` */
  constructor(consumed: (bytes: number) => void) {
    this.#consumed = consumed;
  }

  add(message: Incoming): void {
    if (this.#isClosed) this.drop(message);
    else this.#waiting.push(message);
  }

  read(): Incoming | null {
    const message = this.#waiting.shift() ?? null;
    if (message !== null) this.#consumed(weightOf(message));
    return message;
  }

  /** For a message that the reader does not get. */
  drop(message: Incoming): void {
    this.#consumed(weightOf(message));
    if (message instanceof Payload) message.release();
  }

  /** Drops all messages, also those that still come. */
  close(): void {
    this.#isClosed = true;
    for (const message of this.#waiting.splice(0)) this.drop(message);
  }
}
