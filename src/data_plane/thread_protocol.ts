/**
 * What the main thread may ask of a data thread. `src/data_thread_main.ts` lists all tasks and
 * services.
 * @module
 */
import type { Socket } from "node:net";
import type { RockpoolError } from "../base/common/errors.ts";
import type { BlockKernel } from "../base/kernels/block_kernel.ts";
import type { NodeFeature } from "../base/world/node_internals.ts";
import type { ArenaLayout } from "./arena.ts";
import type { Endpoint } from "./link.ts";

/** A synchronous function that runs on any thread. */
export type Task<Values extends readonly unknown[], Result> = {
  readonly name: string;
  run(kernel: BlockKernel, ...values: Values): Result;
};

/** An object that lives on a data thread, such as a connection. */
export type Service<Options, Commands, Events> = {
  readonly name: string;
  /** Must listen on the endpoint, and close it at its end. */
  start(main: Endpoint<Events, Commands>, options: Options): void;
};

/** The commands of a service that `DataThread.handOver` can give connections to. */
export type Acceptor = { accept(socket: Socket): void };

export type SharedMemory = {
  /** A WebAssembly memory, or a plain buffer for the JavaScript kernel. */
  readonly memory: { readonly buffer: ArrayBufferLike } | SharedArrayBuffer;
  readonly layout: ArenaLayout;
};

export type ThreadSetup = SharedMemory & {
  /** Its region of the kernel's memory. The main thread has the first. */
  readonly region: number;
  /** The descriptor on which it receives sockets; null when Node cannot pass them. */
  readonly socketPipe: number | null;
  readonly probedFeatures: ReadonlyMap<NodeFeature, boolean>;
};

export type ThreadCommands = {
  start(service: string, main: Endpoint<unknown, unknown>, options: unknown): void;
  /** @param serial 0: the result is not wanted */
  run(task: string, serial: number, ...values: unknown[]): void;
};

export type ThreadEvents = {
  done(serial: number, result: unknown): void;
  failed(serial: number, error: RockpoolError): void;
};

/** Its answer shows that a thread has done all that came before. */
export const PING: Task<[], null> = { name: "ping", run: () => null };
