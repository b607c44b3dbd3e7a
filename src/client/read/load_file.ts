/**
 * Loads a file into the workers' cache without reading it here: workers fetch the blocks, and this
 * code waits for them.
 *
 * A block that no worker has is loaded by the worker that a read would choose (block_policy.ts), so
 * that readers find it there.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { forEachLimited } from "../../base/world/concurrency.ts";
import { abortable, throwIfAborted } from "../../base/world/waiting.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import type { ClientContext } from "../context.ts";
import type { FileBlock, FileStatus } from "../file_status.ts";
import type { Signal } from "../ports.ts";
import { connectHost, isLocal, readSources, type WorkerView } from "../workers/block_policy.ts";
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

/**
 * Resolves when every block of the file is on a worker; with `isLocalWanted`, on a worker of this
 * host.
 * @throws RockpoolError FAILED_PRECONDITION when there is no worker on this host; UNAVAILABLE when
 * there is none at all; DATA_LOSS when neither a worker nor the under store has a block; or the
 * error of the last worker that was asked
 */
export async function loadFile(
  context: ClientContext,
  file: FileStatus,
  isLocalWanted: boolean,
  signal: Signal,
): Promise<LoadOutcome> {
  if (!file.isCompleted) return "incomplete";
  const { here } = context;
  const all = await context.workers.owners(signal);
  const workers = isLocalWanted ? all.filter(({ address }) => isLocal(address, here)) : all;
  if (isLocalWanted && workers.length === 0)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      "When local option is specified, there must be a local worker available",
      "Start a worker on this host, or load without --local",
    );
  const missing = file.blocks.filter(
    ({ locations }) => !locations.some(({ address }) => !isLocalWanted || isLocal(address, here)),
  );
  if (missing.length === 0) return "cached";
  await forEachLimited(missing, BLOCKS_AT_ONCE, (block) =>
    loadBlock(context, file, block, workers, signal),
  );
  return "loaded";
}

async function loadBlock(
  context: ClientContext,
  file: FileStatus,
  block: FileBlock,
  workers: readonly WorkerView[],
  signal: Signal,
): Promise<void> {
  const { id, lengthBytes, locations } = block;
  const range = { id, blockLengthBytes: lengthBytes };
  const ufs = ufsOptions(file, range, "CACHE", context.user);
  const holder = locations[0]?.address;
  if (ufs === undefined && holder === undefined)
    throw new RockpoolError(
      "DATA_LOSS",
      `Block ${id} of ${file.path} is on no worker, and the file is not in the under store`,
      "Start the worker that had it",
    );
  const { here, random } = context;
  const targets = readSources({ id, holders: [] }, { workers, here, isInUfs: true, random });
  let failure: unknown = new RockpoolError(
    "UNAVAILABLE",
    `No worker can load ${file.path}`,
    "Start a worker",
  );
  for (const { address } of targets.slice(0, WORKERS_PER_BLOCK)) {
    throwIfAborted(signal);
    try {
      const request = {
        blockId: id,
        length: lengthBytes,
        ...(holder === undefined ? {} : sourceAt(holder)),
        openUfsBlockOptions: ufs ?? {},
        async: false,
      };
      const limitMs = BLOCK_MS_MIN + lengthBytes / BYTES_PER_MS_MIN;
      const { Cache } = BlockWorker.methods;
      await abortable(context.workerPort.unary(address, Cache, request, limitMs), signal);
      return;
    } catch (error) {
      throwIfAborted(signal);
      if (!(error instanceof RockpoolError)) throw error;
      failure = error;
    }
  }
  throw failure;
}

function sourceAt(address: WorkerNetAddress) {
  return { sourceHost: connectHost(address), sourcePort: address.dataPort };
}
