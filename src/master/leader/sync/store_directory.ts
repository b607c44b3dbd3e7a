/**
 * The under store's side of a directory of the namespace.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import { childOf, type Path, ROOT_PATH } from "../../../base/common/path.ts";
import { clusterMs, skewMsOf } from "../../../base/world/cluster_time.ts";
import { missingDiskError } from "../../../ufs/missing_disk.ts";
import { clockOffsetOf } from "../../../ufs/store_clock.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { UfsStatus } from "../../../ufs/under_file_system.ts";
import { isWithinLimits } from "../../commands/tree_moves.ts";
import type { UfsFact } from "../../model/command.ts";
import type { MountRow } from "../../model/inode.ts";
import { isUfsWithin, trimUfsUri } from "../../model/mount_table.ts";
import { SINCE } from "../../model/rules.ts";
import { mountPointMode, type Sharing, sharingOf } from "../../model/shared_modes.ts";
import { type GuardedStore, guarded } from "./guarded_store.ts";
import type { SyncParts } from "./sync_parts.ts";
import { factOf, OF_OBJECTS } from "./ufs_facts.ts";

export class StoreDirectory {
  readonly path: Path;
  readonly ufsPath: string;
  /** The path within the store. */
  readonly within: string;
  readonly store: GuardedStore;
  readonly isOfObjects: boolean;
  /** Whether the store can seem empty because its folder or disk is missing. */
  readonly canBeMissing: boolean;
  readonly blockSizeBytes: number;
  readonly #hasCtimes: boolean;
  readonly #mount: MountRow;
  readonly #sharing: Sharing;
  readonly #parts: SyncParts;

  constructor(parts: SyncParts, path: Path) {
    const { mount, ufsPath } = parts.state.view.mounts().resolve(path);
    const store = parts.ufs(mount.ufsUri);
    this.path = path;
    this.ufsPath = ufsPath;
    this.within = pathWithinStore(ufsPath);
    this.store = guarded(store, parts.breakerOf(mount.ufsUri));
    this.isOfObjects = OF_OBJECTS.test(store.type);
    this.canBeMissing = store.capabilities.root !== undefined;
    this.#hasCtimes = store.capabilities.ctimes !== undefined;
    this.blockSizeBytes = parts.settings.loadedBlockSizeBytes(path);
    this.#mount = mount;
    this.#sharing = sharingOf(mount, this.isOfObjects);
    this.#parts = parts;
  }

  /** The path of a child within the store. */
  pathOf(name: string): string {
    return childOf(this.within as Path, name); // a store's paths have that form
  }

  /** How far the store's clock is ahead of the cluster's. */
  clockOffsetMs(): Promise<number> {
    const { ufs, world } = this.#parts;
    return clockOffsetOf(ufs(this.#mount.ufsUri), skewMsOf(world.clock));
  }

  /** Null for a child that the namespace cannot show. */
  factOf(status: UfsStatus): UfsFact | null {
    const [{ blockSizeBytes }, { world, state }] = [this, this.#parts];
    if (!isWithinLimits(this.path, status.name)) return null;
    const hasCtime = this.#hasCtimes && state.view.rules() >= SINCE.renewals;
    const nowMs = clusterMs(world.clock);
    return factOf(status, this.#sharing, { blockSizeBytes, nowMs, hasCtime });
  }

  /** The mode that the store gives this directory as a mount point; null if it gives none. */
  async mountPointMode(): Promise<number | null> {
    // The mode of the root is configured, so that its store can be closed to all but the daemons.
    if (this.path !== this.#mount.path || this.path === ROOT_PATH) return null;
    const root = await this.store.rootMode();
    return root && mountPointMode(this.#sharing, root);
  }

  /**
   * Called before files count as removed, since a disk may only be unmounted temporarily.
   * @throws RockpoolError UNAVAILABLE when the mounted folder is missing, or the disk of the path
   */
  async requireRoot(within = this.within): Promise<void> {
    const { ufsUri, path } = this.#mount;
    const root = await this.store.status(pathWithinStore(trimUfsUri(ufsUri)));
    if (root !== null) return this.requireDisk(within);
    throw new RockpoolError(
      "UNAVAILABLE",
      `${ufsUri}, which is mounted at ${path}, is not there`,
      "Check the under store",
    );
  }

  /** Like `requireRoot`, but the root's folder may be missing until it gets its first file. */
  async requireStore(): Promise<void> {
    const store = this.#parts.ufs(this.#mount.ufsUri);
    const mayBeNew =
      this.path === ROOT_PATH && ((await store.capabilities.root?.knownDisk()) ?? null) === null;
    return mayBeNew ? this.requireDisk() : this.requireRoot();
  }

  async requireDisk(within = this.within): Promise<void> {
    const { ufsUri, path } = this.#mount;
    const disk = await this.store.missingDisk(within);
    if (disk === null) return;
    // Another disk may be mounted within the store.
    const folder = isUfsWithin(trimUfsUri(pathWithinStore(ufsUri)), disk) ? disk : ufsUri;
    throw missingDiskError(`Cannot use ${folder}, which is shown below ${path}`, disk, folder);
  }
}
