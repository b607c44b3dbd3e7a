/**
 * Finds the hosts of the under store for blocks that no worker has. Clients prefer workers on these
 * hosts, and compute engines schedule their tasks there.
 *
 * The store is queried when a client asks about such a file, and its answer is cached for a minute.
 * A client waits at most a second for it; if the store is slow or unreachable, the hosts are left
 * out.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { ignoring } from "../../base/common/errors.ts";
import { forEachLimited, takeUntil } from "../../base/world/concurrency.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import { pathWithinStore } from "../../ufs/ufs_uri.ts";
import type { UfsPlace, UnderFileSystem } from "../../ufs/under_file_system.ts";
import type { LeaderParts } from "../leader/leader_parts.ts";
import { storeIfUsable } from "../leader/mounts/mounted_stores.ts";
import type { FileInfo } from "../model/api.ts";
import type { MountRow } from "../model/inode.ts";

const KNOWN_MAX = 10_000;
const AGE_MAX_MS = 60_000;
const AT_ONCE = 16;
const WAIT_MAX_MS = 1000;

type Places = readonly UfsPlace[];

function isWanting({ persistence, blocks }: FileInfo): boolean {
  return persistence === "PERSISTED" && blocks.some(({ locations }) => locations.length === 0);
}

/** Notes the hosts in the blocks that no worker has. */
function addHosts({ blockSizeBytes, blocks }: FileInfo, places: Places): void {
  for (const [at, block] of blocks.entries()) {
    if (block.locations.length > 0) continue;
    const offset = at * blockSizeBytes;
    const place = places.find((one) => offset < one.offsetBytes + one.lengthBytes);
    block.ufsHosts = place?.hosts ?? [];
  }
}

export class BlockPlaces {
  readonly #parts: LeaderParts;
  /** Hosts of files in local folders. */
  readonly #here: Places;
  /** Hosts by path in the store and fingerprint of the file. */
  readonly #known = new BoundedMap<string, { readonly places: Places; readonly askedMs: number }>(
    KNOWN_MAX,
  );

  /** @param localHost this machine, as its worker reports it; null when it has no worker */
  constructor(parts: LeaderParts, localHost: string | null) {
    this.#parts = parts;
    const hosts = localHost === null ? [] : [localHost];
    this.#here = [{ offsetBytes: 0, lengthBytes: Number.POSITIVE_INFINITY, hosts }];
  }

  /** Notes in the infos where blocks without a worker are, if their stores answer in time. */
  async addTo(infos: readonly FileInfo[]): Promise<readonly FileInfo[]> {
    const wanting = infos.filter(isWanting);
    if (wanting.length > 0) await this.#addTo(wanting);
    return infos;
  }

  async #addTo(wanting: readonly FileInfo[]): Promise<void> {
    const mounts = this.#parts.state.view.mounts();
    /** By mount; opening one takes longer than all else here. */
    const stores = new Map<MountRow, UnderFileSystem | null>();
    const asks: { readonly info: FileInfo; readonly store: UnderFileSystem }[] = [];
    for (const info of wanting) {
      const { mount } = mounts.resolve(info.path);
      const known = stores.get(mount);
      const store = known === undefined ? storeIfUsable(this.#parts.ufs, mount.ufsUri) : known;
      stores.set(mount, store);
      if (store === null) continue;
      if (store.capabilities.blocks !== undefined) asks.push({ info, store });
      else if (store.type === "local") addHosts(info, this.#here);
    }
    if (asks.length === 0) return;
    let isOver = false;
    const asking = forEachLimited(
      takeUntil(asks, () => isOver),
      AT_ONCE,
      async ({ info, store }) => {
        const places = await this.#placesOf(info, store);
        // The caller has the infos already when the store answers too late.
        if (!isOver) addHosts(info, places);
      },
    );
    await orTimeout(asking, WAIT_MAX_MS, this.#parts.world);
    isOver = true;
  }

  async #placesOf({ ufsPath, ufsFingerprint }: FileInfo, store: UnderFileSystem): Promise<Places> {
    const key = `${ufsPath}\n${ufsFingerprint}`;
    const nowMs = this.#parts.world.clock.monotonicMs();
    const known = this.#known.get(key);
    if (known !== undefined && nowMs - known.askedMs < AGE_MAX_MS) return known.places;
    const asked =
      store.capabilities.blocks?.placesOf(pathWithinStore(ufsPath)) ?? Promise.resolve([]);
    const places = (await asked.catch(ignoring())) ?? []; // reading the file will show the error
    this.#known.setNewest(key, { places, askedMs: nowMs });
    return places;
  }
}
