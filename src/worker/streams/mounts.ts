/**
 * Finds the under store for a client's request, which names a mount and a path. Refuses paths that
 * are not below the mount's root.
 *
 * The masters know the mounts. While a mount is used, they are asked each second, so that changed
 * options take effect. While no master answers, the last answer stays valid.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { ROOT_MOUNT_ID } from "../../base/common/ids.ts";
import { canonicalLocation, isLocationWithin } from "../../base/common/store_location.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import type { World } from "../../base/world/ports.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import type { MountedUfs } from "../../ufs/ufs_uri.ts";
import type { UnderFileSystem } from "../../ufs/under_file_system.ts";
import type { LeaderPort, MountFacts } from "../api/worker_api.ts";

const FACTS_TTL_MS = 1000;
/**
 * How long a request waits for a fresh answer before it uses the last one. A leader normally
 * answers sooner.
 */
const LEADER_WAIT_MS = 1000;
/** Remembered mounts. Only bounds memory: mount ids are never reused, so old entries do no harm. */
const MOUNTS_MAX = 1024;

/** The functions of an under store that a worker uses. */
type BlockSourceStore = Pick<
  UnderFileSystem,
  "type" | "status" | "open" | "capabilities" | "create" | "remove"
>;

export type UfsLocation = {
  readonly ufs: BlockSourceStore;
  readonly path: string;
  /** The path of the mount within its store. */
  readonly root: string;
};

type Mount = {
  readonly facts: MountFacts;
  readonly ufs: BlockSourceStore;
  readonly askedMs: number;
};

/** True when `uri` is below `rootUri`, component by component, and contains no "..". */
export function isBelow(rootUri: string, uri: string): boolean {
  const root = canonicalLocation(rootUri);
  const location = canonicalLocation(uri);
  const { names } = location;
  if (uri.includes("\0") || names.includes("..") || names.includes(".")) return false;
  return names.length > root.names.length && isLocationWithin(root, location);
}

type MountsWorld = Pick<World, "clock" | "timers">;

export class Mounts {
  readonly #leader: LeaderPort;
  readonly #registry: MountedUfs;
  readonly #world: MountsWorld;
  readonly #mounts = new BoundedMap<bigint, Mount>(MOUNTS_MAX);
  readonly #asking = new SingleFlight<Mount, bigint>();

  constructor(leader: LeaderPort, registry: MountedUfs, world: MountsWorld) {
    this.#leader = leader;
    this.#registry = registry;
    this.#world = world;
  }

  /**
   * @param intent "persist" is for files that the leader wants persisted; it is allowed on a
   * read-only mount, since they may have been written before the mount became read-only
   * ("remove" is for the worker's hidden files, and is also allowed after an unmount)
   * @throws RockpoolError PERMISSION_DENIED when the path is not below the mount's root, or the
   * mount is read-only; NOT_FOUND when there is no mount of that id any more
   */
  async locate(
    mountId: bigint | undefined,
    ufsPath: string | undefined,
    intent: "read" | "write" | "persist" | "remove",
  ): Promise<UfsLocation> {
    if (mountId === undefined || ufsPath === undefined || ufsPath === "")
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        "A request for the under store names no mount or no path",
        "Use a client of version 2.9",
      );
    const mount = await (intent === "remove" ? this.#lastOf(mountId) : this.#mountOf(mountId));
    const { ufsUri, isReadOnly } = mount.facts;
    if (!isBelow(ufsUri, ufsPath))
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `Path ${ufsPath} is not below the root ${ufsUri} of mount ${mountId}`,
        "Use the path that the master gave for the file",
      );
    if (intent === "write" && isReadOnly)
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `Cannot write ${ufsPath}: mount ${mountId} is read-only`,
        "Mount the under store without --readonly, or write elsewhere",
      );
    const pathOf = (uri: string) => `/${canonicalLocation(uri).names.join("/")}`;
    return { ufs: mount.ufs, path: pathOf(ufsPath), root: pathOf(ufsUri) };
  }

  /** The mount, or the last answer about one that is gone. */
  async #lastOf(mountId: bigint): Promise<Mount> {
    try {
      return await this.#mountOf(mountId);
    } catch (error) {
      const known = this.#mounts.get(mountId);
      if (known === undefined) throw error;
      return known;
    }
  }

  #mountOf(mountId: bigint): Mount | Promise<Mount> {
    const known = this.#mounts.get(mountId);
    const { clock, timers } = this.#world;
    if (known !== undefined && clock.monotonicMs() - known.askedMs < FACTS_TTL_MS) return known;
    const asked = this.#asking.run(() => this.#ask(mountId), mountId);
    if (known === undefined) return asked;
    const keepKnown = () => {
      if (this.#mounts.get(mountId) === known) this.#keep(mountId, known);
      return known;
    };
    return orTimeout(asked, LEADER_WAIT_MS, { timers }).then(
      (mount) => mount ?? keepKnown(),
      (error) => (isRockpoolError(error, "NOT_FOUND") ? Promise.reject(error) : keepKnown()),
    );
  }

  async #ask(mountId: bigint): Promise<Mount> {
    const facts = await this.#leader.mountOf(mountId);
    const ufs = this.#registry(facts.ufsUri, mountId === ROOT_MOUNT_ID ? null : facts.properties);
    // Otherwise a worker that has never used the store would write into the bare folder.
    await ufs.capabilities.root?.expectDisk(facts.disk ?? null);
    return this.#keep(mountId, { facts, ufs });
  }

  #keep(mountId: bigint, { facts, ufs }: Pick<Mount, "facts" | "ufs">): Mount {
    const mount: Mount = { facts, ufs, askedMs: this.#world.clock.monotonicMs() };
    this.#mounts.setNewest(mountId, mount);
    return mount;
  }
}
