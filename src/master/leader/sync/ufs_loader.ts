/**
 * Loads metadata from the under stores into the namespace: on demand, once. If a call asks for it,
 * known metadata is first synchronized with the store; see ufs_sync.ts.
 *
 * The answer of a store is journaled with the version of the directory at the time of the query. If
 * its children changed meanwhile, the entry is ignored. It is proposed again if only other names
 * changed; else the store is asked again. Paths with a pending change are queried only after it is
 * done; otherwise a file that was just removed would reappear.
 * @module
 */
import type { RockpoolError } from "../../../common/errors.ts";
import type { InodeId } from "../../../common/ids.ts";
import { childOf, nameOf, type Path, parentOf, ROOT_PATH } from "../../../common/path.ts";
import { parseDurationMs } from "../../../common/units.ts";
import { UserKeys } from "../../../conf/user_keys.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import { TEMPORARY_PREFIX } from "../../../ufs/under_file_system.ts";
import type { Call, LoadMetadata } from "../../model/api.ts";
import type { DirectoryInode, Inode } from "../../model/inode.ts";
import { lastOf, targetOf, type Walk } from "../../model/inode_tree.ts";
import { wasListedBefore, wasOnlyCached } from "../../model/listed_before.ts";
import type { Listed, Prepared } from "../../model/listing.ts";
import { isStoreFailure } from "../leader_error.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import { afterEachStep } from "./listing_progress.ts";
import type { PlaceChanges } from "./place_changes.ts";
import { onlyCachedOn, RestoredDirectories } from "./restored_directories.ts";
import type { Question } from "./running_questions.ts";
import { type TreeWalk, WINDOW_TTL_MS } from "./tree_walks.ts";
import { ATTEMPTS_MAX, changesTooFast, factOf, loadedInto } from "./ufs_facts.ts";
import { UfsSync, type UfsSyncParts, type WalkHint } from "./ufs_sync.ts";

/**
 * Reports failures of synchronization only once in this time, since every call to an unreachable
 * store fails.
 */
const TELL_FAILURE_EVERY_MS = 60_000;
const SYNC_INTERVAL = UserKeys.metadataSyncInterval.key;

/** How current the answer to a call must be. */
export type Freshness = {
  readonly load: LoadMetadata;
  /** See Call. */
  readonly syncIntervalMs: number | undefined;
  readonly client?: Call["client"];
  /** Set by a recursive call. */
  readonly walk?: TreeWalk | undefined;
};

export function freshnessFor(
  { syncIntervalMs, client }: Pick<Call, "syncIntervalMs" | "client">,
  load: LoadMetadata = "once",
  walk?: TreeWalk,
): Freshness {
  return { load, syncIntervalMs, client, walk };
}

/** Whether the call must not query any store. */
function isBarred({ load, syncIntervalMs = -1 }: Freshness): boolean {
  return load === "never" && syncIntervalMs < 0;
}

/** Whether neither this cluster nor that of a backup has known all children. */
function isUnknown(directory: DirectoryInode): boolean {
  return !directory.isListed && !wasOnlyCached(directory) && !wasListedBefore(directory);
}

/** The kind of inode to create at a loaded path; null when the path is only read. */
type Made = Inode["kind"] | null;

/** A name that only the store may have. */
type Unasked = { readonly directory: DirectoryInode; readonly child: Path };
/** The result of one question to the store. */
type Outcome = "loaded" | "missing" | "unusable" | "outdated";

/** For internal work of the masters. */
const ONCE = freshnessFor({ syncIntervalMs: -1 });

export type UfsLoaderParts = UfsSyncParts & {
  /** The interval for calls without one, on paths without a configured one. */
  readonly syncIntervalMs: () => number;
};

export class UfsLoader {
  readonly #parts: UfsLoaderParts;
  readonly #sync: UfsSync;
  readonly #restored: RestoredDirectories;
  readonly #running = new Map<string, Promise<void>>();
  #toldFailureMs = Number.NEGATIVE_INFINITY;

  constructor(parts: UfsLoaderParts) {
    this.#parts = parts;
    this.#sync = new UfsSync(parts);
    this.#restored = new RestoredDirectories(parts, this.#sync, (path, error) =>
      this.#tell(path, error),
    );
  }

  /**
   * Loads the parts of a path that the under store has and the namespace does not, from the top
   * down.
   */
  ensureLoaded(path: Path, freshness: Freshness = ONCE): Promise<void> | void {
    if (isBarred(freshness)) return;
    if (path === ROOT_PATH || !this.#mustBeNew(path, freshness))
      return this.#compareAndLoad(path, freshness);
    const parent = targetOf(this.#parts.state.view.walk(parentOf(path)));
    const earlier = parent === null ? [] : this.#sync.questions.about(parent.id, nameOf(path));
    if (earlier.length === 0) return this.#compareAndLoad(path, freshness);
    return this.#loadDespite(earlier, path, freshness);
  }

  #mustBeNew(path: Path, freshness: Freshness): boolean {
    return freshness.load === "always" || this.#intervalAt(path, freshness) === 0;
  }

  #idAt(path: Path): InodeId | undefined {
    return targetOf(this.#parts.state.view.walk(path))?.id;
  }

  /** Asks again while the inode at the path may have come from one of the earlier questions. */
  async #loadDespite(earlier: readonly Question[], path: Path, freshness: Freshness) {
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      const isAlone = !earlier.some((question) => this.#sync.questions.has(question));
      const id = this.#idAt(path);
      await this.#compareAndLoad(path, freshness);
      if (isAlone || this.#idAt(path) === id) return;
    }
  }

  /** @returns asks again for the names that the lookups which run now may have changed */
  #correctionIn(directoryId: InodeId, path: Path, freshness: Freshness): () => Promise<void> {
    const asked = this.#sync.questions
      .namesIn(directoryId)
      .flatMap((name) => (name === null ? [] : childOf(path, name)))
      .map((child) => ({ child, id: this.#idAt(child) }));
    const correct = async (one: (typeof asked)[number]) => {
      await this.ensureLoaded(one.child, freshness);
      one.id = this.#idAt(one.child);
    };
    return async () => {
      await Promise.all(asked.filter(({ child, id }) => this.#idAt(child) !== id).map(correct));
    };
  }

  #compareAndLoad(path: Path, freshness: Freshness): Promise<void> | void {
    const load = () => this.#load(path, null);
    const compared = this.#synced(path, freshness, (intervalMs) =>
      this.#sync.ensureCompared(path, intervalMs),
    );
    return compared === undefined ? load() : compared.then(load);
  }

  /**
   * Like `ensureLoaded`, before a path is created. Does not query the store for directories that
   * were listed before, unless the call has a sync interval. That saves one query for each new
   * file.
   */
  ensureLoadedForWrite(
    path: Path,
    freshness: Freshness,
    made: Inode["kind"],
  ): Promise<void> | void {
    if (this.#intervalAt(path, freshness) >= 0) return this.ensureLoaded(path, freshness);
    return this.#load(path, made);
  }

  /**
   * Like `ensureLoadedForWrite`, before a file is renamed. A pending rename to that name hides what
   * the store has there, so renames that follow each other would all be refused for it.
   * @param isInUfs whether the store has the renamed file, so that its caller waits for it anyway
   */
  async ensureLoadedForMove(path: Path, freshness: Freshness, isInUfs: boolean): Promise<void> {
    const { state, intents } = this.#parts;
    const { view } = state;
    const walk = view.walk(path);
    const parent = walk.inodes.at(-2);
    const isUnsure = parent?.kind === "directory" && !parent.isListed;
    if (isInUfs && isUnsure && targetOf(walk)?.kind === "file")
      await intents.whenClear([view.mounts().resolve(path).ufsPath], "above");
    await this.ensureLoadedForWrite(path, freshness, "file");
  }

  #load(path: Path, made: Made): Promise<void> | void {
    const { view } = this.#parts.state;
    const load = (walk: Walk) => {
      if (this.#askable(walk, made !== null) === null) return;
      return this.#shared(`${made} ${path}`, () => this.#loadPath(path, made));
    };
    const walk = view.walk(path);
    const found = this.#restored.ensureFoundOn(walk);
    return found === undefined ? load(walk) : found.then(() => load(view.walk(path)));
  }

  /**
   * Called before a listing says that its path is missing, which S3 shows as an empty listing.
   * @throws RockpoolError UNAVAILABLE when only the store can know that, and it is away
   */
  async confirmMissing(path: Path, freshness: Freshness): Promise<void> {
    const next = isBarred(freshness)
      ? null
      : this.#askable(this.#parts.state.view.walk(path), true);
    if (next !== null) await this.#sync.requireStore(next.directory.id);
  }

  /**
   * Called before a forced listing. Others may have made in the store the directories of its path
   * that only the cache had. A store that fails is passed over, since these do not need it.
   */
  ensureFound(path: Path): Promise<void> | void {
    const { state, intents } = this.#parts;
    const { view } = state;
    if (onlyCachedOn(view.walk(path)) === null) return;
    return this.#synced(path, freshnessFor({ syncIntervalMs: 0 }), async () => {
      let asked: Path | null = null;
      for (let attempts = 0; attempts < ATTEMPTS_MAX; ) {
        await intents.whenClear([view.mounts().resolve(path).ufsPath], "above");
        const next = onlyCachedOn(view.walk(path));
        if (next === null || next.path === asked) return;
        const outcome = await this.#ask({ directory: next.parent, child: next.path });
        if (outcome === "outdated") attempts += 1;
        else asked = next.path;
      }
    });
  }

  /**
   * Called before a file is opened. No worker reads an empty one, so none would notice that it has
   * grown in its store. One that is still empty there keeps its attributes, whatever its version.
   */
  ensureNotGrown(path: Path): Promise<void> | void {
    const { state, ufs, patience } = this.#parts;
    const file = targetOf(state.view.walk(path));
    if (file?.kind !== "file" || file.persistence !== "PERSISTED" || file.lengthBytes > 0) return;
    return this.#synced(path, freshnessFor({ syncIntervalMs: 0 }), async () => {
      const { mount, ufsPath } = state.view.mounts().resolve(path);
      const store = patience.askable(ufs(mount.ufsUri), mount.ufsUri);
      const found = await store.status(pathWithinStore(ufsPath));
      if (found !== null && found.lengthBytes > 0) await this.#sync.ensureCompared(path, 0);
    });
  }

  /** Whether a directory is a symbolic link in its store. The namespace does not record that. */
  async isLink({ path, inode }: Listed): Promise<boolean> {
    const { state, ufs } = this.#parts;
    const store = storeIfUsable(ufs, state.view.mounts().resolve(path).mount.ufsUri);
    return inode.isInUfs && store?.isLink !== undefined && this.#sync.isLink(inode.id);
  }

  /** Loads the direct children of a directory; with "once", only if this was never done. */
  ensureListed(directoryId: InodeId, freshness: Freshness = ONCE): Promise<void> | void {
    if (isBarred(freshness)) return;
    const { view } = this.#parts.state;
    const directory = view.inode(directoryId);
    const path = view.pathOf(directoryId);
    if (directory?.kind !== "directory" || path === null) return;
    const list = (intervalMs: number) => {
      const walk = this.#walkAt(path, freshness);
      if (intervalMs !== 0) return this.#sync.ensureListed(directoryId, intervalMs, walk);
      const correct = this.#correctionIn(directoryId, path, freshness);
      return this.#sync.ensureListed(directoryId, 0, walk)?.then(correct);
    };
    if (directory.isListed) return this.#synced(path, freshness, list);
    const load = () => list(this.#mustBeNew(path, freshness) ? 0 : -1);
    if (isUnknown(directory)) return load();
    if (freshness.load === "always") return this.#restored.find(path).then(load);
    return this.#restored.ensureListed(path, load);
  }

  /** Like `ensureListed`, but a first listing answers as soon as the first children are loaded. */
  follow(directoryId: InodeId, freshness: Freshness): Prepared {
    const { view } = this.#parts.state;
    const directory = view.inode(directoryId);
    const isFirst = directory?.kind === "directory" && isUnknown(directory) && !isBarred(freshness);
    const path = isFirst ? view.pathOf(directoryId) : null;
    if (path === null) return this.ensureListed(directoryId, freshness);
    const walk = this.#walkAt(path, freshness);
    if (!this.#mustBeNew(path, freshness)) return this.#sync.follow(directoryId, walk);
    // A listing that runs already may lack the files that came before this call.
    if (this.#sync.questions.namesIn(directoryId).includes(null))
      return this.ensureListed(directoryId, freshness);
    const correct = this.#correctionIn(directoryId, path, freshness);
    return afterEachStep(this.#sync.follow(directoryId, walk), correct);
  }

  /** Windows of earlier calls serve only a call that accepts answers of their age. */
  #walkAt(path: Path, freshness: Freshness): WalkHint {
    const { walk = null, client } = freshness;
    if (walk !== null || client === undefined) return walk;
    const intervalMs = freshness.load === "always" ? 0 : this.#intervalAt(path, freshness);
    return intervalMs < 0 || intervalMs >= WINDOW_TTL_MS ? { detectFor: client } : null;
  }

  /** Called before a tree is compared with its store: a directory may be listed, and not loaded. */
  whenLoadedWithin(top: Path): Promise<void> {
    return this.#sync.whenLoadedWithin(top);
  }

  #intervalAt(path: Path, { syncIntervalMs }: Freshness): number {
    if (syncIntervalMs !== undefined) return syncIntervalMs;
    const { state, syncIntervalMs: otherwise } = this.#parts;
    const configured = state.view.pathConfigurations();
    if (configured.size === 0) return otherwise();
    for (let at = path; ; at = parentOf(at)) {
      const own = configured.get(at)?.find(({ name }) => name === SYNC_INTERVAL);
      if (own !== undefined) return parseDurationMs(own.value) ?? otherwise();
      if (at === ROOT_PATH) return otherwise();
    }
  }

  /**
   * Synchronizes a path. If the store fails, only calls that require current metadata fail; others
   * get cached metadata, at once while it is silent.
   */
  #synced(
    path: Path,
    freshness: Freshness,
    sync: (intervalMs: number) => Promise<void> | void,
  ): Promise<void> | void {
    if (freshness.load === "always") return sync(0);
    const intervalMs = this.#intervalAt(path, freshness);
    if (intervalMs >= 0 && this.#isSilent(path)) return;
    return sync(intervalMs)?.catch((error: unknown) => {
      if (!isStoreFailure(error)) throw error;
      this.#tell(path, error);
    });
  }

  #isSilent(path: Path): boolean {
    const { state, patience } = this.#parts;
    return patience.isSilent(state.view.mounts().resolve(path).mount.ufsUri);
  }

  #tell(path: Path, { message }: RockpoolError): void {
    const nowMs = this.#parts.world.clock.monotonicMs();
    if (nowMs - this.#toldFailureMs < TELL_FAILURE_EVERY_MS) return;
    this.#toldFailureMs = nowMs;
    this.#parts.onEvent({ kind: "syncFailed", path, message });
  }

  /** Shares only work that begins after the call: an earlier answer may lack a new file. */
  #shared(key: string, work: () => Promise<void>): Promise<void> {
    const join = () => this.#joined(key, work);
    return this.#running.get(key)?.then(join) ?? join();
  }

  #joined(key: string, work: () => Promise<void>): Promise<void> {
    const running = this.#running.get(key);
    if (running !== undefined) return running;
    const started = work().finally(() => this.#running.delete(key));
    this.#running.set(key, started);
    return started;
  }

  /** The deepest existing directory of a path, if its under store may have the next name. */
  #askable(walk: Walk, trustsListing: boolean): Unasked | null {
    const [name] = walk.missing;
    const directory = lastOf(walk);
    if (name === undefined || directory.kind !== "directory" || !directory.isInUfs) return null;
    if (trustsListing && directory.isListed) return null;
    if (name.startsWith(TEMPORARY_PREFIX)) return null;
    const depth = walk.names.length - walk.missing.length;
    const parent = `/${walk.names.slice(0, depth).join("/")}` as Path; // a prefix of a checked path
    return { directory, child: childOf(parent, name) };
  }

  async #loadPath(path: Path, made: Made): Promise<void> {
    const { state, intents } = this.#parts;
    const { view } = state;
    let attempts = 0;
    while (attempts < ATTEMPTS_MAX) {
      await intents.whenClear([view.mounts().resolve(path).ufsPath]);
      const next = this.#askable(view.walk(path), made !== null);
      if (next === null) return;
      const outcome = await this.#ask(next);
      if (outcome === "unusable") return;
      if (outcome === "missing") return this.#checkMissing(path, made, next);
      // Names are loaded one after the other, so only failed attempts count.
      if (outcome === "outdated") attempts += 1;
    }
    throw changesTooFast(path);
  }

  #ask(next: Unasked): Promise<Outcome> {
    const { state, intents } = this.#parts;
    const watch = intents.watch(state.view.mounts().resolve(next.child).ufsPath);
    const question = { directoryId: next.directory.id, name: nameOf(next.child) };
    return this.#sync.questions
      .during(question, () => this.#loadName(next, watch))
      .finally(() => intents.unwatch(watch));
  }

  /** A store whose folder or disk is away answers the same for every name. */
  async #checkMissing(path: Path, made: Made, { directory, child }: Unasked): Promise<void> {
    const { state, ufs } = this.#parts;
    const canBeAway = ufs(state.view.mounts().resolve(child).mount.ufsUri).knownDisk !== undefined;
    // A new directory counts as listed, and would hide the files that the store has in it.
    const makesDirectory = made === "directory" || child !== path;
    const mustKnow = made === null ? isUnknown(directory) : makesDirectory;
    if (canBeAway && mustKnow) await this.#sync.requireStore(directory.id);
  }

  async #loadName({ directory, child }: Unasked, watch: PlaceChanges): Promise<Outcome> {
    const { state, proposer, ufs, patience, blockSizeBytes, world } = this.#parts;
    const { view } = state;
    const { mount, ufsPath } = view.mounts().resolve(child);
    const store = patience.askable(ufs(mount.ufsUri), mount.ufsUri);
    const status = await store.status(pathWithinStore(ufsPath));
    // A directory above was moved meanwhile: the store may have answered for another one.
    // One that has left the cluster alone is loaded again.
    if (watch.isMoved || view.pathOf(directory.id) === null) return "outdated";
    if (status === null) return "missing";
    // Uses the requested name, since a store that ignores case may return another one.
    const fact = factOf({ ...status, name: nameOf(child) }, mount, {
      blockSizeBytes,
      nowMs: world.clock.wallMs(),
    });
    if (fact === null) return "unusable";
    const isLoaded = await proposer.proposeFacts(() => {
      const now = view.inode(directory.id);
      if (watch.isMoved || now?.kind !== "directory") return null;
      if (view.pathOf(now.id) !== parentOf(child)) return null;
      return loadedInto(now, { facts: [fact], blockSizeBytes, isListed: false });
    });
    return isLoaded ? "loaded" : "outdated";
  }
}
