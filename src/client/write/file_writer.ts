/**
 * Writes the bytes of a file to the places that its write type names, and completes it.
 *
 * They go to workers in blocks, in a stream for the under store, or both. Then one worker does both
 * with the same bytes, if it may have the block. Without a stream, the leader has the blocks
 * stored: a default write before it is published, and write-back afterwards.
 *
 * Bytes are sent when a chunk is full, or at the end. A block is committed as soon as it is full,
 * while the next one fills. Memory: one chunk, what `worker_write.ts` keeps, and the id of each
 * block.
 * @module
 */

import { backoffMs } from "../../base/common/backoff.ts";
import type { ServerEncryption } from "../../base/common/encryption.ts";
import { hasReason, isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { mark } from "../../base/common/marks.ts";
import { parentOf, parsePath } from "../../base/common/path.ts";
import { isQuotaExceeded, quotaExceeded } from "../../base/common/quota_error.ts";
import { decodeReceipt } from "../../base/common/staging.ts";
import { formatSize } from "../../base/common/units.ts";
import { blocksForgotten } from "../../base/common/written_file_error.ts";
import { retry, throwIfAborted } from "../../base/world/waiting.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { WriteRequestCommandInit } from "../../network/proto/gen/block_worker.ts";
import type { ClientContext } from "../context.ts";
import type { Change } from "../edit/change.ts";
import { amend } from "../edit/file_edit.ts";
import {
  type EffectiveWriteType,
  type FileStatus,
  storesInUfs,
  storesOnWorkers,
} from "../file_status.ts";
import type { CreatedFile, Publication, WrittenBlock } from "../master_options.ts";
import { workerForWrite } from "../workers/block_policy.ts";
import { Chunk } from "./chunk_memory.ts";
import { COPIES_MAX, CopiedWrite } from "./copied_write.ts";
import { type DetachedFile, withBlocks } from "./detached_file.ts";
import { requireEncryption } from "./encrypted_writes.ts";
import { warnOfFewerCopies } from "./fewer_copies.ts";
import { NextChunk } from "./next_chunk.ts";
import { blockCommand, PlacedWrite, ufsFileCommand } from "./worker_write.ts";
import { WrittenBlocks } from "./written_blocks.ts";

export type WriteOptions = {
  readonly writeType: EffectiveWriteType;
  /**
   * Delay before an ASYNC_THROUGH file is persisted; negative: only when it is renamed or somebody
   * persists it.
   */
  readonly persistWaitMs: number;
  /** As in `CreateFileOptions`. */
  readonly mayOverflow?: boolean | undefined;
  /** Whether a CACHE_THROUGH file of any length is stored from its blocks. */
  readonly sendsOnlyBlocks?: boolean;
  /** Copies of each block of a default or ASYNC_THROUGH file, if that is more than its minimum. */
  readonly replicationDurable?: number;
  readonly encryption?: ServerEncryption | undefined;
};

const RETRY = { minMs: 20, maxMs: 1000 };

/** One call at a time. */
export class FileWriter {
  readonly #context: ClientContext;
  readonly #file: FileStatus;
  readonly #writeType: EffectiveWriteType;
  readonly #persistWaitMs: number;
  #mayOverflow: boolean;
  /** Workers that get each block. */
  readonly #copyCount: number;
  /** The fewest that have committed one. */
  #fewestCount = Infinity;
  readonly #cancelled = new AbortController();
  /** The stream for the under store. */
  #ufs: PlacedWrite | null;
  /** Whether the blocks must outlast that stream, so that a refused file can be kept. */
  #isRetaining = false;
  /** The failure of that stream, which the seal reports. */
  #streamError: RockpoolError | null = null;
  /** Whether the leader can store the file from its blocks before it publishes it. */
  readonly #storesBlocks: boolean;
  /** All bytes of a small file of that kind, in case its worker is lost. */
  #onlyChunk: Payload | null = null;
  readonly #written: WrittenBlocks;
  /** The current block, if it has a stream of its own. */
  #block: CopiedWrite | null = null;
  /**
   * Whether the worker that writes to the under store caches the current block from those bytes.
   */
  #isAlong = false;
  /** The commit of the previous block; at most one runs. */
  #commit: { readonly block: CopiedWrite; readonly done: Promise<void> } | null = null;
  /** False for THROUGH, and after caching has failed for a CACHE_THROUGH file. */
  #isCaching: boolean;
  /** A multiple of the block size. */
  #cachedBytesMax = Infinity;
  #isSpareOnly: boolean;
  /** False once the masters have failed to give the id of a block. */
  #getsIds = true;
  #lengthBytes = 0;
  /** Bytes that wait for more. */
  #chunk: NextChunk | null = null;
  #sentBytes = 0;
  /** Length for which quotas have space, as far as is known. */
  #quotaLeftBytes: number;
  readonly #blockIds: bigint[] = [];
  /** That of the amendment. */
  #revision = 0;
  /** The block that came with the file, until it is used. */
  #firstBlockId: bigint | null;
  /** Whether the completion names the last block. Only if the first one came with the file. */
  readonly #finishesAtOnce: boolean;
  #blockId = 0n;
  #lastBlock: WrittenBlock | null = null;
  #lastBlockWorkerId: bigint | null = null;
  #sealed: Promise<void> | null = null;
  readonly #isUnnamed: boolean;
  readonly #encryption: ServerEncryption | undefined;

  constructor(context: ClientContext, created: CreatedFile, options: WriteOptions) {
    const { writeType } = options;
    const { status: file, firstBlockId } = created;
    this.#quotaLeftBytes = created.quotaLeftBytes;
    this.#firstBlockId = firstBlockId;
    this.#finishesAtOnce = firstBlockId !== null;
    this.#context = context;
    this.#file = file;
    this.#encryption = options.encryption;
    this.#isUnnamed = !created.isNamed;
    this.#written = new WrittenBlocks(context);
    this.#writeType = writeType;
    this.#persistWaitMs = storesInUfs(writeType) ? 0 : options.persistWaitMs;
    this.#storesBlocks = created.storesBlocks === true && options.encryption === undefined;
    this.#mayOverflow =
      writeType === "DEFAULT"
        ? options.mayOverflow !== false
        : writeType === "ASYNC_THROUGH" && options.mayOverflow === true;
    const durable = writeType === "MUST_CACHE" ? 1 : (options.replicationDurable ?? 1);
    const wantedCount = Math.min(COPIES_MAX, Math.max(1, file.replicationMin, durable));
    // Bytes that the under store has are safe, so the leader may take its time with their copies.
    this.#copyCount = storesInUfs(writeType) ? 1 : wantedCount;
    this.#isCaching = storesOnWorkers(writeType);
    this.#isSpareOnly = !this.#isCaching;
    this.#ufs = storesInUfs(writeType) ? this.#newStream() : null;
    if (options.sendsOnlyBlocks === true) this.#doWithoutStream();
  }

  #newStream(): PlacedWrite {
    const file = this.#file;
    return new PlacedWrite(this.#context, {
      what: `${file.path} in the under store`,
      command: ufsFileCommand(file, this.#encryption),
      spaceBytes: this.#isCaching && this.#finishesAtOnce ? file.blockSizeBytes : 0,
      isSpaceOptional: true,
      isExtra: false,
      isSpareOnly: this.#isSpareOnly,
      signal: this.#cancelled.signal,
    });
  }

  /** Leaves a CACHE_THROUGH file to the leader, if that can store it. Precedes the first chunk. */
  #doWithoutStream(): void {
    if (this.#writeType !== "CACHE_THROUGH" || !this.#storesBlocks) return;
    this.#ufs = null;
    this.#mayOverflow = true;
  }

  get isStreamed(): boolean {
    return this.#ufs !== null;
  }

  /** Whether the store gets the file from its blocks, which must stay in the cache until then. */
  get #isStoredFromBlocks(): boolean {
    return this.#ufs === null && this.#writeType !== "MUST_CACHE";
  }

  get #mayResend(): boolean {
    return this.#ufs?.mayResend ?? this.#isStoredFromBlocks;
  }

  get lengthBytes(): number {
    return this.#lengthBytes;
  }

  get encryption(): string | null {
    return this.#ufs?.encryption?.algorithm ?? null;
  }

  get #blockCount(): number {
    return this.#blockIds.length;
  }

  /** See `FileOutStream.retainBlocks`. */
  retainBlocks(isSpareOnly: boolean): void {
    this.#isCaching ||= this.#sentBytes === 0;
    this.#mayOverflow = this.#writeType !== "MUST_CACHE";
    this.#isSpareOnly ||= isSpareOnly;
  }

  /** An estimate. If other writers take the space first, blocks overflow. */
  async retainInFreeSpace(): Promise<number> {
    invariant(this.#writeType === "THROUGH" && this.#lengthBytes === 0, "nothing is cached so far");
    const { workers, here, random } = this.#context;
    const { blockSizeBytes } = this.#file;
    const known = await workers.list(this.#cancelled.signal);
    const worker = workerForWrite(known, here, { blockSizeBytes, failed: new Set(), random });
    const freeBytes = Math.max(0, (worker?.capacityBytes ?? 0) - (worker?.usedBytes ?? 0));
    this.#cachedBytesMax = freeBytes - (freeBytes % blockSizeBytes);
    this.retainBlocks(true);
    this.#isRetaining = true;
    return this.#cachedBytesMax;
  }

  /** The caller may reuse the memory of the bytes when the promise resolves. */
  async write(bytes: Uint8Array): Promise<void> {
    if (this.#sealed !== null && bytes.length > 0)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${this.#file.path} takes no bytes after publish()`,
        "Write a new file",
      );
    if (this.#lengthBytes + bytes.length > this.#quotaLeftBytes)
      await this.#findQuotaLeft(bytes.length);
    for (let at = 0; at < bytes.length;) {
      throwIfAborted(this.#cancelled.signal);
      this.#chunk ??= new NextChunk(this.#sentBytes, this.#file.blockSizeBytes);
      at += this.#chunk.add(bytes.subarray(at));
      if (this.#chunk.isFull) await this.sendRest();
    }
    this.#lengthBytes += bytes.length;
  }

  /** Like `sendRest`, when no bytes follow. */
  sendLast(): Promise<void> {
    const isSmall = this.#sentBytes === 0 && this.#sealed === null && this.#storesBlocks;
    // Its block serves the store, too.
    if (isSmall) this.#doWithoutStream();
    return this.sendRest(isSmall && this.#ufs === null);
  }

  /** Sends the bytes that wait for a full chunk. @param isKept they are all, and are kept */
  async sendRest(isKept = false): Promise<void> {
    const next = this.#chunk;
    this.#chunk = null;
    using payload = next && (await next.take());
    if (payload === null) return;
    if (isKept && !this.#cancelled.signal.aborted) this.#onlyChunk = payload.slice();
    if (this.#sentBytes === this.#cachedBytesMax) {
      await this.#cache(async () => this.#commit?.done);
      this.#isCaching = false;
    }
    if (this.#sentBytes % this.#file.blockSizeBytes === 0) await this.#joinBlock();
    const chunk = new Chunk(payload.slice());
    this.#sentBytes += chunk.lengthBytes;
    const writes = [this.#writeToStream(chunk), this.#cache(() => this.#writeToBlock(chunk))];
    // A failure is reported at once, while the other write may still borrow the bytes.
    void Promise.allSettled(writes).then(() => chunk.payload.release());
    await Promise.all(writes);
    if (!this.#isCaching) await this.#numberBlocks();
  }

  async #writeToStream(chunk: Chunk): Promise<void> {
    try {
      if (this.#streamError === null) await this.#ufs?.write(chunk);
    } catch (error) {
      if (!this.#isRetaining || !isRockpoolError(error) || !this.#goesOnAfter(error)) throw error;
      this.#streamError = error;
    }
  }

  /**
   * Takes ids also for blocks that go to the under store alone, and notes the last block. Its
   * number shows the masters that the others are in their places, so that the file keeps its id.
   */
  async #numberBlocks(): Promise<void> {
    if (!this.#finishesAtOnce || this.#sentBytes === 0) return;
    const { blockSizeBytes } = this.#file;
    try {
      while (this.#getsIds && this.#blockCount * blockSizeBytes < this.#sentBytes)
        await this.#nextCommand();
    } catch (error) {
      if (!this.#goesOnAfter(error)) throw error;
    }
    const lengthBytes = this.#sentBytes % blockSizeBytes || blockSizeBytes;
    this.#lastBlock = this.#getsIds ? { id: this.#blockId, lengthBytes } : null;
  }

  /**
   * Asks again for the space that quotas leave, which may have changed since the file was created.
   * @throws RockpoolError when it is not enough: see `quotaExceeded`
   */
  async #findQuotaLeft(addedBytes: number): Promise<void> {
    const { signal } = this.#cancelled;
    const { id, path: opened } = this.#file;
    const at = this.#isUnnamed
      ? parentOf(parsePath(opened))
      : await this.#context.master.pathOf(id, signal);
    const { quotas } = await this.#context.quotas.at(at, { signal });
    // The masters count the full blocks of this file already; in folders, once it has a name.
    const countedBytes = Math.max(0, this.#blockCount - 1) * this.#file.blockSizeBytes;
    this.#quotaLeftBytes = Infinity;
    for (const { path, user, bytesMax = Infinity, bytes } of quotas) {
      const quotaLeftBytes =
        bytesMax - bytes + (this.#isUnnamed && path !== undefined ? 0 : countedBytes);
      if (this.#lengthBytes + addedBytes > quotaLeftBytes)
        throw quotaExceeded(
          `${path === undefined ? `User ${user}` : `Folder ${path}`} may have ${formatSize(bytesMax)}, and has ${formatSize(bytes)}; ${this.#file.path} needs more than the rest`,
        );
      this.#quotaLeftBytes = Math.min(this.#quotaLeftBytes, quotaLeftBytes);
    }
  }

  /**
   * Runs the end of a file. Small files take turns, since none of their bytes were sent before. The
   * others have their streams to workers already. A store that hangs holds up only its own files.
   * @throws RockpoolError CANCELLED when the file is given up before its turn
   */
  ending<T>(work: () => Promise<T>): Promise<T> {
    if (this.#sentBytes > 0) return work();
    const mountId = this.#ufs === null && !this.#storesBlocks ? null : this.#file.mountId;
    return this.#context.smallFileSlots.run(mountId, work, this.#cancelled.signal);
  }

  /** Ends the streams to workers, after `sendRest`. No bytes may follow. */
  seal(): Promise<void> {
    this.#sealed ??= this.#seal();
    return this.#sealed;
  }

  /**
   * @param isAlong the completion will tell the masters of the block that the store's worker has
   */
  async #seal(isAlong = this.#isAlong): Promise<void> {
    if (this.#isRetaining) await this.#cache(() => this.#finishBlocks(false));
    if (this.#streamError !== null) notUploaded(this.#streamError);
    await Promise.all([
      this.#ufs?.close(isAlong).catch(notUploaded),
      this.#cache(() => this.#finishBlocks()),
    ]);
    requireEncryption(this.#file, this.#encryption, this.#ufs?.encryption ?? null);
    if (this.#ufs !== null) await this.#numberBlocks();
    // A file that fills no block has been committed just now.
    if (this.#lengthBytes >= this.#file.blockSizeBytes) await this.#requireBlocks();
  }

  /** Seals the file, and patches it. @returns false when that has to wait for its completion */
  async amend(change: Change): Promise<boolean> {
    if (this.#ufs !== null || this.#sealed !== null) return false;
    await this.sendRest();
    await this.#commitBlock(); // the masters need the length of the last block now
    await this.seal();
    const derivation = {
      context: this.#context,
      file: this.#file,
      change,
      baseLengthBytes: this.#lengthBytes,
      replicaCount: this.#copyCount,
      mayOverflow: this.#mayOverflow,
      signal: this.#cancelled.signal,
    };
    this.#revision = await amend(derivation, this.#written);
    if (this.#revision === 0) return false;
    await this.#requireBlocks(); // a worker may have died during a long amendment
    return true;
  }

  /** Seals the file, and commits its last block, which no completion is going to do. */
  async detach(): Promise<DetachedFile> {
    await this.sendRest();
    await this.#cache(() => this.#commitBlock());
    if (this.#lengthBytes > 0) this.#sealed ??= this.#seal(false);
    // A stream that its store has refused takes nothing from the blocks, which are checked below.
    await this.#sealed?.catch((error: unknown) => {
      if (this.#ufs === null || !isRockpoolError(error)) throw error;
    });
    this.#ufs?.forget();
    const receipt = this.#ufs?.contentHash ?? "";
    const keptBytes = Math.min(this.#lengthBytes, this.#cachedBytesMax);
    return {
      status: await withBlocks(this.#context, this.#file, this.#blockIds, keptBytes),
      ...(decodeReceipt(receipt)?.staged.kind === "upload" && { receipt }),
    };
  }

  /** Completes a sealed file. Can be repeated after a rejection. */
  async complete(publication: Publication): Promise<FileStatus | null> {
    invariant(this.#sealed !== null, "a file is sealed before it is completed");
    let failingSinceMs: number | undefined;
    const retries = {
      attemptsMax: Infinity,
      delayMs: (attempt: number) => backoffMs(attempt, RETRY),
      signal: this.#cancelled.signal,
      retryIf: async (error: unknown) => {
        if (!this.#mayResend || !hasReason(error, "RESEND")) return false;
        failingSinceMs ??= performance.now();
        await this.#afterFailedUpload(error, failingSinceMs);
        return true;
      },
    };
    const status = await retry(retries, () => this.#publish(publication));
    this.#releaseOnlyChunk();
    this.#ufs?.forget();
    if (this.#fewestCount < this.#copyCount)
      warnOfFewerCopies(publication.path ?? this.#file.path, this.#fewestCount, this.#copyCount);
    return status;
  }

  #publish(given: Publication): Promise<FileStatus | null> {
    const isWriteBack = given.isWriteBack === true || this.#writeType === "ASYNC_THROUGH";
    const isThrough = storesInUfs(this.#writeType);
    const persistWaitMs = isThrough ? 0 : (given.persistWaitMs ?? this.#persistWaitMs);
    const options = {
      ufsLengthBytes: this.#ufs === null ? null : this.#lengthBytes,
      isAsyncPersist: this.#isStoredFromBlocks && persistWaitMs >= 0,
      isThrough: isThrough && !isWriteBack,
      mayResend: this.#mayResend,
      persistWaitMs,
      contentHash: this.#ufs?.contentHash ?? "",
      lastBlock: this.#lastBlock,
      lastBlockWorkerId: this.#ufs?.lastBlockWorkerId ?? this.#lastBlockWorkerId,
      writtenBytes: this.#lengthBytes,
      revision: this.#revision,
      publication: { ...given, isWriteBack },
    };
    return this.#context.master.completeFile(this.#file, options, this.#cancelled.signal);
  }

  /**
   * A file of one chunk is streamed to any worker instead, and so is a small stream again. Another
   * file waits for its workers.
   * @throws RockpoolError DATA_LOSS when a block is gone; UNAVAILABLE when the time is over
   */
  async #afterFailedUpload(cause: unknown, sinceMs: number): Promise<void> {
    if (this.#ufs === null && this.#onlyChunk !== null) {
      mark("write.streamedInstead");
      this.#lastBlockWorkerId = null;
      this.#ufs = this.#newStream();
      await this.#ufs.write(new Chunk(this.#onlyChunk)).catch(notUploaded);
      return this.#ufs.close().catch(notUploaded);
    }
    await this.#requireBlocks();
    const leftMs = sinceMs + this.#context.timeouts.writeRetryMs - performance.now();
    if (leftMs <= 0) throw outage(cause);
    this.#context.onRetry?.(cause, Date.now() + leftMs);
    await this.#ufs?.resend(cause).catch(notUploaded);
  }

  #releaseOnlyChunk(): void {
    this.#onlyChunk?.release();
    this.#onlyChunk = null;
  }

  async #requireBlocks(): Promise<void> {
    if (this.#ufs === null) await this.#written.require(this.#file.path, this.#cancelled.signal);
  }

  cancel(): void {
    this.#cancelled.abort();
    this.#chunk?.release();
    this.#releaseOnlyChunk();
    this.#ufs?.cancel();
    this.#cancelBlocks();
  }

  #cancelBlocks(): void {
    this.#block?.cancel();
    this.#commit?.block.cancel();
  }

  /**
   * Runs a caching step. If it fails and the under store gets every byte, the file is written
   * without a cache.
   */
  async #cache(act: () => Promise<void>): Promise<void> {
    if (!this.#isCaching) return;
    try {
      await act();
    } catch (error) {
      if (!this.#goesOnAfter(error)) throw error;
      this.#isCaching = false;
      this.#cancelBlocks();
    }
  }

  #goesOnAfter(error: unknown): boolean {
    const canGoWithout = this.#ufs !== null && isRockpoolError(error) && !isQuotaExceeded(error);
    return canGoWithout && !this.#cancelled.signal.aborted;
  }

  /** Has the next block cached from the bytes for the under store, if it belongs to that worker. */
  async #joinBlock(): Promise<void> {
    const ufs = this.#ufs;
    if (ufs === null || !this.#finishesAtOnce || this.#isRetaining) return;
    const { blockSizeBytes } = this.#file;
    const wasAlong = this.#isAlong;
    let command = null as WriteRequestCommandInit | null;
    await this.#cache(async () => {
      if (await ufs.isPlaceFor(blockSizeBytes)) command = await this.#nextCommand();
    });
    this.#isAlong = command !== null;
    // Not a step of caching: when this fails, the under store does not get every byte.
    if (wasAlong || this.#isAlong) await ufs.beginBlock(command);
  }

  async #writeToBlock(chunk: Chunk): Promise<void> {
    if (this.#isAlong) return;
    this.#block ??= await this.#nextBlock();
    await this.#block.write(chunk);
    if (this.#block.lengthBytes === this.#file.blockSizeBytes) await this.#commitBlock();
  }

  /** The first message of the next block. */
  async #nextCommand(): Promise<WriteRequestCommandInit> {
    const id =
      this.#firstBlockId ??
      (await this.#newBlockId().catch((error: unknown) => {
        this.#getsIds = false;
        throw error;
      }));
    this.#firstBlockId = null;
    this.#blockId = id;
    this.#blockIds.push(id);
    return blockCommand(id, {
      spaceBytes: this.#file.blockSizeBytes,
      isPinned: this.#isStoredFromBlocks,
      mayOverflow: this.#mayOverflow,
      // A file that is not queued for its store may stay for long, so it gets a block file.
      namesWorker: this.#copyCount === 1 && this.#persistWaitMs >= 0,
    });
  }

  /** A journal that was put back gives out ids again, under which workers have other bytes. */
  async #newBlockId(): Promise<bigint> {
    const id = await this.#context.master.newBlockId(this.#file, this.#cancelled.signal);
    if (this.#blockCount > 0 && id <= this.#blockId) throw blocksForgotten(this.#file.path);
    return id;
  }

  async #nextBlock(): Promise<CopiedWrite> {
    const command = await this.#nextCommand();
    const { path, blockSizeBytes } = this.#file;
    const placement = {
      what: `block ${this.#blockId} of ${path}`,
      command,
      spaceBytes: blockSizeBytes,
      isSpaceOptional: this.#mayOverflow,
      isExtra: this.#ufs !== null,
      isSpareOnly: this.#isSpareOnly,
      signal: this.#cancelled.signal,
    };
    return new CopiedWrite(this.#context, placement, this.#copyCount);
  }

  async #commitBlock(isWithFile = false): Promise<void> {
    await this.#commit?.done;
    const [block, id] = [this.#block, this.#blockId];
    this.#block = null;
    if (block === null) return;
    const done = block.close(isWithFile).then(() => {
      if (block.address !== null) this.#written.add(id, block.address);
      this.#fewestCount = Math.min(this.#fewestCount, block.count);
    });
    // The next `await` reports the error. Until then it must not count as an unhandled rejection.
    done.catch(() => undefined);
    this.#commit = { block, done };
  }

  /** The masters get the length of the last block with the completion, which saves a commit. */
  async #finishBlocks(isWithFile = this.#finishesAtOnce): Promise<void> {
    const block = this.#block;
    await this.#commitBlock(isWithFile);
    await this.#commit?.done;
    if (block === null || !isWithFile) return;
    this.#lastBlock = { id: this.#blockId, lengthBytes: block.lengthBytes };
    this.#lastBlockWorkerId = block.lastBlockWorkerId;
  }
}

/** The reason tells that nothing was published, so the bytes can be written again. */
function outage(cause: unknown): RockpoolError {
  const remedy = "Check the workers and the under store, and write the file again";
  return new RockpoolError("UNAVAILABLE", messageOf(cause), remedy, { cause, reason: "RESEND" });
}

function notUploaded(error: unknown): never {
  throw isRockpoolError(error, "UNAVAILABLE") && error.reason === null ? outage(error) : error;
}
