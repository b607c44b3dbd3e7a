/**
 * Decides for which names an answer of an under store is still valid.
 *
 * **An observation applies only to unreserved names with no change or newer observation since it
 * began.** It is registered before the store is asked, and collects the names that it loses until
 * it ends. So nothing is tracked while no store is being read.
 * @module
 */

import { invariant } from "../../../base/common/invariant.ts";
import { childOf } from "../../../base/common/path.ts";
import { TEMPORARY_PREFIX } from "../../../ufs/under_file_system.ts";
import type { StoreChange } from "../../model/inode_editor.ts";
import { isUfsWithin, trimUfsUri, ufsParentOf } from "../../model/mount_table.ts";
import type { SyncParts } from "./sync_parts.ts";

const TICK_MS = 0.001;

/** The part of a directory that is read: by a lookup, a listing, or a flat listing. */
export type Scope = { readonly name: string } | "children" | "tree";

export class Observation {
  /** The location of the directory. */
  readonly ufsPath: string;
  readonly scope: Scope;
  /** The answer is no older than this; see {@link Observations.now}. */
  begunMs: number;
  /** Whether all names are lost: the directory, one above it, or the leader has changed. */
  isVoid = false;
  /** Names that the cluster has changed or reserved; in a tree, relative paths. */
  readonly changed = new Set<string>();
  /** Names that a newer observation has decided. */
  readonly superseded = new Set<string>();
  /** Whether another observation may have found something else at one of its names. */
  isContradicted = false;
  /** In a tree, the locations of the directories that have lost a name in either way. */
  readonly outdated = new Set<string>();
  /** The names whose entry is on its way through the journal. `done` never rejects. */
  committing: { readonly names: readonly string[]; readonly done: Promise<unknown> } | null = null;
  /** The location of the name of a lookup. */
  readonly #lookedUp: string | null;

  constructor(ufsPath: string, scope: Scope, begunMs: number) {
    this.ufsPath = trimUfsUri(ufsPath);
    this.scope = scope;
    this.begunMs = begunMs;
    this.#lookedUp = typeof scope === "string" ? null : `${this.ufsPath}/${scope.name}`;
  }

  holdsFor(name: string): boolean {
    return !this.isVoid && !this.changed.has(name) && !this.superseded.has(name);
  }

  /** Whether the observation of a tree holds for all children of a directory in it. */
  holdsIn(ufsPath: string): boolean {
    invariant(this.scope === "tree", "only the observation of a tree covers subdirectories");
    for (let at = ufsPath; at.length > this.ufsPath.length; at = ufsParentOf(at))
      if (this.changed.has(this.#relative(at))) return false;
    return !this.isVoid && !this.outdated.has(trimUfsUri(ufsPath));
  }

  noteChange(ufsPath: string): void {
    // A lookup is indifferent to the many changes beside its name.
    if (this.#lookedUp !== null && !isUfsWithin(ufsPath, this.#lookedUp)) return;
    if (isUfsWithin(ufsPath, this.ufsPath)) this.isVoid = true;
    if (this.isVoid || !isUfsWithin(this.ufsPath, ufsPath)) return;
    const name = this.#relative(ufsPath);
    if (name.startsWith(TEMPORARY_PREFIX)) return;
    if (this.scope === "tree") this.outdated.add(ufsParentOf(ufsPath));
    if (this.scope === "tree" || !name.includes("/")) this.changed.add(name);
  }

  noteNewer({ ufsPath }: Observation, names: readonly string[]): void {
    if (this.scope === "tree") this.outdated.add(ufsPath);
    else if (ufsPath === this.ufsPath)
      for (const name of names)
        if (this.scope === "children" || this.scope.name === name) this.superseded.add(name);
  }

  #relative(ufsPath: string): string {
    return ufsPath.slice(this.ufsPath.length + 1);
  }
}

export class Observations {
  readonly #parts: SyncParts;
  readonly #open = new Set<Observation>();
  #lastMs = -Infinity;

  constructor(parts: SyncParts) {
    this.#parts = parts;
    parts.state.onStoreChange((change) => this.#note(change));
    parts.journal.onLeadership(() => {
      for (const observation of this.#open) observation.isVoid = true;
    });
  }

  /** Monotonic time that never repeats, and so orders all calls and observations. */
  now(): number {
    this.#lastMs = Math.max(this.#parts.world.clock.monotonicMs(), this.#lastMs + TICK_MS);
    return this.#lastMs;
  }

  begin(ufsPath: string, scope: Scope): Observation {
    const observation = new Observation(ufsPath, scope, this.now());
    for (const reserved of this.#parts.intents.pendingPaths(ufsPath))
      observation.noteChange(reserved);
    this.#open.add(observation);
    return observation;
  }

  end(observation: Observation): void {
    this.#open.delete(observation);
  }

  /** Whether an answer about a name is on its way from the store, or kept for a walk. */
  isObserved(directory: string, name: string): boolean {
    return [...this.#open].some(({ ufsPath, scope }) =>
      scope === "tree"
        ? isUfsWithin(ufsPath, directory)
        : ufsPath === trimUfsUri(directory) && (scope === "children" || scope.name === name),
    );
  }

  /** The names that are being looked up in the directory of a listing. */
  lookupsBeside(listing: Observation): string[] {
    return this.#beside(listing).flatMap(({ scope }) =>
      typeof scope === "string" ? [] : scope.name,
    );
  }

  /** To be called before an observation changes the namespace. */
  noteDifference(observation: Observation): void {
    for (const other of this.#beside(observation)) other.isContradicted ||= other !== observation;
  }

  /**
   * Runs `commit` once no other entry about these names is in flight, so that it compares with
   * their final state. If it succeeds, older observations lose the names.
   */
  async decide(
    observation: Observation,
    names: readonly string[],
    commit: () => Promise<boolean>,
  ): Promise<boolean> {
    const rival = this.#beside(observation).find(({ committing }) =>
      committing?.names.some((name) => names.includes(name)),
    );
    if (rival !== undefined) {
      await rival.committing?.done;
      return this.decide(observation, names, commit);
    }
    const committed = commit();
    observation.committing = { names, done: Promise.allSettled([committed]) };
    try {
      if (!(await committed)) return false;
      for (const other of this.#open)
        if (other.begunMs < observation.begunMs) other.noteNewer(observation, names);
      return true;
    } finally {
      observation.committing = null;
    }
  }

  #beside({ ufsPath }: Observation): Observation[] {
    return [...this.#open].filter((other) => other.ufsPath === ufsPath);
  }

  #note(change: StoreChange): void {
    if (this.#open.size === 0) return;
    for (const ufsPath of this.#locationsOf(change))
      for (const observation of this.#open) observation.noteChange(ufsPath);
  }

  #locationsOf(change: StoreChange): readonly string[] {
    if (change.kind === "reserved") return change.ufsPaths;
    const { view } = this.#parts.state;
    const { parentId, name } = change.inode;
    const parent = view.pathOf(parentId);
    return parent === null ? [] : [view.mounts().resolve(childOf(parent, name)).ufsPath];
  }
}
