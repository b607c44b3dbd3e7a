/**
 * Asks the workers whether one of them sees a file of an under store.
 *
 * All live workers are asked, since nothing tells which one has written a file. Those that do not
 * answer, or are too old to know the question, count as not seeing it.
 * @module
 */
import { isRockpoolError } from "../../../common/errors.ts";
import type { WorkerNetAddress } from "../../../common/file_facts.ts";
import type { WorkerInfo } from "../../model/api.ts";

export type StoreFile = {
  readonly mountId: bigint;
  readonly ufsPath: string;
  /** Only a version counts that the worker itself has lately put there for this file. */
  readonly fileId?: bigint;
};

type Parts = {
  readonly blocks: { workers(): readonly Pick<WorkerInfo, "address" | "isLive">[] };
  readonly control: { findFile(worker: WorkerNetAddress, file: StoreFile): Promise<boolean> };
};

export async function isSeenByWorkers({ blocks, control }: Parts, file: StoreFile) {
  const live = blocks.workers().filter(({ isLive }) => isLive);
  const answers = live.map(({ address }) => control.findFile(address, file).catch(notSeen));
  return (await Promise.all(answers)).includes(true);
}

function notSeen(error: unknown): false {
  if (isRockpoolError(error)) return false;
  throw error;
}
