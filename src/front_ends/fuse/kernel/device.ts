/**
 * The kernel's end of a mount: reads requests from /dev/fuse, and writes answers to it.
 *
 * Each read returns one whole request, and each write is one whole answer.
 * @module
 */

import { close, write, writeSync, writevSync } from "node:fs";
import { constants } from "node:os";
import { codeOf } from "../../../base/common/errors.ts";
import { TransientMap } from "../../../base/common/transient_map.ts";
import { libc } from "../../../base/world/libc.ts";
import { nodeCan } from "../../../base/world/node_internals.ts";
import { deferred } from "../../../base/world/waiting.ts";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import { lengthOfAll, type Payload } from "../../../data_plane/payload.ts";
import type { Task } from "../../../data_plane/thread_protocol.ts";
import { isAskedToEnd, isKilled } from "../host/signals.ts";
import { NO_RECORDER, ONLY, type Recorder, type RequestsRow, singleRow } from "../recovery/rows.ts";
import { invalidation, resendNotification, statusAnswer, storeNotification } from "./answer.ts";
import { BlockingReads } from "./blocking_reads.ts";
import type { DeviceReads } from "./device_port.ts";
import { PolledReads } from "./device_reads.ts";
import { fuseErrorOf } from "./errno.ts";
import { PageNotifications } from "./page_notifications.ts";
import { BACKING_IOCTL } from "./protocol.ts";
import { decodeRequest, type FuseRequest, uniqueOf } from "./request.ts";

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
  ["lookup", constants.errno.EINTR],
  ["open", constants.errno.EINTR],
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
/** The newest request number is recorded whenever it has grown by this much. */
const RECORD_EVERY = 1024;
/** Also covers requests that were read and not yet dispatched. */
const UNRECORDED_MAX = 4 * RECORD_EVERY;

/** Node's default is 4. */
const POOL_THREADS = Number(process.env["UV_THREADPOOL_SIZE"]) || 4;

/** Writes an answer. @returns false when nobody waits for it */
export const WRITE_ANSWER: Task<[number, Uint8Array, readonly Payload[]], boolean> = {
  name: "writeAnswer",
  run: (_, descriptor, header, pieces) => writeAnswer(descriptor, header, pieces),
};

function writeAnswer(descriptor: number, header: Uint8Array, pieces: readonly Payload[]): boolean {
  try {
    if (pieces.length === 0) writeSync(descriptor, header);
    else writevSync(descriptor, [header, ...pieces.map(({ bytes }) => bytes)]);
    return true;
  } catch (error) {
    if (!NOBODY_WAITS.has(codeOf(error))) throw error;
    return false;
  }
}

export type RequestHandler = {
  /** Must copy data of a request that it keeps after it has returned. */
  take(request: FuseRequest): void;
  /** A signal has come for the program that waits for a request; may be called again. */
  interrupt(unique: number): void;
};

export type KernelCache = {
  /** False once a signal has ended the request. Left out: none is ever ended. */
  isAwaited?(unique: number): boolean;
  dropAttributes(node: number): void;
  /** Also drops the attributes. Waits for the answers to reads and writes of these pages. */
  dropPages(node: number): Promise<void>;
  /** Raises the length to the end of these bytes, which must be the file's. Waits likewise. */
  extend(node: number, offsetBytes: number, bytes: Uint8Array): Promise<void>;
};

/** The files that the kernel reads in place of nodes. */
export type BackingFiles = {
  /** @returns the id by which opens name the file; null if the kernel refuses it */
  openBacking(descriptor: number): number | null;
  /** Opens that have named the file keep it. */
  closeBacking(id: number): void;
};

export class FuseDevice implements KernelCache, BackingFiles {
  readonly #descriptor: number;
  readonly #handler: RequestHandler;
  readonly #ended = deferred();
  #reads: DeviceReads | null = null;
  readonly #recorder: Recorder;
  #recordedUnique = 0;
  #killWatch: NodeJS.Timeout | undefined;
  /** Requests without an answer. */
  readonly #pending = new TransientMap<number, FuseRequest>();
  /** By request, for those whose answers notifications wait for. */
  readonly #answers = new TransientMap<number, PromiseWithResolvers<void>>();
  readonly #notifications = new PageNotifications(
    (message) => this.#notify(message),
    (node) => this.#whenUnlocked(node),
    POOL_THREADS,
  );

  /** @param descriptor of /dev/fuse, with a mount that belongs to it */
  constructor(descriptor: number, handler: RequestHandler, recorder = NO_RECORDER) {
    this.#descriptor = descriptor;
    this.#handler = handler;
    this.#recorder = recorder;
    recorder.register(
      "requests",
      singleRow(() => ({ newest: this.#recordedUnique, pending: [...this.#pending.keys()] })),
    );
  }

  /** Resolves when the kernel has ended the mount. Rejects when the device cannot be read. */
  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  /** After the end of the mount, the descriptor may be another file's. */
  get #isOpen(): boolean {
    return this.#reads?.isOpen === true;
  }

  start(): void {
    const Reads = nodeCan("pollDevices") ? PolledReads : BlockingReads;
    this.#reads = new Reads(this.#descriptor, {
      onMessage: (message) => this.#take(message),
      onError: (error) => void this.#leave(error),
    });
    this.#watchKilled();
  }

  /**
   * Deals with the requests that the previous process has read and not answered; before `start`.
   * A kernel that cannot resend them gets EIO for every number that they may have.
   */
  takeOver({ newest, pending }: RequestsRow): "resent" | "failed" {
    this.#recordedUnique = newest;
    try {
      this.#write(resendNotification());
      return "resent";
    } catch (error) {
      if (codeOf(error) !== "EINVAL") throw error;
    }
    const fail = (unique: number) => this.#write(statusAnswer(unique, constants.errno.EIO));
    pending.forEach(fail);
    // Odd numbers are those of interrupts.
    for (let at = Math.max(2, newest - UNRECORDED_MAX); at <= newest + UNRECORDED_MAX; at += 2)
      fail(at);
    return "failed";
  }

  /** Leaves further requests in the kernel. */
  pause(): void {
    this.#reads?.pause();
  }

  unpause(): void {
    this.#reads?.resume();
  }

  isAwaited(unique: number): boolean {
    return this.#pending.has(unique);
  }

  /** It has answered all that it has read. */
  get isDrained(): boolean {
    return this.#pending.size === 0 && this.#reads?.isOnThread !== true;
  }

  /**
   * A killed program stays until its request is answered, whatever that is. Interrupts do not
   * suffice to find it: none comes for the files that it closes as it ends. The timer also keeps
   * the process alive while a data thread reads the device.
   */
  #watchKilled(): void {
    let earlier: readonly FuseRequest[] = [];
    this.#killWatch = setInterval(() => {
      for (const { unique, pid } of earlier)
        if (this.#pending.has(unique) && isKilled(pid))
          this.send(unique, statusAnswer(unique, constants.errno.EINTR));
      earlier = [...this.#pending.values()];
    }, GIVE_UP_AFTER_MS);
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
    if (kind !== "forget" && kind !== "interrupt") this.#pending.set(unique, request);
    if (unique >= this.#recordedUnique + RECORD_EVERY && kind !== "interrupt") {
      this.#recordedUnique = unique;
      this.#recorder.touch("requests", ONLY);
      this.#recorder.flush();
    }
    if (operation.kind === "interrupt") this.#interrupt(operation.unique);
    else this.#handler.take(request);
  }

  /** Ctrl-C ends a program that waits for a cluster without a leader, or for a store. */
  #interrupt(unique: number): void {
    this.#handler.interrupt(unique);
    setTimeout(() => {
      const waiting = this.#pending.get(unique);
      if (waiting === undefined) return;
      const errno = GIVEN_UP_TO_END.get(waiting.operation.kind);
      if (errno === undefined && !GIVEN_UP.has(waiting.operation.kind)) return;
      // The kernel tells only of the first signal.
      if (errno !== undefined && !isAskedToEnd(waiting.pid)) return this.#interrupt(unique);
      this.send(unique, statusAnswer(unique, errno ?? constants.errno.EINTR));
    }, GIVE_UP_AFTER_MS).unref();
  }

  dropAttributes(node: number): void {
    try {
      if (this.#isOpen) this.#write(invalidation(node, false));
    } catch (error) {
      // A kernel that is ending the mount rejects notifications.
      if (codeOf(error) !== "EINVAL") throw error;
    }
  }

  dropPages(node: number): Promise<void> {
    return this.#notifications.drop(node, invalidation(node, true));
  }

  extend(node: number, offsetBytes: number, bytes: Uint8Array): Promise<void> {
    return this.#notifications.store(node, storeNotification(node, offsetBytes, bytes));
  }

  openBacking(descriptor: number): number | null {
    const id = this.#control(BACKING_IOCTL.OPEN, Uint32Array.of(descriptor, 0, 0, 0));
    return id > 0 ? id : null;
  }

  closeBacking(id: number): void {
    this.#control(BACKING_IOCTL.CLOSE, Uint32Array.of(id));
  }

  #control(request: number, argument: Uint32Array): number {
    return this.#isOpen && libc !== null ? libc.ioctl(this.#descriptor, request, argument) : -1;
  }

  /** The kernel refuses it only for a node or a mount that it no longer has. */
  #notify(message: Uint8Array): Promise<void> {
    if (!this.#isOpen) return Promise.resolve();
    return new Promise((resolve) => write(this.#descriptor, message, () => resolve()));
  }

  #whenUnlocked(node: number): Promise<unknown> {
    const holders = [...this.#pending.values()].filter(
      (one) => one.node === node && "isPaged" in one.operation && one.operation.isPaged,
    );
    return Promise.all(
      holders.map(({ unique }) => {
        const answer = this.#answers.get(unique) ?? Promise.withResolvers<void>();
        this.#answers.set(unique, answer);
        return answer.promise;
      }),
    );
  }

  async #leave(error: Error): Promise<void> {
    clearInterval(this.#killWatch);
    // Data threads may still have answers for this descriptor, whose number would be used again.
    await dataPlane().settled();
    await new Promise((closed) => close(this.#descriptor, closed));
    if (ENDED.has(codeOf(error))) this.#ended.resolve();
    else this.#ended.reject(error);
  }

  /**
   * Sends an answer. The kernel copies it at once into the memory of the process that waits.
   * @param pieces of the body, after the header
   * @returns false when nobody waits for it any more. Long answers do not tell: a data thread
   * writes them
   */
  send(unique: number, header: Uint8Array, pieces: readonly Payload[] = []): boolean {
    this.#pending.delete(unique);
    this.#answers.get(unique)?.resolve();
    this.#answers.delete(unique);
    if (!this.#isOpen) return false;
    this.#recorder.flush();
    const isShared = pieces.length > 0 && pieces.every((piece) => piece.isShared);
    const thread = isShared && dataPlane().threadFor({ isShared, length: lengthOfAll(pieces) });
    if (!thread) return writeAnswer(this.#descriptor, header, pieces);
    thread.post(WRITE_ANSWER, this.#descriptor, header, pieces);
    return true;
  }

  #write(message: Uint8Array): boolean {
    return writeAnswer(this.#descriptor, message, []);
  }
}
