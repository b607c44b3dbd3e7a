/**
 * Limits on how many tasks run at once. Waiting tasks start in the order of their arrival.
 * @module
 */
import { invariant } from "../common/invariant.ts";
import { cancelled, deferred, onAbort } from "./waiting.ts";

/**
 * Runs `work` for each item, at most `limit` at a time. After an error it starts no more, and
 * throws that error once all running work has ended: a late call could spoil the caller's next one.
 */
export async function forEachLimited<T>(
  items: Iterable<T>,
  limit: number,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  invariant(limit >= 1, "at least one task may run");
  const queue = items[Symbol.iterator]();
  const errors: unknown[] = [];
  let isDrained = false;
  const drain = async () => {
    while (errors.length === 0 && !isDrained)
      try {
        const next = queue.next();
        if (next.done === true) isDrained = true;
        else await work(next.value);
      } catch (error) {
        errors.push(error);
      }
  };
  const running: Promise<void>[] = [];
  while (running.length < limit && errors.length === 0 && !isDrained) running.push(drain());
  await Promise.all(running);
  if (errors.length > 0) throw errors[0];
}

/** Like `forEachLimited`, with the results in the order of the items. */
export async function mapLimited<T, R>(
  items: readonly T[],
  limit: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const results = new Array<R>(items.length);
  await forEachLimited(items.entries(), limit, async ([at, item]) => {
    results[at] = await work(item);
  });
  return results;
}

/** Lets `forEachLimited` end early without an error. */
export function* takeUntil<T>(items: Iterable<T>, isOver: () => boolean): Generator<T> {
  for (const item of items) {
    if (isOver()) return;
    yield item;
  }
}

/** Runs one task at a time. A task never starts synchronously, and fails only its own caller. */
export class Mutex {
  #tail: Promise<void> = Promise.resolve();

  run<R>(work: () => R | Promise<R>): Promise<R> {
    const result = this.#tail.then(work);
    const ignore = () => {};
    this.#tail = result.then(ignore, ignore);
    return result;
  }

  /** Resolves when the tasks that were added so far have ended. */
  idle(): Promise<void> {
    return this.#tail;
  }
}

/** Lets concurrent callers share one run of a task, or one for each key. */
export class SingleFlight<T = void, K = never> {
  readonly #pending = new Map<K | undefined, Promise<T>>();

  /** Starts `work` unless a run is pending. */
  run(work: () => Promise<T>, key?: K): Promise<T> {
    const result = this.pending(key) ?? work().finally(() => this.#pending.delete(key));
    this.#pending.set(key, result);
    return result;
  }

  pending(key?: K): Promise<T> | null {
    return this.#pending.get(key) ?? null;
  }
}

export class Semaphore {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(count: number) {
    this.#free = count;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** @throws RockpoolError CANCELLED when the signal fires while `work` waits for a permit */
  async run<R>(work: () => Promise<R>, signal?: AbortSignal | null): Promise<R> {
    if (this.#free === 0) await this.#awaitPermit(signal);
    else this.#free -= 1;
    try {
      return await work();
    } finally {
      const [grant] = this.#waiting;
      if (grant === undefined) this.#free += 1;
      else if (this.#waiting.delete(grant)) grant();
    }
  }

  async #awaitPermit(signal?: AbortSignal | null): Promise<void> {
    const { promise, resolve, reject } = deferred();
    this.#waiting.add(resolve);
    using _ = onAbort(signal, () => {
      if (signal && this.#waiting.delete(resolve)) reject(cancelled(signal));
    });
    await promise;
  }
}

/** A semaphore for each key, so that the tasks of one key do not wait for those of another. */
export class Semaphores<K> {
  readonly #count: number;
  readonly #ofKeys = new Map<K, { readonly semaphore: Semaphore; taskCount: number }>();

  constructor(count: number) {
    this.#count = count;
  }

  waitingCount(key: K): number {
    return this.#ofKeys.get(key)?.semaphore.waitingCount ?? 0;
  }

  /** Whether a further task would have to wait. */
  isFull(key: K): boolean {
    return (this.#ofKeys.get(key)?.taskCount ?? 0) >= this.#count;
  }

  /** A key takes memory only while it has tasks. */
  async run<R>(key: K, work: () => Promise<R>, signal?: AbortSignal | null): Promise<R> {
    const entry = this.#ofKeys.get(key) ?? { semaphore: new Semaphore(this.#count), taskCount: 0 };
    if (entry.taskCount++ === 0) this.#ofKeys.set(key, entry);
    try {
      return await entry.semaphore.run(work, signal);
    } finally {
      if (--entry.taskCount === 0) this.#ofKeys.delete(key);
    }
  }
}
