/**
 * The directories of all tiers: their files, their places, and which of them failed.
 * @module
 */

import { dirname } from "node:path";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { isPartialId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { BlockEntry } from "./block_entry.ts";
import { BlockDirectory } from "./block_meta.ts";
import type { OpenBlock } from "./block_reader.ts";
import type { BlockStoreOptions, TierStatus } from "./block_store_options.ts";
import type { DirectoryQuotas, DirectorySpec } from "./directory_quotas.ts";
import { type Disk, unlessOfDisk } from "./disk.ts";
import { DiskStalls } from "./disk_stalls.ts";
import { FaultWindow, UNWRITABLE, watchedDisk } from "./disk_watch.ts";
import type { Pack } from "./packs/pack.ts";

/** Where blocks lie, as the masters know it. */
export type StoragePlace = { readonly tierAlias: string; readonly mediumType: string };

/** Directories in the order of the tiers. Their indexes are those of `DirectoryQuotas`. */
export function directorySpecs({ tiers }: BlockStoreOptions): readonly DirectorySpec[] {
  return tiers.flatMap(({ directories }, level) =>
    directories.map(({ mediumType, quotaBytes }) => ({ level, mediumType, quotaBytes })),
  );
}

export class Directories {
  /** By the index of the directory. */
  readonly stalls: DiskStalls[] = [];
  readonly #tiers: BlockStoreOptions["tiers"];
  readonly #files: readonly BlockDirectory[];
  readonly #places: readonly StoragePlace[];
  readonly #faults: readonly FaultWindow[];
  readonly #quotas: DirectoryQuotas;
  readonly #disk: Disk;
  readonly #devices: (number | undefined)[] = [];
  readonly #damaged = new Set<number>();
  /** Those on a file system in memory, such as tmpfs. */
  readonly #inMemory = new Set<number>();

  /** @param onFailing called when a directory's device has failed several times */
  constructor(deps: {
    readonly options: BlockStoreOptions;
    readonly disk: Disk;
    readonly clock: Clock;
    readonly quotas: DirectoryQuotas;
    readonly onFailing: (directory: number, error: RockpoolError) => void;
  }) {
    const { tiers, isSynced } = deps.options;
    this.#tiers = tiers;
    this.#quotas = deps.quotas;
    const all = tiers.flatMap(({ alias, directories }) =>
      directories.map((directory) => ({ ...directory, tierAlias: alias })),
    );
    this.#places = all.map(({ tierAlias, mediumType }) => ({ tierAlias, mediumType }));
    this.#faults = all.map(() => new FaultWindow(deps.clock));
    this.#disk = deps.disk;
    this.#files = all.map(({ path }, index) => {
      const stalls = new DiskStalls();
      this.stalls.push(stalls);
      const disk = watchedDisk(deps.disk, stalls, (error) => {
        if (error.status === "DATA_LOSS") this.#damaged.add(index);
        if (this.#faults[index]?.record() === true) deps.onFailing(index, error);
      });
      return new BlockDirectory({ path, disk, isSynced });
    });
  }

  at(index: number): BlockDirectory {
    const directory = this.#files[index];
    invariant(directory !== undefined, "a block lies in a directory of the worker");
    return directory;
  }

  /** To be called before the blocks are opened. */
  async findDevices(): Promise<void> {
    for (const [index, { root }] of this.#files.entries()) {
      if (await this.#disk.isInMemory?.(root)) this.#inMemory.add(index);
      this.#devices[index] = await this.#deviceOf(root);
    }
  }

  /** False once its disk is unmounted: blocks would fill the disk below the mount point. */
  async isOnItsDevice(index: number): Promise<boolean> {
    return (await this.#deviceOf(this.at(index).root)) === this.#devices[index];
  }

  async #deviceOf(path: string): Promise<number | undefined> {
    const device = await this.#disk.deviceOf?.(path);
    if (device !== null) return device;
    return path === dirname(path) ? undefined : this.#deviceOf(dirname(path));
  }

  hasHadIoErrors(index: number): boolean {
    return this.#damaged.has(index);
  }

  /** Null for a block that has its own file. */
  packOf(entry: BlockEntry): Pack | null {
    return this.at(entry.directory).packs.find(entry);
  }

  /** Whether a block is in a pack, and perhaps in no under store. */
  isPackedOnlyCopy(entry: BlockEntry): boolean {
    return !entry.isExpendable && this.packOf(entry)?.isWritten === true;
  }

  /** Opens a packed block, which takes no I/O. Null for any other. */
  openPacked(entry: BlockEntry): OpenBlock | null {
    const open = this.packOf(entry)?.open(entry.id);
    if (!open) return null;
    const { file, checksums, offsetBytes } = open;
    return { file, checksums, offsetBytes, isInMemory: this.isInMemory(entry) };
  }

  isInMemory({ directory }: BlockEntry): boolean {
    return this.#inMemory.has(directory);
  }

  /** @throws RockpoolError DATA_LOSS when its checksums are not those of the block */
  async open({ id, directory: index, lengthBytes }: BlockEntry): Promise<OpenBlock> {
    const directory = this.at(index);
    if (isPartialId(id)) {
      const { checksums } = await directory.partial(id).readTable();
      return { file: await directory.openData(id), checksums };
    }
    const checksums = await directory.checksumsOf(id, lengthBytes);
    if (checksums.lengthBytes !== lengthBytes)
      throw new RockpoolError(
        "DATA_LOSS",
        `Checksums of block ${id} are for ${checksums.lengthBytes} B, it has ${lengthBytes} B`,
        "The block is read from another copy",
      );
    return { file: await directory.openData(id), checksums, isInMemory: this.#inMemory.has(index) };
  }

  placeOf(index: number): StoragePlace {
    const place = this.#places[index];
    invariant(place !== undefined, "a block lies in a directory of the worker");
    return place;
  }

  entries(): IterableIterator<[number, BlockDirectory]> {
    return this.#files.entries();
  }

  /**
   * Whether the worker can start without a directory that cannot be opened: the error is one of the
   * disk, and another directory is left.
   */
  canDoWithout(index: number, error: unknown): error is RockpoolError {
    return (
      isRockpoolError(error) &&
      UNWRITABLE.includes(error.status) &&
      this.#quotas.all.some((other) => other !== index && !this.#quotas.isClosed(other))
    );
  }

  /** Whether a block in a failing directory can still be read, as far as its side file tells. */
  async isReadable(entry: BlockEntry): Promise<boolean> {
    const { id, directory, lengthBytes } = entry;
    if (this.isPackedOnlyCopy(entry)) return true; // its checksums are in memory, its file is open
    return (await this.at(directory).wholeLengthOf(id)) === lengthBytes;
  }

  /**
   * Whether the system says that a block's file does not exist. An only copy in a deleted pack can
   * still be read, and is saved when its directory is restored (directory_health.ts).
   */
  async isGone(entry: BlockEntry): Promise<boolean> {
    if (this.isPackedOnlyCopy(entry)) return false;
    return (await this.at(entry.directory).hasFileOf(entry).catch(unlessOfDisk)) === false;
  }

  /** Paths of directories that were taken out of their tiers because they failed, by tier. */
  lost(): ReadonlyMap<string, readonly string[]> {
    const lost = new Map<string, string[]>();
    for (const [index, { root }] of this.#files.entries()) {
      if (!this.#quotas.isClosed(index)) continue;
      const { tierAlias } = this.placeOf(index);
      lost.set(tierAlias, [...(lost.get(tierAlias) ?? []), root]);
    }
    return lost;
  }

  status(): readonly TierStatus[] {
    let index = 0;
    return this.#tiers.map(({ alias, directories }, level) => ({
      tierAlias: alias,
      ...this.#quotas.usageOf(level),
      directories: directories.map(({ path, mediumType, quotaBytes }) => {
        const at = index++;
        return {
          ...{ path, mediumType, quotaBytes },
          usedBytes: this.#quotas.chargedBytes(at),
          isLost: this.#quotas.isClosed(at),
        };
      }),
    }));
  }
}
