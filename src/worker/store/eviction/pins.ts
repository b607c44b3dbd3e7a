/**
 * The files that the leader has listed as pinned, and the blocks that stay for that reason. Pure.
 *
 * The blocks of files that wait to be persisted always stay. Those that users have pinned stay
 * within the limit of their pool, since pinned directories grow and workers leave. A block counts
 * against the limit from the time that a search for space has found it.
 * @module
 */
import { type BlockId, fileIdOfBlock, type InodeId } from "../../../base/common/ids.ts";
import type { BlockEntry, Pool } from "../block_entry.ts";
import type { ShareOrder } from "./share_order.ts";

export type PinList = {
  readonly unpersisted: ReadonlySet<InodeId>;
  readonly byUsers: ReadonlySet<InodeId>;
};

type Claim = { readonly pool: Pool; readonly bytes: number };

export class Pins {
  readonly #pools: Pick<ShareOrder, "common" | "pinLimitOf">;
  #list: PinList = { unpersisted: new Set(), byUsers: new Set() };
  readonly #held = new Map<BlockEntry, Claim>();
  /** The last block of each file for which the limit had no room. */
  readonly #refused = new Map<InodeId, Claim>();

  constructor(pools: Pick<ShareOrder, "common" | "pinLimitOf">) {
    this.#pools = pools;
  }

  setList(list: PinList): void {
    this.#list = list;
    const limits = new Map<Pool, number>();
    for (const [entry, { pool }] of this.#held) {
      const limitBytes = limits.getOrInsertComputed(pool, () => this.#pools.pinLimitOf(pool));
      if (!this.#isByUser(entry.id) || pool.heldBytes > limitBytes) this.release(entry);
    }
    for (const fileId of this.#refused.keys())
      if (!list.byUsers.has(fileId)) this.#refused.delete(fileId);
  }

  isListed(id: BlockId): boolean {
    return this.#isUnpersisted(id) || this.#isByUser(id);
  }

  /** Whether the limit had no room for a block of the same file, and still has none. */
  isBeyondLimit(id: BlockId): boolean {
    const claim = this.#refused.get(fileIdOfBlock(id));
    return claim !== undefined && !this.#fits(claim);
  }

  /** Whether the block stays. It then counts against the limit, if that applies to it. */
  hold(entry: BlockEntry): boolean {
    const { id, lengthBytes: bytes, share } = entry;
    if (this.#isUnpersisted(id)) return true;
    if (!this.#isByUser(id)) return false;
    if (this.#held.has(entry)) return true;
    const claim = { pool: share ?? this.#pools.common, bytes };
    if (!this.#fits(claim)) {
      this.#refused.set(fileIdOfBlock(id), claim);
      return false;
    }
    this.#held.set(entry, claim);
    claim.pool.heldBytes += bytes;
    return true;
  }

  release(entry: BlockEntry): void {
    const claim = this.#held.get(entry);
    if (claim === undefined) return;
    claim.pool.heldBytes -= claim.bytes;
    this.#held.delete(entry);
  }

  #fits({ pool, bytes }: Claim): boolean {
    return pool.heldBytes + bytes <= this.#pools.pinLimitOf(pool);
  }

  #isUnpersisted(id: BlockId): boolean {
    const { unpersisted } = this.#list;
    return unpersisted.size > 0 && unpersisted.has(fileIdOfBlock(id));
  }

  #isByUser(id: BlockId): boolean {
    const { byUsers } = this.#list;
    return byUsers.size > 0 && byUsers.has(fileIdOfBlock(id));
  }
}
