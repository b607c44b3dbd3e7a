/**
 * Decides which names and directories a call needs from the under stores, how recent they must be,
 * and whether it can do without a store that fails. Metadata is loaded on demand, and synced when
 * it is older than the call's interval (`alluxio.user.file.metadata.sync.interval`).
 * @module
 */

import type { InodeId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import { isWithin, nameOf, type Path, parentOf } from "../../../base/common/path.ts";
import { TEMPORARY_PREFIX } from "../../../ufs/under_file_system.ts";
import type { Call, LoadMetadata } from "../../model/api.ts";
import type { DirectoryInode, Inode } from "../../model/inode.ts";
import { lastOf, targetOf, type Walk } from "../../model/inode_tree.ts";
import { wasListedBefore, wasOnlyCached } from "../../model/listed_before.ts";
import type { Listed, Prepared } from "../../model/listing.ts";
import { isUfsWithin, ufsParentOf } from "../../model/mount_table.ts";
import { SkippedNames } from "../../model/skipped_names.ts";
import { isStoreFailure } from "../leader_error.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import { asStoreWait } from "../store_wait.ts";
import { isSettled } from "./difference.ts";
import { DirectoryRenewals } from "./directory_renewals.ts";
import type { PathSettings } from "./path_settings.ts";
import { StoreDirectory } from "./store_directory.ts";
import { CACHED, EVER, type StoreKnowledge } from "./store_knowledge.ts";
import { StoreQueries } from "./store_queries.ts";
import type { SyncParts } from "./sync_parts.ts";
import { type Prefetched, type TreeWalk, type WalkHint, WINDOW_TTL_MS } from "./tree_walks.ts";
import { ATTEMPTS_MAX, changesTooFast } from "./ufs_facts.ts";

/**
 * Reports failures of synchronization only once in this time, since every call to an unreachable
 * store fails.
 */
const TELL_FAILURE_EVERY_MS = 60_000;
/** A create in a bucket reuses a lookup of its name that began so recently. */
const LOOKUP_REUSE_MS = 2000;

/** How current the answer to a call must be. */
export type Freshness = {
  readonly load: LoadMetadata;
  /** See Call. */
  readonly syncIntervalMs: number | undefined;
  readonly listsCurrent?: boolean | undefined;
  readonly client?: Call["client"];
  readonly times?: Call["times"];
  /** No caller is going to be shown the listing. */
  readonly isUnasked?: boolean;
  /** Set by a recursive call. */
  readonly walk?: TreeWalk | undefined;
};

export function freshnessFor(
  call: Pick<Call, "syncIntervalMs" | "listsCurrent" | "client" | "times">,
  load: LoadMetadata = "once",
  walk?: TreeWalk,
): Freshness {
  const { syncIntervalMs, listsCurrent, client, times } = call;
  return { load, syncIntervalMs, listsCurrent, client, times, walk };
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

/** The observations that a call accepts as proof that the store lacks a name. */
type Search = {
  readonly sinceMs: number;
  /** Set where any listing will do. */
  readonly made: Made;
  readonly isWrite: boolean;
};

/** Nothing when the namespace has the answer, so that most calls need no promise. */
type Work = Promise<void> | void;

function andThen(first: Work, next: () => Work): Work {
  return first === undefined ? next() : first.then(next);
}

/** The first missing name of a path, if the store of its directory may have it. */
function missingOn(walk: Walk, trustsListing: boolean) {
  const [name] = walk.missing;
  const parent = lastOf(walk);
  if (name === undefined || parent.kind !== "directory" || !parent.isInUfs) return null;
  if ((trustsListing && parent.isListed) || name.startsWith(TEMPORARY_PREFIX)) return null;
  return { parent, parentId: parent.id, name };
}

/** The highest unpersisted directory of a path, below the last persisted one. */
function unpersistedOn({ inodes }: Walk): DirectoryInode | null {
  const inode = inodes[inodes.findLastIndex(({ isInUfs }) => isInUfs) + 1];
  return inode?.kind === "directory" ? inode : null;
}

/** For internal work of the masters. */
const ONCE = freshnessFor({ syncIntervalMs: -1 });
const NOW = freshnessFor({ syncIntervalMs: 0 });

export class UfsLoader {
  readonly #parts: SyncParts;
  readonly #settings: PathSettings;
  readonly #queries: StoreQueries;
  readonly #known: StoreKnowledge;
  readonly #renewals: DirectoryRenewals;
  #toldFailureMs = -Infinity;

  constructor(parts: SyncParts) {
    this.#parts = parts;
    this.#settings = parts.settings;
    this.#queries = new StoreQueries(parts);
    this.#known = this.#queries.known;
    this.#renewals = new DirectoryRenewals(parts, this.#queries);
  }

  /** Syncs a path if that is due, and loads the parts of it that only the store has. */
  ensureLoaded(path: Path, freshness: Freshness = ONCE): Work {
    return asStoreWait(freshness, this.#ensureLoaded(path, freshness));
  }

  #ensureLoaded(path: Path, freshness: Freshness): Work {
    if (isBarred(freshness) || this.#isStaging(path, freshness)) return;
    const sinceMs = this.#sinceMs(path, freshness);
    const load = () => this.#load(path, { sinceMs, made: null, isWrite: false });
    if (sinceMs === CACHED) return load();
    const walk = this.#walk(path);
    const isMissing = walk.missing.length > 0 && lastOf(walk).kind === "directory";
    if (isMissing) return andThen(load(), () => this.#renew(path, freshness, sinceMs));
    const sync = () => andThen(this.#sync(path, freshness, sinceMs), load);
    return andThen(this.#renew(path, freshness, sinceMs, walk), sync);
  }

  /** Counts a use of a path, and waits for a listing that saves its lookup. */
  #renew(path: Path, freshness: Freshness, sinceMs: number, walk = this.#walk(path)): Work {
    const [parent, inode] = [walk.inodes.at(-2), targetOf(walk)];
    const intervalMs = this.#intervalAt(path, freshness);
    if (intervalMs <= 0 || parent?.kind !== "directory" || inode?.isInUfs !== true) return;
    const isOwn = this.#known.isOwn(parent, sinceMs) && this.#settings.cachesAbsence(path);
    if (isOwn && this.#known.isFresh(inode, sinceMs)) return;
    const renewal = this.#renewals.noteUse(parent, inode, intervalMs);
    if (renewal === undefined || this.#known.isFresh(inode, sinceMs)) return;
    return this.#orCached(path, freshness, () => renewal);
  }

  /** Where absence is cached, one listing also saves the lookups of many new names. */
  #renewForAbsent(path: Path, freshness: Freshness, sinceMs: number): Work {
    const next = missingOn(this.#walk(path), false);
    const intervalMs = this.#intervalAt(path, freshness);
    if (next === null || intervalMs <= 0 || !this.#settings.cachesAbsence(path)) return;
    if (this.#known.isComplete(next.parent, sinceMs)) return;
    const renewal = this.#renewals.noteUse(next.parent, next, intervalMs);
    return renewal && this.#orCached(path, freshness, () => renewal);
  }

  /** For how much longer the children of a directory need no sync; at most 0 when one is due. */
  freshForMs({ inode, path }: Listed, freshness: Freshness): number {
    const intervalMs = this.#intervalAt(path, freshness);
    if (intervalMs < 0) return Infinity;
    if (!inode.isInUfs) return intervalMs;
    const { listedMs, createdMs } = this.#known.of(inode.id);
    const knownMs = Math.max(listedMs, this.#settings.cachesAbsence(path) ? createdMs : CACHED);
    return knownMs + intervalMs - this.#queries.now();
  }

  /** For how much longer no store is asked for the names that a directory lacks. */
  absentForMs(inode: DirectoryInode, path: Path, freshness: Freshness): number {
    if (!inode.isListed || !this.#settings.cachesAbsence(path)) return 0;
    for (const configured of this.#parts.state.view.pathConfigurations().keys())
      if (configured !== path && isWithin(path, configured as Path)) return 0;
    const intervalMs = this.#intervalAt(path, freshness);
    if (intervalMs < 0) return Infinity;
    const { listedMs, createdMs } = this.#known.of(inode.id);
    const knownMs = Math.max(createdMs, inode.isInUfs ? listedMs : CACHED);
    return Math.max(0, knownMs + intervalMs - this.#queries.now());
  }

  /** Lists a directory whose sync is due, if its lookups have paid for that. */
  listForLease({ inode, path }: Listed, freshness: Freshness): Work {
    if (inode.kind !== "directory" || this.freshForMs({ inode, path }, freshness) > 0) return;
    const intervalMs = this.#intervalAt(path, freshness);
    const renewal = intervalMs > 0 ? this.#renewals.noteLease(inode, intervalMs) : undefined;
    return renewal && this.#orCached(path, freshness, () => renewal);
  }

  /** Lists a directory whose sync is due within `aheadMs`, or within half of its interval. */
  listAhead({ inode, path }: Listed, freshness: Freshness, aheadMs: number): Work {
    const intervalMs = this.#intervalAt(path, freshness);
    const syncIntervalMs = Math.max(intervalMs / 2, intervalMs - aheadMs);
    const ahead = { ...freshnessFor({ syncIntervalMs }), isUnasked: true };
    if (intervalMs > 0) return this.ensureListed(inode.id, ahead);
  }

  /**
   * Like `ensureLoaded`, before a path is created. Without a sync interval, a directory's listing
   * is trusted, which saves a query for each new file. With one, the directory is synced too, since
   * a file that has replaced it would keep the new one from being persisted.
   */
  ensureLoadedForWrite(path: Path, freshness: Freshness, made: Inode["kind"]): Work {
    return asStoreWait(freshness, this.#ensureLoadedForWrite(path, freshness, made));
  }

  #ensureLoadedForWrite(path: Path, freshness: Freshness, made: Inode["kind"]): Work {
    if (this.#isStaging(path, freshness)) return;
    const sinceMs = this.#sinceMs(path, freshness);
    if (sinceMs === CACHED) return this.#load(path, { sinceMs, made, isWrite: true });
    const lookUp = () => this.#load(path, { sinceMs, made: null, isWrite: true });
    // While the store is away, a listing answers for it.
    const load = () => {
      const isListed = missingOn(this.#walk(path), false)?.parent.isListed === true;
      if (!isListed || this.#intervalAt(path, freshness) === 0) return lookUp();
      return this.#orCached(path, NOW, async () => lookUp());
    };
    return andThen(this.#sync(path, freshness, sinceMs), () =>
      andThen(this.#renewForAbsent(path, freshness, sinceMs), load),
    );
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

  /**
   * Syncs a persisted file before an unpersisted one replaces it, unless the store does not answer.
   * The store keeps it meanwhile, and only the version that the namespace knows is replaced.
   */
  async syncReplaced(path: Path): Promise<void> {
    const isPersisted = targetOf(this.#walk(path))?.persistence === "PERSISTED";
    if (isPersisted) await this.ensureLoaded(path, NOW);
  }

  /**
   * Called before a listing says that its path is missing, which S3 shows as an empty listing.
   * @throws RockpoolError UNAVAILABLE when only the store can know that, and it is away
   */
  async confirmMissing(path: Path, freshness: Freshness): Promise<void> {
    const next = isBarred(freshness) ? null : missingOn(this.#walk(path), true);
    if (next !== null) await this.#inStore(next.parent)?.requireStore();
  }

  /** The file at or above a path, if it hides keys of its bucket that begin with its name. */
  async fileOverKeys(path: Path, freshness: Freshness): Promise<Inode | null> {
    const { view } = this.#parts.state;
    const file = lastOf(this.#walk(path));
    const own = file.kind === "file" && file.isInUfs ? view.pathOf(file.id) : null;
    if (own === null || isBarred(freshness) || !this.#isInBucket(own)) return null;
    const parent = view.existing(file.parentId);
    const [sinceMs, askedMs] = [Math.max(EVER, this.#sinceMs(own, freshness)), this.#queries.now()];
    const isWhole = parent.kind === "directory" && SkippedNames.of(parent).count === 0;
    if (isWhole && this.#known.isComplete(parent, sinceMs)) return null;
    if (this.#known.of(file.id).listedMs >= sinceMs) return null;
    const found: { file: Inode | null } = { file: null };
    await this.#orCached(own, freshness, async () => {
      const { store, within } = new StoreDirectory(this.#parts, own);
      if (await store.hasKeysBelow(within)) found.file = file;
      else this.#known.note(file.id, { listedMs: askedMs });
    });
    return found.file;
  }

  /**
   * Called before a file is opened. No worker reads an empty one, so none would notice that it has
   * grown in its store. One that is still empty there keeps its attributes, whatever its version.
   */
  ensureNotGrown(path: Path): Work {
    const file = targetOf(this.#walk(path));
    if (file?.kind !== "file" || file.persistence !== "PERSISTED" || file.lengthBytes > 0) return;
    return this.#orCached(path, NOW, async () => {
      const directory = new StoreDirectory(this.#parts, parentOf(path));
      const { store, isOfObjects } = directory;
      // The status of an empty object would take a listing, too.
      const found = await (isOfObjects ? store.versionOf : store.status)(
        directory.pathOf(nameOf(path)),
      );
      if (found !== null && found.lengthBytes > 0) await this.ensureLoaded(path, NOW);
    });
  }

  /** Whether a directory is a symbolic link in its store. The namespace does not record that. */
  async isLink({ path, inode }: Listed): Promise<boolean> {
    const { state, ufs } = this.#parts;
    const store = storeIfUsable(ufs, state.view.mounts().resolve(path).mount.ufsUri);
    return (
      inode.isInUfs && store?.capabilities.disks !== undefined && this.#queries.isLink(inode.id)
    );
  }

  /** Like `ensureLoaded`, before a path is listed. A file is its own listing. */
  ensureLoadedForListing(path: Path, freshness: Freshness): Work {
    const isFile = this.#isCurrent(path, freshness) && targetOf(this.#walk(path))?.kind === "file";
    const syncs = isFile && !isBarred(freshness) && !this.#isStaging(path, freshness);
    return this.ensureLoaded(path, syncs ? { ...freshness, syncIntervalMs: 0 } : freshness);
  }

  /** Loads the direct children of a directory; with "once", only if this was never done. */
  ensureListed(directoryId: InodeId, freshness: Freshness = ONCE): Work {
    return asStoreWait(freshness, this.#list(directoryId, freshness, false))?.then(() => {});
  }

  /** Like `ensureListed`, but a first listing answers as soon as the first children are loaded. */
  follow(directoryId: InodeId, freshness: Freshness): Prepared {
    return asStoreWait(freshness, this.#list(directoryId, freshness, true));
  }

  /** See `StoreQueries.loadFromWindow`. A store that fails has no window. */
  async loadFromWindow({ inode, path }: Listed, freshness: Freshness, isReached: boolean) {
    if (inode.kind !== "directory" || !(inode.isListed || isUnknown(inode))) return null;
    const sinceMs = this.#sinceMs(path, freshness);
    const isOwn = this.#known.isOwn(inode, sinceMs) && this.#settings.cachesAbsence(path);
    if (isOwn || this.#isStaging(path, freshness)) return null;
    const query = { sinceMs, walk: this.#walkAt(path, freshness) };
    const loaded: { window: Prefetched | null } = { window: null };
    await this.#orCached(path, freshness, async () => {
      loaded.window = await this.#queries.loadFromWindow(inode.id, query, isReached);
    });
    return loaded.window;
  }

  /**
   * The part of a path about which anything is cached, be it only absence. A call for the rest
   * would ask the store anyway.
   */
  cachedPartOf(path: Path): Path {
    const { view } = this.#parts.state;
    const next = missingOn(view.walk(path), true);
    const parent = next !== null && isUnknown(next.parent) ? view.pathOf(next.parentId) : null;
    if (next === null || parent === null) return path;
    return this.#queries.mayDeny(next, view.mounts().resolve(parent).ufsPath) ? path : parent;
  }

  /** Called before a tree is compared with its store: a directory may be listed, and not loaded. */
  whenLoadedWithin(top: Path): Promise<void> {
    return this.#queries.whenLoadedWithin(top);
  }

  /** Syncs the last existing inode of a path; if that is gone, the one above it too. */
  #sync(path: Path, freshness: Freshness, sinceMs: number): Work {
    const inode = lastOf(this.#walk(path));
    if (this.#known.isOwn(inode, sinceMs) && this.#isInBucket(path)) return;
    if (!inode.isInUfs && !isSettled(this.#parts.state.view, inode))
      return this.#merge(path, sinceMs);
    if (this.#known.isFresh(inode, sinceMs)) return;
    return this.#orCached(path, freshness, async () => {
      await this.#queries.lookUp(inode, sinceMs);
      const isGone = inode.kind === "directory" && lastOf(this.#walk(path)).id === inode.parentId;
      if (isGone) await this.#sync(path, freshness, sinceMs);
    });
  }

  /** Like `#mergeAll`, but does without a store that fails: unpersisted paths do not need it. */
  #merge(path: Path, sinceMs: number): Work {
    const walk = this.#walk(path);
    const top = lastOf(walk).kind === "file" ? null : unpersistedOn(walk);
    if (top === null) return;
    // The backup's cluster may have persisted files there since.
    if (this.#isRestored(top)) {
      const merged = this.#orRestored(path, () => this.#mergeAll(path, Math.max(sinceMs, EVER)));
      return merged.catch((error: unknown) => this.#tolerate(path, error));
    }
    if (this.#known.isFresh(top, sinceMs)) return;
    return this.#orCached(path, NOW, () => this.#mergeAll(path, sinceMs));
  }

  /** Looks up the unpersisted directories of a path, which others may have made in the store. */
  async #mergeAll(path: Path, sinceMs: number): Promise<void> {
    const top = unpersistedOn(this.#walk(path));
    if (top === null) return;
    await this.#queries.lookUp(top, sinceMs);
    if (this.#parts.state.view.inode(top.id)?.isInUfs === true) await this.#mergeAll(path, sinceMs);
  }

  /** Whether an unpersisted directory comes from a backup, and was not looked for since. */
  #isRestored(directory: DirectoryInode): boolean {
    if (!wasOnlyCached(directory) || this.#known.isFresh(directory, EVER)) return false;
    const parent = this.#parts.state.view.existing(directory.parentId);
    return parent.kind === "directory" && !parent.isListed;
  }

  #load(path: Path, search: Search): Work {
    const walk = this.#walk(path);
    const load = (now: Walk) =>
      this.#soughtOn(path, now, search) === null ? undefined : this.#loadNames(path, search);
    if (lastOf(walk).isInUfs || lastOf(walk).kind === "file") return load(walk);
    const isSought = search.made === null && walk.missing.length > 0;
    const isOwn =
      isSought &&
      this.#settings.cachesAbsence(path) &&
      this.#known.isOwn(lastOf(walk), search.sinceMs);
    const merged = this.#merge(
      path,
      isSought && !isOwn ? this.#absentSinceMs(path, search) : CACHED,
    );
    return merged?.then(() => load(this.#walk(path)));
  }

  /** The first missing name of a path, unless its store is known to lack it. */
  #soughtOn(path: Path, walk: Walk, search: Search) {
    const next = missingOn(walk, search.made !== null);
    if (next === null) return null;
    if (this.#settings.cachesAbsence(path) && this.#known.isComplete(next.parent, search.sinceMs)) {
      mark("absence.knownByListing");
      return null;
    }
    if (!this.#known.isAbsent(next, this.#absentSinceMs(path, search))) return next;
    mark("absence.knownByLookup");
    return null;
  }

  /** The time from which a lookup that found nothing still counts. */
  #absentSinceMs(path: Path, { sinceMs, isWrite }: Search): number {
    if (this.#settings.cachesAbsence(path)) return sinceMs;
    const reuseMs = isWrite && this.#isInBucket(path) ? LOOKUP_REUSE_MS : 0;
    return Math.max(sinceMs, this.#queries.now() - reuseMs);
  }

  #isInBucket(path: Path): boolean {
    const { state, ufs } = this.#parts;
    return (
      storeIfUsable(ufs, state.view.mounts().resolve(path).mount.ufsUri)?.capabilities.objects !==
      undefined
    );
  }

  /** Looks up the missing names of a path, from the top down. */
  async #loadNames(path: Path, search: Search): Promise<void> {
    const { sinceMs, made, isWrite } = search;
    let walk = this.#walk(path);
    for (let left = ATTEMPTS_MAX * walk.names.length; left >= 0; left--) {
      const next = this.#soughtOn(path, walk, search);
      if (next === null) return;
      const isAbsent = await this.#queries.lookUp(
        next,
        sinceMs,
        !isWrite && walk.missing.length === 1,
      );
      walk = this.#walk(path);
      if (!isAbsent || lastOf(walk).id !== next.parentId) continue;
      // A new directory counts as listed, and would hide the files of a disk that is missing now.
      const makesDirectory = made === "directory" || walk.missing.length > 1;
      const mustKnow = made === null ? isUnknown(next.parent) : makesDirectory;
      const directory = mustKnow ? this.#inStore(next.parent) : null;
      return directory?.canBeMissing === true ? directory.requireStore() : undefined;
    }
    throw changesTooFast(path);
  }

  #list(id: InodeId, freshness: Freshness, streams: boolean): Prepared {
    const { view } = this.#parts.state;
    const directory = view.inode(id);
    const path = view.pathOf(id);
    if (isBarred(freshness) || directory?.kind !== "directory" || path === null) return;
    if (this.#isStaging(path, freshness)) return;
    // A first listing may take longer than the interval, and is followed all the same.
    const isSynced = directory.isListed || this.#intervalAt(path, freshness) === 0;
    const sinceMs = isSynced ? this.#listedSinceMs(path, freshness) : CACHED;
    if (directory.isListed && sinceMs === CACHED) return;
    if (this.#known.isOwn(directory, sinceMs) && this.#settings.cachesAbsence(path)) return;
    const walk = this.#walkAt(path, freshness);
    const query = { sinceMs, walk, isUnasked: freshness.isUnasked === true };
    if (isUnknown(directory)) return this.#queries.list(id, { ...query, streams });
    const list = async () => {
      const top = directory.isInUfs ? null : unpersistedOn(view.walk(path));
      if (top !== null && this.#isRestored(top)) await this.#mergeAll(path, EVER);
      await this.#queries.list(id, { ...query, streams: false });
    };
    const isCached = directory.isListed || freshness.load === "always";
    return isCached ? this.#orCached(path, freshness, list) : this.#orRestored(path, list);
  }

  /** Windows of earlier calls serve only a call that accepts answers of their age. */
  #walkAt(path: Path, freshness: Freshness): WalkHint {
    const { walk = null, client } = freshness;
    if (walk !== null || client === undefined || this.#isCurrent(path, freshness)) return walk;
    const intervalMs = this.#intervalAt(path, freshness);
    return intervalMs < 0 || intervalMs >= WINDOW_TTL_MS ? { detectFor: client } : null;
  }

  /** Only a call that insists on a sync looks in the store for a job's own staging directory. */
  #isStaging(path: Path, freshness: Freshness): boolean {
    return this.#parts.staging.isUnstored(path) && this.#intervalAt(path, freshness) !== 0;
  }

  #isCurrent(path: Path, { listsCurrent, syncIntervalMs }: Freshness): boolean {
    if (listsCurrent !== true || syncIntervalMs !== undefined) return false;
    return !this.#settings.isSyncIntervalSet(path);
  }

  #listedSinceMs(path: Path, freshness: Freshness): number {
    return this.#isCurrent(path, freshness) ? this.#queries.now() : this.#sinceMs(path, freshness);
  }

  #sinceMs(path: Path, freshness: Freshness): number {
    const intervalMs = this.#intervalAt(path, freshness);
    return intervalMs < 0 ? CACHED : this.#queries.now() - intervalMs;
  }

  #intervalAt(path: Path, { load, syncIntervalMs }: Freshness): number {
    if (load === "always") return 0;
    return syncIntervalMs ?? this.#settings.syncIntervalMs(path);
  }

  /**
   * Falls back to cached metadata if the store fails or is silent, unless the sync is forced. A
   * periodic sync also skips a path that the cluster is changing there: readers see the old state.
   */
  #orCached(path: Path, freshness: Freshness, sync: () => Promise<void>): Work {
    const { state, breakerOf } = this.#parts;
    if (freshness.load === "always") return sync();
    const { mount, ufsPath } = state.view.mounts().resolve(path);
    if (breakerOf(mount.ufsUri).isOpen()) return;
    const isPeriodic = this.#intervalAt(path, freshness) > 0;
    const synced = isPeriodic ? this.#untilReserved(ufsPath, sync) : sync();
    return synced.catch((error: unknown) => this.#tolerate(path, error));
  }

  /** Waits for a sync only as long as no change has reserved its path, or one above it. */
  #untilReserved(ufsPath: string, sync: () => Promise<void>): Promise<void> {
    const { state, intents } = this.#parts;
    const covers = (reserved: string) => isUfsWithin(reserved, ufsPath);
    if ([...intents.pendingPaths(ufsParentOf(ufsPath))].some(covers)) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const unsubscribe = state.onStoreChange((change) => {
        if (change.kind === "reserved" && change.ufsPaths.some(covers)) resolve();
      });
      void sync().then(resolve, reject).finally(unsubscribe);
    });
  }

  /** Falls back to what a backup knew while the store is away, but passes refusals on. */
  async #orRestored(path: Path, sync: () => Promise<void>): Promise<void> {
    const { state, breakerOf, intents } = this.#parts;
    const breaker = breakerOf(state.view.mounts().resolve(path).mount.ufsUri);
    const known = await breaker.downError();
    if (known !== null) return this.#tolerate(path, known);
    for (let attempt = 1; ; attempt++)
      try {
        return await sync();
      } catch (error) {
        if (!isStoreFailure(error) || error.status === "PERMISSION_DENIED") throw error;
        const isLost = (await breaker.goesDown(error)) || (await this.#lacksDisk(path));
        await intents.whenClear([]); // throws when this master leads no more
        if (isLost) return this.#tolerate(path, error);
        if (attempt === 2) throw error;
      }
  }

  async #lacksDisk(path: Path): Promise<boolean> {
    const { store, within } = new StoreDirectory(this.#parts, path);
    return (await store.missingDisk(within)) !== null;
  }

  #tolerate(path: Path, error: unknown): void {
    if (!isStoreFailure(error)) throw error;
    mark("sync.failureTolerated");
    const nowMs = this.#parts.world.clock.monotonicMs();
    if (nowMs - this.#toldFailureMs < TELL_FAILURE_EVERY_MS) return;
    this.#toldFailureMs = nowMs;
    this.#parts.onEvent({ kind: "syncFailed", path, message: error.message });
  }

  #walk(path: Path): Walk {
    return this.#parts.state.view.walk(path);
  }

  #inStore({ id }: DirectoryInode): StoreDirectory | null {
    const path = this.#parts.state.view.pathOf(id);
    return path === null ? null : new StoreDirectory(this.#parts, path);
  }
}
