/**
 * Lets concurrent callers share calls to a file system. A shared call always begins after each of
 * its callers asked, so none gets an older answer, or less durability, than from a call of its own.
 * @module
 */
import { yieldToEvents } from "./waiting.ts";

/** Callers of one turn of the event loop share a call. One that hangs holds up no later caller. */
export class SharedCalls<T> {
  readonly #call: (key: string, callerCount: number) => Promise<T>;
  readonly #due = new Map<string, { readonly result: Promise<T>; callerCount: number }>();

  constructor(call: (key: string, callerCount: number) => Promise<T>) {
    this.#call = call;
  }

  run(key: string): Promise<T> {
    const due = this.#due.get(key) ?? { result: this.#callSoon(key), callerCount: 0 };
    this.#due.set(key, due);
    due.callerCount += 1;
    return due.result;
  }

  async #callSoon(key: string): Promise<T> {
    await yieldToEvents();
    const callerCount = this.#due.get(key)?.callerCount ?? 0;
    this.#due.delete(key);
    return await this.#call(key, callerCount);
  }
}

/** Group commit: one sync runs at a time, and all who ask meanwhile share the next. */
export class GroupSync {
  readonly #sync: () => Promise<void>;
  #running: Promise<void> | null = null;
  #next: Promise<void> | null = null;

  constructor(sync: () => Promise<void>) {
    this.#sync = sync;
  }

  /** Also fails with the sync that is running: the system reports a lost write only once. */
  run(): Promise<void> {
    if (this.#running === null) {
      this.#running = this.#sync().finally(() => {
        this.#running = null;
        this.#next = null;
      });
      return this.#running;
    }
    this.#next ??= this.#running.then(() => this.run());
    return this.#next;
  }
}
