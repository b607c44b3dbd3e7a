/**
 * The network ports of this library, so that tests can use fakes. `connections.ts` implements them
 * with gRPC.
 * @module
 */

import type { WorkerNetAddress } from "../base/common/file_facts.ts";
import type { BidiCall } from "../network/rpc/channel.ts";
import type { MethodShape } from "../network/rpc/service.ts";

/** Calls to the leading master. They wait during a change of leader. */
export interface MasterPort {
  /**
   * @param settleMs once a master may have the request, the call ends only this long after `signal`
   * has fired
   */
  unary<Q, S, QInit, SInit>(
    method: MethodShape<Q, S, QInit, SInit>,
    request: QInit,
    signal: AbortSignal | null,
    settleMs?: number,
  ): Promise<S>;
  /**
   * Retried only until the first message arrives, because a new stream may contradict messages
   * already returned.
   */
  stream<Q, S, QInit, SInit>(
    method: MethodShape<Q, S, QInit, SInit>,
    request: QInit,
    signal: AbortSignal | null,
  ): AsyncIterable<S>;
  /** Address of the master that answered last; null before the first answer. */
  leaderAddress(): string | null;
  close(): Promise<void>;
}

export interface WorkerPort {
  /**
   * Resolves when the worker is connected. @throws RockpoolError UNAVAILABLE when it cannot be
   * reached
   */
  bidi<Q, S, QInit, SInit>(
    address: WorkerNetAddress,
    method: MethodShape<Q, S, QInit, SInit>,
    signal: AbortSignal | null,
    deadlineMs?: number,
  ): Promise<BidiCall<QInit, S>>;
  unary<Q, S, QInit, SInit>(
    address: WorkerNetAddress,
    method: MethodShape<Q, S, QInit, SInit>,
    request: QInit,
    timeoutMs: number,
  ): Promise<S>;
  /** Resolves when the worker's process has answered, however busy its streams are. */
  ping(address: WorkerNetAddress): Promise<void>;
  close(): Promise<void>;
}

export type LocalRange = {
  readonly blockId: bigint;
  readonly startBytes: number;
  readonly lengthBytes: number;
  /** Whether the memory of a piece is used again once the caller asks for the next one. */
  readonly reusesMemory: boolean;
  /** Whether the file is on a file system in memory, so that a read cannot stall. */
  readonly isInMemory?: boolean | undefined;
  /** Those of its pages, if it begins with one. Default: those beside the block's file. */
  readonly crcs?: Uint32Array;
};

/** Reads blocks of a worker on this host from its disk, with their checksums verified. */
export interface LocalBlockPort {
  /**
   * The bytes of a range in order, exactly `lengthBytes` in all.
   * @param paths the names that the block's file may have, as the worker gives them
   * @throws any error when this process cannot read the file, or it is damaged
   */
  read(paths: readonly string[], range: LocalRange): AsyncIterable<Uint8Array>;
}

export type Signal = AbortSignal | null;
