/**
 * The files that the leader has listed as pinned, and the blocks that stay for that reason. Pure.
 *
 * The blocks of files that wait to be persisted always stay. Those that users have pinned stay
 * within a limit, since pinned directories grow and workers leave. A block counts against the limit
 * from the time that a search for space has found it.
 * @module
 */
import { type BlockId, fileIdOfBlock, type InodeId } from "../../../base/common/ids.ts";
import type { BlockEntry } from "../block_entry.ts";

export type PinList = {
  readonly unpersisted: ReadonlySet<InodeId>;
  readonly byUsers: ReadonlySet<InodeId>;
};

export class Pins {
  readonly #limitBytes: () => number;
  #list: PinList = { unpersisted: new Set(), byUsers: new Set() };
  /** With the length at which each was counted, since partial blocks grow. */
  readonly #held = new Map<BlockEntry, number>();
  #heldBytes = 0;

  constructor(limitBytes: () => number) {
    this.#limitBytes = limitBytes;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  setList(list: PinList): void {
    this.#list = list;
    for (const entry of this.#held.keys())
      if (!this.#isByUser(entry.id) || this.#heldBytes > this.#limitBytes()) this.release(entry);
  }

  isListed(id: BlockId): boolean {
    return this.#isUnpersisted(id) || this.#isByUser(id);
  }

  /** Whether a user has pinned the block, and the limit has no room for it. */
  isBeyondLimit(id: BlockId, lengthBytes: number): boolean {
    return this.#isByUser(id) && this.#heldBytes + lengthBytes > this.#limitBytes();
  }

  /** Whether the block stays. It then counts against the limit, if that applies to it. */
  hold(entry: BlockEntry): boolean {
    const { id, lengthBytes } = entry;
    if (this.#isUnpersisted(id) || this.#held.has(entry)) return true;
    if (!this.#isByUser(id) || this.isBeyondLimit(id, lengthBytes)) return false;
    this.#held.set(entry, lengthBytes);
    this.#heldBytes += lengthBytes;
    return true;
  }

  release(entry: BlockEntry): void {
    this.#heldBytes -= this.#held.get(entry) ?? 0;
    this.#held.delete(entry);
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
