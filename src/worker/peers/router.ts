/**
 * Decides from where this worker may fetch a block, by the routing of the request.
 *
 *     routing         sender                      sources
 *     COPY, FORWARD   a client                    parent, owner, substitute, a holder, store
 *     CHILD           a later member of the tree  the same, with a fetch that runs at once
 *     OWNER           a relaying worker           a holder, store
 *     DIRECT          a client after a failure    store
 *     HOLDER          any worker                  none
 *
 * Invariant: a request waits only for requests of a lower line, or for a CHILD request from an
 * earlier position. Relayed fetches are never shared with the others. So requests cannot loop or
 * deadlock, even if two workers take each other for the owner.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { SMALL_FILE_BYTES } from "../../base/common/limits.ts";
import type { Clock } from "../../base/world/ports.ts";
import { Routing } from "../../network/proto/gen/rockpool_internal.ts";
import { type ColdBlock, type FileLayout, nextBlockOf, type Relay } from "../fetch/cold_block.ts";
import { TREE_TTL_MS } from "./distribution_trees.ts";
import type { Members } from "./members.ts";

const RELAYS_MAX = 4096;
/** The owner, and one substitute. */
const OWNERS_MAX = 2;
/** A longer block is worth one more call, to join its tree or to find its holders. */
const SMALL_BLOCK_BYTES = SMALL_FILE_BYTES;

export type RoutedRequest = {
  readonly routing: Routing;
  /** The worker that the client would have read from. */
  readonly sourceId: bigint | undefined;
  /** That of a child in the block's tree. */
  readonly position: number;
  /** Alluxio's client acknowledges each chunk, and does not know the owners of blocks. */
  readonly isOfAlluxio: boolean;
};

type Deps = {
  readonly members: Members;
  readonly clock: Clock;
  /** Alluxio's clients name none. */
  readonly alluxioRouting: Routing;
  readonly layoutOf: (id: BlockId) => FileLayout | null;
};

export class Router {
  readonly #deps: Deps;
  readonly #relays = new BoundedMap<BlockId, Relay>(RELAYS_MAX);
  #serial = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** @returns the block with its sources; null when it must not be fetched for this request */
  async route(block: ColdBlock, request: RoutedRequest): Promise<ColdBlock | null> {
    const { members, alluxioRouting } = this.#deps;
    const { isOfAlluxio, sourceId, position } = request;
    const asked = isOfAlluxio ? alluxioRouting : request.routing;
    if (asked === Routing.CHILD) return this.#forChild(block, position);
    // An owner would cache the block. But the masters have not told this client of the holders.
    const uncached = isOfAlluxio && asked === Routing.COPY ? Routing.OWNER : Routing.DIRECT;
    const routing = block.isCached ? asked : uncached;
    if (routing !== Routing.DIRECT) await members.prepare();
    return this.#routed(
      isOfAlluxio ? { ...block, nextRouting: routing } : block,
      routing,
      sourceId,
    );
  }

  /** The block into which read-ahead goes on; null if its reader asks for that by itself. */
  next(block: ColdBlock): ColdBlock | null {
    const { members, layoutOf } = this.#deps;
    const { nextRouting, relay } = block;
    const next = nextBlockOf(block, layoutOf(block.id));
    if (next === null || nextRouting === Routing.DIRECT) return next;
    if (nextRouting !== undefined) return this.#routed(next, nextRouting);
    return relay === undefined && members.ownersOf(next.id).length === 0 ? next : null;
  }

  #routed(block: ColdBlock, routing: Routing, sourceId?: bigint): ColdBlock {
    const { members } = this.#deps;
    if (routing === Routing.DIRECT) return block;
    const isSmall = block.lengthBytes <= SMALL_BLOCK_BYTES;
    const owners = routing === Routing.OWNER ? [] : members.ownersOf(block.id);
    const named = isSmall ? members.find(sourceId) : undefined;
    const holder = named?.isSelf === false && named !== owners[0] ? named : undefined;
    if (owners.length === 0) {
      const findsHolders = members.isRebalancing || (!isSmall && members.list.length > 1);
      return findsHolders || holder !== undefined ? { ...block, holder, findsHolders } : block;
    }
    const isPassedOn = routing !== Routing.COPY;
    const relay = this.#relayOf(block.id, owners.slice(0, OWNERS_MAX), !isSmall);
    return { ...block, holder, findsHolders: !isSmall, relay, isPassedOn };
  }

  #relayOf(id: BlockId, owners: Relay["owners"], hasTree: boolean): Relay {
    const nowMs = this.#deps.clock.monotonicMs();
    const known = this.#relays.get(id);
    if (known !== undefined && nowMs - known.usedMs < TREE_TTL_MS)
      return Object.assign(known, { owners, usedMs: nowMs });
    const progress = { isSequential: false, place: null, requestedBytes: 0 };
    const relay = { serial: ++this.#serial, owners, hasTree, usedMs: nowMs, ...progress };
    this.#relays.set(id, relay);
    return relay;
  }

  async #forChild(block: ColdBlock, position: number): Promise<ColdBlock | null> {
    const relay = this.#relays.get(block.id);
    const place = await relay?.place;
    return place && place.position < position ? { ...block, relay } : null;
  }
}
