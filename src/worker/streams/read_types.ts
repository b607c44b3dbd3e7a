/**
 * The types that the sources of a read share.
 * @module
 */

import type { BlockId } from "../../base/common/ids.ts";
import type { Timers } from "../../base/world/ports.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { OpenUfsBlockOptions } from "../../network/proto/gen/protocol.ts";
import type { Origin } from "../api/usage_meter.ts";
import type { DataEvent, WorkerCounters } from "../api/worker_api.ts";
import type { Fetcher } from "../fetch/fetcher.ts";
import type { Span } from "../fetch/ordered_read.ts";
import type { Peers } from "../peers/peers.ts";
import type { RoutedRequest, Router } from "../peers/router.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { CacheJobs } from "./cache_jobs.ts";
import type { DataAccess } from "./data_access.ts";
import type { StoreFiles } from "./store_files.ts";

export type ReadDeps = {
  readonly store: BlockStore;
  readonly storeFiles: StoreFiles;
  readonly fetcher: Fetcher;
  readonly router: Router;
  readonly peers: Peers;
  readonly jobs: CacheJobs;
  readonly counters: WorkerCounters;
  readonly timers: Timers;
  readonly access: DataAccess;
  readonly onEvent: (event: DataEvent) => void;
};

export type BlockRange = RoutedRequest & {
  readonly blockId: BlockId;
  readonly startBytes: number;
  readonly endBytes: number;
  readonly chunkBytes: number;
  readonly wantsChecksums: boolean;
  /** Whether the reader alone compares the checksums of cached pages. */
  readonly isVerifiedByReader: boolean;
  readonly isScan: boolean;
  /** Whether the client takes the bytes from the cache's files. */
  readonly isInPlace: boolean;
  readonly ufs: OpenUfsBlockOptions | null;
};

/** Bytes for one message or several. The reader releases them. */
export type Batch = { readonly pieces: readonly Payload[]; readonly origin: Origin };

export interface BlockSource {
  readonly kind: "local" | "ufs";
  /** The origin to which a failed read's wait is attributed. */
  readonly expectedOrigin: Origin;
  /** End of the source's bytes, at most the end of the range. */
  readonly endBytes: number;
  /**
   * Reads the next bytes from a position before `endBytes`. Null when the source has fewer bytes
   * than expected.
   */
  read(positionBytes: number): Promise<Batch | null>;
  /** Resolves when bytes that were read are cached, or cannot be. Left out: they are. */
  settled?(span: Span): Promise<void>;
  /** Must not be called while `read` runs. */
  close(): Promise<void>;
}
