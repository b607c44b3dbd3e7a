/**
 * Keeps a worker from beginning a folder of blocks where its disk is not mounted. Blocks written
 * there would fill the disk below, and be hidden once their own disk is back.
 *
 * RAM disks are not noted: they are empty after each reboot, and often mounted by hand.
 * @module
 */
import { existsSync } from "node:fs";
import { RockpoolError } from "../../common/errors.ts";
import type { KnownDisks } from "../../ufs/known_disks.ts";
import { isInside } from "../../ufs/local_places.ts";
import { type Disk, nodeDisk } from "../../worker/store/disk.ts";

export class BlockDisks {
  /** Makes nothing in the folders that `require` has refused. */
  readonly disk: Disk;
  readonly #known: KnownDisks;
  readonly #refusals = new Map<string, RockpoolError>();

  constructor(known: KnownDisks) {
    this.#known = known;
    const disk = nodeDisk();
    this.disk = {
      ...disk,
      makeDirectory: async (path, mode) => {
        for (const [folder, refusal] of this.#refusals) if (isInside(folder, path)) throw refusal;
        await disk.makeDirectory(path, mode);
      },
    };
  }

  /** @throws RockpoolError NOT_FOUND when a folder is missing, and so is the disk that held it */
  async require(folder: string): Promise<void> {
    // A disk that fails shows that when its folder is made.
    const disk = existsSync(folder) ? null : await this.#known.missingFor(folder).catch(() => null);
    if (disk === null) return;
    const refusal = new RockpoolError(
      "NOT_FOUND",
      `The cached blocks of ${folder} are on the disk of ${disk}, which is not mounted`,
      `Mount it, and start the worker again. If it is gone for good, make the folder ${folder}`,
    );
    this.#refusals.set(folder, refusal);
    throw refusal;
  }

  /** Notes the disks of folders that the worker has opened. */
  async note(folders: readonly string[]): Promise<void> {
    for (const folder of folders)
      if (!(await this.disk.isInMemory?.(folder))) await this.#known.note(folder);
  }
}
