/**
 * Finds the native symbolic links of directory stores. The namespace shows them as their targets
 * and does not record them, so the store is asked each time. Other stores have none.
 * @module
 */
import { isWithin, type Path, parsePath } from "../../../base/common/path.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { LeaderParts } from "../leader_parts.ts";

export class StoreLinks {
  readonly #parts: Pick<LeaderParts, "state" | "ufs" | "breakerOf">;

  constructor(parts: Pick<LeaderParts, "state" | "ufs" | "breakerOf">) {
    this.#parts = parts;
  }

  /** @param directory above the path; it may lie above the path's mount */
  async isLinkOutOf(path: Path, directory: Path): Promise<boolean> {
    const { disks, within, mount } = this.#resolve(path);
    if (disks === undefined) return false;
    const root = parsePath(mount.path);
    const top = this.#resolve(isWithin(root, directory) ? directory : root);
    return this.#parts.breakerOf(mount.ufsUri).read(disks.isLinkOutOf(within, top.within));
  }

  /** At or below a path. Not behind the breaker, whose timeout a large tree may exceed. */
  async holdsLink(path: Path): Promise<boolean> {
    const { disks, within } = this.#resolve(path);
    return disks !== undefined && ((await disks.isLink(within)) || disks.holdsLink(within));
  }

  #resolve(path: Path) {
    const { state, ufs } = this.#parts;
    const { mount, ufsPath } = state.view.mounts().resolve(path);
    const { disks } = ufs(mount.ufsUri).capabilities;
    return { disks, within: pathWithinStore(ufsPath), mount };
  }
}
