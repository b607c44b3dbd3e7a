/**
 * A data thread, as the main thread sees it.
 *
 * A thread is never replaced. It holds references to buffers, and perhaps the arena's lock, so its
 * death or hang ends the process, and the process's own recovery takes over.
 * @module
 */
import type { Socket } from "node:net";
import type { EventLoopUtilization } from "node:perf_hooks";
import { Worker } from "node:worker_threads";
import type { BufferPool } from "./buffer_pool.ts";
import { type Endpoint, Link } from "./link.ts";
import { SocketSender } from "./socket_pipe.ts";
import {
  type Acceptor,
  PING,
  type Service,
  type Task,
  type ThreadCommands,
  type ThreadEvents,
  type ThreadSetup,
} from "./thread_protocol.ts";

/** Checks are counted, and not their time, since the whole process may be paused. */
const MISSED_CHECKS_MAX = 15;
const CHECK_MS = 2000;

export type ThreadOptions = {
  /** The bundle of src/data_thread_main.ts. */
  readonly script: URL;
  /** Must end the process. */
  readonly onFailure: (error: Error) => void;
  /** Default: 2 s. */
  readonly checkMs?: number;
};

type Waiter = { resolve(result: unknown): void; reject(error: Error): void };

export class DataThread {
  readonly #worker: Worker;
  readonly #sockets: SocketSender;
  readonly #root: Endpoint<ThreadCommands, ThreadEvents>;
  readonly #waiters = new Map<number, Waiter>();
  #serial = 0;

  private constructor(worker: Worker, pool: BufferPool, sockets: SocketSender) {
    this.#worker = worker;
    this.#sockets = sockets;
    this.#root = new Link(worker, pool, "main").root<ThreadCommands, ThreadEvents>().listen({
      done: (serial, result) => this.#takeWaiter(serial)?.resolve(result),
      failed: (serial, error) => this.#takeWaiter(serial)?.reject(error),
    });
  }

  static async start(
    setup: Omit<ThreadSetup, "socketPipe">,
    pool: BufferPool,
    { script, onFailure, checkMs = CHECK_MS }: ThreadOptions,
  ): Promise<DataThread> {
    const sockets = await SocketSender.open();
    const workerData: ThreadSetup = { ...setup, socketPipe: sockets.descriptor };
    const worker = new Worker(script, { workerData, name: `data ${setup.region}` });
    const fail = (what: string, cause?: unknown) => {
      worker.unref();
      onFailure(new Error(`Data thread ${setup.region} ${what}`, { cause }));
    };
    worker.on("error", (error) => fail(`has failed: ${error.message}`, error));
    worker.on("exit", () => fail("has ended"));
    const thread = new DataThread(worker, pool, sockets);
    await thread.run(PING);
    thread.#watch(checkMs, () => fail(`has hung for ${(MISSED_CHECKS_MAX * checkMs) / 1000} s`));
    return thread;
  }

  #watch(checkMs: number, onHang: () => void): void {
    let missedCount = 0;
    const onAnswer = () => {
      missedCount = 0;
    };
    setInterval(() => {
      if (missedCount === 0) void this.run(PING).then(onAnswer);
      if (++missedCount === MISSED_CHECKS_MAX) onHang();
    }, checkMs).unref();
  }

  /** The time for which it has worked and idled so far. */
  get utilization(): EventLoopUtilization {
    return this.#worker.performance.eventLoopUtilization();
  }

  /** See `Link.queuedCount`. */
  get queuedCount(): number {
    return this.#root.link.queuedCount;
  }

  /** The thread keeps the process alive only while a result is awaited. */
  run<Values extends readonly unknown[], Result>(
    task: Task<Values, Result>,
    ...values: Values
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#waiters.size === 0) this.#worker.ref();
      this.#waiters.set(++this.#serial, { resolve, reject });
      this.#root.send("run", task.name, this.#serial, ...values);
    });
  }

  /** Runs a task whose end nobody awaits. Its failure is that of the thread. */
  post<Values extends readonly unknown[]>(task: Task<Values, unknown>, ...values: Values): void {
    this.#root.send("run", task.name, 0, ...values);
  }

  /** @returns the endpoint, on which the caller must listen */
  open<Options, Commands, Events>(
    service: Service<Options, Commands, Events>,
    options: Options,
  ): Endpoint<Commands, Events> {
    const endpoint = this.#root.link.endpoint<Commands, Events>();
    this.#root.send("start", service.name, endpoint.opposite, options);
    return endpoint;
  }

  /** Moves a connection that has not been read yet to a service that has started. */
  handOver<Events>(socket: Socket, service: Endpoint<Acceptor, Events>): void {
    this.#sockets.send(socket, service.id);
  }

  #takeWaiter(serial: number): Waiter | undefined {
    const waiter = this.#waiters.get(serial);
    this.#waiters.delete(serial);
    if (this.#waiters.size === 0) this.#worker.unref();
    return waiter;
  }
}
