/**
 * One direction of the messages between two threads. Messages of one turn are posted together,
 * since each posting wakes the other thread. A message that may wait is sent with the next one that
 * may not.
 * @module
 */
import type { Timer, Timers } from "../../../base/world/ports.ts";

/** The longest time that a message waits for others. */
const LINGER_MS = 10;

export type WireOptions<M> = {
  /** Left out: a message that may wait does so without a limit. */
  readonly timers?: Timers;
  /** Sends the gathered messages, in order. */
  readonly post: (messages: readonly M[]) => void;
  /** Whether a message may wait for the next one. */
  readonly mayWait: (message: M) => boolean;
};

export class Wire<M> {
  readonly #options: WireOptions<M>;
  #messages: M[] = [];
  #isFlushDue = false;
  #linger: Timer | null = null;

  constructor(options: WireOptions<M>) {
    this.#options = options;
  }

  put(message: M): void {
    this.#messages.push(message);
    if (this.#isFlushDue) return;
    const { timers, mayWait } = this.#options;
    if (mayWait(message)) this.#linger ??= timers?.after(LINGER_MS, () => this.flush()) ?? null;
    else {
      this.#isFlushDue = true;
      queueMicrotask(() => this.flush());
    }
  }

  /** Sends the gathered messages now. */
  flush(): void {
    this.#isFlushDue = false;
    this.#linger?.cancel();
    this.#linger = null;
    if (this.#messages.length === 0) return;
    const messages = this.#messages;
    this.#messages = [];
    this.#options.post(messages);
  }
}
