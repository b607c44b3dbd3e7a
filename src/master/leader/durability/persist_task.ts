/**
 * What the leader asks of a worker that persists a file.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../../base/common/file_facts.ts";
import type { BlockId, InodeId } from "../../../base/common/ids.ts";
import type { NewHeaders } from "../../../base/common/object_headers.ts";
import { type Failure, storeErrorOf } from "../../../ufs/s3/s3_failures.ts";
import type { HeldObject, Publishable } from "../../../ufs/under_file_system.ts";
import type { StoreVersion } from "../../../ufs/version.ts";

/** Instructions for the worker that writes a file to the under store. */
export type PersistTask = {
  readonly fileId: InodeId;
  /** Temporary path to write to, unless the store takes staged objects. */
  readonly tempUfsPath: string;
  /** See `ObjectStaging` in rockpool_internal.proto. */
  readonly object?: {
    readonly ufsPath: string;
    readonly key: string;
    readonly headers?: NewHeaders | undefined;
    readonly prefix:
      | (StoreVersion & { readonly blockCount: number; readonly isWhole: boolean })
      | undefined;
  };
  readonly blocks: readonly {
    readonly blockId: BlockId;
    readonly lengthBytes: number;
    /** Any worker can read it from the under store. */
    readonly isStored?: boolean;
  }[];
  /** The further blocks of a file that is still being written. The upload fails if this throws. */
  readonly laterBlocks?: AsyncIterable<PersistTask["blocks"]> | undefined;
  /** The worker has the bytes from the writer's stream, instead of blocks. */
  readonly isStreamed?: boolean;
  /** The bytes of a file without blocks. */
  readonly content?: Uint8Array;
  readonly owner: string;
  readonly group: string;
  readonly mode: number;
  readonly mountId: bigint;
  /** Its upload is one short request, which mostly waits for the store. */
  readonly isSmallObject?: boolean;
};

/** A worker's answer to a task. */
export type PersistResult = {
  readonly lengthBytes: number;
  readonly ufsFingerprint: string;
  /** Left out: the bytes are at the temporary path. */
  readonly staged?: Publishable | undefined;
};

/** `rockpool.internal.WorkerControl` on a worker's RPC port. */
export interface WorkerControl {
  /**
   * Rejects when the worker fails or is lost, and when `signal` aborts; never stays pending for
   * ever.
   * @param obsolete fails an upload that is bound to the task's path
   */
  persistFile(
    worker: WorkerNetAddress,
    task: PersistTask,
    signal: AbortSignal,
    obsolete?: AbortSignal,
  ): Promise<PersistResult>;
}

export type Put = HeldObject["put"];

/**
 * Reads a worker's answer to the order of a `Put`.
 * @returns undefined when the order must be repeated
 * @throws RockpoolError the store's, as if the leader had sent the request itself
 */
export function etagIn(answer: {
  readonly etag?: string | undefined;
  readonly failure?: Failure | undefined;
}): string | undefined {
  if (answer.failure !== undefined) throw storeErrorOf(answer.failure);
  return answer.etag;
}

export function mayBeAway(error: unknown): boolean {
  return isRockpoolError(error, "UNAVAILABLE") || isRockpoolError(error, "DEADLINE_EXCEEDED");
}
