/**
 * Remembers which under stores are away, for listings that may show what a backup knew.
 *
 * A store that fails is asked for some seconds more, since it may be restarting. Once it counts as
 * away, one call in half a minute asks it again, and the others do without it. A refusal is an
 * answer: a store that accepts no credentials is not away.
 * @module
 */
import { isRockpoolError, type RockpoolError } from "../../../common/errors.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import { sleep } from "../../../world/waiting.ts";
import { isUfsWithin, type MountedPath, trimUfsUri } from "../../model/mount_table.ts";
import { isStoreFailure } from "../leader_error.ts";
import { ASK_AGAIN_MS, AWAY_MAX_MS } from "./store_patience.ts";
import type { SyncParts } from "./sync_parts.ts";

const PAUSE_MS = 1000;

type Answer = "there" | "silent" | "gone";
type Lost = { readonly error: RockpoolError; askAtMs: number };

export class LostStores {
  readonly #parts: SyncParts;
  /** By location: that of a mount, or of a disk in it. */
  readonly #lost = new Map<string, Lost>();
  readonly #searches = new Map<string, Promise<boolean>>();

  constructor(parts: SyncParts) {
    this.#parts = parts;
  }

  /**
   * Runs `work` unless its store is away. @returns the error that shows it; null when it has run
   * @throws RockpoolError refusals of the store
   */
  async unlessAway(place: MountedPath, work: () => Promise<void>): Promise<RockpoolError | null> {
    const known = await this.#errorAt(place);
    if (known !== null) return known;
    for (let attempt = 1; ; attempt++) {
      try {
        await work();
        return null;
      } catch (error) {
        if (!isStoreFailure(error) || error.status === "PERMISSION_DENIED") throw error;
        const isLost = await this.#isLost(place, error);
        await this.#parts.intents.whenClear([]); // throws when this master leads no more
        if (isLost) return error;
        if (attempt === 2) throw error;
      }
    }
  }

  /** The error with which a store went away that is still away; null when it may be asked. */
  async #errorAt(place: MountedPath): Promise<RockpoolError | null> {
    for (const [location, known] of this.#lost) {
      if (!isUfsWithin(location, place.ufsPath)) continue;
      const nowMs = this.#nowMs();
      if (nowMs < known.askAtMs) return known.error;
      known.askAtMs = nowMs + ASK_AGAIN_MS; // other calls do not wait for this one
      return (await this.#isLost(place, known.error)) ? known.error : null;
    }
    return null;
  }

  /** Finds out after an error whether the store of a place, or its disk, is away. */
  async #isLost({ mount, ufsPath }: MountedPath, error: RockpoolError): Promise<boolean> {
    const root = trimUfsUri(mount.ufsUri);
    let search = this.#searches.get(root);
    if (search === undefined) {
      search = this.#isGone(mount.ufsUri).finally(() => this.#searches.delete(root));
      this.#searches.set(root, search);
    }
    const lost = (await search) ? root : await this.#lostDisk(mount.ufsUri, ufsPath);
    for (const location of this.#lost.keys())
      if (isUfsWithin(location, ufsPath)) this.#lost.delete(location);
    if (lost !== null) this.#lost.set(lost, { error, askAtMs: this.#nowMs() + ASK_AGAIN_MS });
    return lost !== null;
  }

  #nowMs(): number {
    return this.#parts.world.clock.monotonicMs();
  }

  async #isGone(ufsUri: string): Promise<boolean> {
    const isKnown = this.#lost.has(trimUfsUri(ufsUri));
    const endMs = this.#nowMs() + (isKnown ? 0 : AWAY_MAX_MS);
    for (;;) {
      const answer = await this.#ask(ufsUri);
      if (answer === "there") return false;
      if (answer === "gone" || this.#nowMs() >= endMs) return true;
      await sleep(this.#parts.world.timers, PAUSE_MS);
    }
  }

  async #ask(ufsUri: string): Promise<Answer> {
    const { ufs, patience } = this.#parts;
    let isOpen = false;
    try {
      const store = ufs(ufsUri);
      isOpen = true;
      return (await patience.rootOf(store, ufsUri)) === null ? "silent" : "there";
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      if (isRockpoolError(error, "UNAVAILABLE")) return "silent";
      // Only Alluxio knows this kind of store, or its bucket was removed.
      const isGone = isRockpoolError(error, isOpen ? "FAILED_PRECONDITION" : "INVALID_ARGUMENT");
      return isGone ? "gone" : "there";
    }
  }

  /** The location of a disk that is not mounted; null when all are there. */
  async #lostDisk(ufsUri: string, ufsPath: string): Promise<string | null> {
    const { ufs, patience } = this.#parts;
    const within = pathWithinStore(ufsPath);
    const disk = await patience.askable(ufs(ufsUri), ufsUri).missingDisk(within);
    if (disk === null) return null;
    const root = trimUfsUri(ufsUri);
    if (isUfsWithin(disk, pathWithinStore(root))) return root;
    return ufsPath.slice(0, ufsPath.length - within.length + disk.length);
  }
}
