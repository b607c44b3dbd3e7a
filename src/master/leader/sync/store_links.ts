/**
 * Finds the native symbolic links of directory stores. The namespace shows them as their targets
 * and does not record them, so the store is asked each time. As with other metadata, its last
 * answer serves while it is unavailable. Other stores have none.
 * @module
 */
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { isWithin, type Path, parsePath } from "../../../base/common/path.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { LeaderParts } from "../leader_parts.ts";

const ANSWERS_MAX = 100_000;

export class StoreLinks {
  readonly #parts: Pick<LeaderParts, "state" | "ufs" | "breakerOf">;
  /** The questions to which the store has last answered that no link leads out. */
  readonly #staying = new BoundedMap<string, true>(ANSWERS_MAX);

  constructor(parts: Pick<LeaderParts, "state" | "ufs" | "breakerOf">) {
    this.#parts = parts;
  }

  /** @param directory above the path; it may lie above the path's mount */
  async isLinkOutOf(path: Path, directory: Path): Promise<boolean> {
    const { disks, within, mount } = this.#resolve(path);
    if (disks === undefined) return false;
    const root = parsePath(mount.path);
    const top = this.#resolve(isWithin(root, directory) ? directory : root);
    const [breaker, key] = [this.#parts.breakerOf(mount.ufsUri), `${top.within}\0${within}`];
    const hasStayed = this.#staying.get(key) === true;
    if (hasStayed && breaker.isOpen()) return false;
    try {
      const isOut = await breaker.read(disks.isLinkOutOf(within, top.within));
      if (isOut) this.#staying.delete(key);
      else this.#staying.setNewest(key, true);
      return isOut;
    } catch (error) {
      const isOutage =
        isRockpoolError(error, "UNAVAILABLE") || isRockpoolError(error, "DEADLINE_EXCEEDED");
      if (hasStayed && isOutage) return false;
      throw error;
    }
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
