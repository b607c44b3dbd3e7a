/**
 * A block as part of a file in an under store, its sources, and the port that reads them.
 * @module
 */
import { type BlockId, hasPartialId, sequenceOf } from "../../base/common/ids.ts";
import type { OpenUfsBlockOptions, StoredVersion } from "../../network/proto/gen/protocol.ts";
import type { Routing } from "../../network/proto/gen/rockpool_internal.ts";
import type { BlockAddress, TreePlace } from "../api/worker_api.ts";
import type { Span } from "./ordered_read.ts";
import type { Attempt } from "./range_scheduler.ts";

/** Clients name the length of a block, and its page table grows with that. */
const CACHED_BYTES_MAX = 2 ** 36;
const NO_PEERS = { holder: undefined, relay: undefined, isPassedOn: false };

export type StorePlace = Pick<OpenUfsBlockOptions, "mountId" | "ufsPath">;

export type ColdBlock = {
  readonly id: BlockId;
  readonly place: StorePlace;
  /** Where the block begins in its file. */
  readonly offsetBytes: number;
  readonly lengthBytes: number;
  /** The user for whom it is fetched. */
  readonly user?: string | undefined;
  /** Whether fetched pages enter the cache. */
  readonly isCached: boolean;
  /** The version of a file that is this one block, if its reader has named it. */
  readonly fingerprint?: string | undefined;
  /** The same for a file of any length, which a member of the cluster names in its first read. */
  readonly version?: StoredVersion | undefined;
  /** A worker that is said to have it, and is asked first. */
  readonly holder?: BlockAddress | undefined;
  /** Set if another worker owns it. */
  readonly relay?: Relay | undefined;
  /** Whether bytes from a peer are only passed on, and leave no extra replica. */
  readonly isPassedOn?: boolean;
  /** Whether the leader is asked for holders, before the under store is read. */
  readonly findsHolders?: boolean;
  /** Whether `holder` is its only source. */
  readonly isPeerOnly?: boolean;
  /** Whether its reader is expected to take all of it. */
  readonly isReadWhole?: boolean;
  /** Set if its reader will ask this worker for the next block, too. */
  readonly nextRouting?: Routing;
};

/** The state that all readers on this worker share while they get a block from its owner. */
export type Relay = {
  readonly serial: number;
  /** Whether the block is large enough for a distribution tree. */
  readonly hasTree: boolean;
  /** The owner, and its substitute. */
  owners: readonly BlockAddress[];
  usedMs: number;
  /** Whether a reader is likely to take the rest of the block. Only then the tree is joined. */
  isSequential: boolean;
  /** Set once. */
  place: Promise<TreePlace | null> | null;
  /** End of the furthest range that was requested. */
  requestedBytes: number;
};

export type FileLayout = { readonly lengthBytes: number; readonly blockBytes: number };

export interface BlockReads {
  /** Reads from the version of its file that the masters know, up to the end of that file. */
  read(block: ColdBlock, span: Span, attempt: Attempt): Promise<void>;
  /**
   * How much the peers of a block deliver within this time, by their recent rate; 0 without any.
   */
  peerBytesIn(block: ColdBlock, durationMs: number): number;
  /**
   * A replica from a peer is evicted without asking, so its reader's word is not enough.
   * @throws RockpoolError unless the under store has the block, with this length
   */
  requireStored(block: ColdBlock): Promise<void>;
}

/** @param endBytes counts as the block's end if its length is not given; it is not cached then */
export function coldBlockOf(
  id: BlockId,
  ufs: Partial<OpenUfsBlockOptions>,
  endBytes: number,
): ColdBlock {
  const { mountId, ufsPath, offsetInFile: offsetBytes = 0, blockSize, noCache } = ufs;
  const isCached =
    noCache !== true &&
    blockSize !== undefined &&
    blockSize <= CACHED_BYTES_MAX &&
    hasPartialId(id);
  return {
    id,
    place: { mountId, ufsPath },
    offsetBytes,
    lengthBytes: blockSize ?? endBytes,
    isCached,
    user: ufs.user,
    fingerprint: ufs.fingerprint || undefined,
    version: ufs.version,
  };
}

export function ufsOptionsOf(block: ColdBlock) {
  const { place, offsetBytes: offsetInFile, lengthBytes, fingerprint, version, user } = block;
  return { offsetInFile, blockSize: lengthBytes, fingerprint, version, user, ...place };
}

/** The block after this one, without this one's peers; null at the end of the file. */
export function nextBlockOf(block: ColdBlock, layout: FileLayout | null): ColdBlock | null {
  const id = (block.id + 1n) as BlockId;
  if (layout === null) return null;
  const offsetBytes = sequenceOf(id) * layout.blockBytes;
  const lengthBytes = Math.min(layout.blockBytes, layout.lengthBytes - offsetBytes);
  if (lengthBytes <= 0) return null;
  return { ...block, id, offsetBytes, lengthBytes, ...NO_PEERS };
}
