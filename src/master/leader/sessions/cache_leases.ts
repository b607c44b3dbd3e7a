/**
 * Keeps the metadata caches of clients coherent, by volume leases. Soft state of one term.
 *
 * A client that caches a status *watches* the inodes on its path, and a change of one *recalls*
 * that path. The client uses its cache only during a short *lease*, whose grant carries all recalls
 * so far. A change is acknowledged once each of its recalls is confirmed, or the lease that ran at
 * the time has ended. So no client uses a status that an acknowledged change has outdated, and a
 * dead client delays changes once, by one lease.
 *
 * One watch covers the leased pages of a directory; see common/recalled_paths.ts for its recalls.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { NAME_BYTES_MAX } from "../../../base/common/limits.ts";
import { mark } from "../../../base/common/marks.ts";
import { childOf, isWithin, type Path, ROOT_PATH } from "../../../base/common/path.ts";
import { LISTING, pagesOf, subjectOf } from "../../../base/common/recalled_paths.ts";
import type { World } from "../../../base/world/ports.ts";
import { type Inode, NO_PARENT } from "../../model/inode.ts";
import type { Changes } from "../../model/inode_editor.ts";
import { Waiters } from "./waiters.ts";

/** A new leader assumes that its predecessor granted no longer ones. */
export const CACHE_LEASE_MS = 250;
/** Beyond these limits, a client's whole cache is recalled. */
const WATCHES_MAX = 200_000;
const RECALLS_MAX = 1000;
const ANNOUNCED_MAX = 10_000;

type Recall = { readonly sequence: number; readonly path: Path; readonly leaseEndMs: number };
type Watch = {
  readonly paths: Path[];
  endMs: number;
  isOfLease?: boolean;
  rows?: Rows;
};
/** The rows of a directory that a client may hold. */
type Rows = {
  /** No page covers a child with a greater id, which new files have. */
  newestId: bigint;
  /** Names that were recalled, and not leased again. */
  readonly recalled: Set<string>;
  recalledMax: number;
  /** Set once a page has shown it empty: the client takes all other names for missing. */
  announced?: { readonly names: Set<string>; readonly pageStamp: number };
};
export type PageWatch = {
  /** The stamp of a page that proves all names missing. */
  readonly emptyAt?: number | undefined;
};

/** The key of the watch on a directory's children. No inode has a negative id. */
const childrenOf = (id: InodeId) => ~id as InodeId;

/** The leader's record of one client's cache. */
export class ClientCache {
  leaseEndMs = Number.NEGATIVE_INFINITY;
  /** The number of the last recall. */
  sequence = 0;
  confirmed = 0;
  /** Unconfirmed, oldest first. */
  recalls: Recall[] = [];
  /** Least recently renewed first. */
  readonly watches = new Map<InodeId, Watch>();
}

/** New and removed children do not change where a directory leads, and who may pass it. */
export function isSameWay(before: Inode, after: Inode | null): boolean {
  return (
    after?.kind === "directory" &&
    after.parentId === before.parentId &&
    after.name === before.name &&
    after.mode === before.mode &&
    after.owner === before.owner &&
    after.group === before.group &&
    after.acl === before.acl
  );
}

function concerns(recall: Recall, path: Path): boolean {
  const top = subjectOf(recall.path);
  return isWithin(top, path) || isWithin(path, top);
}

export class CacheLeases {
  readonly #clock: World["clock"];
  readonly #watched = new Map<InodeId, { readonly inode: Inode; readonly by: Set<ClientCache> }>();
  /** Caches that may be in use although they are outdated. */
  readonly #outdated = new Set<ClientCache>();
  readonly #recalls: Waiters<ClientCache>;
  readonly #confirmations: Waiters<ClientCache>;
  #changedMs = Number.NEGATIVE_INFINITY;

  constructor({ clock, timers }: Pick<World, "clock" | "timers">) {
    this.#clock = clock;
    this.#recalls = new Waiters(timers);
    this.#confirmations = new Waiters(timers);
  }

  /** @param mayHoldLease whether an earlier leader knew the client */
  add(mayHoldLease: boolean): ClientCache {
    const cache = new ClientCache();
    if (mayHoldLease) this.grant(cache);
    this.#recall(cache, ROOT_PATH);
    return cache;
  }

  /** Forgets all watches of a client, and recalls its whole cache. */
  reset(cache: ClientCache): void {
    for (const id of cache.watches.keys()) this.#unwatch(cache, id);
    cache.recalls = [];
    this.#recall(cache, ROOT_PATH);
  }

  /** The answer must carry `cache.recalls`. */
  grant(cache: ClientCache): void {
    cache.leaseEndMs = this.#clock.monotonicMs() + CACHE_LEASE_MS;
  }

  /**
   * To be called in the turn in which the inodes were read.
   * @param chain from the root to the cached inode
   * @param pages set if pages of that directory are read next; `cover` must follow
   */
  watch(cache: ClientCache, chain: readonly Inode[], durationMs: number, pages?: PageWatch): void {
    if (cache.watches.size >= WATCHES_MAX) this.reset(cache);
    const endMs = this.#clock.monotonicMs() + durationMs;
    const add = (id: InodeId, inode: Inode, path: Path) => {
      const watched = this.#watched.get(id) ?? { inode, by: new Set() };
      this.#watched.set(id, watched);
      watched.by.add(cache);
      const watch = cache.watches.get(id) ?? { paths: [], endMs };
      if (!watch.paths.includes(path)) watch.paths.push(path);
      watch.endMs = Math.max(watch.endMs, endMs);
      watch.isOfLease ||= pages !== undefined;
      cache.watches.delete(id);
      cache.watches.set(id, watch);
      return watch;
    };
    let path = ROOT_PATH;
    for (const inode of chain) {
      if (inode !== chain[0]) path = childOf(path, inode.name);
      add(inode.id, inode, path);
    }
    const directory = chain.at(-1);
    if (pages === undefined || directory === undefined) return;
    const watch = add(childrenOf(directory.id), directory, pagesOf(path));
    watch.rows ??= { newestId: -1n, recalled: new Set(), recalledMax: 0 };
    watch.rows.recalled.delete(LISTING);
    if (pages.emptyAt === undefined) return;
    const pageStamp = Math.max(pages.emptyAt, watch.rows.announced?.pageStamp ?? 0);
    watch.rows.announced = { names: new Set(), pageStamp };
  }

  /** The client no longer takes a name for missing, by the pages that it has requested before. */
  announce(cache: ClientCache, id: InodeId, name: string, stamp: number): void {
    const announced = cache.watches.get(childrenOf(id))?.rows?.announced;
    if (announced === undefined || stamp <= announced.pageStamp) return;
    if (announced.names.size < ANNOUNCED_MAX && name.length <= NAME_BYTES_MAX)
      announced.names.add(name);
  }

  /**
   * Notes the children that a page covers, in the turn in which they were read.
   * @param recalledMax the number of recalled names beyond which new pages cost less
   */
  cover(cache: ClientCache, id: InodeId, children: readonly Inode[], recalledMax: number): void {
    const rows = cache.watches.get(childrenOf(id))?.rows;
    if (rows === undefined) return;
    rows.recalledMax = Math.min(RECALLS_MAX, recalledMax);
    for (const child of children) {
      rows.recalled.delete(child.name);
      if (child.id > rows.newestId) rows.newestId = child.id;
    }
  }

  dropEndedWatches(cache: ClientCache): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { endMs, isOfLease }] of cache.watches) {
      if (endMs <= nowMs) this.#unwatch(cache, id);
      // Watches of directory leases last longer than those that follow them.
      else if (isOfLease !== true) return;
    }
  }

  #unwatch(cache: ClientCache, id: InodeId): void {
    cache.watches.delete(id);
    const by = this.#watched.get(id)?.by;
    invariant(by?.has(cache) === true, "a watch is indexed by its inode");
    by.delete(cache);
    if (by.size === 0) this.#watched.delete(id);
  }

  changed({ inodes, unlinked }: Changes): void {
    if (inodes.size > 0) this.#changedMs = this.#clock.monotonicMs();
    if (this.#watched.size === 0) return;
    for (const child of unlinked) this.#outdateRow(child.parentId, child);
    for (const [id, inode] of inodes) {
      this.#outdate(id, inode);
      this.#outdate(childrenOf(id), inode);
      this.#outdateRow(id, null);
      if (inode?.kind === "directory" && !inode.isListed) this.#outdateAbsence(id);
      if (inode !== null && inode.parentId !== NO_PARENT) this.#outdateRow(inode.parentId, inode);
      // Hard links show the status of their primary.
      for (const other of inode?.extras?.otherNames ?? []) this.#outdate(other, inode);
    }
  }

  #outdate(id: InodeId, inode: Inode | null): void {
    const watched = this.#watched.get(id);
    if (watched === undefined || isSameWay(watched.inode, inode)) return;
    for (const cache of watched.by) this.#endWatch(cache, id);
  }

  /** The store may have names that the namespace lacks. */
  #outdateAbsence(id: InodeId): void {
    for (const cache of this.#watched.get(childrenOf(id))?.by ?? [])
      if (cache.watches.get(childrenOf(id))?.rows?.announced) this.#endWatch(cache, childrenOf(id));
  }

  /** Recalls all pages of a directory. */
  outdatePages(id: InodeId): void {
    this.#outdate(childrenOf(id), null);
  }

  /** @param child null for a change of the directory itself, which only outdates its listing */
  #outdateRow(id: InodeId, child: Inode | null): void {
    for (const cache of this.#watched.get(childrenOf(id))?.by ?? [])
      if (!this.#recallRow(cache, id, child)) this.#endWatch(cache, childrenOf(id));
  }

  /** @returns false when all pages must be recalled instead */
  #recallRow(cache: ClientCache, id: InodeId, child: Inode | null): boolean {
    const { rows, paths = [] } = cache.watches.get(childrenOf(id)) ?? {};
    if (rows === undefined) return false;
    if (child !== null && rows.announced?.names.has(child.name) === false) return false;
    const isCovered = child !== null && child.id <= rows.newestId;
    for (const name of isCovered ? [child.name, LISTING] : [LISTING]) {
      if (rows.recalled.has(name)) continue;
      // A burst in one directory must not cost the client its whole cache.
      if (cache.recalls.length >= RECALLS_MAX / 2) return false;
      if (name !== LISTING && rows.recalled.size >= rows.recalledMax) return false;
      if (name !== LISTING) mark("directoryLease.nameRecalled");
      rows.recalled.add(name);
      for (const path of paths) this.#recall(cache, childOf(path, name));
    }
    return true;
  }

  #endWatch(cache: ClientCache, id: InodeId): void {
    invariant(cache.watches.has(id), "the index of watches has no ended one");
    for (const path of cache.watches.get(id)?.paths ?? []) this.#recall(cache, path);
    this.#unwatch(cache, id);
    if (cache.recalls.length > RECALLS_MAX) this.reset(cache);
  }

  #recall(cache: ClientCache, path: Path): void {
    cache.sequence += 1;
    cache.recalls.push({ sequence: cache.sequence, path, leaseEndMs: cache.leaseEndMs });
    this.#outdated.add(cache);
    this.#recalls.wake(cache);
  }

  /** The client has dropped what was recalled up to this number. */
  confirm(cache: ClientCache, sequence: number): void {
    cache.confirmed = Math.max(cache.confirmed, sequence);
    cache.recalls = cache.recalls.filter((recall) => recall.sequence > sequence);
    this.#confirmations.wake(cache);
  }

  async nextRecall(cache: ClientCache, limitMs: number): Promise<void> {
    if (cache.recalls.length === 0) await this.#recalls.wait(cache, limitMs);
  }

  /** Resolves when no client uses what the commits so far have outdated; null if none does now. */
  whenCoherent(): Promise<unknown> | null {
    if (this.#outdated.size === 0) return null;
    return Promise.all([...this.#outdated].map((cache) => this.#whenDropped(cache)));
  }

  /** The same for the recalls that concern a path, or what is below it. */
  whenVisible(path: Path): Promise<unknown> | null {
    if (this.#outdated.size === 0) return null;
    const nowMs = this.#clock.monotonicMs();
    // Every lease that runs was granted after the last change, also by an earlier leader.
    if (nowMs >= this.#changedMs + CACHE_LEASE_MS) return null;
    const isDue = (recall: Recall) => nowMs < recall.leaseEndMs && concerns(recall, path);
    const caches = [...this.#outdated].filter(
      ({ leaseEndMs, recalls }) => nowMs < leaseEndMs && recalls.some(isDue),
    );
    return Promise.all(caches.map((cache) => this.#whenDropped(cache)));
  }

  async #whenDropped(cache: ClientCache): Promise<void> {
    const { sequence } = cache;
    const endMs = cache.recalls.at(-1)?.leaseEndMs ?? Number.NEGATIVE_INFINITY;
    while (cache.confirmed < sequence && this.#clock.monotonicMs() < endMs)
      await this.#confirmations.wait(cache, Math.ceil(endMs - this.#clock.monotonicMs()));
    if (cache.sequence === sequence) this.#outdated.delete(cache);
  }
}
