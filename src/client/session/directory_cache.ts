/**
 * The children of directories that are in heavy use, cached under directory leases.
 *
 * Misses pay for pages: after several, the next page is leased. So a few names in a large directory
 * cost only their lookups. A lease that ends before it was of use makes the next one cost more.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import { childOf, type Path } from "../../common/path.ts";
import type { FileStatus } from "../file_status.ts";
import type { FileSystem } from "../file_system.ts";
import { PrefetchPlan } from "../read/prefetch.ts";
import type { Session, Watch } from "./session.ts";
import type { LeasedPage } from "./sessions.ts";

const FIRST_PAGE_MISSES = 8;
const NEXT_PAGE_MISSES = 32;
const BACKOFF = 4;
/** Also bounds the age of block locations, and of the user's groups. */
const LEASE_MS = 60_000;
/** About 200 MB. Further files are looked up one by one. */
const CHILDREN_MAX = 150_000;
const DIRECTORIES_MAX = 10_000;

type Lease = {
  readonly nodeId: bigint;
  /** That of the first page, which ends first. */
  readonly watch: Watch;
  readonly children: Map<string, FileStatus>;
  readonly plan: PrefetchPlan;
  nextAfter: string | null;
  hits: number;
};

type Directory = {
  readonly path: Path;
  /** Different names that were missed since the last page. */
  readonly misses: Set<string>;
  threshold: number;
  endMs: number;
  lease: Lease | null;
  fetching: Promise<void> | null;
};

/** Users with equal keys have equal permissions. */
type Keyed = { readonly key: string };

export interface CacheSource<User> {
  session(): Session | Promise<Session>;
  as<T>(user: User, call: (files: FileSystem) => Promise<T>): Promise<T>;
}

export type LeasedChild = { readonly parentNodeId: bigint; readonly status: FileStatus };

export class DirectoryCache<User extends Keyed> {
  readonly #source: CacheSource<User>;
  readonly #directories = new BoundedMap<string, Directory>(DIRECTORIES_MAX);
  #lastExpiry: NodeJS.Timeout | undefined;

  constructor(source: CacheSource<User>) {
    this.#source = source;
  }

  /** A readable child that no acknowledged change has outdated. Null: ask the masters. */
  async find(user: User, path: Path, name: string): Promise<LeasedChild | null> {
    const directory = this.#directoryAt(user, path);
    if (directory.lease?.children.has(name) !== true) await this.#miss(user, directory, name);
    const { lease } = directory;
    const status = lease?.children.get(name);
    if (lease === null || status === undefined) return null;
    const session = await this.#source.session();
    if (await session.isCurrent(childOf(path, "."), lease.watch)) {
      lease.hits += 1;
      return { parentNodeId: lease.nodeId, status };
    }
    if (directory.lease === lease) dropLease(directory);
    return null;
  }

  /** Notes that a child is read, which may earn the prefetch of others. */
  async noteRead(user: User, path: Path, name: string): Promise<void> {
    const batch = this.#directoryAt(user, path).lease?.plan.noteRead(name) ?? [];
    if (batch.length > 0) await this.#source.as(user, async (files) => files.prefetch(batch));
  }

  #directoryAt(user: User, path: Path): Directory {
    const key = `${user.key}\0${path}`;
    const nowMs = performance.now();
    const known = this.#directories.get(key);
    if (known !== undefined && nowMs < known.endMs) return known;
    const directory: Directory = {
      path,
      misses: new Set(),
      threshold: FIRST_PAGE_MISSES,
      endMs: nowMs + LEASE_MS,
      lease: null,
      fetching: null,
    };
    this.#directories.set(key, directory);
    return directory;
  }

  #miss(user: User, directory: Directory, name: string): Promise<void> | null {
    const { lease, misses, threshold, fetching } = directory;
    if (fetching !== null || lease?.nextAfter === null) return fetching;
    if (misses.add(name).size < (lease === null ? threshold : NEXT_PAGE_MISSES)) return null;
    misses.clear();
    if (this.#sweep() >= CHILDREN_MAX) return null;
    directory.fetching = this.#fetch(user, directory).finally(() => {
      directory.fetching = null;
    });
    return directory.fetching;
  }

  async #fetch(user: User, directory: Directory): Promise<void> {
    const { path, lease } = directory;
    const watch = (await this.#source.session()).watch(LEASE_MS);
    const page = await this.#source.as(user, ({ sessions }) =>
      sessions.leasePage(path, lease?.nextAfter ?? "", watch),
    );
    if (directory.lease !== lease) return;
    if (page === null || page.nodeId !== (lease ?? page).nodeId) dropLease(directory);
    else addPage(directory, page);
    clearTimeout(this.#lastExpiry);
    this.#lastExpiry = setTimeout(() => this.#sweep(), LEASE_MS).unref();
  }

  /** Drops what has expired. @returns the number of children that remain */
  #sweep(): number {
    const nowMs = performance.now();
    let count = 0;
    for (const [key, { endMs, lease }] of this.#directories.entries())
      if (endMs <= nowMs) this.#directories.delete(key);
      else count += lease?.children.size ?? 0;
    return count;
  }
}

function addPage(directory: Directory, { nodeId, watch, children, nextAfter }: LeasedPage): void {
  directory.lease ??= {
    nodeId,
    watch,
    nextAfter,
    children: new Map(),
    plan: new PrefetchPlan(),
    hits: 0,
  };
  const { lease } = directory;
  for (const child of children) lease.children.set(child.name, child);
  lease.plan.add(children);
  lease.nextAfter = nextAfter;
  directory.endMs = lease.watch.endMs;
}

function dropLease(directory: Directory): void {
  const wasOfUse = (directory.lease?.hits ?? 0) >= NEXT_PAGE_MISSES;
  directory.threshold = wasOfUse ? FIRST_PAGE_MISSES : directory.threshold * BACKOFF;
  directory.lease = null;
}
