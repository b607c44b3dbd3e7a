/**
 * Looks names up and lists directories, unless an observation is recent enough for the call.
 *
 * Each call names the time `sinceMs` from which it accepts observations. One query runs for a name
 * or directory at a time. Calls that it does not satisfy wait for its end, and share the next one.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { isWithin, type Path } from "../../../base/common/path.ts";
import { SingleFlight } from "../../../base/world/concurrency.ts";
import { joinPieces } from "../../../ufs/under_file_system.ts";
import type { Inode } from "../../model/inode.ts";
import { wasOnlyCached } from "../../model/listed_before.ts";
import type { Loading, Prepared } from "../../model/listing.ts";
import { isSettled } from "./difference.ts";
import { type Children, DirectoryLoad } from "./directory_load.ts";
import { ListingProgress } from "./listing_progress.ts";
import { type Observed, OUTDATED, Reconciler } from "./reconciler.ts";
import { CACHED, EVER, type Name, type StoreKnowledge } from "./store_knowledge.ts";
import type { SyncParts } from "./sync_parts.ts";
import { TreeWalks, type WalkHint } from "./tree_walks.ts";

export type ListQuery = {
  readonly sinceMs: number;
  readonly walk: WalkHint;
  /** Whether to answer as soon as the first children are loaded. */
  readonly streams: boolean;
  /** See `Observed`. */
  readonly isUnasked?: boolean;
};

type WindowQuery = Omit<ListQuery, "streams">;

const TOO_LARGE = new RockpoolError("CANCELLED", "The directory is too large for a listing");
/** One page of a bucket. A longer directory is listed again, so that it loads in pieces. */
const KEPT_CHILDREN_MAX = 1000;

/** Counts the children of a directory. @returns them if they are few, and the store has it */
async function readIfShort({ directory, observation }: Observed, childrenMax: number) {
  let count = 0;
  const children = await joinPieces((take) =>
    directory.store.listInPieces(directory.within, async (piece) => {
      count += piece.length;
      if (count > childrenMax) throw TOO_LARGE;
      if (count <= KEPT_CHILDREN_MAX) await take(piece);
    }),
  );
  return children && count <= KEPT_CHILDREN_MAX ? { children, begunMs: observation.begunMs } : null;
}

export class StoreQueries {
  readonly known: StoreKnowledge;
  readonly #parts: SyncParts;
  readonly #reconciler: Reconciler;
  readonly #walks: TreeWalks;
  readonly #lookups = new SingleFlight<boolean | null, string>();
  readonly #listings = new Map<InodeId, ListingProgress>();

  constructor(parts: SyncParts) {
    this.#parts = parts;
    this.#reconciler = new Reconciler(parts);
    this.known = this.#reconciler.known;
    this.#walks = new TreeWalks(parts, this.#reconciler.observations);
    parts.state.onStoreChange((change) => {
      if (change.kind === "evicted") this.#listings.get(change.inode.parentId)?.noteGap();
    });
  }

  now(): number {
    return this.#reconciler.observations.now();
  }

  /** Whether an earlier or running query may say that the store lacks a name. */
  mayDeny(name: Name, ufsDirectory: string): boolean {
    return (
      this.known.isAbsent(name, EVER) ||
      this.#reconciler.observations.isObserved(ufsDirectory, name.name)
    );
  }

  /**
   * Reconciles one name.
   * @param isRead false when it is to be created, or has further names below it
   * @returns true when the store was found to lack it
   */
  async lookUp({ parentId, name }: Name, sinceMs: number, isRead = true) {
    const key = `${parentId}/${name}`;
    await this.#lookups.pending(key)?.catch(() => {}); // reported to the earlier call
    if (this.known.isFresh(this.#parts.state.view.child(parentId, name), sinceMs)) return false;
    const lookUp = () =>
      this.#reconciler.observe(parentId, { name }, (seen) => this.#lookUp(seen, name, isRead));
    return (await this.#lookups.run(lookUp, key)) ?? false;
  }

  /** A bucket shows a file by one cheap request. For anything else it gets a second one at once. */
  #expectsFile(parentId: InodeId, known: Inode | null, isRead: boolean): boolean {
    if (known !== null) return known.kind === "file";
    const parent = this.#parts.state.view.inode(parentId);
    return (
      isRead &&
      parent?.kind === "directory" &&
      !parent.isListed &&
      !this.known.of(parentId).hadNoFile
    );
  }

  async #lookUp(observed: Observed, name: string, isRead: boolean): Promise<boolean> {
    const { view } = this.#parts.state;
    const { id, directory, observation } = observed;
    const known = view.child(id, name);
    const status = await directory.store.status(
      directory.pathOf(name),
      this.#expectsFile(id, known, isRead),
    );
    if (known === null) this.known.note(id, { hadNoFile: status?.isDirectory ?? true });
    const missing = status === null ? view.child(id, name) : null;
    if (missing !== null && isSettled(this.#parts.state.view, missing))
      await directory.requireRoot(directory.pathOf(name));
    else if (missing?.kind === "directory" && wasOnlyCached(missing) && directory.canBeMissing)
      await directory.requireStore();
    // A store that ignores case may return another name.
    const fact = status && directory.factOf({ ...status, name });
    await this.#reconciler.apply(observed, [{ name, fact }]);
    const childId = view.childId(id, name);
    // A change that has brought another inode is newer than the call.
    const isReplaced = childId !== null && childId !== known?.id;
    if (observation.changed.has(name) && !isReplaced) throw OUTDATED;
    if (childId !== null && known === null && status?.beginsWithDirectories === true)
      this.known.note(childId, { hadNoFile: true });
    if (childId !== null) this.known.noteFound(childId, observation.begunMs);
    else if (status === null && observation.holdsFor(name))
      this.known.noteAbsent({ parentId: id, name }, observation.begunMs);
    return fact === null;
  }

  /** Reconciles the children of a directory; always if they were never listed. */
  list(id: InodeId, query: ListQuery): Prepared {
    if (!this.#isListed(id, query.sinceMs)) return this.#follow(id, query, this.now(), "");
  }

  #isListed(id: InodeId, sinceMs: number): boolean {
    const directory = this.#parts.state.view.inode(id);
    if (directory?.kind !== "directory" || !directory.isInUfs) return true;
    return directory.isListed && this.known.of(id).listedMs >= sinceMs;
  }

  /** Follows the running listing, and then another one if that was too old for the call. */
  #follow(id: InodeId, query: ListQuery, calledMs: number, from: string) {
    const shared = this.#listings.get(id);
    const listing = shared ?? this.#startListing(id, (to) => this.#list(id, query, to));
    const isEarlier = listing.begunMs < calledMs;
    const isTooOld = () => listing === shared && listing.begunMs < query.sinceMs;
    const step = async (known: string): Promise<Loading | undefined> => {
      const reached = query.streams && !isTooOld() ? listing.beyond(known) : listing.ended;
      const before = await reached.catch((error: unknown) => {
        if (isEarlier) return null; // reported to the earlier call
        listing.requireOrder(known);
        throw error;
      });
      if (before !== null) return { before, next: () => step(before) };
      listing.requireOrder(known);
      const isDone = !(isEarlier || isTooOld()) || this.#isListed(id, query.sinceMs);
      return isDone ? undefined : this.#follow(id, query, calledMs, known);
    };
    return step(from);
  }

  #startListing(id: InodeId, compare: (to: ListingProgress) => Promise<void>): ListingProgress {
    const listing = new ListingProgress(this.now(), (progress) =>
      compare(progress).finally(() => this.#listings.delete(id)),
    );
    this.#listings.set(id, listing);
    return listing;
  }

  /**
   * Reconciles the children of a directory if a window of a walk has them.
   * @param isReached false while the walk is not there, so that it does not count as listed
   * @returns the window, if the directory now has exactly its children
   */
  async loadFromWindow(id: InodeId, { sinceMs, walk }: WindowQuery, isReached: boolean) {
    if (walk === null || this.#isListed(id, sinceMs)) return null;
    const peek = ({ directory }: Observed) => this.#walks.peek(walk, directory, !isReached);
    return this.#loadFrom(id, peek, { isUnasked: !isReached, isAhead: !isReached });
  }

  /**
   * Precedes a listing for which nobody has asked, and takes its place if the directory is short.
   * @throws RockpoolError CANCELLED when it has more children than this
   */
  async requireAtMost(id: InodeId, childrenMax: number): Promise<void> {
    const read = (observed: Observed) => readIfShort(observed, childrenMax);
    await this.#loadFrom(id, read, { isUnasked: true, isAhead: false });
  }

  /** Does nothing beside another listing, or if `read` has no children to offer. */
  async #loadFrom<Read extends Children>(
    id: InodeId,
    read: (observed: Observed) => Promise<Read | null>,
    { isUnasked, isAhead }: { readonly isUnasked: boolean; readonly isAhead: boolean },
  ): Promise<Read | null> {
    if (this.#listings.has(id)) return null;
    const loaded: { found: Read | null } = { found: null };
    const compare = async (progress: ListingProgress) => {
      progress.begunMs = CACHED; // so every call that follows it checks the result
      loaded.found = await this.#reconciler.observe(id, "children", async (observed) => {
        const found = await read(observed);
        if (found === null) return null;
        const marked = { ...observed, isUnasked };
        const { load } = await this.#compare(marked, progress, async () => found, isAhead);
        return load.agreesWithListing() ? found : null;
      });
    };
    await this.#startListing(id, compare).ended;
    return loaded.found;
  }

  async #list(id: InodeId, query: ListQuery, progress: ListingProgress): Promise<void> {
    const { walk, isUnasked = false } = query;
    const exists = await this.#reconciler.observe(id, "children", async (observed) => {
      const prefetch = () => this.#walks.enter(walk, observed.directory);
      return (await this.#compare({ ...observed, isUnasked }, progress, prefetch)).exists;
    });
    // If it stayed as an empty directory, readers would take the names that they have for all.
    const vanished = exists === false && progress.hasBegun && this.#parts.state.view.inode(id);
    if (vanished) await this.lookUp(vanished, this.now());
  }

  /** See `DirectoryLoad.run`. */
  async #compare(
    observed: Observed,
    progress: ListingProgress,
    prefetch: () => Promise<Children | null>,
    isAhead = false,
  ) {
    const { id, observation } = observed;
    const load = new DirectoryLoad(this.#parts, this.#reconciler, observed, progress);
    const exists = await load.run(prefetch, isAhead);
    progress.begunMs = Math.min(progress.begunMs, observation.begunMs);
    this.known.note(id, { listedMs: observation.begunMs });
    return { exists, load };
  }

  /** Waits for the end of the listings in a tree whose readers have names already. */
  async whenLoadedWithin(top: Path): Promise<void> {
    for (const [id, { hasBegun, ended }] of [...this.#listings]) {
      const path = hasBegun ? this.#parts.state.view.pathOf(id) : null;
      if (path !== null && isWithin(top, path)) await ended.catch(() => {}); // reported to readers
    }
  }

  async isLink(id: InodeId): Promise<boolean> {
    const ask = ({ directory }: Observed) => directory.store.isLink(directory.within);
    return (await this.#reconciler.observe(id, "children", ask)) ?? false;
  }
}
