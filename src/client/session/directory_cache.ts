/**
 * The client's metadata cache: single names and whole pages of directories, each under the watch
 * with which it was read (docs/internals/metadata_cache.md).
 *
 * The use of a lease that will soon expire renews it in the background, and in the same call the
 * others that are due. An expired one is renewed alone, and its reader waits.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { ignoring } from "../../base/common/errors.ts";
import { RENEWALS_MAX } from "../../base/common/limits.ts";
import { mark } from "../../base/common/marks.ts";
import { childOf, nameOf, type Path, parentOf } from "../../base/common/path.ts";
import { LISTING, pagesOf } from "../../base/common/recalled_paths.ts";
import { AWAITED_CHILDREN_MAX, CALLS_PER_PAGE } from "../../base/common/renewal_policy.ts";
import { TransientMap } from "../../base/common/transient_map.ts";
import type { FileStatus } from "../file_status.ts";
import type { FileSystem } from "../file_system.ts";
import { type Hint, NO_HINT } from "../read/read_patterns.ts";
import { DirectoryLease } from "./directory_lease.ts";
import type { Announcement } from "./guard.ts";
import type { LeasedPage } from "./leased_page.ts";
import type { Session, Watch } from "./session.ts";
import type { Purpose } from "./sessions.ts";

const MISSED_NAMES_MIN = 6;
const NEXT_PAGE_MISSES = 16;
const BACKOFF = 4;
/** Useless pages then add a twentieth to the cost of the lookups. */
const THRESHOLD_MAX = 20 * CALLS_PER_PAGE;
/** Block locations change without a recall, so a page in use is fetched again after this time. */
const AGE_MS_MAX = 900_000;
/** Bounds the listings that one renewal waits for. */
const RENEWED_CHILDREN_MAX = 32_000;
/** An unused lease can be renewed for this long. */
const WATCH_MS = 300_000;
/** Misses and backoff count for this long. */
const MISSES_MS = 60_000;
/** Beyond these limits, files are looked up one by one until a sweep drops the unused leases. */
const MEMORY_BYTES_MAX = 256 * 1024 * 1024;
const DIRECTORIES_MAX = 50_000;
const NAMES_MAX = 100_000;

type Directory = {
  readonly userKey: string;
  readonly path: Path;
  /** Since the last request for a page. */
  readonly missedNames: Set<string>;
  missCount: number;
  /** The misses that pay for a first page, or for a newer copy of one. */
  threshold: number;
  /** Those that have paid for first pages which the leader has refused. */
  refusedMisses: number;
  /** The hits of the last lease that no page has used up. */
  creditHits: number;
  /** Without a lease, it is forgotten then. */
  readonly endMs: number;
  lease: DirectoryLease | null;
  wasLeased: boolean;
  /** A page for lookups, or a renewal. */
  fetching: Promise<void> | null;
  /**
   * Nobody waits for a call that also renews other directories, since one of them may hang. Nor for
   * the very first lease that misses have paid for, since the leader may have to list for it.
   */
  isInBackground: boolean;
};

/** Users with equal keys have equal permissions. */
type Keyed = { readonly key: string };

const keyOf = (user: Keyed, path: Path) => `${user.key}\0${path}`;

export interface CacheSource<User> {
  session(): Session | Promise<Session>;
  as<T>(user: User, call: (files: FileSystem) => Promise<T>): Promise<T>;
}

export type LeasedChild = { readonly parentNodeId: bigint; readonly status: FileStatus };

type LeasedName = { readonly status: FileStatus; readonly watch?: Watch | undefined };

export class DirectoryCache<User extends Keyed, Answer extends LeasedName = LeasedName> {
  readonly #source: CacheSource<User>;
  readonly #directories = new Map<string, Directory>();
  readonly #names = new BoundedMap<string, Answer>(NAMES_MAX);
  readonly #lookups = new TransientMap<string, Promise<Answer | null>>();
  /** Those whose use has paid for a renewal. */
  readonly #renewable = new Set<Directory>();
  #memoryBytes = 0;
  #sweeper: NodeJS.Timeout | null = null;

  constructor(source: CacheSource<User>) {
    this.#source = source;
  }

  /** A readable child that no visible change has outdated. Null: ask the masters. */
  async find(user: User, path: Path, name: string): Promise<LeasedChild | null> {
    const directory = this.#directoryAt(user, path);
    if (directory === null) return null;
    const fetching = this.#noteUse(user, directory, name);
    if (fetching !== null) await fetching;
    const { lease } = directory;
    const page = lease?.pageOf(name);
    if (lease === null || page === undefined) return null;
    const position = page.positionOf(name);
    const status = position < 0 ? null : page.at(position);
    if (status?.isLeased === true && (await this.#isCurrent(directory, lease, page, name))) {
      mark("directoryLease.hit");
      lease.hitCount += 1;
      return { parentNodeId: page.nodeId, status };
    }
    if (await this.lacks(user, path, page.nodeId, name)) return null;
    // A newer copy of the page may cover the name.
    const isUnchanged = await this.#isCurrent(directory, lease, page, LISTING);
    if (!isUnchanged && this.#isLive(directory, lease) && this.#noteMiss(user, directory, name))
      this.#backOff(directory);
    return null;
  }

  /** Whether a name is missing in a directory that was leased when it was empty. Follows `find`. */
  async lacks(user: User, path: Path, nodeId: bigint, name: string): Promise<boolean> {
    const directory = this.#directories.get(keyOf(user, path));
    const lease = directory?.lease;
    if (!directory || !lease?.provesAbsence(performance.now())) return false;
    const [page, session] = [lease.first, await this.#source.session()];
    if (page.nodeId !== nodeId || !(await this.#isCurrent(directory, lease, page, name)))
      return false;
    if (session.isAnnounced(childOf(path, name), page.watch)) return false;
    mark("directoryLease.absent");
    return true;
  }

  /** The next lookup in a directory that this client has just created leases it. */
  noteCreated(user: User, path: Path): void {
    const directory = this.#directoryAt(user, path);
    // Most of the room stays for datasets.
    if (directory === null || this.#directories.size > DIRECTORIES_MAX / 5) return;
    this.#release(directory);
    directory.creditHits = CALLS_PER_PAGE;
  }

  /** For the guard of a call that creates a name, which otherwise ends the proof of `lacks`. */
  async announce(user: User, path: Path, name: string): Promise<Announcement | undefined> {
    const directory = this.#directories.get(keyOf(user, path));
    if (!directory?.lease?.first.provesAbsence) return undefined;
    directory.missCount = 0; // a newer page would end that proof
    return (await this.#source.session()).announce(childOf(path, name));
  }

  /** A page of a listing. Null: ask the masters for a plain one. */
  list(user: User, path: Path, startAfter: string): Promise<LeasedPage | null> {
    return this.#list(user, path, startAfter, "LISTING");
  }

  /** Leases the first page of a directory that a walk is about to list. */
  async listAhead(user: User, path: Path): Promise<void> {
    if (!this.#isFull) await this.#list(user, path, "", "AHEAD");
  }

  /** The page of `listAhead`, if it may stand for a listing. */
  async listedAhead(user: User, path: Path): Promise<LeasedPage | null> {
    const directory = this.#directories.get(keyOf(user, path));
    const lease = directory?.lease;
    if (!directory || !lease) return null;
    const page = lease.first;
    const isWhole = page.isListed || performance.now() < page.aheadUntilMs;
    return isWhole && (await this.#isCurrent(directory, lease, page, LISTING)) ? page : null;
  }

  async #list(user: User, path: Path, startAfter: string, purpose: Purpose) {
    const directory = this.#directoryAt(user, path);
    if (directory === null) return null;
    const { lease } = directory;
    const cached = lease?.pageAfter(startAfter);
    if (lease && cached?.isListed && (await this.#isCurrent(directory, lease, cached, LISTING)))
      return cached;
    const page = await this.#request(user, path, startAfter, purpose);
    // After a recall of only the listing, the other pages still serve lookups.
    const isKept = page && cached?.isListed && lease?.isContinuedBy(page, performance.now());
    if (page?.startAfter === "" && !(isKept && this.#isLive(directory, lease)))
      this.#release(directory);
    if (page !== null) this.#keep(directory, page);
    return page;
  }

  /** The last answer to `lookUp`, unless a visible change has outdated it. */
  async lookedUp(user: User, path: Path): Promise<Answer | null> {
    const answer = this.#names.get(keyOf(user, path));
    if (answer?.watch === undefined) return null;
    return (await (await this.#source.session()).isCurrent(path, answer.watch)) ? answer : null;
  }

  /**
   * Leases a single name.
   * @param ask returns null for a missing name
   * @param nodeId shares a running lookup if that finds this node
   */
  async lookUp<Found extends Answer | null>(
    user: User,
    path: Path,
    ask: () => Promise<Found>,
    nodeId?: bigint,
  ): Promise<Answer | Found> {
    const key = keyOf(user, path);
    const running = nodeId === undefined ? undefined : this.#lookups.get(key);
    if (running !== undefined && (await running.catch(() => null)) !== null) {
      mark("directoryLease.sharedLookup");
      const shared = await this.lookedUp(user, path);
      if (shared !== null && shared.status.nodeId === nodeId) return shared;
    }
    const lookup = ask().finally(() => this.#lookups.delete(key));
    this.#lookups.set(key, lookup);
    const answer = await lookup;
    if (answer === null) return answer;
    const { type, isCompleted, linkCount } = answer.status;
    // The content of a hard link belongs to an inode that may not be watched.
    if (linkCount > 1) return answer;
    this.#names.set(key, answer);
    if (type === "file" && isCompleted && this.#lacksPage(user, path)) {
      mark("directoryLease.nameInPlaceOfPage");
      Object.assign(answer.status, { isLeased: true });
    }
    return answer;
  }

  /** Whether a name is worth a page, which has not arrived or is refused. */
  #lacksPage(user: User, path: Path): boolean {
    const directory = this.#directories.get(keyOf(user, parentOf(path)));
    const { lease, missCount = 0, refusedMisses = 0 } = directory ?? {};
    if (missCount + refusedMisses >= CALLS_PER_PAGE) return true;
    return Boolean(lease && !lease.pageOf(nameOf(path)));
  }

  /** Notes that a child is read. @returns the others whose prefetch that has earned */
  noteRead(user: User, path: Path, name: string): Hint {
    const page = this.#directoryAt(user, path)?.lease?.pageOf(name);
    return page?.plan.noteRead(page.positionOf(name)) ?? NO_HINT;
  }

  /**
   * The same for a footer. Waits for a requested lease, so that the first reads count too.
   * @returns only current statuses, since workers trust their versions
   */
  async noteFooterRead(user: User, path: Path, name: string): Promise<Hint> {
    const directory = this.#directories.get(keyOf(user, path));
    if (directory?.lease === null) await directory.fetching;
    const lease = directory?.lease;
    const page = lease?.pageOf(name);
    if (!directory || !lease || !page) return NO_HINT;
    const hint = page.footerPlan.noteRead(page.positionOf(name));
    const files: FileStatus[] = [];
    for (const file of hint.files)
      if (await this.#isCurrent(directory, lease, page, file.name)) files.push(file);
    return { ...hint, files };
  }

  #directoryAt(user: User, path: Path): Directory | null {
    const key = keyOf(user, path);
    const known = this.#directories.get(key);
    if (known !== undefined || this.#directories.size >= DIRECTORIES_MAX) return known ?? null;
    const directory: Directory = {
      userKey: user.key,
      path,
      missedNames: new Set(),
      missCount: 0,
      threshold: MISSED_NAMES_MIN,
      refusedMisses: 0,
      creditHits: 0,
      endMs: performance.now() + MISSES_MS,
      lease: null,
      wasLeased: false,
      fetching: null,
      isInBackground: false,
    };
    this.#directories.set(key, directory);
    this.#sweepLater();
    return directory;
  }

  #isLive(directory: Directory, lease: DirectoryLease | null): boolean {
    return lease !== null && directory.lease === lease && performance.now() < lease.watch.endMs;
  }

  /** An expired lease stays for its renewal; one whose pages are all recalled is dropped. */
  async #isCurrent(directory: Directory, lease: DirectoryLease, page: LeasedPage, name: string) {
    if (performance.now() >= lease.watch.endMs) return false;
    const session = await this.#source.session();
    const pages = pagesOf(directory.path);
    if (await session.isCurrent(childOf(pages, name), lease.watchOf(page))) return true;
    const isLost = !session.isWatching(pages, lease.watch);
    if (isLost && directory.lease === lease) this.#drop(directory);
    return false;
  }

  /** @returns a request that is worth waiting for */
  #noteUse(user: User, directory: Directory, name: string): Promise<void> | null {
    const { lease } = directory;
    const nowMs = performance.now();
    const page = lease?.pageOf(name);
    const isMiss = page === undefined;
    const isExpired = lease !== null && nowMs >= lease.watch.endMs;
    lease?.policy.noteUse(name);
    if (lease?.policy.isPaid === true) this.#renewable.add(directory);
    if (lease?.isDue(nowMs) === true) this.#renew(user, directory, lease);
    else if (isMiss || (!isExpired && nowMs >= page.sentMs + AGE_MS_MAX))
      this.#noteMiss(user, directory, name);
    if (directory.isInBackground) return null;
    if (lease === null) return directory.fetching;
    const isLacking = isMiss || isExpired;
    return isLacking && lease.policy.childCount <= AWAITED_CHILDREN_MAX ? directory.fetching : null;
  }

  /** Fetches the page of a name once misses have paid for it. @returns whether it does so now */
  #noteMiss(user: User, directory: Directory, name: string): boolean {
    const { lease, missedNames, threshold } = directory;
    const hasPage = lease?.pageOf(name) !== undefined;
    if (missedNames.size < MISSED_NAMES_MIN) missedNames.add(name);
    const isDue = ++directory.missCount >= (lease && !hasPage ? NEXT_PAGE_MISSES : threshold);
    const isSpread = missedNames.size === MISSED_NAMES_MIN;
    const isPaid = hasPage ? isDue : (isDue && isSpread) || directory.creditHits >= CALLS_PER_PAGE;
    if (!isPaid || directory.fetching !== null || (this.#isFull && !hasPage)) return false;
    mark("directoryLease.paidByLookups");
    directory.isInBackground = !directory.wasLeased && directory.creditHits < CALLS_PER_PAGE;
    directory.missCount = 0;
    missedNames.clear();
    directory.creditHits -= CALLS_PER_PAGE;
    const answer = this.#request(user, directory.path, lease?.startOf(name) ?? "", "LOOKUPS");
    this.#expect(directory, answer, (page) => this.#keep(directory, page));
    return true;
  }

  #renew(user: User, used: Directory, lease: DirectoryLease): void {
    if (used.fetching !== null) return;
    const isExpired = performance.now() >= lease.watch.endMs;
    const batch = isExpired ? [used] : this.#dueWith(used, lease);
    const paths = batch.map(({ path }) => path);
    const answers = this.#watch().then((watch) =>
      this.#source.as(user, ({ sessions }) => sessions.renewLeases(paths, watch)),
    );
    for (const [position, directory] of batch.entries()) {
      this.#renewable.delete(directory);
      directory.threshold = MISSED_NAMES_MIN;
      directory.isInBackground = batch.length > 1;
      const answer = answers.then((pages) => pages[position] ?? null, ignoring());
      this.#expect(directory, answer, (page) => directory.lease?.renew(page, performance.now()));
    }
  }

  /** A batch is of one mount, so that a slow store delays no lease of another. */
  #dueWith(used: Directory, { first, policy }: DirectoryLease): Directory[] {
    const nowMs = performance.now();
    const batch = [used];
    let capacity = RENEWED_CHILDREN_MAX - policy.childCount;
    for (const other of this.#renewable) {
      const { lease, fetching, userKey } = other;
      if (other === used || fetching !== null || userKey !== used.userKey) continue;
      if (!lease?.isDue(nowMs) || lease.first.mountId !== first.mountId) continue;
      if (nowMs >= lease.watch.endMs || lease.policy.childCount > capacity) continue;
      mark("directoryLease.renewedInBatch");
      capacity -= lease.policy.childCount;
      if (batch.push(other) === RENEWALS_MAX) break;
    }
    return batch;
  }

  /** Passes on an answer that continues the lease. Errors are left to the lookups that follow. */
  #expect(
    directory: Directory,
    answer: Promise<LeasedPage | null>,
    accept: (page: LeasedPage) => void,
  ): void {
    const { lease } = directory;
    const settle = (page: LeasedPage | null) => {
      if (directory.lease !== lease) return;
      if (page !== null && (lease?.isContinuedBy(page, performance.now()) ?? true)) accept(page);
      else if (lease === null) this.#noteRefusal(directory);
      else this.#drop(directory);
    };
    directory.fetching = answer
      .then(settle, (error: unknown) => ignoring()(error) ?? this.#backOff(directory))
      .finally(() => {
        directory.fetching = null;
        directory.isInBackground = false;
      });
  }

  async #watch(): Promise<Watch> {
    return (await this.#source.session()).watch(WATCH_MS);
  }

  async #request(user: User, path: Path, startAfter: string, purpose: Purpose) {
    const watch = await this.#watch();
    return this.#source.as(user, ({ sessions }) =>
      sessions.leasePage(path, startAfter, watch, purpose),
    );
  }

  #keep(directory: Directory, page: LeasedPage): void {
    const nowMs = performance.now();
    const { lease } = directory;
    directory.wasLeased = true;
    directory.refusedMisses = 0;
    const bytes = lease?.memoryBytes ?? 0;
    if (this.#isFull && lease?.pageAfter(page.startAfter) === undefined) return;
    if (lease?.isContinuedBy(page, nowMs) === true) lease.put(page);
    else if (page.startAfter === "" && nowMs < page.watch.endMs)
      directory.lease = new DirectoryLease(page);
    this.#memoryBytes += (directory.lease?.memoryBytes ?? 0) - bytes;
  }

  get #isFull(): boolean {
    return this.#memoryBytes >= MEMORY_BYTES_MAX;
  }

  #backOff(directory: Directory): void {
    directory.threshold = Math.min(THRESHOLD_MAX, directory.threshold * BACKOFF);
  }

  /**
   * The leader refuses until lookups have paid for a listing, and a refusal costs it little. So the
   * next request follows once the misses have doubled.
   */
  #noteRefusal(directory: Directory): void {
    directory.creditHits = 0;
    directory.refusedMisses += directory.threshold;
    directory.threshold = Math.min(THRESHOLD_MAX, directory.refusedMisses);
  }

  #drop(directory: Directory): void {
    mark("directoryLease.dropped");
    directory.creditHits = directory.lease?.hitCount ?? 0;
    if (directory.creditHits >= CALLS_PER_PAGE / 2) directory.threshold = MISSED_NAMES_MIN;
    else this.#backOff(directory);
    directory.missCount = 0;
    this.#release(directory);
  }

  #release(directory: Directory): void {
    this.#memoryBytes -= directory.lease?.memoryBytes ?? 0;
    directory.lease = null;
    this.#renewable.delete(directory);
  }

  #sweepLater(): void {
    this.#sweeper ??= setTimeout(() => this.#sweep(), MISSES_MS).unref();
  }

  #sweep(): void {
    const nowMs = performance.now();
    this.#sweeper = null;
    const isFull = this.#isFull || this.#directories.size >= DIRECTORIES_MAX;
    this.#memoryBytes = 0;
    for (const [key, directory] of this.#directories) {
      const { endMs, lease } = directory;
      if (nowMs >= (lease?.watchedUntilMs ?? endMs) || (isFull && !lease?.hitCount)) {
        this.#directories.delete(key);
        this.#renewable.delete(directory);
      } else this.#memoryBytes += lease?.memoryBytes ?? 0;
    }
    if (this.#directories.size > 0) this.#sweepLater();
  }
}
