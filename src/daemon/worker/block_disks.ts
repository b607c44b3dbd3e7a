/**
 * Keeps a worker from using a folder of blocks whose disk is not mounted. Blocks written there
 * would fill the disk below, and be hidden once their own disk is back. That the folder exists
 * tells nothing: one of its name may be left below the mount point.
 *
 * RAM disks are not noted: they are empty after each reboot, and often mounted by hand.
 * @module
 */
import { resolve } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { KnownDisks } from "../../ufs/local/known_disks.ts";
import { isInside } from "../../ufs/local/local_places.ts";
import { type Disk, nodeDisk } from "../../worker/store/disk.ts";

export class BlockDisks {
  /** Makes no directory in a folder while `require` refuses it. */
  readonly disk: Disk;
  readonly #file: string;
  readonly #known: KnownDisks;

  /** @param file keeps the mount points after the end of the process */
  constructor(file: string, folders: readonly string[]) {
    this.#file = file;
    this.#known = new KnownDisks(file);
    const disk = nodeDisk();
    this.disk = {
      ...disk,
      makeDirectory: async (path, mode) => {
        for (const folder of folders)
          if (isInside(resolve(folder), resolve(path))) await this.require(folder);
        await disk.makeDirectory(path, mode);
      },
    };
  }

  #unmountedFor(folder: string): Promise<string | null> {
    // A disk that fails shows that when its folder is used.
    return this.#known.unmountedFor(folder).catch(() => null);
  }

  /** @throws RockpoolError NOT_FOUND when the disk that held a folder is not mounted */
  async require(folder: string): Promise<void> {
    const disk = await this.#unmountedFor(folder);
    if (disk === null) return;
    throw new RockpoolError(
      "NOT_FOUND",
      `The cached blocks of ${folder} are on the disk of ${disk}, which is not mounted`,
      `Mount it, and start the worker again. If it is gone for good, remove ${this.#file} first`,
    );
  }

  /** Notes the disks of folders that the worker has opened. Those not mounted stay noted. */
  async note(folders: readonly string[]): Promise<void> {
    for (const folder of folders)
      if ((await this.#unmountedFor(folder)) === null && !(await this.disk.isInMemory?.(folder)))
        await this.#known.note(folder);
  }
}
