/**
 * Synchronizes loaded metadata with the under stores. Each call says how old the last comparison
 * may be (`alluxio.user.file.metadata.sync.interval`); older metadata is first compared with the
 * store.
 *
 * Files that the store no longer has are removed. A changed file is replaced by one with a new id,
 * so that no worker mixes both versions. New files are added. Files that are not persisted yet
 * stay, and so do the directories above them. Only files that were known before the query can count
 * as missing, and names that the masters changed since then are ignored.
 *
 * Readers follow a first listing while it is journaled: see listing_progress.ts. Walks of a tree
 * get most listings without a query: see tree_walks.ts.
 *
 * The times of comparisons are kept in memory, and only the latest {@link TIMES_MAX}; a lost one
 * costs another query.
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";
import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import type { InodeId } from "../../../common/ids.ts";
import { LIST_BATCH } from "../../../common/limits.ts";
import { childOf, isWithin, type Path, ROOT_PATH } from "../../../common/path.ts";
import { pathWithinStore, type UfsRegistry } from "../../../ufs/ufs_uri.ts";
import {
  type TakePiece,
  TEMPORARY_PREFIX,
  type UfsStatus,
} from "../../../ufs/under_file_system.ts";
import type { World } from "../../../world/ports.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { hasRoomFor } from "../../commands/tree_moves.ts";
import type { UfsFact } from "../../model/command.ts";
import type { DirectoryInode, Inode } from "../../model/inode.ts";
import { lastOf } from "../../model/inode_tree.ts";
import type { Prepared } from "../../model/listing.ts";
import { isUfsWithin, type MountedPath, trimUfsUri } from "../../model/mount_table.ts";
import { SkippedNames } from "../../model/skipped_names.ts";
import type { NamespaceEvent } from "../master_event.ts";
import { type Proposer, SYSTEM } from "../proposer.ts";
import type { UfsIntents } from "../store_ops/ufs_intents.ts";
import { followLoads, ListingProgress, limitOf } from "./listing_progress.ts";
import { MovedObjects } from "./moved_objects.ts";
import type { PlaceChanges } from "./place_changes.ts";
import { RunningQuestions } from "./running_questions.ts";
import type { AskedStore, StorePatience } from "./store_patience.ts";
import { type Client, type Prefetched, type TreeWalk, TreeWalks } from "./tree_walks.ts";
import {
  ATTEMPTS_MAX,
  changesTooFast,
  FACTS_MAX,
  factOf,
  isSame,
  isUsableName,
  LINE_MAX,
  reachable,
  versionOf,
} from "./ufs_facts.ts";

/** Same as the default of Alluxio's `alluxio.master.ufs.path.cache.capacity`. */
const TIMES_MAX = 100_000;
/** Ends a listing whose further pieces would be ignored. */
const OUTDATED = new RockpoolError("CANCELLED", "The directory has changed during its listing");

/** A child that differs from the store: the inode to remove, and the metadata to add. */
type Difference = {
  readonly name: string;
  readonly gone: Inode | null;
  readonly fact: UfsFact | null;
};

/** A directory whose differences are being journaled. */
type Target = {
  readonly directoryId: InodeId;
  /**
   * Whether the masters changed this name since the store was queried, so that the answer is
   * ignored.
   */
  readonly isTouched: (name: string) => boolean;
  /** Whether the directory is complete after the last difference. */
  readonly isWhole: () => boolean;
};

/** Differences that are being journaled. */
type Settling = {
  readonly target: Target;
  batch: Difference[];
  /** Whether the previous entry was applied. */
  sent: Promise<boolean>;
  seenCount: number;
};

function settlingOf(target: Target): Settling {
  return { target, batch: [], sent: Promise.resolve(true), seenCount: 0 };
}

/** The location of an inode in its under store. */
type Place = MountedPath & {
  readonly isMountPoint: boolean;
  readonly store: AskedStore;
  /** The path within the store. */
  readonly within: string;
  /** Changes by the masters since the query, which the store's answer may or may not include. */
  readonly watch: PlaceChanges;
};

/**
 * The walk whose windows may answer a listing, or the client whose walk it may continue.
 * Null: the store is asked.
 */
export type WalkHint = TreeWalk | { readonly detectFor: Client } | null;

export type UfsSyncParts = {
  readonly state: MasterState;
  readonly proposer: Proposer;
  readonly intents: UfsIntents;
  readonly ufs: UfsRegistry;
  readonly patience: StorePatience;
  readonly world: Pick<World, "clock" | "timers">;
  readonly blockSizeBytes: number;
  readonly onEvent: (event: NamespaceEvent) => void;
};

/** Latest time by inode; the oldest are forgotten. */
class Moments {
  readonly #atMs = new BoundedMap<InodeId, number>(TIMES_MAX);

  get(id: InodeId): number {
    return this.#atMs.get(id) ?? Number.NEGATIVE_INFINITY;
  }

  note(id: InodeId, atMs: number): void {
    this.#atMs.delete(id);
    this.#atMs.set(id, atMs);
  }
}

/** Whether the inode is persisted and has no pending change. */
function isSettled(inode: Inode): boolean {
  return inode.isInUfs && inode.persistence === "PERSISTED";
}

export class UfsSync {
  readonly questions = new RunningQuestions();
  readonly #parts: UfsSyncParts;
  /** When each inode was last compared. */
  readonly #comparedMs = new Moments();
  /** When all children of each directory were last compared. */
  readonly #listedMs = new Moments();
  readonly #running = new Map<string, Promise<void>>();
  /** The running comparisons of children. */
  readonly #listings = new Map<InodeId, ListingProgress>();
  readonly #moved = new MovedObjects();
  readonly #walks: TreeWalks;

  constructor(parts: UfsSyncParts) {
    this.#parts = parts;
    this.#walks = new TreeWalks(parts);
    parts.state.onDistrusted((id) => {
      this.#listings.get(id)?.noteGap();
      const path = parts.state.view.pathOf(id);
      if (path !== null) this.#walks.distrust(path);
    });
  }

  /**
   * Compares the last existing inode of a path with the store, unless that was done within the
   * interval.
   * @param intervalMs 0: always; negative: never
   */
  ensureCompared(path: Path, intervalMs: number): Promise<void> | void {
    if (intervalMs < 0) return;
    const walk = this.#parts.state.view.walk(path);
    const inode = lastOf(walk);
    const { id, parentId, name, kind } = inode;
    // Missing children of a directory are loaded by the UfsLoader.
    if (!isSettled(inode) || (walk.missing.length > 0 && kind === "directory")) return;
    const sinceMs = this.#nowMs() - intervalMs;
    const isDone = () =>
      this.#comparedMs.get(id) > sinceMs || this.#listedMs.get(parentId) > sinceMs;
    const work = () =>
      this.questions.during({ directoryId: parentId, name }, () => this.#compare(id));
    return this.#round(`path ${id}`, isDone, work);
  }

  /** Compares the children of a directory in the same way; always if they were never listed. */
  ensureListed(
    directoryId: InodeId,
    intervalMs: number,
    walk: WalkHint = null,
  ): Promise<void> | void {
    const sinceMs = this.#nowMs() - intervalMs;
    const isDone = () =>
      this.#isListed(directoryId, intervalMs < 0 || this.#listedMs.get(directoryId) > sinceMs);
    const work = () => this.#list(directoryId, new ListingProgress(), walk);
    // The listing of another call may have come from a window that is older than this one.
    const isTooOld = () => intervalMs >= 0 && this.#listedMs.get(directoryId) < sinceMs;
    return this.#round(`list ${directoryId}`, isDone, work, isTooOld);
  }

  /** Loads the children of a directory that was never listed, and tells how far that has come. */
  follow(directoryId: InodeId, walk: WalkHint): Prepared {
    return followLoads({
      isDone: () => this.#isListed(directoryId, true),
      running: () => this.#listings.get(directoryId),
      start: () => {
        const progress = new ListingProgress();
        const work = this.#start(`list ${directoryId}`, () =>
          this.#list(directoryId, progress, walk),
        );
        work.catch(() => {}); // reported through `progress`
        return progress;
      },
    });
  }

  /** Waits for the end of the loads in a tree whose readers have names already. */
  async whenLoadedWithin(top: Path): Promise<void> {
    for (const [id, { hasBegun }] of [...this.#listings]) {
      const path = hasBegun ? this.#parts.state.view.pathOf(id) : null;
      if (path === null || !isWithin(top, path)) continue;
      await this.#running.get(`list ${id}`)?.catch(() => {}); // reported to its readers
    }
  }

  /** @throws RockpoolError UNAVAILABLE when the folder or disk of its mount is away */
  requireStore(directoryId: InodeId): Promise<void> {
    return this.#visit(directoryId, (place) => this.#requireStore(place).then(() => true));
  }

  #isListed(directoryId: InodeId, isFresh: boolean): boolean {
    const directory = this.#parts.state.view.inode(directoryId);
    return directory?.kind !== "directory" || !directory.isInUfs || (directory.isListed && isFresh);
  }

  #list(directoryId: InodeId, progress: ListingProgress, walk: WalkHint): Promise<void> {
    this.#listings.set(directoryId, progress);
    const work = this.questions.during({ directoryId, name: null }, () =>
      this.#compareChildren(directoryId, progress, walk),
    );
    return progress.during(work.finally(() => this.#listings.delete(directoryId)));
  }

  #nowMs(): number {
    return this.#parts.world.clock.monotonicMs();
  }

  /**
   * A call that arrives during a query waits for its end, and then for another query, since the
   * answer may be older than the call.
   * @param isTooOld whether the answer of a shared query does not serve this call
   */
  #round(
    key: string,
    isDone: () => boolean,
    work: () => Promise<void>,
    isTooOld = () => false,
  ): Promise<void> | void {
    if (isDone()) return;
    const next = async () => {
      await this.#running.get(key)?.catch(() => {}); // reported to the earlier call
      while (!isDone()) {
        const shared = this.#running.get(key);
        await (shared ?? this.#start(key, work));
        if (shared === undefined || !isTooOld()) return;
      }
    };
    return next();
  }

  #start(key: string, work: () => Promise<void>): Promise<void> {
    const running: Promise<void> = work().finally(() => {
      if (this.#running.get(key) === running) this.#running.delete(key);
    });
    this.#running.set(key, running);
    return running;
  }

  #factOf(status: UfsStatus, mount: MountedPath["mount"]): UfsFact | null {
    const { blockSizeBytes, world } = this.#parts;
    return factOf(status, mount, { blockSizeBytes, nowMs: world.clock.wallMs() });
  }

  #compare(id: InodeId): Promise<void> {
    const { state } = this.#parts;
    return this.#visit(id, async (place) => {
      const { mount, store, within, watch } = place;
      const begunMs = this.#nowMs();
      const inode = state.view.inode(id);
      // A missing root does not remove a mount: the store may be temporarily unreachable.
      if (inode === null || !isSettled(inode) || place.isMountPoint) return true;
      const { name, parentId } = inode;
      const found = await store.status(within);
      if (found === null) await this.#requireRoot(place);
      const status =
        found && (await this.#moved.recognize(store, { inode, status: found, path: within }));
      const fact = status === null ? null : this.#factOf({ ...status, name }, mount);
      if (fact === null || !isSame(inode, fact)) {
        const target = {
          directoryId: parentId,
          isTouched: () => watch.isMoved,
          isWhole: () => false,
        };
        const version = fact === null ? null : versionOf(inode, fact, store);
        if (!(await this.#settle(target, [{ name, gone: inode, fact: version }]))) return false;
      }
      if (watch.isMoved) return false;
      this.#comparedMs.note(id, begunMs);
      return true;
    });
  }

  /**
   * The children of a directory from a window. The namespace may know better by now, so a window
   * never replaces or removes a child, and adds none to a directory that is listed.
   */
  async #prefetched(
    hint: WalkHint,
    directory: DirectoryInode,
    known: ReadonlyMap<string, InodeId>,
    { store, mount }: Place,
  ): Promise<Prefetched | null> {
    const { view } = this.#parts.state;
    const path = view.pathOf(directory.id);
    if (hint === null || path === null || store.listTree === undefined) return null;
    const walk = "detectFor" in hint ? this.#walks.detect(hint.detectFor, path) : hint;
    const found = await this.#walks.enter(walk, path, store.listTree);
    if (found === null || (directory.isListed && found.children.length !== known.size)) return null;
    const confirmed = found.children.filter((child) => {
      const id = known.get(child.name);
      const inode = id === undefined ? null : view.inode(id);
      const fact = inode && this.#factOf(child, mount);
      return inode !== null && fact !== null && isSame(inode, fact);
    });
    return confirmed.length === known.size ? found : null;
  }

  async #compareChildren(
    directoryId: InodeId,
    progress: ListingProgress,
    walk: WalkHint,
  ): Promise<void> {
    const { view } = this.#parts.state;
    let hasVanished = false;
    await this.#visit(directoryId, async (place) => {
      const { store, within, watch } = place;
      const begunMs = this.#nowMs();
      const directory = view.inode(directoryId);
      if (directory?.kind !== "directory" || !directory.isInUfs) return true;
      const known = await this.#settledChildren(directoryId);
      const prefetched = await this.#prefetched(walk, directory, known, place);
      let isThere = false;
      const target = {
        directoryId,
        isTouched: (name: string) => watch.isMoved || watch.names.has(name),
        // A missing folder may still appear, and a file that is being removed may stay when the
        // store refuses.
        isWhole: () =>
          isThere &&
          !watch.isMoved &&
          !progress.hasGap &&
          [...watch.names].every((name) => view.childId(directoryId, name) !== null),
      };
      const settling = settlingOf(target);
      let hasPieces = false;
      let promised = "";
      const skipped = new SkippedNames();
      const skip = (name: string) => {
        if (!name.startsWith(TEMPORARY_PREFIX)) skipped.add(name);
        this.#skip(directory, place, name);
      };
      const take: TakePiece = async (listed, before) => {
        const children = await reachable(store, within, listed, skip);
        if (watch.isMoved) throw OUTDATED;
        hasPieces ||= listed.length > 0;
        const inodeOf = (name: string) => {
          const id = known.get(name);
          return id === undefined ? null : view.inode(id);
        };
        if (children.some(({ name }) => name < promised && isUsableName(name)))
          progress.noteDisorder();
        const found = await this.#moved.recognizeAll(store, within, children, inodeOf);
        await this.#add(settling, this.#differences(directory, known, found, place, skip));
        if (before === undefined || directory.isListed) return;
        // A known child that the store has not shown is removed at the end, so readers wait there.
        const [unseen = before] = known.keys();
        const limit = [limitOf(before), limitOf(unseen)].sort()[0] ?? "";
        promised = limit;
        if (!(await this.#send(settling))) throw OUTDATED;
        const reach = (isSent: boolean) => {
          if (isSent && !watch.isMoved) progress.reach(limit);
        };
        settling.sent.then(reach, () => {}); // reported at the next await
      };
      try {
        if (prefetched !== null) await take(prefetched.children);
        isThere = prefetched !== null || (await store.listInPieces(within, take));
      } catch (error) {
        if (error === OUTDATED || (watch.isMoved && isRockpoolError(error))) return false;
        throw error;
      }
      // The directory has vanished half way. The next attempt finds out what became of it.
      if (hasPieces && !isThere) {
        hasVanished = true;
        await settling.sent;
        return false;
      }
      if (known.size > 0) await (isThere ? this.#requireDisk(place) : this.#requireRoot(place));
      else if (!hasPieces && !directory.isListed)
        await (isThere ? this.#requireDisk(place) : this.#requireStore(place));
      await this.#add(settling, this.#missing(known));
      // Before the directory counts as listed, so that no reader takes it for complete.
      const note = skipped.commandFor(directory);
      const isInPlace = !watch.isMoved && view.chainOf(directoryId) !== null;
      if (note !== null && isInPlace) await this.#parts.proposer.propose(SYSTEM, note);
      if (!(await this.#finish(settling)) || watch.isMoved) return false;
      this.#listedMs.note(directoryId, prefetched?.askedMs ?? begunMs);
      return true;
    });
    // In an empty directory, readers would take the names that they have for all.
    if (hasVanished && progress.hasBegun) await this.#compare(directoryId);
  }

  async isLink(id: InodeId): Promise<boolean> {
    let isLink = false;
    await this.#visit(id, async ({ store, within, watch }) => {
      isLink = await store.isLink(within);
      return !watch.isMoved;
    });
    return isLink;
  }

  /**
   * Queries the location of an inode in its store, after pending changes there or above are done.
   * Repeats this when the inode was moved meanwhile.
   * @param look returns whether its result was applied
   */
  async #visit(id: InodeId, look: (place: Place) => Promise<boolean>): Promise<void> {
    const { state, intents, ufs } = this.#parts;
    const { view } = state;
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      const path = view.pathOf(id);
      if (path === null) return;
      const { mount, ufsPath } = view.mounts().resolve(path);
      await intents.whenClear([ufsPath], "above");
      const watch = intents.watch(ufsPath);
      try {
        if (watch.isMoved || view.pathOf(id) !== path) continue;
        const isMountPoint = mount.path === path;
        const within = pathWithinStore(ufsPath);
        const store = this.#parts.patience.askable(ufs(mount.ufsUri), mount.ufsUri);
        if (await look({ mount, ufsPath, isMountPoint, store, within, watch })) return;
      } finally {
        intents.unwatch(watch);
      }
    }
    throw changesTooFast(view.pathOf(id) ?? `inode ${id}`);
  }

  /**
   * Called before files count as removed, since a disk may only be unmounted temporarily.
   * @throws RockpoolError UNAVAILABLE when the mounted folder itself is missing, or its disk
   */
  async #requireRoot(place: Place): Promise<void> {
    const { mount, store } = place;
    const root = await store.status(pathWithinStore(trimUfsUri(mount.ufsUri)));
    if (root !== null) return this.#requireDisk(place);
    throw new RockpoolError(
      "UNAVAILABLE",
      `${mount.ufsUri}, which is mounted at ${mount.path}, is not there`,
      "Check the under store",
    );
  }

  /** The folder of the root's store is missing until the first file is written there. */
  async #requireStore(place: Place): Promise<void> {
    const { path, ufsUri } = place.mount;
    const isRoot = place.isMountPoint && path === ROOT_PATH;
    const mayBeNew = isRoot && ((await this.#parts.ufs(ufsUri).knownDisk?.()) ?? null) === null;
    return mayBeNew ? this.#requireDisk(place) : this.#requireRoot(place);
  }

  async #requireDisk({ mount, store, within }: Place): Promise<void> {
    const disk = await store.missingDisk(within);
    if (disk === null) return;
    // Another disk may be mounted within the store.
    const isInner = isUfsWithin(trimUfsUri(pathWithinStore(mount.ufsUri)), disk);
    const folder = isInner ? disk : mount.ufsUri;
    throw new RockpoolError(
      "UNAVAILABLE",
      `${folder}, which is shown below ${mount.path}, is empty, and the disk of ${disk} is not there`,
      `Mount that disk again. If its files are gone for good, put a file into ${folder}`,
    );
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#parts.world.timers.soon(resolve));
  }

  /**
   * The persisted children by name, without mount points. Files that are persisted later are not
   * included, so an older answer cannot make them count as removed.
   */
  async #settledChildren(directoryId: InodeId): Promise<Map<string, InodeId>> {
    const { view } = this.#parts.state;
    const found = new Map<string, InodeId>();
    const path = view.pathOf(directoryId);
    const mounts = view.mounts();
    const isMounted = (name: string) => path !== null && mounts.isMountPoint(childOf(path, name));
    for (let after: string | null = null; ; ) {
      const batch = view.children(directoryId, after, LIST_BATCH);
      for (const { name, id } of batch)
        if (isSettled(view.existing(id)) && !isMounted(name)) found.set(name, id);
      const last = batch[LIST_BATCH - 1];
      if (last === undefined) return found;
      after = last.name;
      await this.#pause();
    }
  }

  /** Reports a child that the namespace cannot show, at the first listing of its directory. */
  #skip({ isListed }: DirectoryInode, { ufsPath }: Place, name: string): void {
    if (isListed) return;
    this.#parts.onEvent({ kind: "ufsNameSkipped", ufsPath, name: name.slice(0, LINE_MAX) });
  }

  /** @yields null for a child without a difference */
  *#differences(
    directory: DirectoryInode,
    known: Map<string, InodeId>,
    children: readonly UfsStatus[],
    place: Place,
    skip: (name: string) => void,
  ): Generator<Difference | null> {
    const { mount, store } = place;
    const { view } = this.#parts.state;
    const path = view.pathOf(directory.id);
    if (path === null) return;
    for (const child of children) {
      const fact = this.#factOf(child, mount);
      if (fact === null || !hasRoomFor(path, fact.name)) {
        skip(child.name);
        yield null;
        continue;
      }
      const { name } = fact;
      const id = known.get(name);
      known.delete(name);
      const inode = id === undefined ? view.child(directory.id, name) : view.inode(id);
      const isMissing = id === undefined && inode === null;
      const isIncomplete =
        fact.isDirectory &&
        inode?.kind === "directory" &&
        (!inode.isInUfs || (inode.createdMs === 0 && view.rules() >= 2));
      if (isMissing || isIncomplete) yield { name, gone: null, fact };
      else if (id === undefined || inode === null || isSame(inode, fact)) yield null;
      else yield { name, gone: inode, fact: versionOf(inode, fact, store) };
    }
  }

  /** @yields null for a child that was removed meanwhile */
  *#missing(known: ReadonlyMap<string, InodeId>): Generator<Difference | null> {
    for (const [name, id] of known) {
      const gone = this.#parts.state.view.inode(id);
      yield gone === null ? null : { name, gone, fact: null };
    }
  }

  /** @returns false when the directory changed meanwhile */
  async #settle(target: Target, differences: Iterable<Difference | null>): Promise<boolean> {
    const settling = settlingOf(target);
    await this.#add(settling, differences);
    return this.#finish(settling);
  }

  /** Journals differences in entries of limited size; prepares the next entry meanwhile. */
  async #add(settling: Settling, differences: Iterable<Difference | null>): Promise<void> {
    for (const difference of differences) {
      settling.seenCount += 1;
      if (settling.seenCount % LIST_BATCH === 0) await this.#pause();
      if (difference === null) continue;
      const { gone } = difference;
      // A directory with files that are not persisted stays.
      if (gone?.kind === "directory" && !(await this.#empty(gone.id))) continue;
      if (settling.batch.length === FACTS_MAX && !(await this.#send(settling))) return;
      settling.batch.push(difference);
    }
  }

  /** @returns false when the previous entry was not applied; then no more are sent */
  async #send(settling: Settling): Promise<boolean> {
    const { target, batch, sent } = settling;
    if (!(await sent)) return false;
    settling.batch = [];
    settling.sent = this.#propose(target, batch, false);
    settling.sent.catch(() => undefined); // reported at the next await
    return true;
  }

  async #finish({ target, batch, sent }: Settling): Promise<boolean> {
    return (await sent) && this.#propose(target, batch, true);
  }

  async #propose(
    { directoryId, isTouched, isWhole }: Target,
    found: readonly Difference[],
    isLast: boolean,
  ): Promise<boolean> {
    const { state, proposer, blockSizeBytes } = this.#parts;
    const directory = state.view.inode(directoryId);
    if (directory?.kind !== "directory") return true;
    const make = () => {
      const now = state.view.inode(directoryId);
      const { childVersion, isListed: wasListed } = now?.kind === "directory" ? now : directory;
      const differences = found.filter(({ name }) => !isTouched(name));
      const isListed = isLast && !wasListed && isWhole();
      const gone = differences.flatMap(({ gone: inode }) =>
        inode === null ? [] : { id: inode.id, fingerprint: inode.ufsFingerprint },
      );
      const facts = differences.flatMap(({ fact }) => fact ?? []);
      const rest = { directoryId, childVersion, facts, blockSizeBytes, isListed };
      // Additions alone use the older command, which older builds know too.
      return gone.length === 0
        ? ({ kind: "loadedFromUfs", ...rest } as const)
        : ({ kind: "syncedWithUfs", gone, ...rest } as const);
    };
    const command = make();
    const isEmpty = command.kind === "loadedFromUfs" && command.facts.length === 0;
    if (isEmpty && !command.isListed) return true;
    return (await proposer.proposeFacts(make)) || state.view.inode(directoryId) === null;
  }

  /**
   * Removes all persisted files from a directory that the store no longer has.
   * @returns whether the directory is empty
   */
  async #empty(directoryId: InodeId): Promise<boolean> {
    const { view } = this.#parts.state;
    let isBack = false;
    await this.#visit(directoryId, async ({ store, within, watch }) => {
      const known = await this.#settledChildren(directoryId);
      // Queried again, since others may have created the directory anew.
      isBack = (await store.status(within))?.isDirectory === true;
      if (isBack) return true;
      const gone = function* () {
        for (const [name, id] of known) {
          const inode = view.inode(id);
          yield inode === null ? null : { name, gone: inode, fact: null };
        }
      };
      const isTouched = (name: string) => watch.isMoved || watch.names.has(name);
      const target = { directoryId, isTouched, isWhole: () => false };
      return (await this.#settle(target, gone())) && !watch.isMoved;
    });
    const directory = view.inode(directoryId);
    return !isBack && (directory?.kind !== "directory" || directory.childCount === 0);
  }
}
