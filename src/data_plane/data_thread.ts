/**
 * A data thread, as the main thread sees it.
 *
 * A thread is never replaced. It holds references to buffers, and perhaps the arena's lock, so its
 * death or hang ends the process, and the process's own recovery takes over.
 * @module
 */

import { once } from "node:events";
import type { Socket } from "node:net";
import type { EventLoopUtilization } from "node:perf_hooks";
import type { Worker } from "node:worker_threads";
import { invariant } from "../base/common/invariant.ts";
import { startThread } from "../base/world/held_code.ts";
import {
  lendDescriptor,
  nodeCan,
  probedFeatures,
  SocketSender,
} from "../base/world/node_internals.ts";
import { connectPair } from "../base/world/socket_pair.ts";
import type { BufferPool } from "./buffer_pool.ts";
import { type Endpoint, Link } from "./link.ts";
import { DIALS, serveDials } from "./thread_dials.ts";
import {
  type Acceptor,
  PING,
  type Service,
  type SharedMemory,
  type Task,
  type ThreadCommands,
  type ThreadEvents,
  type ThreadSetup,
} from "./thread_protocol.ts";

/** Checks are counted, and not their time, since the whole process may be paused. */
const MISSED_CHECKS_MAX = 15;
const CHECK_MS = 2000;
/** A data thread has little code and few live objects. V8's defaults are those of a main thread. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 6, codeRangeSizeMb: 32 };

export type ThreadOptions = {
  /** The bundle of src/data_thread_main.ts. */
  readonly script: URL;
  /** Must end the process. */
  readonly onFailure: (error: Error) => void;
  /** A further thread could not start, so the process goes on with those that it has. */
  readonly onCannotGrow?: (error: unknown) => void;
  /** Whether the process goes on while it has nothing else to wait for. Default: false. */
  readonly keepsAlive?: boolean;
  /** Default: 2 s. */
  readonly checkMs?: number;
};

type Waiter = { resolve(result: unknown): void; reject(error: Error): void };

/** Carries accepted sockets to a thread, which alone reads `receiver`. */
type SocketPipe = { readonly sender: SocketSender; readonly receiver: Socket };

async function openSocketPipe(): Promise<SocketPipe> {
  const sender = new SocketSender();
  return { sender, receiver: await connectPair(sender.socket.unref()) };
}

export class DataThread {
  readonly #worker: Worker;
  readonly #sockets: SocketPipe | null;
  readonly #root: Endpoint<ThreadCommands, ThreadEvents>;
  readonly #waiters = new Map<number, Waiter>();
  #serial = 0;
  /** The root, and the services of `host`. */
  #permanentCount = 1;

  private constructor(worker: Worker, pool: BufferPool, sockets: SocketPipe | null) {
    this.#worker = worker;
    this.#sockets = sockets;
    this.#root = new Link(worker, pool, "main").root<ThreadCommands, ThreadEvents>().listen({
      done: (serial, result) => this.#takeWaiter(serial)?.resolve(result),
      failed: (serial, error) => this.#takeWaiter(serial)?.reject(error),
    });
  }

  /** @throws when the thread cannot start, which leaves the process as it was */
  static async start(
    memory: SharedMemory & { readonly region: number },
    pool: BufferPool,
    { script, onFailure, keepsAlive = false, checkMs = CHECK_MS }: ThreadOptions,
  ): Promise<DataThread> {
    const sockets = nodeCan("passSockets") ? await openSocketPipe() : null;
    const socketPipe = sockets && lendDescriptor(sockets.receiver);
    const workerData: ThreadSetup = { ...memory, socketPipe, probedFeatures };
    const name = `data ${memory.region}`;
    const worker = startThread(script, { workerData, name, resourceLimits: RESOURCE_LIMITS });
    const thread = new DataThread(worker, pool, sockets);
    void thread.run(PING);
    await once(worker, "message"); // or its first error
    const fail = (what: string, cause?: unknown) => {
      worker.unref();
      onFailure(new Error(`Data thread ${memory.region} ${what}`, { cause }));
    };
    worker.on("error", (error: Error) => fail(`has failed: ${error.message}`, error));
    worker.on("exit", () => fail("has ended"));
    serveDials(thread.host(DIALS, null));
    const onHang = () => fail(`has hung for ${(MISSED_CHECKS_MAX * checkMs) / 1000} s`);
    const checks = thread.#watch(checkMs, onHang);
    if (!keepsAlive) checks.unref();
    return thread;
  }

  #watch(checkMs: number, onHang: () => void): NodeJS.Timeout {
    let missedCount = 0;
    const onAnswer = () => {
      missedCount = 0;
    };
    return setInterval(() => {
      if (missedCount === 0) void this.run(PING).then(onAnswer);
      if (++missedCount === MISSED_CHECKS_MAX) onHang();
    }, checkMs);
  }

  /** The time for which it has worked and idled so far. */
  get utilization(): EventLoopUtilization {
    return this.#worker.performance.eventLoopUtilization();
  }

  /** Its connections and their calls. */
  get endpointCount(): number {
    return this.#root.link.handlers.size - this.#permanentCount;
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

  /** As `open`, for a service that is no connection and stays as long as the thread. */
  host<Options, Commands, Events>(
    service: Service<Options, Commands, Events>,
    options: Options,
  ): Endpoint<Commands, Events> {
    this.#permanentCount++;
    return this.open(service, options);
  }

  /** Moves a connection that has not been read yet to a service that has started. */
  handOver<Events>(socket: Socket, service: Endpoint<Acceptor, Events>): void {
    invariant(this.#sockets !== null, "sockets are passed only where Node can");
    this.#sockets.sender.send(socket, service.id);
  }

  #takeWaiter(serial: number): Waiter | undefined {
    const waiter = this.#waiters.get(serial);
    this.#waiters.delete(serial);
    if (this.#waiters.size === 0) this.#worker.unref();
    return waiter;
  }
}
