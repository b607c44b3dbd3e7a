/**
 * WriteBlock: writes a client's bytes into a block on this worker, or into a file of the under
 * store.
 *
 * The first message is a command that opens the block or file; chunks of bytes follow. A command
 * with `flush` is answered with the position once all bytes so far are written. When the client
 * half-closes the stream, the write is committed; a client that announced it must send
 * `commit_length` first (see rpc/write_messages.ts). The status OK means that the block is complete
 * and known to the master, or named to it by the client, or that the file is staged. If the stream
 * ends in any other way, such as a cancel or a broken connection, nothing is left.
 *
 * Clients with `alluxio.user.file.ufs.tier.enabled` use UFS_FALLBACK_BLOCK, for a block that goes
 * to the under store if the cache has no room (overflow_write.ts). The stream may go on with a
 * block that the client began by itself; a command with `bytes_in_block_store` then says where.
 *
 * In a stream for the under store, our clients name the blocks as which its bytes are also cached,
 * with the command that would begin a stream for such a block (see blocks_along.ts).
 * @module
 */

import { hasReason, isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, sequenceOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import type { Clock } from "../../base/world/ports.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type {
  WriteRequestCommand,
  WriteResponseInit,
} from "../../network/proto/gen/block_worker.ts";
import { RequestType } from "../../network/proto/gen/block_worker.ts";
import type { BidiHandler, CallContext } from "../../network/rpc/service.ts";
import type { WriteMessage } from "../../network/rpc/write_messages.ts";
import type { Metered } from "../api/usage_meter.ts";
import type { DataEvent, LeaderCalls, WorkerCounters } from "../api/worker_api.ts";
import type { Committer } from "../masters/committer.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { BlockWriter } from "../store/block_writer.ts";
import { ALLUXIO_WAIT_MAX_MS, WAIT_MAX_MS } from "../store/eviction/space_allocator.ts";
import { BlocksAlong } from "./blocks_along.ts";
import type { DataAccess } from "./data_access.ts";
import { forJava } from "./java_errors.ts";
import type { LocalWrites } from "./local_writes.ts";
import { meteredSink } from "./metered_sink.ts";
import type { Mounts } from "./mounts.ts";
import { movableSink } from "./movable_sink.ts";
import { OverflowingWrite, openOverflowing } from "./overflow_write.ts";
import { SmallBlock } from "./small_block.ts";
import type { StreamedObjects } from "./streamed_objects.ts";
import { openUfsSink, type Sink } from "./write_ufs_file.ts";

export type WriteDeps = Metered & {
  readonly store: BlockStore;
  readonly mounts: Mounts;
  readonly leaderCalls: Pick<LeaderCalls, "unary">;
  readonly clock: Clock;
  readonly committer: Pick<Committer, "commitWritten" | "commitThroughClient">;
  /** The id by which the masters know this worker. */
  readonly workerId: () => Promise<bigint>;
  readonly counters: WorkerCounters;
  readonly access: DataAccess;
  readonly localWrites: LocalWrites;
  readonly streamed: StreamedObjects;
  readonly onEvent: (event: DataEvent) => void;
};

/** A file that is on its way to the under store does not wait long for its cached copy. */
const ALONG_WAIT_MAX_MS = 5000;

/** How long a writer waits for room; see WriterOptions. */
type Wait = { readonly waitSignal: AbortSignal; readonly waitMaxMs: number };

/** `isSpareOnly`: a block that may overflow is cached as an extra replica. */
type Space = { readonly wait: Wait; readonly isSpareOnly: boolean };

/** Copies of a file's last block are not reported: its client tells the masters of them. */
function forCopies({ committer, ...deps }: WriteDeps): WriteDeps {
  return {
    ...deps,
    committer: {
      commitThroughClient: (...block) => committer.commitThroughClient(...block),
      commitWritten: async (blockId, lengthBytes, isWithFile) => {
        if (!isWithFile) await committer.commitWritten(blockId, lengthBytes, false);
      },
    },
  };
}

export function writeBlockHandler(deps: WriteDeps): BidiHandler<WriteMessage, WriteResponseInit> {
  const copyDeps = forCopies(deps);
  const { health } = deps.store;
  return async (requests, out, context) => {
    let sink: Sink | null = null;
    let blocks: BlocksAlong | null = null;
    let positionBytes = 0;
    let mayCommit = true;
    let isWithFile = false;
    let isJava = false;
    let endImmovable = () => {};
    deps.counters.writesActive++;
    try {
      for await (const message of requests) {
        const { command, commitLength } = message;
        using payload = message.payload;
        if (sink === null) {
          // Only Rockpool's clients announce an explicit commit.
          isJava = message.isCommitExplicit !== true;
          mayCommit = isJava;
          const waitMaxMs = isJava ? ALLUXIO_WAIT_MAX_MS : WAIT_MAX_MS;
          const wait = { waitSignal: context.signal, waitMaxMs };
          const isSpareOnly = message.isSpareOnly === true;
          await checkWriter(command, context, deps.access);
          const begun = await continueLocal(command, deps);
          positionBytes = begun?.lengthBytes ?? 0;
          const isRepeat = message.isRepeat === true;
          if (command?.type !== RequestType.UFS_FILE) {
            const blockId = (command?.id ?? -1n) as BlockId; // checked by `createWriter`
            let opening = begun?.sink ?? openSink(command, deps, { wait, isSpareOnly }, isRepeat);
            if (isJava) endImmovable = health.addImmovable(blockId);
            else opening = movableSink(Promise.resolve(opening), blockId, health);
            sink = await meteredSink(opening, command, context, deps.usage);
            continue;
          }
          checkOffset(command, 0);
          const opening = openUfsSink(command, deps, context.caller?.user ?? "");
          sink = await meteredSink(opening, command, context, deps.usage);
          const open = async (block: WriteRequestCommand) => {
            await checkWriter(block, context, deps.access);
            const short = { ...wait, waitMaxMs: ALONG_WAIT_MAX_MS };
            const copy = openCopySink(block, copyDeps, { wait: short, isSpareOnly });
            return movableSink(copy, block.id as BlockId, health); // it has an id
          };
          blocks = new BlocksAlong({ open, workerId: deps.workerId, onEvent: deps.onEvent });
        } else if (blocks !== null && command?.type === RequestType.ALLUXIO_BLOCK) {
          await blocks.begin(command);
        } else if (command?.createUfsBlockOptions?.bytesInBlockStore !== undefined) {
          const { bytesInBlockStore: offset } = command.createUfsBlockOptions;
          checkOffset({ ...command, offset }, positionBytes);
        } else if (command !== undefined) {
          checkOffset(command, positionBytes);
          if (command.flush !== true) continue;
          await sink.flush();
          out.send({ offset: positionBytes });
        } else if (payload !== undefined) {
          await appendToBoth(sink, blocks, payload);
          positionBytes += payload.length;
        } else if (commitLength !== undefined) {
          checkCommit(commitLength, positionBytes);
          mayCommit = true;
          isWithFile = message.isWithFile === true;
        }
      }
      if (!mayCommit)
        throw new RockpoolError("CANCELLED", "The write was given up: its client did not commit");
      const [last, lastBlockWorkerId] = await Promise.all([
        sink?.commit(isWithFile),
        blocks?.commit(isWithFile),
      ]);
      if (last) out.send({ lastBlockWorkerId, ...last });
    } catch (error) {
      if (hasReason(error, "CHECKSUM_MISMATCH")) dataPlane().noteMismatch(context.peer);
      throw isJava ? forJava(error) : error;
    } finally {
      deps.counters.writesActive--;
      endImmovable();
      // The error of an abort would hide its cause.
      await Promise.allSettled([sink?.abort(), blocks?.abort()]);
    }
  };
}

/** Both borrow the payload, so a failure of one waits for the other. */
async function appendToBoth(sink: Sink, blocks: BlocksAlong | null, payload: Payload) {
  if (blocks === null) return sink.append(payload);
  const both = [sink.append(payload), blocks.append(payload)];
  await Promise.allSettled(both);
  await Promise.all(both);
}

function checkCommit(lengthBytes: number, positionBytes: number): void {
  if (lengthBytes === positionBytes) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `A write of ${lengthBytes} bytes is committed, of which ${positionBytes} have come`,
    "Write the file again",
  );
}

/** @throws RockpoolError PERMISSION_DENIED */
async function checkWriter(
  command: WriteRequestCommand | undefined,
  context: CallContext,
  access: DataAccess,
): Promise<void> {
  const ufsPath = command?.createUfsFileOptions?.ufsPath ?? "";
  if (command?.type === RequestType.UFS_FILE) await access.writeToStore(context, ufsPath);
  else await access.write(context, (command?.id ?? -1n) as BlockId); // checked by `createWriter`
}

function checkOffset(command: WriteRequestCommand, positionBytes: number): void {
  if (command.offset === undefined || command.offset === positionBytes) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `Write of block ${command.id ?? "(none)"} is at ${positionBytes} bytes, its client says ${command.offset}`,
    "Write the file again",
  );
}

async function openSink(
  command: WriteRequestCommand | undefined,
  deps: WriteDeps,
  space: Space,
  isRepeat: boolean,
): Promise<Sink> {
  if (command === undefined)
    throw new RockpoolError("INVALID_ARGUMENT", "A write begins with a command, not with bytes");
  const type = command.type ?? RequestType.ALLUXIO_BLOCK;
  const known = () => (isRepeat ? openKnownBlock(command, deps) : null);
  switch (type) {
    case RequestType.ALLUXIO_BLOCK:
    case RequestType.UFS_FALLBACK_BLOCK:
      return (await known()) ?? openNewBlock(command, deps, space);
    default:
      throw new RockpoolError("INVALID_ARGUMENT", `Cannot write a request of type ${type}`);
  }
}

/** The cached copy of a block of a write-through file. */
async function openCopySink(
  command: WriteRequestCommand,
  deps: WriteDeps,
  { wait, isSpareOnly }: Space,
): Promise<Sink> {
  // A client that lost its worker sends the blocks before, too, perhaps to the same one.
  const known = await openKnownBlock(command, deps);
  if (known !== null) return known;
  if (command.createUfsBlockOptions?.fallback === true)
    return openOverflowSink(command, deps, isSpareOnly);
  const open = () => openBlockSink(command, deps, wait);
  if (command.pinOnCreate || !mayBePacked(command, deps)) return open();
  const pack = (payload: Payload) => writePacked(command, deps, payload, wait).then(() => null);
  return new SmallBlock({ open, pack });
}

/** A file that waits for its under store may be packed, if its client names its only worker. */
async function openNewBlock(command: WriteRequestCommand, deps: WriteDeps, space: Space) {
  const mayOverflow = command.type === RequestType.UFS_FALLBACK_BLOCK;
  const { wait, isSpareOnly } = space;
  const open = () =>
    mayOverflow ? openOverflowSink(command, deps, isSpareOnly) : openBlockSink(command, deps, wait);
  const isNamed = command.pinOnCreate && command.namesWorker && !isSpareOnly;
  if (!isNamed || !mayBePacked(command, deps)) return open();
  const pack = async (payload: Payload) => {
    try {
      await writePacked(command, deps, payload, mayOverflow ? null : wait);
    } catch (error) {
      if (mayOverflow && isRockpoolError(error, "RESOURCE_EXHAUSTED")) return "full";
      throw error;
    }
    const blockId = newBlockOf(command);
    return { lastBlockWorkerId: await deps.committer.commitThroughClient(blockId, payload.length) };
  };
  return new SmallBlock({ open, pack });
}

function mayBePacked(command: WriteRequestCommand, { store }: WriteDeps): boolean {
  return sequenceOf(newBlockOf(command)) === 0 && store.recovery.isListed;
}

async function writePacked(
  command: WriteRequestCommand,
  { store, counters }: WriteDeps,
  payload: Payload,
  wait: Wait | null,
): Promise<void> {
  const options = { isPinned: command.pinOnCreate === true, place: placeOf(command), ...wait };
  await store.writeSmall(newBlockOf(command), payload, options);
  counters.bytesWritten += payload.length;
}

/**
 * Takes over a block that the client has begun by itself.
 * @returns null when there is none
 */
async function continueLocal(
  command: WriteRequestCommand | undefined,
  deps: WriteDeps,
): Promise<{ readonly sink: Sink; readonly lengthBytes: number } | null> {
  if (command?.type !== RequestType.UFS_FALLBACK_BLOCK) return null;
  const blockId = (command.id ?? -1n) as BlockId; // for a number that is no block id there is none
  const block = deps.localWrites.takeOver(blockId);
  if (block === null) return null;
  const lengthBytes = await block.lengthBytes().catch(async (error: unknown) => {
    await block.abort();
    throw error;
  });
  deps.counters.bytesWrittenLocal += lengthBytes;
  return { sink: new OverflowingWrite(deps, blockId, block, lengthBytes), lengthBytes };
}

/** Tier and medium that a client wants for a new block. */
export function placeOf({
  tier,
  mediumType,
}: {
  readonly tier?: number | undefined;
  readonly mediumType?: string | undefined;
}) {
  return { level: tier, mediumType: mediumType || undefined };
}

/**
 * A block that this worker has, and whose client got no answer to its commit. No other client
 * writes this id, so a block of the same length has the same bytes.
 * @returns null when the block is not here
 */
async function openKnownBlock(
  { id }: WriteRequestCommand,
  { store, committer }: WriteDeps,
): Promise<Sink | null> {
  const blockId = (id ?? -1n) as BlockId; // for a number that is no block id the store has no block
  const reader = await store.openReader(blockId);
  if (reader === null) return null;
  let lengthBytes = 0;
  return {
    append: async (payload) => {
      lengthBytes += payload.length;
    },
    flush: async () => {},
    commit: async (isWithFile) => {
      if (lengthBytes !== reader.lengthBytes)
        throw new RockpoolError(
          "ALREADY_EXISTS",
          `Block ${blockId} has ${reader.lengthBytes} bytes on this worker, and ${lengthBytes} were written now`,
          "Write the file again",
        );
      await committer.commitWritten(blockId, lengthBytes, isWithFile);
      return null;
    },
    abort: () => reader.close(),
  };
}

function newBlockOf(command: WriteRequestCommand): BlockId {
  if (command.id === undefined || command.id < 0n)
    throw new RockpoolError("INVALID_ARGUMENT", `Cannot write block ${command.id ?? "(none)"}`);
  checkOffset(command, 0);
  return command.id as BlockId; // the client says that it is a block id; the master refuses a block that belongs to no file
}

/** @throws RockpoolError ALREADY_EXISTS, RESOURCE_EXHAUSTED */
function createWriter(
  command: WriteRequestCommand,
  { store }: WriteDeps,
  options: Wait | { readonly isExtra: boolean; readonly mayOverflow: true },
): Promise<BlockWriter> {
  return store.createWriter(newBlockOf(command), {
    reserveBytes: 0,
    expectedBytes: Math.max(0, command.spaceToReserve ?? CHUNK_BYTES),
    isPinned: command.pinOnCreate === true,
    place: placeOf(command),
    ...options,
  });
}

function openOverflowSink(
  command: WriteRequestCommand,
  deps: WriteDeps,
  isExtra: boolean,
): Promise<Sink> {
  const blockId = (command.id ?? -1n) as BlockId; // checked by `createWriter`
  const create = () => createWriter(command, deps, { isExtra, mayOverflow: true });
  return openOverflowing(deps, blockId, create);
}

async function openBlockSink(
  command: WriteRequestCommand,
  deps: WriteDeps,
  wait: Wait,
): Promise<Sink> {
  const writer = await createWriter(command, deps, wait);
  return {
    append: async (payload) => {
      await writer.append(payload);
      deps.counters.bytesWritten += payload.length;
    },
    flush: () => writer.flush(),
    commit: async (isWithFile) => {
      const lengthBytes = await writer.commit();
      await deps.committer.commitWritten(writer.blockId, lengthBytes, isWithFile);
      return null;
    },
    abort: () => writer.abort(),
  };
}
