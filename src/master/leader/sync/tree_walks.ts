/**
 * Lists directories of a bucket ahead of a tree walk, which would cost a round trip for each.
 *
 * A walk is a recursive call, or one client such as `find` that has just needed several listings
 * within one tree. It fetches a *window*: a bounded part of a flat listing, from the directory that
 * it enters. Windows stay in memory, and a directory is journaled only when the walk reaches it, or
 * leases it a few steps earlier. It counts as listed only once the walk has reached it.
 *
 * A window is only a shortcut. A directory that it lacks, or for which it no longer holds
 * (observations.ts), is listed by itself.
 * @module
 */

import { WALK_STEP_MS } from "../../../base/common/limits.ts";
import { isWithin, type Path, parentOf, ROOT_PATH } from "../../../base/common/path.ts";
import type { Timer } from "../../../base/world/ports.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { UfsStatus, UfsTree } from "../../../ufs/under_file_system.ts";
import type { Call } from "../../model/api.ts";
import type { GuardedStore } from "./guarded_store.ts";
import type { Observation, Observations } from "./observations.ts";
import type { StoreDirectory } from "./store_directory.ts";
import type { SyncParts } from "./sync_parts.ts";

/** How long a window is used, and so how old its answer for a directory may be. */
export const WINDOW_TTL_MS = 10_000;
/** A window that takes longer expires before the walk has gained much from it. */
const FETCH_MAX_MS = WINDOW_TTL_MS / 2;
/** Windows of all walks together. Each takes a megabyte or two. */
const WINDOWS_MAX = 32;
/** A detected walk enters so many directories before each window, which may be of no use. */
const STEPS_PER_WINDOW = 4;
const DETECTED_MAX = 64;

/** Identifies a connection. Its windows serve no other, whose listing may follow a new file. */
export type Client = NonNullable<Call["client"]>;

export type TreeWalk = {
  top: Path;
  /** Null for a recursive call, which is sure to need the whole tree. */
  readonly client: Client | null;
  /** False once the store has refused a window, or was too slow for one to be of use. */
  listsAhead: boolean;
  /** Directories that it has entered since the last window. */
  stepCount: number;
  /** Settles when the window that is being fetched is there. */
  fetching: Promise<unknown> | null;
  lastStepMs: number;
};

/** The walk of one recursive call. All its windows are newer than the call. */
export function recursiveWalk(top: Path): TreeWalk {
  return { top, client: null, listsAhead: true, stepCount: 0, fetching: null, lastStepMs: 0 };
}

/** All children of a directory, and when the store was asked. */
export type Prefetched = {
  readonly children: readonly UfsStatus[];
  readonly begunMs: number;
  /** For how much longer its window holds. */
  readonly remainingMs: () => number;
};

type Window = {
  readonly walk: TreeWalk;
  readonly mountId: number;
  readonly observation: Observation;
  readonly expiry: Timer;
  /** Directories that the walk has not reached. */
  tree: UfsTree;
};

/**
 * The walk whose windows may answer a listing, or the client whose walk it may continue.
 * Null: the store is asked.
 */
export type WalkHint = TreeWalk | { readonly detectFor: Client } | null;

type ListTree = NonNullable<GuardedStore["listTree"]>;

function areSiblings(one: Path, other: Path): boolean {
  return one !== ROOT_PATH && other !== ROOT_PATH && parentOf(one) === parentOf(other);
}

/** Locations of stores name a root with a final slash, or without any. */
function pathInTree(ufsPath: string): string {
  return pathWithinStore(ufsPath).replace(/\/+$/, "") || "/";
}

export class TreeWalks {
  readonly #parts: SyncParts;
  readonly #observations: Observations;
  /** Oldest first. */
  readonly #windows = new Set<Window>();
  #detected: TreeWalk[] = [];

  constructor(parts: SyncParts, observations: Observations) {
    this.#observations = observations;
    this.#parts = parts;
  }

  /** The walk that the listing of a single directory continues, or begins. */
  #detect(client: Client, path: Path): TreeWalk {
    const nowMs = this.#nowMs();
    this.#detected = this.#detected
      .filter(({ lastStepMs, fetching }) => fetching !== null || nowMs - lastStepMs <= WALK_STEP_MS)
      .slice(-DETECTED_MAX);
    const known = this.#detected
      .filter((one) => one.client === client)
      .find(({ top }) => isWithin(top, path) || areSiblings(top, path));
    const walk = known ?? { ...recursiveWalk(path), client };
    if (known === undefined) this.#detected.push(walk);
    if (!isWithin(walk.top, path)) walk.top = parentOf(path);
    walk.lastStepMs = nowMs;
    return walk;
  }

  /** The children of a directory that a walk enters; null when it must be listed by itself. */
  async enter(hint: WalkHint, directory: StoreDirectory): Promise<Prefetched | null> {
    const walk = this.#walkOf(hint, directory);
    if (walk === null) return null;
    const window = await this.#windowFor(walk, directory);
    if (window === null) return null;
    const found = this.#childrenIn(window, directory);
    window.tree.delete(pathInTree(directory.ufsPath));
    if (window.tree.size === 0) this.#close(window);
    return found;
  }

  /** The same for a client that leases ahead of its walk. The directory stays in its window. */
  async peek(hint: WalkHint, directory: StoreDirectory, mayFetch: boolean) {
    const walk = this.#walkOf(hint, directory);
    if (walk === null) return null;
    const window = mayFetch
      ? await this.#windowFor(walk, directory)
      : this.#windowWith(walk, directory.path);
    return window && this.#childrenIn(window, directory);
  }

  #walkOf(hint: WalkHint, { path, store }: StoreDirectory): TreeWalk | null {
    if (hint === null || store.listTree === undefined) return null;
    return "detectFor" in hint ? this.#detect(hint.detectFor, path) : hint;
  }

  /** Counts a step, and fetches a window for it if the walk has earned one. */
  async #windowFor(walk: TreeWalk, { path, store }: StoreDirectory): Promise<Window | null> {
    while (walk.fetching !== null && this.#windowWith(walk, path) === null) await walk.fetching;
    const known = this.#windowWith(walk, path);
    const isEarned = ++walk.stepCount > STEPS_PER_WINDOW || walk.client === null;
    if (known !== null || !isEarned || !walk.listsAhead || !store.listTree) return known;
    walk.stepCount = 0;
    const fetched = this.#fetch(walk, path, store.listTree).finally(() => {
      walk.fetching = null;
      walk.lastStepMs = this.#nowMs();
    });
    walk.fetching = Promise.allSettled([fetched]);
    await fetched;
    return this.#windowWith(walk, path);
  }

  #nowMs(): number {
    return this.#parts.world.clock.monotonicMs();
  }

  #resolve(path: Path) {
    return this.#parts.state.view.mounts().resolve(path);
  }

  #windowWith(walk: TreeWalk, path: Path): Window | null {
    const { mount, ufsPath } = this.#resolve(path);
    const inTree = pathInTree(ufsPath);
    const hasIt = (window: Window) =>
      window.walk === walk && window.mountId === mount.mountId && window.tree.has(inTree);
    return [...this.#windows].findLast(hasIt) ?? null;
  }

  #childrenIn(window: Window, { ufsPath }: StoreDirectory): Prefetched | null {
    const { tree, observation } = window;
    const children = tree.get(pathInTree(ufsPath)) ?? null;
    const { begunMs } = observation;
    const holds = () => this.#windows.has(window) && observation.holdsIn(ufsPath);
    const remainingMs = () => (holds() ? begunMs + WINDOW_TTL_MS - this.#nowMs() : 0);
    return children !== null && holds() ? { children, begunMs, remainingMs } : null;
  }

  async #fetch(walk: TreeWalk, path: Path, listTree: ListTree): Promise<void> {
    const { mount, ufsPath } = this.#resolve(path);
    // A walk may cross into a mount, and its directory may have been moved out of the tree.
    const top = this.#resolve(isWithin(walk.top, path) ? walk.top : path);
    const topUfsPath = top.mount.mountId === mount.mountId ? top.ufsPath : mount.ufsUri;
    const window = this.#open(walk, mount.mountId, topUfsPath);
    try {
      window.tree = await listTree({ top: pathInTree(topUfsPath), first: pathInTree(ufsPath) });
      walk.listsAhead =
        this.#windows.has(window) && this.#nowMs() - window.observation.begunMs <= FETCH_MAX_MS;
    } catch (error) {
      walk.listsAhead = false;
      // A policy may allow only listings of single directories.
      if (!isFinal(error)) throw error;
    } finally {
      if (window.tree.size === 0) this.#close(window);
    }
  }

  #open(walk: TreeWalk, mountId: number, ufsPath: string): Window {
    const { world } = this.#parts;
    const [oldest] = this.#windows;
    if (oldest !== undefined && this.#windows.size === WINDOWS_MAX) this.#close(oldest);
    const window: Window = {
      walk,
      mountId,
      observation: this.#observations.begin(ufsPath, "tree"),
      expiry: world.timers.after(WINDOW_TTL_MS, () => this.#close(window)),
      tree: new Map(),
    };
    this.#windows.add(window);
    return window;
  }

  #close(window: Window): void {
    window.expiry.cancel();
    this.#observations.end(window.observation);
    this.#windows.delete(window);
  }
}
