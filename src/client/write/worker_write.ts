/**
 * Writes to a worker: one block, or one file of the under store.
 *
 * {@link WorkerWrite} is one stream to one worker. {@link PlacedWrite} chooses the worker. If that
 * one fails, it sends the same bytes to another. For this it keeps the written bytes. A block of
 * the default size is kept as a whole, so it survives the loss of a worker at any moment before its
 * commit. A silent worker is left in the same way, if the bytes are kept and another worker can
 * take them. Otherwise the write waits for it.
 *
 * Memory: a chunk in flight, REPLAY_FREE_BYTES, and a part of the process's replay memory.
 * @module
 */

import type { ServerEncryption } from "../../base/common/encryption.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { isFullStore } from "../../base/common/full_store.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { isQuotaExceeded } from "../../base/common/quota_error.ts";
import { isHeldReceipt } from "../../base/common/staging.ts";
import { sleep, throwIfAborted, within } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import {
  RequestType,
  type WriteRequestCommandInit,
  type WriteResponse,
} from "../../network/proto/gen/block_worker.ts";
import type { BidiCall } from "../../network/rpc/channel.ts";
import { type WriteMessageInit, writeBlockShape } from "../../network/rpc/write_messages.ts";
import type { ClientContext } from "../context.ts";
import type { ReplayMemory } from "../options.ts";
import type { Signal } from "../ports.ts";
import { addressKey, type WorkerView, workerForWrite } from "../workers/block_policy.ts";
import type { Chunk } from "./chunk_memory.ts";
import type { EncryptionOutcome } from "./encrypted_writes.ts";

/** Every stream may keep this much without using the shared memory. */
const REPLAY_FREE_BYTES = 4 * CHUNK_BYTES;
/** Alluxio's default block size. Longer writes are not kept as a whole. */
const REPLAY_BYTES_MAX = 64 * CHUNK_BYTES;
/** Longer than a worker needs to report that it has no space and will not get any. */
const SPACE_WAIT_MS = 10_000;
/** Pause between two rounds over all workers. */
const SEARCH_PAUSE_MS = 200;

/**
 * One stream to one worker. Every method except `cancel` throws the error that ended the stream
 * early.
 */
export class WorkerWrite {
  /** How the under store encrypts the file, if it was asked to. */
  encryption: EncryptionOutcome = { algorithm: null };
  readonly #call: BidiCall<WriteMessageInit, WriteResponse>;
  readonly #ended: Promise<void>;
  readonly #context: ClientContext;
  readonly #where: string;
  readonly #stallMs: number;
  #failure: unknown = null;
  #isFinished = false;
  #lengthBytes = 0;
  #contentHash = "";
  #lastBlockWorkerId: bigint | null = null;

  private constructor(
    context: ClientContext,
    where: string,
    call: BidiCall<WriteMessageInit, WriteResponse>,
    { type }: WriteRequestCommandInit,
  ) {
    const { streamStallMs, writeRetryMs } = context.timeouts;
    // A worker takes no bytes for a store that is away.
    this.#stallMs = Math.max(streamStallMs, type === RequestType.UFS_FILE ? writeRetryMs : 0);
    this.#context = context;
    this.#where = where;
    this.#call = call;
    this.#ended = this.#readToEnd();
    this.#ended.catch((error: unknown) => {
      this.#failure = error;
    });
  }

  static async open(
    context: ClientContext,
    address: WorkerNetAddress,
    command: WriteRequestCommandInit,
    isRepeat: boolean,
    isSpareOnly = false,
  ): Promise<WorkerWrite> {
    context.onTransfer?.();
    // No signal: the file's stream must end an aborted write through `cancel` below.
    const call = await context.workerPort.bidi(address, writeBlockShape, null);
    const write = new WorkerWrite(context, addressKey(address), call, command);
    // Whatever happens to the stream, the worker commits nothing before `close` says so.
    call.send({
      command,
      isCommitExplicit: true,
      ...(isRepeat && { isRepeat }),
      ...(isSpareOnly && { isSpareOnly }),
    });
    return write;
  }

  async #readToEnd(): Promise<void> {
    // Most responses only report progress. Only the last one matters.
    for await (const response of this.#call.responses) {
      const { contentHash, lastBlockWorkerId, encryption } = response;
      if (encryption !== undefined) this.encryption = { algorithm: encryption };
      if (contentHash !== undefined) this.#contentHash = contentHash;
      if (lastBlockWorkerId !== undefined) this.#lastBlockWorkerId = lastBlockWorkerId;
    }
    if (!this.#isFinished)
      throw new RockpoolError("UNAVAILABLE", `Worker ${this.#where} ended the write early`);
  }

  /** @returns what to wait for before the next message, if anything */
  write(message: WriteMessageInit): Promise<void> | null {
    if (this.#failure !== null) throw this.#failure;
    this.#lengthBytes += message.payload?.length ?? 0;
    return this.#call.send(message) ? null : this.#drain();
  }

  async #drain(): Promise<void> {
    await this.#limited(this.#call.drained(), this.#stallMs, "Sending");
    if (this.#failure !== null) throw this.#failure;
  }

  /** The worker's receipt for a staged file; "" for a block. */
  get contentHash(): string {
    return this.#contentHash;
  }

  /** The worker, if it has the file's last block and has not told the leader. */
  get lastBlockWorkerId(): bigint | null {
    return this.#lastBlockWorkerId;
  }

  /**
   * Resolves when the worker has made everything durable and has told the masters.
   * @param isWithFile whether the client commits a block's length when it completes the file
   */
  close(isWithFile: boolean): Promise<void> {
    this.#isFinished = true;
    this.#call.send({ commitLength: this.#lengthBytes, ...(isWithFile ? { isWithFile } : {}) });
    this.#call.end();
    return this.#limited(this.#ended, this.#context.timeouts.commitMs, "Committing");
  }

  /** Drops the written bytes. Does nothing after the end. */
  cancel(): void {
    this.#isFinished = true;
    this.#call.cancel();
  }

  async #limited(work: Promise<void>, limitMs: number, act: string): Promise<void> {
    try {
      await within(work, limitMs, `${act} to worker ${this.#where}`);
    } catch (error) {
      this.#call.cancel();
      throw error;
    }
  }
}

/**
 * True for errors that every worker would return. An existing name in the under store is the same
 * for all workers; an existing block is only on one.
 */
function isFinal(error: unknown, { type }: WriteRequestCommandInit): boolean {
  return (
    !(error instanceof RockpoolError) ||
    (error.status === "ALREADY_EXISTS" && type === RequestType.UFS_FILE) ||
    isFullStore(error) ||
    (isQuotaExceeded(error) && type === RequestType.UFS_FILE) ||
    error.status === "INVALID_ARGUMENT" ||
    error.status === "PERMISSION_DENIED" ||
    error.status === "NOT_FOUND"
  );
}

/** The best of some workers; null when none of them will do. */
export type WorkerChoice = (workers: readonly WorkerView[]) => WorkerView | null;

export type Placement = {
  /** The subject for error messages: "block 123 of /a". */
  readonly what: string;
  readonly command: WriteRequestCommandInit;
  /** Total storage that the worker must have; 0 for bytes that it does not store. */
  readonly spaceBytes: number;
  /** Whether any worker will do when none has so much. Default: false. */
  readonly isSpaceOptional?: boolean;
  /** Whether the bytes also go elsewhere, so that full workers are not tried again. */
  readonly isExtra: boolean;
  /** Whether its blocks may take only the spare space of a cache. Default: false. */
  readonly isSpareOnly?: boolean;
  /** Number of workers that get the same bytes. Default: 1. */
  readonly copyCount?: number;
  /** Makes the choice among some of the workers only. Its error ends the write. */
  readonly narrow?: (workers: readonly WorkerView[], choose: WorkerChoice) => WorkerView | null;
  readonly signal: Signal;
};

export class PlacedWrite {
  readonly #context: ClientContext;
  readonly #placement: Placement;
  readonly #failed = new Set<string>();
  #stream: WorkerWrite | null = null;
  #address: WorkerNetAddress | null = null;
  /** All messages so far; null once they are too many to keep. */
  #replay: WriteMessageInit[] | null = [];
  /** Those of them that count for the client's shared memory. */
  readonly #counted: Chunk[] = [];
  #lengthBytes = 0;
  #isCancelled = false;
  /** A worker was told to commit, and may have. */
  #isRepeat = false;
  #isWithFile = false;

  constructor(context: ClientContext, placement: Placement) {
    this.#context = context;
    this.#placement = placement;
  }

  get lengthBytes(): number {
    return this.#lengthBytes;
  }

  /** The worker that was chosen last; null before the first bytes. */
  get address(): WorkerNetAddress | null {
    return this.#address;
  }

  get #replayMemory(): ReplayMemory {
    return this.#context.replayMemory ?? dataPlane().replayMemory;
  }

  get #where(): string {
    return this.#address === null ? "" : addressKey(this.#address);
  }

  /** The worker's receipt for a staged file; "" for a block. */
  get contentHash(): string {
    return this.#stream?.contentHash ?? "";
  }

  /** As in {@link WorkerWrite}. */
  get encryption(): EncryptionOutcome | null {
    return this.#stream?.encryption ?? null;
  }

  /** As in {@link WorkerWrite}. */
  get lastBlockWorkerId(): bigint | null {
    return this.#stream?.lastBlockWorkerId ?? null;
  }

  async write(chunk: Chunk): Promise<void> {
    // A copy that is given up may outlast the call that has lent the chunk.
    using payload = chunk.payload.slice();
    await this.#send({ payload }, chunk);
  }

  async #send(message: WriteMessageInit, chunk: Chunk | null): Promise<void> {
    const stream = this.#stream ?? (await this.#replayAnywhere(null, false));
    this.#lengthBytes += chunk?.lengthBytes ?? 0;
    this.#keep(message, chunk);
    try {
      await this.#writeTo(stream, message);
    } catch (error) {
      await this.#replayAnywhere(error, false);
    }
  }

  /**
   * Whether a block of that size may as well go to the worker of this file: blocks of a long file
   * are spread over the workers, unless one of them is on this host.
   */
  async isPlaceFor(spaceBytes: number): Promise<boolean> {
    if (this.#stream === null) return true;
    const known = await this.#context.workers.list(this.#placement.signal);
    const address = this.#choose(known, spaceBytes);
    return address !== null && addressKey(address) === this.#where;
  }

  /** Has the worker also store what follows as a block; null: only in the under store. */
  async beginBlock(command: WriteRequestCommandInit | null): Promise<void> {
    // Within such a stream, workers know only one type of command.
    const fallback = command?.type === RequestType.UFS_FALLBACK_BLOCK;
    const along = fallback ? { ...command, ...OVERFLOWING_ALONG } : command;
    await this.#send({ command: along ?? NO_BLOCK }, null);
  }

  /** @param isWithFile as in {@link WorkerWrite.close} */
  async close(isWithFile = false): Promise<void> {
    this.#isWithFile = isWithFile;
    try {
      const stream = this.#stream ?? (await this.#replayAnywhere(null, false));
      await this.#unlessSilent(stream.close(isWithFile)).catch((error) => this.resend(error));
    } finally {
      if (!isHeldReceipt(this.contentHash)) this.forget();
    }
  }

  /** Whether only the memory of its worker has a closed file, which can be sent again. */
  get mayResend(): boolean {
    return this.#replay !== null && isHeldReceipt(this.contentHash);
  }

  /** Sends and closes it again, at another worker if there is one. */
  async resend(failure: unknown): Promise<void> {
    this.#isRepeat = true;
    await this.#replayAnywhere(failure, true);
  }

  cancel(): void {
    this.#isCancelled = true;
    this.#stream?.cancel();
    this.forget();
  }

  #keep(message: WriteMessageInit, chunk: Chunk | null): void {
    if (this.#replay === null) return;
    const isFree = chunk === null || this.#lengthBytes <= REPLAY_FREE_BYTES;
    if (!isFree && (this.#lengthBytes > REPLAY_BYTES_MAX || !chunk.keep(this.#replayMemory))) {
      this.forget();
      return;
    }
    if (!isFree) this.#counted.push(chunk);
    this.#replay.push(message.payload ? { payload: message.payload.slice() } : message);
  }

  /** Drops the kept bytes. From now on the write fails if its worker is lost. */
  forget(): void {
    for (const { payload } of this.#replay?.splice(0) ?? []) payload?.release();
    this.#replay = null;
    for (const chunk of this.#counted.splice(0)) chunk.forget(this.#replayMemory);
  }

  /** Sends all bytes so far to workers that have not failed yet, until one accepts them. */
  async #replayAnywhere(failure: unknown, andClose: boolean): Promise<WorkerWrite> {
    let deadlineMs = this.#searchEnd(failure);
    let last = failure;
    for (;;) {
      if (last !== null) this.#dropStream(last);
      const messages = this.#replay;
      if (messages === null) throw last;
      const address = await this.#place(deadlineMs, last);
      const begunMs = performance.now();
      try {
        const stream = await this.#open(address);
        for (const message of messages) await this.#writeTo(stream, message);
        if (this.#isCancelled) throw this.#cancelled(); // which has emptied the list
        this.#isRepeat ||= andClose;
        if (andClose) await this.#unlessSilent(stream.close(this.#isWithFile));
        return stream;
      } catch (error) {
        last = error;
        // A full worker refuses at once, unless it is moving files out. If it waited, space may
        // still appear. A block that may go to the under store never waits, however long it takes.
        const mayWait = this.#placement.command.type !== RequestType.UFS_FALLBACK_BLOCK;
        const hasWaited = mayWait && performance.now() - begunMs >= SPACE_WAIT_MS;
        if (isRockpoolError(error, "RESOURCE_EXHAUSTED") && (hasWaited || this.#placement.isExtra))
          deadlineMs = this.#searchEnd(error);
        else deadlineMs = Math.min(deadlineMs, this.#searchEnd(error));
      }
    }
  }

  #writeTo(stream: WorkerWrite, message: WriteMessageInit): Promise<void> | null {
    const draining = stream.write(message);
    return draining && this.#unlessSilent(draining);
  }

  /** Settles like `step`. @throws RockpoolError UNAVAILABLE when its worker should be left */
  #unlessSilent<T>(step: Promise<T>): Promise<T> {
    const address = this.#address;
    if (address === null) return step;
    // Without an answer of the masters, the write stays where it is.
    const mayLeave = () => this.#canMove().catch(() => false);
    return this.#context.liveness.unlessSilent(address, step, mayLeave);
  }

  /**
   * Whether another worker can take these bytes. A block loses a replica by this only when the
   * masters do not offer the silent worker any more.
   */
  async #canMove(): Promise<boolean> {
    if (this.#replay === null) return false;
    const { workers, liveness } = this.#context;
    const { spaceBytes, isSpaceOptional, copyCount = 1, signal } = this.#placement;
    const offered = await workers.recent(signal);
    const able = liveness
      .responsive(offered)
      .filter(({ address }) => addressKey(address) !== this.#where)
      .filter((worker) => this.#best([worker], spaceBytes, isSpaceOptional) !== null);
    const isOffered = offered.some(({ address }) => addressKey(address) === this.#where);
    return able.length >= (isOffered ? copyCount : 1);
  }

  /** Until when workers that have failed are tried again. */
  #searchEnd(failure: unknown): number {
    const { timeouts } = this.#context;
    const { writeRetryMs, fullCacheSearchMs = timeouts.workerSearchMs } = timeouts;
    if (!isRockpoolError(failure, "RESOURCE_EXHAUSTED")) return performance.now() + writeRetryMs;
    return performance.now() + (this.#placement.isExtra ? 0 : fullCacheSearchMs);
  }

  #dropStream(failure: unknown): void {
    this.#stream?.cancel();
    this.#stream = null;
    if (this.#isCancelled || isFinal(failure, this.#placement.command)) throw failure;
    this.#failed.add(this.#where);
    this.#context.workers.invalidate();
  }

  async #open(address: WorkerNetAddress): Promise<WorkerWrite> {
    this.#address = address;
    const { command, isSpareOnly } = this.#placement;
    const opening = WorkerWrite.open(this.#context, address, command, this.#isRepeat, isSpareOnly);
    const stream = await this.#unlessSilent(opening).catch((error: unknown) => {
      opening.then((late) => late.cancel()).catch(() => undefined); // it may still open
      throw error;
    });
    if (this.#isCancelled) {
      stream.cancel();
      throw this.#cancelled();
    }
    this.#stream = stream;
    return stream;
  }

  #cancelled(): RockpoolError {
    return new RockpoolError("CANCELLED", `Writing ${this.#placement.what} was cancelled`);
  }

  #choose(known: readonly WorkerView[], spaceBytes: number, isSpaceOptional = false) {
    const { liveness } = this.#context;
    const { narrow } = this.#placement;
    const choose: WorkerChoice = (some) =>
      this.#best(liveness.responsive(some), spaceBytes, isSpaceOptional) ??
      this.#best(some, spaceBytes, isSpaceOptional);
    return (narrow === undefined ? choose(known) : narrow(known, choose))?.address ?? null;
  }

  #best(workers: readonly WorkerView[], spaceBytes: number, isSpaceOptional = false) {
    const { here, random } = this.#context;
    const needs = { blockSizeBytes: spaceBytes, failed: this.#failed, random };
    return (
      workerForWrite(workers, here, needs) ??
      (isSpaceOptional ? workerForWrite(workers, here, { ...needs, blockSizeBytes: 0 }) : null)
    );
  }

  /** A worker that has not failed. Waits for one when there is none. */
  async #place(deadlineMs: number, last: unknown): Promise<WorkerNetAddress> {
    const { spaceBytes, isSpaceOptional, signal } = this.#placement;
    const unsuitedUntilMs = performance.now() + this.#context.timeouts.workerAbsenceMs;
    for (;;) {
      throwIfAborted(signal);
      if (this.#isCancelled) throw this.#cancelled();
      const known = await this.#context.workers.list(signal);
      const address = this.#choose(known, spaceBytes, isSpaceOptional);
      if (address !== null) return address;
      // The masters list no worker that is restarting. Those that are too small stay so.
      const isAway = known.length === 0;
      const limitMs = this.#failed.size === 0 && !isAway ? unsuitedUntilMs : deadlineMs;
      const reason = last ?? (isAway ? NO_WORKER : null);
      if (performance.now() >= limitMs) throw this.#noWorker(reason);
      if (reason !== null)
        this.#context.onRetry?.(reason, Date.now() + limitMs - performance.now());
      // All workers have failed once. A restarted one may work now, and a full one may have space
      // after a pause.
      this.#failed.clear();
      this.#context.workers.invalidate();
      await sleep(SEARCH_PAUSE_MS, { signal });
    }
  }

  #noWorker(last: unknown): unknown {
    if (isRockpoolError(last)) return last;
    const { what, isSpaceOptional } = this.#placement;
    const spaceBytes = isSpaceOptional ? 0 : this.#placement.spaceBytes;
    return new RockpoolError(
      "UNAVAILABLE",
      `No worker has room for ${what} (${spaceBytes} bytes of storage are needed)`,
      "Start a worker, raise alluxio.worker.ramdisk.size, or lower alluxio.user.block.size.bytes.default",
    );
  }
}

const NO_WORKER = new RockpoolError("UNAVAILABLE", "No worker is running", "Start a worker");
const NO_BLOCK: WriteRequestCommandInit = { type: RequestType.ALLUXIO_BLOCK, id: -1n };
const OVERFLOWING_ALONG = {
  type: RequestType.ALLUXIO_BLOCK,
  createUfsBlockOptions: { fallback: true },
};

/** The first message of a block's stream. */
export function blockCommand(
  blockId: bigint,
  options: {
    readonly spaceBytes: number;
    readonly isPinned: boolean;
    readonly mayOverflow: boolean;
    /** The file's completion passes `lastBlockWorkerId` on. It has space for one. */
    readonly namesWorker?: boolean;
  },
): WriteRequestCommandInit {
  return {
    type: options.mayOverflow ? RequestType.UFS_FALLBACK_BLOCK : RequestType.ALLUXIO_BLOCK,
    id: blockId,
    tier: 0,
    pinOnCreate: options.isPinned,
    namesWorker: options.namesWorker,
    spaceToReserve: Math.min(options.spaceBytes, 64 * CHUNK_BYTES),
  };
}

/** The first message of an under store file's stream. Alluxio's clients send -1 as the id. */
export function ufsFileCommand(
  file: {
    readonly id: bigint;
    readonly ufsPath: string;
    readonly owner: string;
    readonly group: string;
    readonly mode: number;
    readonly mountId: bigint;
  },
  encryption?: ServerEncryption,
): WriteRequestCommandInit {
  return {
    type: RequestType.UFS_FILE,
    id: file.id,
    tier: 0,
    createUfsFileOptions: {
      ufsPath: file.ufsPath,
      owner: file.owner,
      group: file.group,
      mode: file.mode,
      mountId: file.mountId,
      ...(encryption && { encryption }),
    },
  };
}
