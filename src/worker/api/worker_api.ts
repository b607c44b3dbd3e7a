/**
 * Interfaces through which the worker's data services reach the masters and other workers, and the
 * events and counters that they report.
 * @module
 */
import type { BlockId } from "../../base/common/ids.ts";
import type { MethodShape } from "../../network/rpc/service.ts";

/** Where a worker serves blocks. */
export type BlockAddress = { readonly host: string; readonly port: number };

/** A place in a distribution tree. Without a parent, the worker reads from the owner. */
export type TreePlace = { readonly position: number; readonly parent?: BlockAddress | undefined };

/** Sends calls to the master that leads at the moment. Retries them while none leads. */
export interface LeaderCalls {
  unary<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    options?: { readonly signal?: AbortSignal },
  ): Promise<S>;
  close(): void;
}

/**
 * The calls that a worker makes to the leading master. They are retried until they succeed or the
 * retry policy gives up.
 */
export interface LeaderPort {
  /**
   * @param isWithFile whether the client commits the length when it completes the file
   * @throws RockpoolError NOT_FOUND when no file has the block; UNAVAILABLE when no master leads
   */
  commitBlock(blockId: BlockId, lengthBytes: number, isWithFile?: boolean): Promise<void>;
  /** The root and the options of a mount. @throws RockpoolError NOT_FOUND */
  mountOf(mountId: bigint): Promise<MountFacts>;
  /** Addresses of the workers that have a block. */
  placesOf(blockId: BlockId, signal?: AbortSignal): Promise<readonly BlockAddress[]>;
}

export type MountFacts = {
  readonly ufsUri: string;
  readonly isReadOnly: boolean;
  readonly properties: ReadonlyMap<string, string>;
  /** The leader's `UnderFileSystem.knownDisk`. */
  readonly disk?: string | undefined;
};

/** A hidden file in an under store, with a block for which the cache had no room. */
export type OverflowPlace = { readonly mountId: bigint; readonly ufsPath: string };

export interface HiddenFileWriter {
  write(bytes: Uint8Array): Promise<void>;
  /** Resolves when the file is durable. */
  commit(): Promise<unknown>;
  abort(): Promise<void>;
}

export interface HiddenFileReader {
  /** @returns bytes read; fewer than asked only at the end of the file */
  read(into: Uint8Array, positionBytes: number): Promise<number>;
  close(): Promise<void>;
}

/** The under stores as places for blocks. All calls throw NOT_FOUND for an unknown mount. */
export interface OverflowStores {
  /** @param key random digits for the name */
  placeFor(blockId: BlockId, key: string): Promise<OverflowPlace>;
  create(place: OverflowPlace): Promise<HiddenFileWriter>;
  open(place: OverflowPlace): Promise<HiddenFileReader>;
  /** No error when there is no such file. */
  remove(place: OverflowPlace): Promise<void>;
}

export type BlockStoreEvent =
  /** Progress of a start with many blocks, during which the worker already serves. */
  | {
      readonly kind: "blockRecovery";
      readonly phase: "listing" | "inspecting" | "done";
      readonly blockCount: number;
    }
  /** The cache had no room for a block, which lies in the under store. */
  | { readonly kind: "blockOverflowed"; readonly blockId: BlockId; readonly path: string }
  | { readonly kind: "blockFileDropped"; readonly path: string; readonly reason: string }
  | {
      readonly kind: "blockQuarantined";
      readonly blockId: BlockId;
      readonly path: string;
      readonly reason: string;
    }
  /** An overwrite in place had no space beside the cache-only version that it replaces. */
  | { readonly kind: "oldVersionDropped"; readonly blockId: BlockId; readonly count: number }
  | { readonly kind: "blocksEvicted"; readonly blockIds: readonly BlockId[] }
  /** Deleting a removed block's files failed. They stay until the worker starts again. */
  | { readonly kind: "blockCleanupFailed"; readonly blockId: BlockId; readonly message: string }
  | { readonly kind: "spareCleanupFailed"; readonly message: string }
  /**
   * The directory's device failed several times. Nothing new is written there until the worker is
   * restarted.
   */
  | { readonly kind: "directoryLost"; readonly path: string; readonly reason: string }
  | { readonly kind: "directoryRestored"; readonly path: string }
  /**
   * What became of the blocks of a lost directory: `lostCount` are no longer served, `keptCount`
   * may be the only copy, can still be read, and move to other directories.
   */
  | {
      readonly kind: "blocksLost";
      readonly path: string;
      readonly lostCount: number;
      readonly keptCount: number;
    }
  /** Others removed the files of blocks, or their disk was unmounted. They are no longer listed. */
  | { readonly kind: "blockFilesGone"; readonly path: string; readonly blockCount: number }
  /** A file was moved to `newPath`, because it cannot be served as a block of this cluster. */
  | {
      readonly kind: "foundBlockSetAside";
      readonly path: string;
      readonly newPath: string;
      readonly reason: string;
    }
  /** The same, but the file could not be moved. */
  | { readonly kind: "foundBlockStays"; readonly path: string; readonly reason: string };

export type BlockChange = {
  readonly kind: "added" | "removed";
  readonly blockId: BlockId;
  /**
   * Who waits for its report. "standbys": the leader is told in another way. "nobody": the next
   * regular heartbeat is soon enough. Default: "all".
   */
  readonly urgentFor?: "all" | "standbys" | "nobody";
};

export type DataEvent =
  | { readonly kind: "blockCached"; readonly blockId: BlockId; readonly lengthBytes: number }
  | { readonly kind: "blockNotCached"; readonly blockId: BlockId; readonly reason: string }
  | { readonly kind: "blockCommitFailed"; readonly blockId: BlockId; readonly reason: string }
  | { readonly kind: "blocksHandedOver"; readonly blockCount: number; readonly failedCount: number }
  | { readonly kind: "readFellBack"; readonly blockId: BlockId; readonly reason: string }
  | {
      readonly kind: "filePersisted";
      readonly fileId: bigint;
      readonly ufsPath: string;
      readonly lengthBytes: number;
    };

/** State of this worker's connection to one master. */
export type MasterState = "connecting" | "registering" | "registered";

export type MasterEvent =
  | { readonly kind: "masterRegistered"; readonly address: string; readonly blockCount: number }
  /** The progress of a drain, and what it has left, as sentences for users. */
  | { readonly kind: "draining" | "drainIncomplete"; readonly text: string }
  | { readonly kind: "masterLost"; readonly address: string; readonly reason: string }
  /** This worker or the master is too old for the other. */
  | { readonly kind: "masterVersionMismatch"; readonly address: string; readonly reason: string }
  /** That holds for all masters, so the worker must end. */
  | { readonly kind: "noUsableMaster"; readonly reason: string }
  /** The blocks are of another cluster than this master. They are kept, and nobody gets them. */
  | {
      readonly kind: "masterOfOtherCluster";
      readonly address: string;
      readonly reason: string;
      readonly remedy: string;
    }
  /**
   * No master has answered for `blockHeartbeatTimeoutMs`. The worker goes on serving, and goes on
   * trying to reach them.
   */
  | { readonly kind: "allMastersLost"; readonly silentMs: number }
  /** Blocks that Alluxio left are served now; their checksums are computed in the background. */
  | { readonly kind: "foundBlocksAdopted"; readonly blockCount: number }
  /** Alluxio left blocks here, and the cluster did not begin with its backup. They are kept. */
  | { readonly kind: "foundBlocksUnknown"; readonly blockCount: number }
  | { readonly kind: "masterCommandFailed"; readonly address: string; readonly reason: string };

export type WorkerEvent = BlockStoreEvent | DataEvent | MasterEvent;

/** Monotonic counts since the start. */
export class WorkerCounters {
  /** Read from blocks on this worker, for readers over the network. */
  bytesReadLocal = 0;
  bytesReadUfs = 0;
  /** Fetched from other workers for readers. */
  bytesReadPeers = 0;
  /** Read from block files by Rockpool's clients. Alluxio's clients tell the leader instead. */
  bytesReadShortCircuit = 0;
  /** Reads of blocks that needed no under store. */
  readsCached = 0;
  readsMissed = 0;
  /**
   * Sent over the network to clients and other workers, from local blocks and from under stores.
   */
  bytesSent = 0;
  /** Received over the network into blocks. */
  bytesWritten = 0;
  /** Written by clients on this machine that wrote the block's file themselves. */
  bytesWrittenLocal = 0;
  bytesWrittenUfs = 0;
  bytesCached = 0;
  bytesPersisted = 0;
  blocksCached = 0;
  blocksEvicted = 0;
  blocksQuarantined = 0;
  readsActive = 0;
  writesActive = 0;
  /** Files that are being written to the under store for the masters. */
  persistsActive = 0;
}
