/**
 * Deals the connections that a server accepts to the data threads. A thread gets the server's
 * service with its first connection.
 * @module
 */
import type { Socket } from "node:net";
import type { DataThread } from "./data_thread.ts";
import type { Endpoint } from "./link.ts";
import type { ThreadPool } from "./thread_pool.ts";
import { type Acceptor, PING } from "./thread_protocol.ts";

export class ThreadAcceptors<Commands extends Acceptor, Events> {
  readonly #pool: ThreadPool;
  readonly #open: (thread: DataThread) => Endpoint<Commands, Events>;
  readonly #services = new Map<DataThread, Endpoint<Commands, Events>>();
  /** A socket must not overtake the message that starts its service. */
  readonly #started = new Map<DataThread, Promise<unknown>>();
  #isClosed = false;

  /** @param open starts the service by `DataThread.host`, and listens to it */
  constructor(pool: ThreadPool, open: (thread: DataThread) => Endpoint<Commands, Events>) {
    this.#pool = pool;
    this.#open = open;
  }

  /** @param accepted must not have been read */
  async take(accepted: Socket): Promise<void> {
    const thread = await this.#pool.forConnection().thread;
    if (!this.#isClosed && !this.#services.has(thread)) {
      this.#services.set(thread, this.#open(thread));
      this.#started.set(thread, thread.run(PING));
    }
    await this.#started.get(thread);
    const service = this.#services.get(thread);
    if (this.#isClosed || service === undefined || accepted.destroyed) accepted.destroy();
    else thread.handOver(accepted, service);
  }

  /** Refuses further connections. @returns the services that have started */
  close(): Endpoint<Commands, Events>[] {
    this.#isClosed = true;
    return [...this.#services.values()];
  }
}
