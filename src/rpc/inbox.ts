/**
 * The received messages of a call that nobody has read yet.
 *
 * The peer gets more window while its messages are read. Bytes that arrive while a message waits
 * are credited only after that message was read. So a stream holds at most one window and one
 * message.
 * @module
 */
import { MessageAssembler, type MessageMemory } from "./message_assembler.ts";
import type { MessageSource } from "./message_stream.ts";

export type InboxOptions = {
  readonly messageBytesMax: number;
  /**
   * Memory for large messages, which is reused when the reader asks for the next one. Null: it may
   * keep them.
   */
  readonly memory: MessageMemory | null;
  /** Lets the peer send this many bytes more. */
  readonly credit: (bytes: number) => void;
  /** Called for each message when it is whole. */
  readonly onMessage?: (message: Buffer) => void;
  /** Takes messages that are not for the reader. @returns whether this is one */
  readonly intercept?: ((message: Buffer) => boolean) | undefined;
};

export class Inbox implements MessageSource {
  readonly #options: InboxOptions;
  readonly #assembler: MessageAssembler;
  readonly #waiting: Buffer[] = [];
  /** The message that the reader works on. */
  #current: Buffer | null = null;
  /** Bytes received while a message waited, to be credited later. */
  #owedBytes = 0;
  #isClosed = false;

  constructor(options: InboxOptions) {
    this.#options = options;
    this.#assembler = new MessageAssembler(options.messageBytesMax, options.memory, (message) => {
      options.onMessage?.(message);
      if (options.intercept?.(message) !== true) this.#waiting.push(message);
    });
  }

  /** True when the bytes so far end with a complete message. */
  get isBetween(): boolean {
    return this.#assembler.isBetween;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /**
   * Copies the bytes that it keeps. @throws RockpoolError when they are no messages, or too long;
   * then everything that follows is dropped
   */
  add(bytes: Buffer): void {
    this.#owedBytes += bytes.length;
    try {
      if (!this.#isClosed) this.#assembler.add(bytes);
    } catch (error) {
      this.#isClosed = true;
      throw error;
    } finally {
      if (this.isEmpty) this.#credit();
    }
  }

  #credit(): void {
    const bytes = this.#owedBytes;
    this.#owedBytes = 0;
    if (bytes > 0) this.#options.credit(bytes);
  }

  read(): Buffer | null {
    const { memory } = this.#options;
    if (this.#current !== null) memory?.give(this.#current);
    const message = this.#waiting.shift() ?? null;
    this.#current = message;
    if (message !== null && this.isEmpty) this.#credit();
    return message;
  }

  /** Drops all messages, also those that still come. */
  close(): void {
    const { memory } = this.#options;
    this.#isClosed = true;
    this.#assembler.close();
    if (this.#current !== null) memory?.give(this.#current);
    this.#current = null;
    for (const message of this.#waiting.splice(0)) memory?.give(message);
  }
}
