/**
 * The kernel's end of a mount: reads requests from /dev/fuse, and writes answers to it.
 *
 * A read of the device waits for a request, in a thread of Node's pool for files. Several reads
 * wait at once, so that the next request is there when one has been taken. Each read returns one
 * whole request, and each write is one whole answer.
 * @module
 */
import { close, read, write, writeSync, writevSync } from "node:fs";
import { constants } from "node:os";
import { codeOf } from "../../common/errors.ts";
import { isAskedToEnd } from "../host/signals.ts";
import { invalidation, statusAnswer } from "./answer.ts";
import { fuseErrorOf } from "./errno.ts";
import { REQUEST_BYTES_MAX } from "./protocol.ts";
import { decodeRequest, type FuseRequest, uniqueOf } from "./request.ts";

/** Reads that wait at once. Each has a thread and a buffer of a good MiB. */
const READERS = 4;
/** The request was interrupted before it could be taken, or the call was. */
const AGAIN = new Set(["ENOENT", "EINTR", "EAGAIN"]);
/** The mount has ended: before a read, or while that was taking a request. */
const ENDED = new Set(["ENODEV", "ECONNABORTED"]);
/** The program no longer waits for the answer, or the folder is no longer mounted. */
const NOBODY_WAITS = new Set(["ENOENT", "ENODEV"]);

/** Requests that a program may give up. */
const GIVEN_UP: ReadonlySet<string> = new Set([
  ...["read", "getAttributes", "statistics", "access", "fsync"],
]);
/**
 * Requests that only a program which is asked to end gives up, and the error that it gets. A close
 * cannot be repeated, and programs take its EINTR for success. Few repeat an opendir(3), and some
 * take a failed readdir(3) for the end of the directory.
 */
const GIVEN_UP_TO_END: ReadonlyMap<string, number> = new Map([
  ["flush", constants.errno.EIO],
  ["openDirectory", constants.errno.EINTR],
  ["readDirectory", constants.errno.EINTR],
  ["rename", constants.errno.EINTR],
  ["unlink", constants.errno.EINTR],
  ["removeDirectory", constants.errno.EINTR],
]);
/**
 * A signal ends a request only after this time. Some programs get signals all the time, and do not
 * expect that reading a file fails because of one.
 */
const GIVE_UP_AFTER_MS = 1000;

export type RequestHandler = {
  /** Must copy data of a request that it keeps after it has returned. */
  take(request: FuseRequest): void;
  /** A signal has come for the program that waits for a request; may be called again. */
  interrupt(unique: number): void;
};

export type KernelCache = {
  dropAttributes(node: number): void;
  /** Also drops the attributes. Waits for the answers to reads and writes of these pages. */
  dropPages(node: number): Promise<void>;
};

export class FuseDevice implements KernelCache {
  readonly #descriptor: number;
  readonly #handler: RequestHandler;
  readonly #ended: PromiseWithEnd = promiseWithEnd();
  #readers = 0;
  /** Requests without an answer that may be given up. */
  readonly #pending = new Map<number, FuseRequest>();

  /** @param descriptor of /dev/fuse, with a mount that belongs to it */
  constructor(descriptor: number, handler: RequestHandler) {
    this.#descriptor = descriptor;
    this.#handler = handler;
  }

  /** Resolves when the kernel has ended the mount. Rejects when the device cannot be read. */
  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  start(): void {
    for (; this.#readers < READERS; this.#readers += 1)
      this.#next(Buffer.allocUnsafeSlow(REQUEST_BYTES_MAX));
  }

  #next(buffer: Buffer): void {
    read(this.#descriptor, buffer, 0, buffer.length, null, (error, lengthBytes) => {
      if (error !== null && !AGAIN.has(codeOf(error))) return this.#leave(error);
      if (error === null) this.#take(buffer.subarray(0, lengthBytes));
      this.#next(buffer);
    });
  }

  #take(message: Buffer): void {
    let request: FuseRequest;
    try {
      request = decodeRequest(message);
    } catch (error) {
      const unique = uniqueOf(message);
      this.send(unique, statusAnswer(unique, fuseErrorOf(error).errno));
      return;
    }
    const { operation, unique } = request;
    const { kind } = operation;
    if (GIVEN_UP.has(kind) || GIVEN_UP_TO_END.has(kind)) this.#pending.set(unique, request);
    if (operation.kind === "interrupt") this.#interrupt(operation.unique);
    else this.#handler.take(request);
  }

  /**
   * Ctrl-C ends a program that waits for a cluster without a leader, or for a store. The request is
   * looked up only after the delay: its interrupt may have overtaken it on another reader.
   */
  #interrupt(unique: number): void {
    this.#handler.interrupt(unique);
    setTimeout(() => {
      this.#handler.interrupt(unique);
      const waiting = this.#pending.get(unique);
      if (waiting === undefined) return;
      const errno = GIVEN_UP_TO_END.get(waiting.operation.kind);
      // The kernel tells only of the first signal.
      if (errno !== undefined && !isAskedToEnd(waiting.pid)) return this.#interrupt(unique);
      this.send(unique, statusAnswer(unique, errno ?? constants.errno.EINTR));
    }, GIVE_UP_AFTER_MS).unref();
  }

  dropAttributes(node: number): void {
    try {
      this.send(0, invalidation(node, false));
    } catch (error) {
      // A kernel that is ending the mount rejects notifications.
      if (codeOf(error) !== "EINVAL") throw error;
    }
  }

  /** Fails only for a node or a mount that the kernel no longer has. */
  dropPages(node: number): Promise<void> {
    if (this.#readers === 0) return Promise.resolve();
    return new Promise((resolve) =>
      write(this.#descriptor, invalidation(node, true), () => resolve()),
    );
  }

  #leave(error: Error): void {
    this.#readers -= 1;
    if (!ENDED.has(codeOf(error))) this.#ended.reject(error);
    if (this.#readers === 0) close(this.#descriptor, () => this.#ended.resolve());
  }

  /**
   * Sends an answer. The kernel copies it at once into the memory of the process that waits.
   * @param pieces of the body, after the header
   */
  send(unique: number, header: Uint8Array, pieces: readonly Uint8Array[] = []): void {
    this.#pending.delete(unique);
    // The descriptor may be another file's by now.
    if (this.#readers === 0) return;
    try {
      if (pieces.length === 0) writeSync(this.#descriptor, header);
      else writevSync(this.#descriptor, [header, ...pieces]);
    } catch (error) {
      if (!NOBODY_WAITS.has(codeOf(error))) throw error;
    }
  }
}

type PromiseWithEnd = {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
};

function promiseWithEnd(): PromiseWithEnd {
  let resolve: () => void = () => {};
  let reject: (error: Error) => void = () => {};
  const promise = new Promise<void>((resolveIt, rejectIt) => {
    resolve = resolveIt;
    reject = rejectIt;
  });
  return { promise, resolve, reject };
}
