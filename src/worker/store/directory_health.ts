/**
 * Checks the cache directories each second, and takes failed ones back into their tiers.
 *
 *     fault                         ends
 *     others have filled the disk   when there is space again
 *     emptied, or not writable      when its folders can be made and written, on the same device
 *     hung (disk_stalls.ts)         when its calls have ended, and it can be written
 *     I/O errors                    with a restart, since such a disk must get no only replicas
 *     failed at the start           with a restart, since its blocks may be another cluster's
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { TransientMap } from "../../base/common/transient_map.ts";
import { formatSize } from "../../base/common/units.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import type { Timer, Timers } from "../../base/world/ports.ts";
import type { BlockStoreEvent } from "../api/worker_api.ts";
import type { BlockStoreDeps } from "./block_store_options.ts";
import type { Directories } from "./directories.ts";
import type { DirectoryQuotas } from "./directory_quotas.ts";
import { type Disk, unlessOfDisk } from "./disk.ts";

const CHECK_EVERY_MS = 1000;
/** A directory is full when its disk leaves it less than this share of its quota… */
const USABLE_SHARE_MIN = 0.25;
/** …and has less free. Evictions must not end that state. */
const FREE_BYTES = { toEnter: 8 * 1024 * 1024, toLeave: 1024 * 1024 * 1024 };

type Parts = Pick<BlockStoreDeps, "reclaim"> & {
  readonly directories: Directories;
  readonly quotas: DirectoryQuotas;
  readonly disk: Disk;
  readonly timers: Timers;
  readonly lose: (directory: number, error: RockpoolError) => Promise<void>;
  /** Takes the blocks that a lost directory has kept out of its packs. */
  readonly emptyPacks: (directory: number) => Promise<void>;
  /** Lists the blocks of a lost directory again. */
  readonly relist: (directory: number) => Promise<void>;
  /** See `Reservations.mayUse`. */
  readonly mayUse: (blockId: BlockId, directory: number) => boolean;
  readonly onEvent: (event: BlockStoreEvent) => void;
};

/** A "hung" directory becomes "unwritable" once its blocks are off the list, which reads it. */
type Fault = {
  readonly kind: "full" | "hung" | "unwritable" | "permanent";
  readonly text: string;
};

export class DirectoryHealth {
  /** The open writes of Alluxio's clients, which never go on with another worker. */
  readonly #immovable = new Set<{ readonly blockId: BlockId }>();
  /** The pending calls of other writers. */
  readonly #movable = new TransientMap<(error: RockpoolError) => void, BlockId>();
  readonly #parts: Parts;
  readonly #faults = new Map<number, Fault>();
  /** Their folders were missing at the last check. Whoever removes them may still be at work. */
  readonly #emptied = new Set<number>();
  #timer: Timer | null = null;
  readonly #checking = new SingleFlight();
  #isClosed = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get faults(): string[] {
    return [...this.#faults.values()].map(({ text }) => text);
  }

  get canCache(): boolean {
    return this.#faults.size < this.#parts.quotas.all.length;
  }

  /** Call once the directory's blocks are off the list. */
  noteLost(directory: number, error: RockpoolError, isAtStart: boolean): void {
    const { directories } = this.#parts;
    const kind = isAtStart || directories.hasHadIoErrors(directory) ? "permanent" : "unwritable";
    const { root } = directories.at(directory);
    const until = kind === "permanent" ? " until a restart" : "";
    this.#faults.set(directory, { kind, text: `${root} is unusable${until}: ${error.message}` });
  }

  /** If the block's disk hangs, its calls get more time. @returns a function that ends this */
  addImmovable(blockId: BlockId): () => void {
    const writer = { blockId };
    this.#immovable.add(writer);
    return () => this.#immovable.delete(writer);
  }

  /**
   * Stops waiting for a call once its block's disk hangs, however long that disk's calls get.
   * @param onHung is called before that rejection
   */
  unlessHung<T>(blockId: BlockId, call: Promise<T>, onHung = () => {}): Promise<T> {
    return new Promise((resolve, reject) => {
      const giveUp = (error: RockpoolError) => {
        onHung();
        reject(error);
      };
      const end = <V>(settle: (outcome: V) => void, outcome: V) => {
        this.#movable.delete(giveUp);
        settle(outcome);
      };
      this.#movable.set(giveUp, blockId);
      call.then(
        (result) => end(resolve, result),
        (error: unknown) => end(reject, error),
      );
    });
  }

  /** Checks again and again, until `close`. */
  start(): void {
    if (this.#isClosed) return;
    this.#timer = this.#parts.timers.after(CHECK_EVERY_MS, () => {
      this.checkStalls();
      void this.#checking.run(() => this.check());
      this.start();
    });
  }

  /** Makes no call of a disk, unlike `check`. */
  checkStalls(): void {
    const { directories, quotas, lose, mayUse } = this.#parts;
    for (const [directory, stalls] of directories.stalls.entries()) {
      const isHeld = [...this.#immovable].some(({ blockId }) => mayUse(blockId, directory));
      const error = stalls.check(!isHeld);
      if (error !== null && stalls.error === null)
        for (const [giveUp, id] of this.#movable.entries())
          if (mayUse(id, directory)) giveUp(error);
      if (quotas.isClosed(directory)) continue;
      if (error !== null) {
        const text = `${directories.at(directory).root} is unusable: ${error.message}`;
        this.#faults.set(directory, { kind: "hung", text });
      } else if (this.#faults.get(directory)?.kind === "hung") this.#faults.delete(directory);
      if (stalls.error !== null) void lose(directory, stalls.error).catch(unlessOfDisk);
    }
  }

  /** Does not wait for a check, since a disk may hang. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async check(): Promise<void> {
    const { quotas } = this.#parts;
    for (const directory of quotas.all) {
      if (!quotas.isClosed(directory)) await this.#checkOpen(directory).catch(unlessOfDisk);
      if (this.#faults.get(directory)?.kind === "unwritable" && !this.#isClosed)
        await this.#restore(directory).catch(unlessOfDisk);
    }
  }

  async #checkOpen(directory: number): Promise<void> {
    const { directories, lose } = this.#parts;
    const wasEmptied = this.#emptied.delete(directory);
    const files = directories.at(directory);
    const isWhole = (await files.hasFolders()) && !(await files.packs.areDeleted());
    if (isWhole) return this.#checkSpace(directory);
    if (wasEmptied) await lose(directory, new RockpoolError("NOT_FOUND", "Its folders are gone"));
    else this.#emptied.add(directory);
  }

  async #checkSpace(directory: number): Promise<void> {
    const { directories, quotas, disk } = this.#parts;
    const files = directories.at(directory);
    const freeBytes = await disk.freeBytes(files.root);
    if (quotas.isClosed(directory) || this.#faults.get(directory)?.kind === "hung") return;
    const quotaBytes = quotas.quotaBytes(directory);
    const usableBytes = freeBytes + quotas.chargedBytes(directory) + files.spareBytes;
    const freeBytesMin = this.#faults.delete(directory) ? FREE_BYTES.toLeave : FREE_BYTES.toEnter;
    if (freeBytes >= freeBytesMin || usableBytes >= USABLE_SHARE_MIN * quotaBytes) return;
    const text = `the disk of ${files.root} is full, and leaves the cache ${formatSize(usableBytes)} of ${formatSize(quotaBytes)}`;
    this.#faults.set(directory, { kind: "full", text });
  }

  async #restore(directory: number): Promise<void> {
    const { directories, quotas, reclaim, emptyPacks, relist, onEvent } = this.#parts;
    if (!(await directories.isOnItsDevice(directory))) return;
    const files = directories.at(directory);
    await files.requireWritable();
    reclaim?.(files.root);
    await emptyPacks(directory);
    await files.restore();
    await relist(directory);
    if (this.#isClosed) return;
    this.#faults.delete(directory);
    quotas.reopen(directory);
    onEvent({ kind: "directoryRestored", path: files.root });
  }
}
