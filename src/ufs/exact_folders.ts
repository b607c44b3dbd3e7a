/**
 * Tells folders of which this machine knows each name at once. A client of a network file system
 * trusts for a while that a name is missing.
 * @module
 */

import { BoundedMap } from "../base/common/bounded_map.ts";
import { statfs } from "./local/local_fs.ts";

/** Another disk may be mounted there. */
const KNOWN_MS = 1000;
const FOLDERS_MAX = 1000;
/** File systems of this machine, as statfs names them. */
const LOCAL_TYPES: ReadonlySet<number> = new Set([
  0xef53, // ext2 to ext4
  0x5846_5342, // XFS
  0x9123_683e, // Btrfs
  0xf2f5_2010, // F2FS
  0x2fc1_2fc1, // ZFS
  0x0102_1994, // tmpfs
  0x794c_7630, // overlayfs, of containers
]);

export class ExactFolders {
  readonly #known = new BoundedMap<string, { isLocal: boolean; untilMs: number }>(FOLDERS_MAX);

  async has(folder: string): Promise<boolean> {
    const known = this.#known.get(folder);
    if (known !== undefined && performance.now() < known.untilMs) return known.isLocal;
    const stats = await statfs(folder).catch(() => null);
    if (stats === null) return false;
    const isLocal = LOCAL_TYPES.has(stats.type);
    this.#known.set(folder, { isLocal, untilMs: performance.now() + KNOWN_MS });
    return isLocal;
  }
}
