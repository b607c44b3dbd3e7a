/**
 * A thread that only writes and syncs. One batch then costs one message to it and one back, instead
 * of a trip through libuv's pool for each write and another for fdatasync. The journal thread goes
 * on meanwhile: if it waited for the disk itself, it would answer no heartbeats.
 *
 * The two threads share memory. Batches are written from where the kernel has encoded them, and
 * other bytes are copied into `data`. `job` describes the job, and `control` says whose turn it is.
 * A thread that sees a change of `control` also sees all that was stored before it.
 * ```
 * control i32: 0 count of jobs asked for   1 count of jobs done   2 outcome of the last: 0 well, 1
 * a write, 2 fdatasync failed
 *              3 length of its failure   4 its duration in microseconds
 * job     f64: descriptor, count of parts, then of each: position, length, offset of its bytes, 1
 * if they lie in `encoded` data     u8: bytes to be written; of a failure, its code and message as
 * JSON ```
 * @module
 */

import { fdatasyncSync } from "node:fs";
import type { Worker } from "node:worker_threads";
import { codeOf, messageOf } from "../../../base/common/errors.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { BATCH_BYTES_MAX } from "../../../base/common/limits.ts";
import { startThread } from "../../../base/world/held_code.ts";
import { SyncError, type WritePart, writeFullySync } from "./file_system.ts";

/** Space for a batch and its descriptors. Larger writes go through libuv's pool. */
const DATA_BYTES = BATCH_BYTES_MAX + 64 * 1024;
const PARTS_MAX = 4;
const PART_FIELDS = 4;
const FAILURE_BYTES_MAX = 4096;

const ASKED = 0;
const DONE = 1;
const OUTCOME = 2;
const FAILURE_BYTES = 3;
const TOOK_US = 4;
const OUTCOMES = { well: 0, writeFailed: 1, syncFailed: 2 } as const;

/** The worker data: memory that both threads share. */
export type DiskWorkerData = {
  readonly control: Int32Array<SharedArrayBuffer>;
  readonly job: Float64Array<SharedArrayBuffer>;
  readonly data: Uint8Array<SharedArrayBuffer>;
  readonly encoded: Uint8Array;
};

type Caller = {
  readonly resolve: (tookMs: number) => void;
  readonly reject: (error: Error) => void;
  /** The count of jobs that were done before this one. */
  readonly doneBefore: number;
  isWatching: boolean;
};

export class DiskThread {
  readonly #shared: DiskWorkerData;
  readonly #worker: Worker;
  /** Who waits for the job; null without one. */
  #caller: Caller | null = null;
  #isAwaited = true;
  #failure: Error | null = null;

  /**
   * @param scriptUrl a script that calls {@link serveDisk} with its worker data
   * @param workerData makes the worker data from the shared memory
   * @param encoded all of the shared memory in which batches are encoded
   */
  constructor(
    scriptUrl: URL,
    workerData: (shared: DiskWorkerData) => unknown,
    encoded: Uint8Array = new Uint8Array(0),
  ) {
    const jobBytes = (2 + PART_FIELDS * PARTS_MAX) * Float64Array.BYTES_PER_ELEMENT;
    this.#shared = {
      control: new Int32Array(new SharedArrayBuffer(5 * Int32Array.BYTES_PER_ELEMENT)),
      job: new Float64Array(new SharedArrayBuffer(jobBytes)),
      data: new Uint8Array(new SharedArrayBuffer(DATA_BYTES)),
      encoded,
    };
    this.#worker = startThread(scriptUrl, { workerData: workerData(this.#shared), name: "disk" });
    // The thread keeps the process alive only while it writes.
    this.#worker.unref();
    this.#worker.on("error", (error) => this.#onGone(messageOf(error)));
    this.#worker.on("exit", () => this.#onGone("it ended"));
  }

  #onGone(why: string): void {
    this.#failure ??= new Error(`The disk's thread is gone: ${why}`);
    this.#end(this.#failure);
  }

  /** True when the parts fit into the shared memory. */
  takes(parts: readonly WritePart[]): boolean {
    let sizeBytes = 0;
    for (const { bytes } of parts) sizeBytes += bytes.length;
    return parts.length <= PARTS_MAX && sizeBytes <= DATA_BYTES;
  }

  /**
   * Writes the parts and syncs the file. The caller may reuse the bytes once this has settled.
   * @returns the milliseconds that this took on the disk's thread
   * @throws SyncError when fdatasync failed
   */
  write(descriptor: number, parts: readonly WritePart[]): Promise<number> {
    invariant(this.#caller === null, "one batch is written at a time");
    return new Promise((resolve, reject) => {
      if (this.#failure !== null) throw this.#failure;
      const { control } = this.#shared;
      const doneBefore = Atomics.load(control, DONE);
      const isIdle = Atomics.load(control, ASKED) === doneBefore;
      invariant(isIdle, "as many jobs are done as were asked for");
      this.#describe(descriptor, parts);
      this.#caller = { resolve, reject, doneBefore, isWatching: false };
      this.#worker.ref();
      if (this.#isAwaited) this.#watch();
      Atomics.add(control, ASKED, 1);
      Atomics.notify(control, ASKED);
    });
  }

  setAwaited(isAwaited: boolean): void {
    this.#isAwaited = isAwaited;
    if (isAwaited) this.#watch();
  }

  #watch(): void {
    const caller = this.#caller;
    if (caller === null || caller.isWatching) return;
    caller.isWatching = true;
    this.#endWhenDone(caller.doneBefore);
  }

  #endWhenDone(doneBefore: number): void {
    const done = Atomics.waitAsync(this.#shared.control, DONE, doneBefore);
    // Looks again, since the notification may be a late one of the job before.
    if (done.async) void done.value.then(() => this.#endWhenDone(doneBefore));
    else this.#end(this.#outcome());
  }

  #describe(descriptor: number, parts: readonly WritePart[]): void {
    const { job, data, encoded } = this.#shared;
    job[0] = descriptor;
    job[1] = parts.length;
    let offset = 0;
    for (const [at, { bytes, positionBytes }] of parts.entries()) {
      const isInPlace = bytes.buffer === encoded.buffer;
      const start = isInPlace ? bytes.byteOffset : offset;
      job.set([positionBytes, bytes.length, start, Number(isInPlace)], 2 + PART_FIELDS * at);
      if (isInPlace) continue;
      data.set(bytes, offset);
      offset += bytes.length;
    }
  }

  #end(error: Error | null): void {
    const caller = this.#caller;
    this.#caller = null;
    this.#worker.unref();
    if (error === null) caller?.resolve(Atomics.load(this.#shared.control, TOOK_US) / 1000);
    else caller?.reject(error);
  }

  /** @returns the failure of the last job, if any */
  #outcome(): Error | null {
    const { control, data } = this.#shared;
    const outcome = Atomics.load(control, OUTCOME);
    if (outcome === OUTCOMES.well) return null;
    const text = new TextDecoder().decode(data.slice(0, Atomics.load(control, FAILURE_BYTES)));
    // `tell` wrote it.
    const { code, message } = JSON.parse(text) as Failure;
    const error = Object.assign(new Error(message), { code });
    return outcome === OUTCOMES.syncFailed ? new SyncError(error) : error;
  }
}

type Failure = { readonly code: string; readonly message: string };

/** The loop of the disk's thread; it never ends. */
export function serveDisk(shared: DiskWorkerData): never {
  const { control } = shared;
  for (let done = 0; ;) {
    while (Atomics.load(control, ASKED) === done) Atomics.wait(control, ASKED, done);
    const beganMs = performance.now();
    Atomics.store(control, OUTCOME, doJob(shared));
    Atomics.store(control, TOOK_US, Math.min(1000 * (performance.now() - beganMs), 2 ** 31 - 1));
    done = Atomics.add(control, DONE, 1) + 1;
    // Wraps to 32 bits, as the counters do.
    done |= 0;
    Atomics.notify(control, DONE);
  }
}

function doJob(shared: DiskWorkerData): number {
  const [descriptor = -1, count = 0] = shared.job;
  try {
    writeParts(shared, descriptor, count);
  } catch (error) {
    tell(shared, error);
    return OUTCOMES.writeFailed;
  }
  try {
    fdatasyncSync(descriptor);
  } catch (error) {
    tell(shared, error);
    return OUTCOMES.syncFailed;
  }
  return OUTCOMES.well;
}

function writeParts(
  { job, data, encoded }: DiskWorkerData,
  descriptor: number,
  count: number,
): void {
  for (let part = 0; part < count; part++) {
    const [position = 0, sizeBytes = 0, start = 0, isInPlace] = job.subarray(
      2 + PART_FIELDS * part,
    );
    const memory = isInPlace === 1 ? encoded : data;
    writeFullySync(descriptor, memory.subarray(start, start + sizeBytes), position);
  }
}

function tell({ control, data }: DiskWorkerData, error: unknown): void {
  const code = codeOf(error) || "EIO";
  const failure: Failure = { code, message: messageOf(error).slice(0, FAILURE_BYTES_MAX / 4) };
  const bytes = new TextEncoder().encode(JSON.stringify(failure));
  data.set(bytes);
  Atomics.store(control, FAILURE_BYTES, bytes.length);
}
