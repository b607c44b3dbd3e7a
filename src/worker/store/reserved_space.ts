/**
 * Space on a disk that client processes have reserved for files which they write by themselves. The
 * disk counts it as free until they have written it.
 * @module
 */
import type { Disk } from "./disk.ts";

export class ReservedSpace {
  readonly #disk: Disk;
  /** The reserved length of each file, by path. */
  readonly #files = new Map<string, () => number>();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  add(path: string, reservedBytes: () => number): void {
    this.#files.set(path, reservedBytes);
  }

  remove(path: string): void {
    this.#files.delete(path);
  }

  /**
   * Free space below `root` that is promised to no other file than `path`. Exact only when it is
   * less than `wantedBytes`: on a disk with enough space, no file is looked at.
   */
  async leftFor(path: string, wantedBytes: number, root: string): Promise<number> {
    const others = [...this.#files].filter(([other]) => other !== path);
    let promisedBytes = others.reduce((sum, [, reservedBytes]) => sum + reservedBytes(), 0);
    const leastBytes = (await this.#disk.freeBytes(root)) - promisedBytes;
    if (leastBytes >= wantedBytes || others.length === 0) return leastBytes;
    promisedBytes = 0;
    for (const [other, reservedBytes] of others) {
      const lengthBytes = await this.#disk.lengthOf(other);
      if (lengthBytes !== null) promisedBytes += Math.max(0, reservedBytes() - lengthBytes);
    }
    // After the lengths, so that bytes written meanwhile are not missed in both.
    return Math.max(0, (await this.#disk.freeBytes(root)) - promisedBytes);
  }
}
