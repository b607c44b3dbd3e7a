/**
 * Block files that a worker of Alluxio left in a directory.
 *
 *     <directory>/adopted/<block id>   an empty file, until the block has checksums
 *
 * Alluxio's worker keeps block files where Rockpool's does, under the same names, and removes
 * folders that it does not know. So a directory without the folder `checksums` has only Alluxio's
 * files. They are marked before that folder is made: after kill -9 or a power cut, each file either
 * still has its mark, or the directory counts as Alluxio's again. The marks are empty, because the
 * disk may be full.
 * @module
 */

import { join } from "node:path";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { forEachLimited } from "../../base/world/concurrency.ts";
import { blockIdNamed } from "./block_names.ts";
import type { Disk } from "./disk.ts";

/** Marks that are made at a time. */
const PARALLEL = 16;

export class AdoptedFiles {
  readonly #folder: string;
  readonly #disk: Disk;
  readonly #marked = new Set<BlockId>();

  /** @param root the directory with the block files */
  constructor(root: string, disk: Disk) {
    this.#folder = join(root, "adopted");
    this.#disk = disk;
  }

  has(id: BlockId): boolean {
    return this.#marked.has(id);
  }

  ids(): readonly BlockId[] {
    return [...this.#marked];
  }

  #markOf(id: BlockId): string {
    return join(this.#folder, id.toString());
  }

  /** Marks all block files of a directory that Alluxio used last. */
  async begin(ids: readonly BlockId[]): Promise<void> {
    if (ids.length === 0) return;
    await this.#disk.makeDirectory(this.#folder, 0o700);
    await forEachLimited(ids, PARALLEL, async (id) =>
      (await this.#disk.open(this.#markOf(id), "create")).close(),
    );
    await this.#disk.syncDirectory(this.#folder);
    await this.#disk.syncDirectory(join(this.#folder, ".."));
  }

  /** Reads the marks, and removes those without a block file. */
  async load(): Promise<void> {
    for (const name of (await filesIn(this.#disk, this.#folder)) ?? []) {
      const id = blockIdNamed(name);
      if (id !== null && this.#disk.lengthNow(join(this.#folder, "..", name)) !== null)
        this.#marked.add(id);
      else await this.#disk.remove(join(this.#folder, name));
    }
  }

  /** Adds a block of this worker whose checksums are lost, which each start notices again. */
  addUnmarked(id: BlockId): void {
    this.#marked.add(id);
  }

  /** Removes the mark of a block that is removed, or has checksums now. */
  async forget(id: BlockId): Promise<void> {
    if (this.#marked.delete(id)) await this.#disk.remove(this.#markOf(id));
  }
}

/** Names of the plain files in a folder; null when there is no such folder. */
export async function filesIn(disk: Disk, folder: string): Promise<readonly string[] | null> {
  try {
    return await disk.files(folder);
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return null;
    throw error;
  }
}
