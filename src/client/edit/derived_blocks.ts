/**
 * Has workers write the new blocks of an edit.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { isBlockStored } from "../../base/common/revisions.ts";
import { throwIfAborted, within } from "../../base/world/waiting.ts";
import { BlockEdits, type PlannedBlock } from "../../network/proto/gen/edits.ts";
import type { ClientContext } from "../context.ts";
import { blockLocationsOf } from "../decode.ts";
import type { FileStatus } from "../file_status.ts";
import type { Signal } from "../ports.ts";
import { addressKey, workerForWrite } from "../workers/block_policy.ts";
import { warnOfFewerCopies } from "../write/fewer_copies.ts";
import { type Change, segmentsOf } from "./change.ts";

export type Derivation = {
  readonly context: ClientContext;
  readonly file: FileStatus;
  readonly change: Change;
  readonly baseLengthBytes: number;
  readonly replicaCount: number;
  readonly mayOverflow?: boolean;
  readonly signal: Signal;
};

/**
 * Writes a block on as many workers as wanted and possible.
 * @returns one of them
 * @throws when none has taken it
 */
export async function deriveBlock(
  edit: Derivation,
  block: PlannedBlock,
): Promise<WorkerNetAddress> {
  const { context, file, replicaCount, signal } = edit;
  const candidates = await candidatesFor(edit, block);
  const failures: unknown[] = [];
  const holders: WorkerNetAddress[] = [];
  // Leaving a silent worker is pointless if others would have to get the base from it.
  const { blockId: baseId, locations = [] } = block.base ?? {};
  const isBaseElsewhere =
    baseId === undefined || locations.length > 1 || isBlockStored(baseId, file.storedRevision);
  const mayLeave = () => holders.length > 0 || (candidates.length > 0 && isBaseElsewhere);
  const writeReplica = async () => {
    for (let worker = candidates.shift(); worker !== undefined; worker = candidates.shift())
      try {
        await deriveOn(worker, edit, block, mayLeave);
        holders.push(worker);
        return;
      } catch (error) {
        failures.push(error);
        context.workers.invalidate();
        if (!isRockpoolError(error) || signal?.aborted === true) break;
      }
  };
  await Promise.all(Array.from({ length: replicaCount }, writeReplica));
  throwIfAborted(signal);
  const [holder] = holders;
  if (holder === undefined)
    throw (
      failures[0] ??
      new RockpoolError("UNAVAILABLE", `No worker can take a block of ${file.path}`, "Start one")
    );
  if (holders.length < replicaCount) warnOfFewerCopies(file.path, holders.length, replicaCount);
  return holder;
}

/** Responsive workers first, and among them those that have the base. */
async function candidatesFor(
  { context, replicaCount, mayOverflow, signal }: Derivation,
  { base, lengthBytes }: PlannedBlock,
): Promise<WorkerNetAddress[]> {
  const { workers, here, random, liveness } = context;
  workers.expect(replicaCount);
  const all = await workers.list(signal);
  const isTooLarge = all.every(({ capacityBytes }) => capacityBytes < lengthBytes);
  const blockSizeBytes = isTooLarge && mayOverflow === true ? 0 : lengthBytes;
  const need = { blockSizeBytes, failed: new Set<string>(), random };
  const ordered: WorkerNetAddress[] = [];
  for (let next = workerForWrite(all, here, need); next; next = workerForWrite(all, here, need)) {
    need.failed.add(addressKey(next.address));
    ordered.push(next.address);
  }
  const holders = new Set(blockLocationsOf(base).map(({ address }) => addressKey(address)));
  const rank = (worker: WorkerNetAddress) =>
    (liveness.isSilent(worker) ? 2 : 0) + (holders.has(addressKey(worker)) ? 0 : 1);
  return ordered.sort((a, b) => rank(a) - rank(b));
}

async function deriveOn(
  worker: WorkerNetAddress,
  { context, file, change, baseLengthBytes, mayOverflow, signal }: Derivation,
  block: PlannedBlock,
  mayLeave: () => boolean,
): Promise<void> {
  const { id, lengthBytes, base } = block;
  const what = `Writing block ${id} to worker ${addressKey(worker)}`;
  const bounded = <T>(step: Promise<T>) =>
    context.liveness.unlessSilent(worker, within(step, context.timeouts.commitMs, what), mayLeave);
  const opening = context.workerPort.bidi(worker, BlockEdits.methods.Derive, signal);
  try {
    const call = await bounded(opening);
    const isFull = lengthBytes === file.blockSizeBytes;
    call.send({
      block: {
        id,
        lengthBytes,
        isFull,
        mayOverflow,
        baseId: base?.blockId,
        baseLengthBytes: base?.length,
      },
    });
    for await (const segment of segmentsOf(change, baseLengthBytes, block))
      if (!call.send(segment)) await bounded(call.drained());
    call.end();
    await bounded(call.responses.next());
  } finally {
    context.inBackground(opening.then((call) => call.cancel()));
  }
}
