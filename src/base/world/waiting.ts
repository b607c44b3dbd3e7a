/**
 * Sleeps, timeouts, cancellation, polling and retries. concurrency.ts has limits and mutexes.
 * @module
 */
import { messageOf, RockpoolError } from "../common/errors.ts";
import { nodeTimers } from "./node_world.ts";
import type { Timers } from "./ports.ts";

type Signal = AbortSignal | null | undefined;

export type WaitOptions = {
  /** Node's by default. Code that the simulator runs passes those of its `World`. */
  readonly timers?: Timers;
  /** Fails the wait with CANCELLED. */
  readonly signal?: Signal;
};

export function cancelled({ reason }: AbortSignal): RockpoolError {
  return new RockpoolError("CANCELLED", `Cancelled: ${messageOf(reason)}`, "", { cause: reason });
}

/** @throws RockpoolError CANCELLED when the signal has fired */
export function throwIfAborted(signal: Signal): void {
  if (signal?.aborted === true) throw cancelled(signal);
}

/** Calls `listener` when the signal fires, or now if it has. Disposing removes the listener. */
export function onAbort(signal: Signal, listener: () => void): Disposable {
  if (signal?.aborted === true) listener();
  else signal?.addEventListener("abort", listener);
  return { [Symbol.dispose]: () => signal?.removeEventListener("abort", listener) };
}

export type Deferred<T = void> = {
  readonly promise: Promise<T>;
  readonly resolve: (value: T) => void;
  readonly reject: (error: unknown) => void;
};

export function deferred<T = void>(): Deferred<T> {
  return Promise.withResolvers<T>();
}

/** Settles like `work`, or with CANCELLED when the signal fires. `work` itself goes on. */
export function abortable<T>(work: Promise<T>, signal: Signal): Promise<T> {
  return signal ? unlessAborted(work, signal) : work;
}

async function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const { promise, resolve, reject } = deferred<T>();
  using _ = onAbort(signal, () => reject(cancelled(signal)));
  work.then(resolve, reject);
  return await promise;
}

/** Settles like `work`, or with null after the timeout. `work` itself goes on. */
export function orTimeout<T>(
  work: Promise<T>,
  timeoutMs: number,
  { timers = nodeTimers, signal }: WaitOptions = {},
): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(timeoutMs, () => end(resolve, null));
    const abort = () => signal && end(reject, cancelled(signal));
    const end = <V>(settle: (outcome: V) => void, outcome: V) => {
      timer.cancel();
      signal?.removeEventListener("abort", abort);
      settle(outcome);
    };
    onAbort(signal, abort);
    work.then(
      (value) => end(resolve, value),
      (error) => end(reject, error),
    );
  });
}

/**
 * Like `orTimeout`, but fails after the timeout.
 * @param late the subject of a DEADLINE_EXCEEDED error, or a function that makes another error
 */
export async function within<T>(
  work: Promise<T>,
  timeoutMs: number,
  late: string | (() => Error),
  options?: WaitOptions,
): Promise<T> {
  if (await settlesWithin(work, timeoutMs, options)) return work;
  if (typeof late !== "string") throw late();
  throw new RockpoolError("DEADLINE_EXCEEDED", `${late} took over ${timeoutMs} ms`);
}

/** Whether `work` succeeds or fails before the timeout. Its outcome is ignored. */
export async function settlesWithin(
  work: Promise<unknown>,
  timeoutMs: number,
  options?: WaitOptions,
): Promise<boolean> {
  const settled = () => true;
  return (await orTimeout(work.then(settled, settled), timeoutMs, options)) !== null;
}

/** Runs `work` with a signal that fires after the timeout, or with the caller's signal. */
export async function withTimeLimit<T>(
  work: (signal: AbortSignal) => Promise<T>,
  timeoutMs: number,
  { timers = nodeTimers, signal }: WaitOptions = {},
): Promise<T> {
  const limit = new AbortController();
  const timer = timers.after(timeoutMs, () => limit.abort());
  using _ = onAbort(signal, () => limit.abort());
  try {
    return await work(limit.signal);
  } finally {
    timer.cancel();
  }
}

export async function sleep(timeMs: number, options?: WaitOptions): Promise<void> {
  await orTimeout(new Promise(() => {}), timeMs, options);
}

/** A sleep that any of the signals ends early, without an error. */
export async function sleepUnlessAborted(timeMs: number, ...signals: Signal[]): Promise<void> {
  const { promise, resolve } = deferred();
  const listeners = signals.map((signal) => onAbort(signal, resolve));
  await orTimeout(promise, timeMs);
  for (const listener of listeners) listener[Symbol.dispose]();
}

/** Lets the events that have arrived so far run first. */
export function yieldToEvents(timers = nodeTimers): Promise<void> {
  return new Promise((resolve) => timers.soon(resolve));
}

export type PollOptions = WaitOptions & { readonly everyMs: number; readonly timeoutMs?: number };

/**
 * Calls `check` until it returns a truthy value. A running check is not interrupted.
 * @returns that value; null if a check that ended after the timeout had none either
 */
export async function poll<T>(
  check: () => T | false | null | undefined | Promise<T | false | null | undefined>,
  options: PollOptions,
): Promise<T | null> {
  const { everyMs, timeoutMs = Infinity, timers = nodeTimers } = options;
  const run = async (late: Signal) => {
    for (; ; await sleep(everyMs, options)) {
      const found = await check();
      if (found || timeoutMs <= 0 || late?.aborted) return found || null;
    }
  };
  return timeoutMs === Infinity ? run(null) : withTimeLimit(run, timeoutMs, { timers });
}

export type RetryOptions = WaitOptions & {
  /** Includes the first attempt. */
  readonly attemptsMax: number;
  /** Not asked after the last attempt. */
  readonly retryIf: (error: unknown) => boolean | Promise<boolean>;
  /** The delay after a failed attempt; none by default. */
  readonly delayMs?: (attempt: number) => number;
};

/** Repeats `work` while it fails, and then throws its last error. Attempts count from 1. */
export async function retry<T>(
  options: RetryOptions,
  work: (attempt: number) => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt++)
    try {
      return await work(attempt);
    } catch (error) {
      if (attempt >= options.attemptsMax || !(await options.retryIf(error))) throw error;
      if (options.delayMs !== undefined) await sleep(options.delayMs(attempt), options);
    }
}

/**
 * Like `retry`, with a step before each attempt whose failure is final: a check that this master
 * still leads, or a look at the state that the last attempt has left.
 */
export function retryPrepared<Prepared, T>(
  options: RetryOptions,
  prepare: (attempt: number) => Promise<Prepared>,
  work: (prepared: Prepared, attempt: number) => Promise<T>,
): Promise<T> {
  let isPrepared = false;
  const retryIf = (error: unknown) => isPrepared && options.retryIf(error);
  return retry({ ...options, retryIf }, async (attempt) => {
    isPrepared = false;
    const prepared = await prepare(attempt);
    isPrepared = true;
    return work(prepared, attempt);
  });
}

/** A condition variable. */
export class Condition {
  readonly #waiting: (() => void)[] = [];

  /** Checks `holds` now and after each `notify`, until it is true or throws. */
  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  notify(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

/** An event to wait for. It may already have happened. */
export class Latch {
  #isOpen = false;
  #waiting: (() => void)[] = [];

  /**
   * Opens the latch until `close`. It is always the same function, so it can be registered as a
   * watcher repeatedly.
   */
  readonly open = (): void => {
    this.#isOpen = true;
    for (const resolve of this.#waiting.splice(0)) resolve();
  };

  close(): void {
    this.#isOpen = false;
  }

  /** Resolves when the latch is open. */
  wait(): Promise<void> {
    if (this.#isOpen) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}

/** Pauses that can be ended early, one by one or for good. */
export class Pauses {
  readonly #timers: Timers;
  readonly #ends = new Set<() => void>();
  #isOver = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  wait(timeMs: number): Promise<void> {
    if (this.#isOver) return Promise.resolve();
    return new Promise((resolve) => {
      const end = () => {
        timer.cancel();
        this.#ends.delete(end);
        resolve();
      };
      const timer = this.#timers.after(timeMs, end);
      this.#ends.add(end);
    });
  }

  /** Ends running pauses, the oldest first. */
  wake(countMax = Infinity): void {
    let left = countMax;
    for (const end of [...this.#ends]) if (left-- > 0) end();
  }

  /** Ends all running pauses, and every later one at once. */
  end(): void {
    this.#isOver = true;
    this.wake();
  }
}

/** Lets a loop sleep until there is something to do or a time has passed. */
export class Idle {
  readonly #pauses: Pauses;
  #hasNews = false;

  constructor(timers: Timers) {
    this.#pauses = new Pauses(timers);
  }

  /** Returns at once if `wake` was called since the last time. */
  async wait(timeMs: number): Promise<void> {
    if (!this.#hasNews) await this.#pauses.wait(timeMs);
    this.#hasNews = false;
  }

  /** Wakes the loop. */
  wake(): void {
    this.#hasNews = true;
    this.#pauses.wake();
  }

  /** Ends the waiting for good. */
  end(): void {
    this.#pauses.end();
  }
}
