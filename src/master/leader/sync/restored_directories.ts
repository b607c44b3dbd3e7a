/**
 * Loads the children of restored directories. Their under stores may have more by now than the
 * backup, also where nothing was persisted when it was made.
 *
 * While a store is away, what the backup knew is shown, so that one lost store does not stop
 * listings of whole trees. Refusals are passed on, since the directory may have new files.
 * @module
 */
import { isRockpoolError, type RockpoolError } from "../../../common/errors.ts";
import type { InodeId } from "../../../common/ids.ts";
import type { Path } from "../../../common/path.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { DirectoryInode } from "../../model/inode.ts";
import { targetOf, type Walk } from "../../model/inode_tree.ts";
import { wasOnlyCached } from "../../model/listed_before.ts";
import { isStoreFailure } from "../leader_error.ts";
import { LostStores } from "./lost_stores.ts";
import type { PlaceChanges } from "./place_changes.ts";
import { ATTEMPTS_MAX, changesTooFast, factOf, loadedInto } from "./ufs_facts.ts";
import type { UfsSync, UfsSyncParts } from "./ufs_sync.ts";

/** A directory that the store may have by now, in one that it had already. */
type Unasked = {
  readonly parent: DirectoryInode;
  readonly child: DirectoryInode;
  readonly path: Path;
};

/** The highest directory on a path that only the cache has, below the last one of the store. */
export function onlyCachedOn({ inodes, names }: Walk): Unasked | null {
  let at = inodes.length - 1;
  while (at > 0 && inodes[at]?.isInUfs === false) at -= 1;
  const [parent, child] = [inodes[at], inodes[at + 1]];
  if (parent?.kind !== "directory" || child?.kind !== "directory") return null;
  return { parent, child, path: `/${names.slice(0, at + 1).join("/")}` as Path }; // part of a path
}

/** The highest directory on a path that only the backup's cluster had; null when none is left. */
function unaskedOn(walk: Walk): Unasked | null {
  const found = onlyCachedOn(walk);
  // A listing of the parent has found all that the store has there.
  return found !== null && !found.parent.isListed && wasOnlyCached(found.child) ? found : null;
}

export class RestoredDirectories {
  readonly #parts: UfsSyncParts;
  readonly #sync: Pick<UfsSync, "requireStore">;
  readonly #lost: LostStores;
  readonly #onAway: (path: Path, error: RockpoolError) => void;
  readonly #running = new Map<InodeId, Promise<boolean>>();

  /** @param onAway called when a store is away, and the backup's entries are shown */
  constructor(
    parts: UfsSyncParts,
    sync: Pick<UfsSync, "requireStore">,
    onAway: (path: Path, error: RockpoolError) => void,
  ) {
    this.#parts = parts;
    this.#sync = sync;
    this.#lost = new LostStores(parts);
    this.#onAway = onAway;
  }

  /**
   * Asks the store for the directories on a path, if only the backup's cluster had them. Ignores
   * errors of the store, since files that are only cached do not need it.
   */
  ensureFoundOn(walk: Walk): Promise<void> | void {
    if (targetOf(walk)?.kind === "file" || unaskedOn(walk) === null) return;
    const found = this.#unlessAway(walk.path, () => this.find(walk.path));
    return found.catch((error: unknown) => {
      if (!isStoreFailure(error)) throw error;
      this.#onAway(walk.path, error);
    });
  }

  /**
   * Lists a directory that the backup's cluster knew completely.
   * @param list compares it with its store
   * @throws RockpoolError refusals of the store
   */
  ensureListed(path: Path, list: () => Promise<void> | void): Promise<void> {
    return this.#unlessAway(path, async () => {
      await this.find(path);
      await list();
    });
  }

  /** Loads the directories on a path from the store that only the backup's cluster had. */
  async find(path: Path): Promise<void> {
    const { state, intents } = this.#parts;
    for (let attempts = 0; attempts < ATTEMPTS_MAX; ) {
      if (unaskedOn(state.view.walk(path)) === null) return;
      await intents.whenClear([state.view.mounts().resolve(path).ufsPath], "above");
      const next = unaskedOn(state.view.walk(path));
      if (next === null) return;
      if (!(await (this.#running.get(next.child.id) ?? this.#start(next)))) attempts += 1;
    }
    throw changesTooFast(path);
  }

  #start(next: Unasked): Promise<boolean> {
    const { state, intents } = this.#parts;
    const watch = intents.watch(state.view.mounts().resolve(next.path).ufsPath);
    const running = this.#ask(next, watch).finally(() => {
      intents.unwatch(watch);
      this.#running.delete(next.child.id);
    });
    this.#running.set(next.child.id, running);
    return running;
  }

  /** @returns false when the directory was moved or persisted meanwhile */
  async #ask({ parent, child, path }: Unasked, watch: PlaceChanges): Promise<boolean> {
    const { state, ufs, patience, proposer, world, blockSizeBytes } = this.#parts;
    const { mount, ufsPath } = state.view.mounts().resolve(path);
    const store = patience.askable(ufs(mount.ufsUri), mount.ufsUri);
    const status = await store.status(pathWithinStore(ufsPath));
    // A store whose folder or disk is away answers the same for every name.
    if (status === null && ufs(mount.ufsUri).knownDisk !== undefined)
      await this.#sync.requireStore(parent.id);
    const times = { blockSizeBytes, nowMs: world.clock.wallMs() };
    const fact =
      status?.isDirectory === true ? factOf({ ...status, name: child.name }, mount, times) : null;
    return proposer.proposeFacts(() => {
      const now = unaskedOn(state.view.walk(path));
      if (watch.isMoved || now?.child.id !== child.id) return null;
      // Without a fact, the directory is as new ones are: its children are those that users make.
      return fact === null
        ? loadedInto(now.child, { facts: [], blockSizeBytes, isListed: true })
        : loadedInto(now.parent, { facts: [fact], blockSizeBytes, isListed: false });
    });
  }

  /** Does without the store while it is away. */
  async #unlessAway(path: Path, work: () => Promise<void>): Promise<void> {
    const { state, intents } = this.#parts;
    const place = state.view.mounts().resolve(path);
    const away = await this.#lost.errorAt(place);
    if (away !== null) return this.#onAway(path, away);
    for (let attempt = 1; ; attempt++) {
      try {
        return await work();
      } catch (error) {
        if (!isStoreFailure(error) || isRockpoolError(error, "PERMISSION_DENIED")) throw error;
        if (await this.#lost.isLost(place, error)) {
          await intents.whenClear([]); // throws when this master leads no more
          this.#onAway(path, error);
          return;
        }
        if (attempt === 2) throw error;
      }
    }
  }
}
