/**
 * Reads a range for the fetcher from the sources of its block (router.ts). When one fails, the next
 * one continues at the same byte.
 * @module
 */

import { BoundedMap } from "../../common/bounded_map.ts";
import { ignoring, isRockpoolError, RockpoolError } from "../../common/errors.ts";
import type { BlockId } from "../../common/ids.ts";
import { PAGE_BYTES } from "../../common/limits.ts";
import { mark } from "../../common/marks.ts";
import { Routing, WorkerPeers } from "../../proto/gen/rockpool_internal.ts";
import type { Ejections } from "../../rpc/ejections.ts";
import type { World } from "../../world/ports.ts";
import { orTimeout, withTimeLimit } from "../../world/waiting.ts";
import type { BlockAddress, DataEvent, LeaderPort, TreePlace } from "../api/worker_api.ts";
import { type BlockReads, type ColdBlock, type Relay, ufsOptionsOf } from "../fetch/cold_block.ts";
import type { Attempt } from "../fetch/range_scheduler.ts";
import type { StalledReads } from "../health/stalled_reads.ts";
import type { StoreFiles } from "../streams/store_files.ts";
import { type Peers, peerKey } from "./peers.ts";

/** Each hop of a tree delays a range by one of its chunks. */
const CHUNKS_PER_RANGE = 16;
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

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  async read(block: ColdBlock, into: Uint8Array, startBytes: number, attempt: Attempt) {
    const hasPeers = (block.relay ?? block.holder) !== undefined || block.findsHolders === true;
    const count = hasPeers ? await this.#fromPeers(block, into, startBytes, attempt) : 0;
    if (count === into.length) return count;
    const rest = into.subarray(count);
    const { storeFiles, stalledReads } = this.#deps;
    const reading = storeFiles.read(block, rest, startBytes + count, attempt);
    return count + (await stalledReads.watch(block.place, reading));
  }

  async requireStored(block: ColdBlock): Promise<void> {
    const { storeFiles, timers } = this.#deps;
    if (await orTimeout(timers, LEADER_TIMEOUT_MS, storeFiles.isStored(block))) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The masters have not confirmed that an under store has block ${block.id} of ${block.lengthBytes} B`,
    );
  }

  /** @returns the number of bytes that peers have sent */
  async #fromPeers(block: ColdBlock, into: Uint8Array, startBytes: number, attempt: Attempt) {
    const { peers, ejections, onEvent } = this.#deps;
    let count = 0;
    const take = (bytes: Uint8Array) => {
      into.set(bytes, count);
      count += bytes.length;
      attempt.onPeerBytes(count);
    };
    for await (const hop of this.#hopsOf(block))
      try {
        if (this.#avoids(block, hop)) continue;
        const request = requestOf(block, hop, startBytes + count, into.length - count);
        await peers.readRange(hop.peer, request, take, attempt.signal, () => {
          ejections.noteWait(peerKey(hop.peer));
          return this.#avoids(block, hop);
        });
        markServed(hop);
        break;
      } catch (error) {
        if (count === into.length) break;
        if (!isRockpoolError(error) || block.isPeerOnly || attempt.signal.aborted) throw error;
        // The file has changed, which every further source would find, too.
        if (error.status === "OUT_OF_RANGE") throw error;
        mark("peerRead.fellBack");
        if (error.status !== "NOT_FOUND")
          onEvent({ kind: "readFellBack", blockId: block.id, reason: error.message });
      }
    return count;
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
    const holders = withTimeLimit(timers, LEADER_TIMEOUT_MS, (signal) =>
      leader.placesOf(id, signal),
    )
      .catch(ignoring())
      .then((all) => (all ?? []).filter((one) => !isOwn(one)).slice(0, HOLDERS_MAX));
    this.#lookups.set(id, { holders, askedMs });
    return holders;
  }
}

function requestOf(block: ColdBlock, { routing, position }: Hop, offset: number, length: number) {
  const chunkCount = block.relay?.hasTree === false ? 1 : CHUNKS_PER_RANGE;
  const chunkSize = PAGE_BYTES * Math.ceil(length / chunkCount / PAGE_BYTES);
  const openUfsBlockOptions = routing === Routing.HOLDER ? undefined : ufsOptionsOf(block);
  return { blockId: block.id, offset, length, chunkSize, openUfsBlockOptions, routing, position };
}

function markServed({ routing }: Hop): void {
  if (routing === Routing.CHILD) mark("peerRead.fromParent");
  else if (routing === Routing.OWNER) mark("peerRead.fromOwner");
  else mark("peerRead.fromHolder");
}
