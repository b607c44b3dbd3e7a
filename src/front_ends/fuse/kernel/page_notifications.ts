/**
 * Sends the notifications that lock a node's pages. The kernel holds their thread, past any signal,
 * until the requests that have locked those pages are answered. So they wait here for the ones that
 * are known, and never take the threads that an answer needs.
 * @module
 */
import { TransientMap } from "../../../base/common/transient_map.ts";
import { Semaphore } from "../../../base/world/concurrency.ts";

/** Sends a message on a thread of Node's pool. Never rejects. */
type Send = (message: Uint8Array) => Promise<void>;

type Queue = {
  last: Promise<void>;
  /** The last notification, if it drops the pages and has not been sent. */
  waitingDrop: Promise<void> | null;
};

export class PageNotifications {
  readonly #send: Send;
  readonly #whenUnlocked: (node: number) => Promise<unknown>;
  readonly #threads: Semaphore;
  readonly #queues = new TransientMap<number, Queue>();

  /** @param whenUnlocked resolves once the requests are answered that hold pages of a node now */
  constructor(send: Send, whenUnlocked: (node: number) => Promise<unknown>, poolThreads: number) {
    this.#send = send;
    this.#whenUnlocked = whenUnlocked;
    this.#threads = new Semaphore(Math.max(1, Math.floor(poolThreads / 4)));
  }

  /** One message serves all who ask before it is sent. */
  drop(node: number, message: Uint8Array): Promise<void> {
    return this.#queues.get(node)?.waitingDrop ?? this.#enqueue(node, message, true);
  }

  store(node: number, message: Uint8Array): Promise<void> {
    return this.#enqueue(node, message, false);
  }

  #enqueue(node: number, message: Uint8Array, isDrop: boolean): Promise<void> {
    const queue = this.#queues.get(node) ?? { last: Promise.resolve(), waitingDrop: null };
    const sent: Promise<void> = queue.last.then(async () => {
      await this.#whenUnlocked(node);
      await this.#threads.run(() => {
        if (queue.waitingDrop === sent) queue.waitingDrop = null;
        return this.#send(message);
      });
      if (queue.last === sent) this.#queues.delete(node);
    });
    queue.last = sent;
    queue.waitingDrop = isDrop ? sent : null;
    this.#queues.set(node, queue);
    return sent;
  }
}
