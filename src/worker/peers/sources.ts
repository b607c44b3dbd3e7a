/**
 * The sources of a range for the fetcher: the peers that its block's route names (router.ts), and
 * then the under store.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { ignoring, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { CHUNK_BYTES, LONG_CHUNK_BYTES, PAGE_BYTES } from "../../base/common/limits.ts";
import { mark } from "../../base/common/marks.ts";
import { pageCountOf } from "../../base/kernels/block_kernel.ts";
import type { World } from "../../base/world/ports.ts";
import { orTimeout, withTimeLimit } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Routing, WorkerPeers } from "../../network/proto/gen/rockpool_internal.ts";
import type { Ejections } from "../../network/rpc/ejections.ts";
import type { BlockAddress, DataEvent, LeaderPort, TreePlace } from "../api/worker_api.ts";
import { type BlockReads, type ColdBlock, type Relay, ufsOptionsOf } from "../fetch/cold_block.ts";
import type { Pieces, Source, Span } from "../fetch/ordered_read.ts";
import { readInOrder } from "../fetch/ordered_read.ts";
import type { Attempt } from "../fetch/range_scheduler.ts";
import { powerOfTwoUpTo } from "../fetch/read_ahead.ts";
import type { StalledReads } from "../health/stalled_reads.ts";
import type { StoreFiles } from "../streams/store_files.ts";
import { LinkRate } from "./link_rate.ts";
import { type Peers, peerKey } from "./peers.ts";

/**
 * Each hop of a tree delays a range by one of its chunks. So a chunk is as long as the link carries
 * in CHUNK_MS, or this part of the range.
 */
const CHUNKS_PER_RANGE = 16;
const CHUNK_MS = 15;
/** The first hop delays it only once. */
const FIRST_HOP_MS = 30;
/** A long chunk must take no more than this, while all ranges share the link. */
const LONG_CHUNK_MS = 250;
const HOLDERS_MAX = 2;
const LOOKUPS_MAX = 1024;
/** The ranges of a block share a lookup of its holders for this long. */
const LOOKUP_TTL_MS = 10_000;
const LEADER_TIMEOUT_MS = 2000;
const JOIN_TIMEOUT_MS = 5000;

type Hop = { readonly peer: BlockAddress; readonly routing: Routing; readonly position?: number };
type Lookup = { readonly holders: Promise<readonly BlockAddress[]>; readonly askedMs: number };

type Deps = Pick<World, "clock" | "timers"> & {
  readonly peers: Peers;
  readonly ejections: Ejections;
  readonly stalledReads: StalledReads;
  readonly storeFiles: StoreFiles;
  readonly leader: Pick<LeaderPort, "placesOf">;
  readonly self: () => BlockAddress;
  readonly isOwn: (address: BlockAddress) => boolean;
  readonly onEvent: (event: DataEvent) => void;
};

export class Sources implements BlockReads {
  readonly #deps: Deps;
  readonly #lookups = new BoundedMap<BlockId, Lookup>(LOOKUPS_MAX);
  readonly #rate = new LinkRate();
  /** Ranges that are being read. */
  #rangeCount = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  async read(block: ColdBlock, span: Span, attempt: Attempt): Promise<void> {
    let isFromPeer = true;
    const fromStore = (rest: Span) => {
      isFromPeer = false;
      if (rest.startBytes > span.startBytes) mark("peerRead.finishedByStore");
      return this.#fromStore(block, rest, attempt);
    };
    const store = { read: fromStore };
    const sources = hasPeers(block) ? this.#sourcesOf(block, attempt, store) : [store];
    this.#rangeCount++;
    try {
      for await (const piece of readInOrder(sources, span)) attempt.add(piece, isFromPeer);
    } finally {
      this.#rangeCount--;
    }
  }

  peerBytesIn(block: ColdBlock, durationMs: number): number {
    const bytesPerMs = this.#rate.recentBytesPerMs(this.#deps.clock.monotonicMs());
    return hasPeers(block) ? powerOfTwoUpTo(bytesPerMs * durationMs) : 0;
  }

  async requireStored(block: ColdBlock): Promise<void> {
    const { storeFiles, timers } = this.#deps;
    if (await orTimeout(storeFiles.isStored(block), LEADER_TIMEOUT_MS, { timers })) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The masters have not confirmed that an under store has block ${block.id} of ${block.lengthBytes} B`,
    );
  }

  async *#sourcesOf(block: ColdBlock, { signal }: Attempt, store: Source): AsyncGenerator<Source> {
    const onFailure = (error: RockpoolError) => {
      // After OUT_OF_RANGE the file has changed, which every further source would find, too.
      if (block.isPeerOnly || signal.aborted || error.status === "OUT_OF_RANGE") throw error;
      mark("peerRead.fellBack");
      if (error.status !== "NOT_FOUND")
        this.#deps.onEvent({ kind: "readFellBack", blockId: block.id, reason: error.message });
    };
    for await (const hop of this.#hopsOf(block))
      if (!this.#avoids(block, hop))
        yield {
          read: (span, suspectsDamage) =>
            this.#fromPeer(block, hop, span, { signal, suspectsDamage }),
          onFailure,
        };
    yield store;
  }

  async *#fromPeer(
    block: ColdBlock,
    hop: Hop,
    span: Span,
    { signal, suspectsDamage }: { readonly signal: AbortSignal; readonly suspectsDamage: boolean },
  ): Pieces {
    const { peers, ejections, clock } = this.#deps;
    const { peer, routing, position } = hop;
    const openUfsBlockOptions = routing === Routing.HOLDER ? undefined : ufsOptionsOf(block);
    const chunkSize = this.#chunkBytesOf(block, hop, span.endBytes - span.startBytes);
    const request = { chunkSize, openUfsBlockOptions, routing, position, suspectsDamage };
    const isLeft = () => {
      ejections.noteWait(peerKey(peer));
      return this.#avoids(block, hop);
    };
    let lastMs = clock.monotonicMs();
    for await (const piece of peers.read(peer, block.id, span, { request, signal, isLeft })) {
      const nowMs = clock.monotonicMs();
      if (nowMs - lastMs > LONG_CHUNK_MS) this.#rate.noteStall();
      this.#rate.note(piece.length, nowMs);
      lastMs = nowMs;
      yield piece;
    }
    markServed(hop);
  }

  async *#fromStore(block: ColdBlock, { startBytes, endBytes }: Span, attempt: Attempt): Pieces {
    const { storeFiles, stalledReads } = this.#deps;
    using buffer = dataPlane().pool.allocate(endBytes - startBytes);
    const onCrcs = (crcs: Uint32Array) => {
      buffer.crcs = crcs;
    };
    const reading = storeFiles.read(block, buffer.bytes, startBytes, { ...attempt, onCrcs });
    using piece = buffer.slice(0, await stalledReads.watch(block.place, reading));
    await dataPlane().crcsOf(piece);
    yield piece.slice();
  }

  #chunkBytesOf(block: ColdBlock, { routing }: Hop, lengthBytes: number): number {
    const shareBytes = lengthBytes / (block.relay?.hasTree === false ? 1 : CHUNKS_PER_RANGE);
    const bytesPerMs = this.#rate.bytesPerMs(this.#deps.clock.monotonicMs());
    const wantedBytes = Math.max(shareBytes, powerOfTwoUpTo(bytesPerMs * CHUNK_MS));
    const isFast = (bytesPerMs * LONG_CHUNK_MS) / this.#rangeCount >= LONG_CHUNK_BYTES;
    const bytesMax = isFast ? dataPlane().pool.streamChunkBytes : CHUNK_BYTES;
    if (routing !== Routing.CHILD && bytesPerMs * FIRST_HOP_MS >= LONG_CHUNK_BYTES) return bytesMax;
    return Math.min(PAGE_BYTES * pageCountOf(wantedBytes), bytesMax);
  }

  #avoids({ isPeerOnly }: ColdBlock, { peer, routing }: Hop): boolean {
    return !isPeerOnly && this.#deps.ejections.avoids(peerKey(peer), routing !== Routing.OWNER);
  }

  async *#hopsOf({ id, holder, relay, isPassedOn, findsHolders }: ColdBlock): AsyncGenerator<Hop> {
    if (holder !== undefined) yield { peer: holder, routing: Routing.HOLDER };
    if (relay?.hasTree && relay.isSequential && !isPassedOn) {
      relay.place ??= this.#join(id, relay);
      const { parent, position = 0 } = (await relay.place) ?? {};
      if (parent !== undefined) yield { peer: parent, routing: Routing.CHILD, position };
    }
    for (const peer of relay?.owners ?? []) yield { peer, routing: Routing.OWNER };
    if (findsHolders)
      for (const peer of await this.#holdersOf(id)) yield { peer, routing: Routing.HOLDER };
  }

  async #join(blockId: BlockId, { owners: [owner] }: Relay): Promise<TreePlace | null> {
    const { peers, self } = this.#deps;
    if (owner === undefined) return null;
    const request = { blockId, worker: self() };
    const options = { deadlineMs: JOIN_TIMEOUT_MS };
    return peers.unary(owner, WorkerPeers.methods.JoinTree, request, options).catch(ignoring());
  }

  #holdersOf(id: BlockId): Promise<readonly BlockAddress[]> {
    const { leader, clock, timers, isOwn } = this.#deps;
    const askedMs = clock.monotonicMs();
    const known = this.#lookups.get(id);
    if (known !== undefined && askedMs - known.askedMs < LOOKUP_TTL_MS) return known.holders;
    const holders = withTimeLimit((signal) => leader.placesOf(id, signal), LEADER_TIMEOUT_MS, {
      timers,
    })
      .catch(ignoring())
      .then((all) => (all ?? []).filter((one) => !isOwn(one)).slice(0, HOLDERS_MAX));
    this.#lookups.set(id, { holders, askedMs });
    return holders;
  }
}

function hasPeers({ relay, holder, findsHolders }: ColdBlock): boolean {
  return (relay ?? holder) !== undefined || findsHolders === true;
}

function markServed({ routing }: Hop): void {
  if (routing === Routing.CHILD) mark("peerRead.fromParent");
  else if (routing === Routing.OWNER) mark("peerRead.fromOwner");
  else mark("peerRead.fromHolder");
}
