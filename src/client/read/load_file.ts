/**
 * Loads a file into the workers' cache without reading it here: workers fetch the blocks, and this
 * code waits for them.
 *
 * A block that no worker has is loaded by the worker that a read would choose (block_policy.ts), so
 * that readers find it there. Loads wait for busy and restarting workers as long as reads do.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { forEachLimited } from "../../base/world/concurrency.ts";
import { abortable, sleep, throwIfAborted } from "../../base/world/waiting.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import type { ClientContext } from "../context.ts";
import type { FileBlock, FileStatus } from "../file_status.ts";
import type { Signal } from "../ports.ts";
import { connectHost, isLocal, readSources } from "../workers/block_policy.ts";
import { ufsOptions } from "./block_read.ts";

/**
 * "cached": all blocks were already cached. "incomplete": the file is still being written, so
 * nothing was done.
 */
export type LoadOutcome = "loaded" | "cached" | "incomplete";

/** Blocks of one file that are loaded at once. A worker fetches as many at a time. */
const BLOCKS_AT_ONCE = 8;
/** An under store slower than this counts as stuck. */
const BYTES_PER_MS_MIN = 1000;
/** Minimum time limit for a block, since it may wait for many others. */
export const BLOCK_MS_MIN = 10 * 60_000;
/** How many workers are tried for one block, one after another. */
const WORKERS_PER_BLOCK = 3;
const ROUND_PAUSE_MS = 250;

export type LoadParts = {
  readonly context: ClientContext;
  /** Whether the blocks are wanted on a worker of this host. */
  readonly isLocal: boolean;
  readonly signal: Signal;
  /** Reads the byte at an offset. @returns the status of the file after that */
  readonly afterRead: (offsetBytes: number) => Promise<FileStatus>;
};

/**
 * Resolves when every block of the file is on a worker.
 * @throws RockpoolError FAILED_PRECONDITION when there is no worker on this host; UNAVAILABLE when
 * there is none at all; the error of a read when neither a worker nor the under store has a block;
 * or the error of the last worker that was asked
 */
export async function loadFile(parts: LoadParts, seen: FileStatus): Promise<LoadOutcome> {
  if (!seen.isCompleted) return "incomplete";
  const { context, isLocal: isLocalWanted } = parts;
  const file = await located(parts, seen);
  if (isLocalWanted && (await candidates(parts)).length === 0)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      "When local option is specified, there must be a local worker available",
      "Start a worker on this host, or load without --local",
    );
  const missing = file.blocks.filter(
    ({ locations }) =>
      !locations.some(({ address }) => !isLocalWanted || isLocal(address, context.here)),
  );
  if (missing.length === 0) return "cached";
  await forEachLimited(missing, BLOCKS_AT_ONCE, (block) => loadBlock(parts, file, block));
  return "loaded";
}

function storedAt({ context }: LoadParts, file: FileStatus, { id, lengthBytes }: FileBlock) {
  return ufsOptions(file, { id, blockLengthBytes: lengthBytes }, "CACHE", context.user);
}

/** A block that seems to be nowhere may be on a worker that has yet to register. A read decides. */
async function located(parts: LoadParts, seen: FileStatus): Promise<FileStatus> {
  let file = seen;
  for (let index = 0; index < file.blocks.length; index++) {
    const block = file.blocks[index];
    if (block?.locations.length === 0 && storedAt(parts, file, block) === undefined)
      file = await parts.afterRead(index * file.blockSizeBytes);
  }
  return file;
}

async function candidates({ context, isLocal: isLocalWanted, signal }: LoadParts) {
  const all = await context.workers.owners(signal);
  return isLocalWanted ? all.filter(({ address }) => isLocal(address, context.here)) : all;
}

async function loadBlock(parts: LoadParts, file: FileStatus, block: FileBlock): Promise<void> {
  const { context, signal } = parts;
  const { here, random, timeouts, workerPort } = context;
  const begunMs = performance.now();
  for (let isRepeat = false; ; isRepeat = true) {
    const around = { workers: await candidates(parts), here, isInUfs: true, random };
    const targets = readSources({ id: block.id, holders: [] }, around)
      .slice(0, WORKERS_PER_BLOCK)
      .map(({ address }) => address);
    // The error of workers that answer is their store's, which they have retried themselves.
    const pings = isRepeat
      ? await Promise.allSettled(targets.map((to) => workerPort.ping(to)))
      : [];
    const isLast = pings.length > 0 && pings.every(({ status }) => status === "fulfilled");
    const failure = await askInTurn(parts, file, block, targets);
    if (failure === null) return;
    const waitMs = targets.length === 0 ? timeouts.workerAbsenceMs : timeouts.workerSearchMs;
    if (isLast || !isRockpoolError(failure, "UNAVAILABLE") || performance.now() - begunMs >= waitMs)
      throw failure;
    await sleep(ROUND_PAUSE_MS, { signal });
    await context.workers.recent(signal);
  }
}

/** @returns null when a worker has loaded the block, else the error of the last one */
async function askInTurn(
  parts: LoadParts,
  file: FileStatus,
  block: FileBlock,
  targets: readonly WorkerNetAddress[],
): Promise<RockpoolError | null> {
  const { context, signal } = parts;
  const holder = block.locations[0]?.address;
  const request = {
    blockId: block.id,
    length: block.lengthBytes,
    ...(holder === undefined ? {} : sourceAt(holder)),
    openUfsBlockOptions: storedAt(parts, file, block) ?? {},
    async: false,
  };
  const limitMs = BLOCK_MS_MIN + block.lengthBytes / BYTES_PER_MS_MIN;
  const { Cache } = BlockWorker.methods;
  let failure = new RockpoolError(
    "UNAVAILABLE",
    `No worker can load ${file.path}`,
    "Start a worker",
  );
  for (const address of targets) {
    throwIfAborted(signal);
    try {
      await abortable(context.workerPort.unary(address, Cache, request, limitMs), signal);
      return null;
    } catch (error) {
      throwIfAborted(signal);
      if (!(error instanceof RockpoolError)) throw error;
      failure = error;
    }
  }
  return failure;
}

function sourceAt(address: WorkerNetAddress) {
  return { sourceHost: connectHost(address), sourcePort: address.dataPort };
}
