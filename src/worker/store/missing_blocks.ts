/**
 * Notices listed blocks whose files are gone: others emptied the folder, or its disk was unmounted.
 *
 * The masters would go on counting them as copies, and make no others. Each look checks the oldest
 * block of each directory, and all of a directory when that one is gone. Blocks whose files come
 * back within an hour are listed again; later ones by the next start.
 * @module
 */
import type { BlockId } from "../../base/common/ids.ts";
import type { Clock, Timer, Timers } from "../../base/world/ports.ts";
import type { BlockStoreEvent } from "../api/worker_api.ts";
import type { BlockEntry } from "./block_entry.ts";
import type { Directories } from "./directories.ts";
import type { StorageTiers } from "./storage_tiers.ts";

const LOOK_EVERY_MS = 5000;
const AWAITED_MS = 60 * 60_000;
/** A look ends its search for files that came back after so many that did not. */
const MISSES_MAX = 16;

export type MissingBlocksParts = {
  readonly tiers: StorageTiers;
  readonly directories: Directories;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Takes a block off the list, without touching its files. */
  readonly unlist: (entry: BlockEntry) => Promise<void>;
  /** Whether a block of this id is listed, or its files are being written, moved or removed. */
  readonly isTaken: (id: BlockId) => boolean;
  readonly onListed: (id: BlockId) => void;
  readonly onEvent: (event: BlockStoreEvent) => void;
};

export class MissingBlocks {
  readonly #parts: MissingBlocksParts;
  /** With the time until which each is awaited; the next to be searched first. */
  readonly #missing = new Map<BlockEntry, number>();
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(parts: MissingBlocksParts) {
    this.#parts = parts;
  }

  /** Looks again and again, until `close`. */
  start(): void {
    if (this.#isClosed) return;
    const look = () => void this.look().then(() => this.start());
    this.#timer = this.#parts.timers.after(LOOK_EVERY_MS, look);
  }

  /** Does not wait for a look, since a disk may hang. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async look(): Promise<void> {
    await this.#listReturned();
    for (const entry of this.#oldest())
      if (await this.#isGone(entry)) await this.#unlistGone(entry.directory);
  }

  /** The block of each directory that was listed first. */
  #oldest(): Iterable<BlockEntry> {
    const { tiers } = this.#parts;
    const usedCount = tiers.quotas.all.filter((at) => tiers.quotas.chargedBytes(at) > 0).length;
    const oldest = new Map<number, BlockEntry>();
    for (const entry of tiers.entries()) {
      if (oldest.size >= usedCount) break;
      if (!oldest.has(entry.directory)) oldest.set(entry.directory, entry);
    }
    return oldest.values();
  }

  /** False when the disk fails, which `Directories` notes. */
  async #isGone(entry: BlockEntry): Promise<boolean> {
    const { directory } = entry;
    const isGone = await this.#parts.directories.isGone(entry);
    return isGone && entry.directory === directory;
  }

  async #unlistGone(directory: number): Promise<void> {
    const { tiers, directories, clock, unlist, onEvent } = this.#parts;
    let blockCount = 0;
    for (const entry of [...tiers.entries()]) {
      if (this.#isClosed) return;
      if (entry.directory !== directory || !(await this.#isGone(entry))) continue;
      if (!entry.isListed || entry.isMoving || entry.directory !== directory) continue;
      blockCount++;
      this.#missing.set(entry, clock.monotonicMs() + AWAITED_MS);
      await unlist(entry);
    }
    const path = directories.at(directory).root;
    if (blockCount > 0) onEvent({ kind: "blockFilesGone", path, blockCount });
  }

  async #listReturned(): Promise<void> {
    const { tiers, directories, clock, isTaken, onListed } = this.#parts;
    let missesLeft = Math.min(MISSES_MAX, this.#missing.size);
    for (const [entry, untilMs] of this.#missing) {
      if (missesLeft === 0 || this.#isClosed) return;
      this.#missing.delete(entry);
      if (clock.monotonicMs() > untilMs) continue;
      const { id, directory, lengthBytes } = entry;
      if (!(await directories.isReadable(entry))) {
        missesLeft--;
        this.#missing.set(entry, untilMs);
      } else if (!isTaken(id)) {
        tiers.adopt({ id, directory, lengthBytes });
        onListed(id);
      }
    }
  }
}
