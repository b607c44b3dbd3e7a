/**
 * Finds the native symbolic links of directory stores. The namespace shows them as their targets
 * and does not record them, so the store is asked each time. Other stores have none.
 * @module
 */
import type { Path } from "../../../base/common/path.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { LeaderParts } from "../leader_parts.ts";

export class StoreLinks {
  readonly #parts: Pick<LeaderParts, "state" | "ufs" | "breakerOf">;

  constructor(parts: Pick<LeaderParts, "state" | "ufs" | "breakerOf">) {
    this.#parts = parts;
  }

  async isLink(path: Path): Promise<boolean> {
    const { disks, within, ufsUri } = this.#resolve(path);
    return disks !== undefined && this.#parts.breakerOf(ufsUri).read(disks.isLink(within));
  }

  /** At any depth below a path. Not behind the breaker, whose timeout a large tree may exceed. */
  async holdsLink(path: Path): Promise<boolean> {
    const { disks, within } = this.#resolve(path);
    return disks?.holdsLink(within) ?? false;
  }

  #resolve(path: Path) {
    const { state, ufs } = this.#parts;
    const { mount, ufsPath } = state.view.mounts().resolve(path);
    const { disks } = ufs(mount.ufsUri).capabilities;
    return { disks, within: pathWithinStore(ufsPath), ufsUri: mount.ufsUri };
  }
}
