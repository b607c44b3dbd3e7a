/**
 * Lends the file of a block to a client process, which reads it without checksums.
 *
 * After a power cut a file can have the right length and other bytes, such as those of the block
 * that it held before. So a block found at start-up is verified before it is first lent.
 * @module
 */
import { reservableBytesOf } from "../../base/common/cache_room.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { BlockEntry } from "./block_entry.ts";
import { type BlockReader, readAll } from "./block_reader.ts";
import type { StorageTiers } from "./storage_tiers.ts";

export type BlockHold = { readonly path: string; release(): void };

type Lender = {
  readonly tiers: StorageTiers;
  readonly clock: Clock;
  readonly store: {
    openReader(id: BlockId): Promise<BlockReader | null>;
    hold(id: BlockId): BlockHold | null;
  };
};

/** Counting pinned blocks looks at all of them. */
const PINNED_BYTES_MS = 1000;

export class Loans {
  readonly #lender: Lender;
  readonly #open = new Set<{ readonly entry: BlockEntry }>();
  #pinned = { bytes: 0, countedMs: -Infinity };

  constructor(lender: Lender) {
    this.#lender = lender;
  }

  /**
   * @param isOptional the client would keep the block for long, and can also read it otherwise
   * @returns null when the block is in no tier or damaged, or the client has left
   * @throws RockpoolError RESOURCE_EXHAUSTED if an optional loan would take others' space
   */
  async lend(id: BlockId, signal: AbortSignal, isOptional: boolean): Promise<BlockHold | null> {
    const { tiers, store } = this.#lender;
    const found = tiers.get(id);
    if (found?.isVerified === false) {
      if (!(await isSound(this.#lender, id, signal))) return null;
      found.isVerified = true;
    }
    const entry = tiers.get(id);
    if (entry === undefined || entry.isGrowing) return null;
    if (isOptional && !this.#hasRoomFor(entry))
      throw new RockpoolError("RESOURCE_EXHAUSTED", "Open files hold their share of the cache");
    entry.isExposed = true;
    entry.noteServed(entry.lengthBytes);
    const hold = store.hold(id);
    if (hold === null) return null;
    const loan = { entry };
    this.#open.add(loan);
    const release = () => {
      this.#open.delete(loan);
      hold.release();
    };
    return { path: hold.path, release };
  }

  /** Unpinned blocks that are lent take at most half of the space that could still be reserved. */
  #hasRoomFor(wanted: BlockEntry): boolean {
    const { tiers } = this.#lender;
    const lent = new Set(this.#open.values().map(({ entry }) => entry));
    if (lent.has(wanted) || tiers.isPinned(wanted)) return true;
    const lentBytes = bytesOf(lent, (entry) => !tiers.isPinned(entry));
    const reservedBytes = this.#pinnedBytes() + tiers.shares.keptBytes;
    const roomBytes = reservableBytesOf(tiers.quotas.usageOf().capacityBytes) - reservedBytes;
    return lentBytes + wanted.lengthBytes <= roomBytes / 2;
  }

  #pinnedBytes(): number {
    const { tiers, clock } = this.#lender;
    const countedMs = clock.monotonicMs();
    if (countedMs - this.#pinned.countedMs >= PINNED_BYTES_MS) {
      const bytes = bytesOf(tiers.entries(), (entry) => tiers.isPinned(entry));
      this.#pinned = { bytes, countedMs };
    }
    return this.#pinned.bytes;
  }
}

function bytesOf(entries: Iterable<BlockEntry>, counts: (entry: BlockEntry) => boolean): number {
  let bytes = 0;
  for (const entry of entries) if (counts(entry)) bytes += entry.lengthBytes;
  return bytes;
}

async function isSound({ store }: Lender, id: BlockId, signal: AbortSignal) {
  let reader: BlockReader | null = null;
  try {
    reader = await store.openReader(id);
    return reader !== null && (await readAll(reader, signal));
  } catch (error) {
    // The block is in quarantine now.
    if (isRockpoolError(error, "DATA_LOSS") || isRockpoolError(error, "NOT_FOUND")) return false;
    throw error;
  } finally {
    await reader?.close();
  }
}
