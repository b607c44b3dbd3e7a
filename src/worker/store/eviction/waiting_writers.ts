/**
 * Writers that wait for space, and which of them gives way.
 *
 * Blocks of a file that is being written cannot be evicted. So writers may wait for space that only
 * their own files hold: none would ever go on. Then one of them is refused. Once its client gives
 * the file up, its blocks free space for the others.
 * @module
 */
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { type BlockId, fileIdOfBlock, type InodeId, sequenceOf } from "../../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../../base/common/limits.ts";
import type { StorageTiers } from "../storage_tiers.ts";

/**
 * Whether it makes sense to wait for space. "yield": no, because other files that are being written
 * need the space that this one holds. "store": no longer, because the under store has not taken the
 * files that hold the space.
 */
export type Outlook = "wait" | "yield" | "store" | "none";

/** A block that waits, here or meanwhile at other workers. */
type Wait = {
  /** When it first waited here. */
  readonly begunMs: number;
  seenMs: number;
  /** Length of the file's earlier blocks here. */
  readonly heldBytes: number;
};

/** Only so many of a file's blocks are counted, the last ones. */
const BLOCKS_MAX = 10_000;

/** A file whose writer waits, or was refused and will probably come back. */
type Waiting = {
  writerCount: number;
  /** Until when it counts after its last writer was refused. */
  untilMs: number;
  /** Length of its complete blocks here. */
  blockBytes: number;
  /** Space of its blocks that are not complete. */
  openBytes: number;
};

/**
 * A refused client usually comes back within this time, after it has waited at another worker. It
 * is less than the minute for which clients search, so that one that was refused because of such a
 * file can still get space.
 */
const RETURN_MS = 40_000;
/** Others who get space after a block has waited for this long will probably always overtake it. */
const OVERTAKEN_MS = 60_000;
/** An overtaken client comes back within this time, after it has waited at all other workers. */
const ROUND_MS = 5 * 60_000;
/** Only bounds memory. */
const WAITS_MAX = 1000;

export class WaitingWriters {
  readonly #tiers: Pick<StorageTiers, "get" | "quotas" | "neededBytes">;
  readonly #files = new Map<InodeId, Waiting>();
  readonly #waits = new BoundedMap<BlockId, Wait>(WAITS_MAX);

  constructor(tiers: Pick<StorageTiers, "get" | "quotas" | "neededBytes">) {
    this.#tiers = tiers;
  }

  files(nowMs: number): ReadonlyMap<InodeId, unknown> {
    for (const [id, { writerCount, untilMs }] of this.#files)
      if (writerCount === 0 && untilMs <= nowMs) this.#files.delete(id);
    return this.#files;
  }

  /**
   * @param openBytes space of the writer's block so far. What every small file gets does not count.
   * @returns a function to call once when the writer no longer waits, with the time if it was
   * refused
   */
  add(blockId: BlockId, openBytes: number, nowMs: number): (refusedMs: number | null) => void {
    const fileId = fileIdOfBlock(blockId);
    const file = this.#files.get(fileId) ?? {
      ...{ writerCount: 0, untilMs: 0, blockBytes: 0, openBytes: 0 },
    };
    this.#files.set(fileId, file);
    const countedBytes = openBytes > CHUNK_BYTES ? openBytes : 0;
    file.writerCount++;
    file.openBytes += countedBytes;
    file.blockBytes = this.#bytesBefore(blockId);
    const begunMs = this.#waits.get(blockId)?.begunMs ?? nowMs;
    const wait = { begunMs, seenMs: nowMs, heldBytes: file.blockBytes };
    this.#waits.set(blockId, wait);
    return (refusedMs) => {
      if (refusedMs === null) this.#waits.delete(blockId);
      else wait.seenMs = refusedMs;
      file.writerCount--;
      file.openBytes -= countedBytes;
      file.untilMs = refusedMs === null || file.blockBytes === 0 ? 0 : refusedMs + RETURN_MS;
    };
  }

  /** Length of the file's earlier blocks here. Clients write one block after the other. */
  #bytesBefore(blockId: BlockId): number {
    const first = blockId - BigInt(Math.min(sequenceOf(blockId), BLOCKS_MAX));
    let bytes = 0;
    for (let id = first; id < blockId; id++)
      bytes += this.#tiers.get(id as BlockId)?.lengthBytes ?? 0; // an id of the same file
    return bytes;
  }

  /** Called when a writer got space at once: its file does not wait any more. */
  forget(blockId: BlockId): void {
    const file = this.#files.size === 0 ? undefined : this.#files.get(fileIdOfBlock(blockId));
    if (file !== undefined) file.untilMs = 0;
  }

  /** Waiting files that hold space, and how much. */
  holders(nowMs: number): ReadonlyMap<InodeId, number> {
    const holders = new Map<InodeId, number>();
    this.files(nowMs);
    for (const [id, { blockBytes, openBytes }] of this.#files)
      if (blockBytes + openBytes > 0) holders.set(id, blockBytes + openBytes);
    return holders;
  }

  /** Space that the worker has beside the holders and the files that nobody persists. */
  #otherBytes(holders: ReadonlyMap<InodeId, number>): number {
    const { quotas, neededBytes } = this.#tiers;
    return quotas.usageOf().capacityBytes - neededBytes - sumOf(holders);
  }

  /** Whether there could be so much space although all who wait go on waiting. */
  couldFit(bytes: number, nowMs: number): boolean {
    return this.#otherBytes(this.holders(nowMs)) >= bytes;
  }

  /**
   * Whether a file gives way to an older one because small files keep taking parts of the last
   * space, so that neither ever gets it whole.
   * @param bytes space that would be enough for both
   * @param takenAtMs when somebody last got space who holds none
   */
  isOvertaken(blockId: BlockId, bytes: number, takenAtMs: number, nowMs: number): boolean {
    const own = this.#waits.get(blockId);
    if (own === undefined || own.heldBytes === 0 || takenAtMs - own.begunMs < OVERTAKEN_MS)
      return false;
    const ownFile = fileIdOfBlock(blockId);
    const holders = this.holders(nowMs);
    let freeBytes = this.#otherBytes(holders);
    let hasOlder = false;
    for (const [id, { seenMs, heldBytes }] of this.#waits.entries()) {
      const fileId = fileIdOfBlock(id);
      if (fileId === ownFile || heldBytes === 0 || nowMs - seenMs >= ROUND_MS) continue;
      hasOlder ||= fileId < ownFile;
      if (!holders.has(fileId)) freeBytes -= heldBytes;
    }
    return hasOlder && freeBytes < bytes;
  }

  /** Whether a writer should go on waiting for space that only the others could make. */
  outlook(fileId: InodeId, bytes: number, nowMs: number): Outlook {
    const holders = this.holders(nowMs);
    const chosen = chooseFrom(holders);
    const givenBytes = sumOf(holders) - (holders.get(fileId) ?? 0);
    if (chosen === null || this.#otherBytes(holders) + givenBytes < bytes) return "none";
    if (chosen !== fileId) return "wait";
    return givenBytes > 0 ? "yield" : "none";
  }
}

function sumOf(holders: ReadonlyMap<InodeId, number>): number {
  let sum = 0;
  for (const bytes of holders.values()) sum += bytes;
  return sum;
}

/**
 * The file that gives way: the youngest, so that all workers choose the same one. Those that hold
 * less than half as much as the largest do not count: giving them up would hardly help.
 */
function chooseFrom(holders: ReadonlyMap<InodeId, number>): InodeId | null {
  let mostBytes = 0;
  for (const bytes of holders.values()) mostBytes = Math.max(mostBytes, bytes);
  let chosen: InodeId | null = null;
  for (const [id, bytes] of holders)
    if (bytes >= mostBytes / 2 && (chosen === null || id > chosen)) chosen = id;
  return chosen;
}
