/**
 * Makes the namespace agree with what an under store has shown. Lookups and listings, be it to
 * load, to sync or after a restore, all `observe` a directory and `apply` their findings.
 *
 * Findings are validated (observations.ts) and compared (difference.ts) in the turn in which their
 * entry is proposed. A change that is ahead of it in the log, but not applied yet, cannot have
 * reached the store. When the entry is applied, that change has reserved the name or given it
 * another inode, and the state machine checks both.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { LIST_BATCH } from "../../../base/common/limits.ts";
import { childOf } from "../../../base/common/path.ts";
import { yieldToEvents } from "../../../base/world/waiting.ts";
import { type Restriction, restrictionOf } from "../../commands/store_modes.ts";
import { isReserved } from "../../commands/store_ops/footprint.ts";
import type { Command } from "../../model/command.ts";
import { SYSTEM } from "../proposer.ts";
import { type Difference, differenceOf, type Finding, isSettled, NONE } from "./difference.ts";
import { isUnexamined, LINKS_MAX, withLinkTargets } from "./link_files.ts";
import { MovedObjects } from "./moved_objects.ts";
import { type Observation, Observations, type Scope } from "./observations.ts";
import { withRepeatedUploads } from "./repeated_uploads.ts";
import { StoreDirectory } from "./store_directory.ts";
import { StoreKnowledge } from "./store_knowledge.ts";
import type { SyncParts } from "./sync_parts.ts";
import { ATTEMPTS_MAX, changesTooFast, FACTS_MAX } from "./ufs_facts.ts";

/** Thrown within `observe` to start over. */
export const OUTDATED = new RockpoolError("CANCELLED", "The directory changed while it was read");

/** A directory under observation. */
export type Observed = {
  readonly id: InodeId;
  readonly directory: StoreDirectory;
  readonly observation: Observation;
  /** No caller is going to be shown the result. */
  readonly isUnasked?: boolean;
};

export class Reconciler {
  readonly observations: Observations;
  readonly known: StoreKnowledge;
  readonly #parts: SyncParts;
  readonly #moved = new MovedObjects();

  constructor(parts: SyncParts) {
    this.#parts = parts;
    this.observations = new Observations(parts);
    this.known = new StoreKnowledge(parts, () => this.observations.now());
  }

  /**
   * Runs `read` once the store has made the pending changes at and above its scope, and again if
   * the directory is moved meanwhile.
   * @returns null when the directory has left the namespace
   */
  async observe<R>(
    id: InodeId,
    scope: Scope,
    read: (observed: Observed) => Promise<R>,
  ): Promise<R | null> {
    const { state, intents } = this.#parts;
    for (let attempt = 1; ; attempt++) {
      const path = state.view.pathOf(id);
      if (path === null) return null;
      const target = typeof scope === "string" ? path : childOf(path, scope.name);
      if (attempt > ATTEMPTS_MAX) throw changesTooFast(target);
      const minds = state.view.walk(target).missing.length > 0 ? "all" : "above";
      await intents.whenClear([state.view.mounts().resolve(target).ufsPath], minds);
      if (state.view.pathOf(id) !== path) continue;
      const directory = new StoreDirectory(this.#parts, path);
      const observation = this.observations.begin(directory.ufsPath, scope);
      try {
        const result = await read({ id, directory, observation });
        if (!observation.isVoid) return result;
      } catch (error) {
        const isOutdated = observation.isVoid ? error instanceof RockpoolError : error === OUTDATED;
        if (!isOutdated) throw error;
      } finally {
        this.observations.end(observation);
      }
    }
  }

  /**
   * Journals the differences, in entries of limited size.
   * @param endsListing whether the directory has no other children than those found by now
   */
  async apply(observed: Observed, all: readonly Finding[], endsListing = false): Promise<void> {
    const { view } = this.#parts.state;
    const hasLinks = all.some((one) => isUnexamined(one) || one.fact?.linkTarget);
    const count = hasLinks ? LINKS_MAX : FACTS_MAX;
    for (let at = 0; ; at += count) {
      const isLast = at + count >= all.length;
      const dated = await withRepeatedUploads(view, observed, all.slice(at, at + count));
      const findings = await this.#confirm(observed, dated);
      const names = findings.map(({ name }) => name);
      const commit = () => this.#commit(observed, findings, endsListing && isLast);
      if (!(await this.observations.decide(observed.observation, names, commit))) throw OUTDATED;
      if (isLast) return;
      await this.#pause();
    }
  }

  /** No listing shows the folder of a mount point. */
  async restrictMountPoint(observed: Observed): Promise<void> {
    const mode = await observed.directory.mountPointMode();
    if (mode === null) return;
    const { view } = this.#parts.state;
    await this.#restrict(observed, () => {
      const inode = view.inode(observed.id);
      const restriction = inode && restrictionOf(view, inode, mode);
      return restriction === null ? [] : [restriction];
    });
  }

  /** @param find is asked again in the turn in which its answer is proposed */
  async #restrict({ directory, observation }: Observed, find: () => readonly Restriction[]) {
    const { proposer } = this.#parts;
    if (directory.isOfObjects || find().length === 0) return;
    await proposer.enter(directory.path, async () => {
      const inodes = observation.isVoid ? [] : find();
      if (inodes.length === 0) return;
      this.observations.noteDifference(observation);
      await proposer.propose(SYSTEM, { kind: "restrictModes", inodes });
    });
  }

  /** For a child that stays. */
  #restrictionOf(observed: Observed, finding: Finding): Restriction | null {
    const { view } = this.#parts.state;
    const { name, fact, onlyAdds = false } = finding;
    const inode = fact === null || onlyAdds ? null : view.child(observed.id, name);
    const restriction = inode && fact && restrictionOf(view, inode, fact.mode);
    if (restriction === null || this.#isMountPoint(observed.directory, name)) return null;
    if (observed.observation.holdsFor(name))
      return this.#differenceOf(observed, finding).remove === undefined ? restriction : null;
    observed.observation.isContradicted = true;
    return null;
  }

  /** The names of the children that the store must have, in order. */
  async settledNames({ id, directory }: Observed): Promise<Set<string>> {
    const { view } = this.#parts.state;
    const names = new Set<string>();
    for (let after: string | null = null; ; await this.#pause()) {
      const batch = view.children(id, after, LIST_BATCH);
      for (const child of batch)
        if (isSettled(view, view.existing(child.id)) && !this.#isMountPoint(directory, child.name))
          names.add(child.name);
      after = batch[LIST_BATCH - 1]?.name ?? null;
      if (after === null) return names;
    }
  }

  #differenceOf({ id, directory, observation }: Observed, finding: Finding): Difference {
    const { view } = this.#parts.state;
    const { name } = finding;
    const inode = view.child(id, name);
    // A reservation includes the missing parents of its path, which its commit creates.
    if (inode === null && isReserved(view, childOf(directory.path, name)))
      observation.changed.add(name);
    if (this.#isMountPoint(directory, name)) return NONE;
    const difference = differenceOf(view, inode, finding, !directory.isOfObjects);
    if (observation.holdsFor(name)) return difference;
    observation.isContradicted ||= difference !== NONE;
    return NONE;
  }

  /** Takes a second look before an inode is removed. @returns the findings that remain */
  async #confirm(observed: Observed, findings: readonly Finding[]): Promise<readonly Finding[]> {
    if (findings.every((finding) => this.#differenceOf(observed, finding) === NONE))
      return findings;
    const removedBy = (finding: Finding) =>
      finding.onlyAdds === true ? undefined : this.#differenceOf(observed, finding).remove;
    const confirmed: Finding[] = [];
    for (const finding of await this.#moved.recognize(observed.directory, findings, removedBy)) {
      const inode = removedBy(finding);
      if (inode?.kind !== "directory" || (await this.#empty(inode.id))) confirmed.push(finding);
    }
    return withLinkTargets(observed.directory, confirmed, (one) => this.#adds(observed, one));
  }

  #adds(observed: Observed, finding: Finding): boolean {
    return this.#differenceOf(observed, finding).add !== undefined;
  }

  /** @returns false when the directory stays: it has unpersisted files, or was created anew */
  async #empty(id: InodeId): Promise<boolean> {
    const isEmpty = await this.observe(id, "children", async (observed) => {
      const { store, within } = observed.directory;
      const names = await this.settledNames(observed);
      if ((await store.status(within))?.isDirectory === true) return false;
      await this.apply(observed, Array.from(names, absent));
      return this.#parts.state.view.children(id, null, 1).length === 0;
    });
    return isEmpty ?? true;
  }

  /** @returns false when the directory must be observed again */
  async #commit(observed: Observed, findings: readonly Finding[], endsListing: boolean) {
    const { state, proposer } = this.#parts;
    const { id, directory, observation } = observed;
    const isValid = () => !observation.isVoid && state.view.pathOf(id) === directory.path;
    const agrees = (finding: Finding) => this.#differenceOf(observed, finding) === NONE;
    const restrictions = () => findings.flatMap((one) => this.#restrictionOf(observed, one) ?? []);
    await this.#restrict(observed, restrictions);
    if (!endsListing && findings.every(agrees)) return isValid();
    const isUnread = (one: Finding) => isUnexamined(one) && this.#adds(observed, one);
    const propose = async () => {
      if (findings.some(isUnread)) return false;
      const command = isValid() ? this.#commandFor(observed, findings, endsListing) : null;
      if (command === null) return isValid();
      this.observations.noteDifference(observation);
      const { value } = await proposer.propose(SYSTEM, command);
      return value.kind === "loaded" && value.isApplied;
    };
    if (await proposer.enter(directory.path, propose)) return true;
    return proposer.enter(directory.path, propose);
  }

  /** Null when there is nothing to journal. */
  #commandFor(observed: Observed, found: readonly Finding[], endsListing: boolean): Command | null {
    const { state, shown } = this.#parts;
    const { id: directoryId, directory, observation } = observed;
    invariant(!observation.isVoid, "a void observation is not journaled");
    const inode = state.view.existing(directoryId);
    if (inode.kind !== "directory") return null;
    const differences = found.map((finding) => this.#differenceOf(observed, finding));
    const facts = differences.flatMap(({ add, keep }) => add ?? keep?.fact ?? []);
    const gone = differences
      .flatMap(({ remove, keep }) => remove ?? (keep?.fact.isRenewal === true ? keep.file : []))
      .map(({ id, ufsFingerprint }) => ({ id, fingerprint: ufsFingerprint }));
    invariant(
      differences.every(({ remove }) => remove === undefined || isSettled(state.view, remove)),
      "a sync removes only inodes on which the store is the authority",
    );
    shown.noteFound(directoryId, directory.path, differences, observed.isUnasked === true);
    // The store may have a name that the listing has lost and the namespace lacks.
    const exists = (name: string) => state.view.childId(directoryId, name) !== null;
    const isListed = endsListing && !inode.isListed && [...observation.changed].every(exists);
    const entry = {
      directoryId,
      childVersion: inode.childVersion,
      facts,
      blockSizeBytes: directory.blockSizeBytes,
      isListed,
    };
    if (gone.length > 0) return { kind: "syncedWithUfs", gone, ...entry };
    return facts.length > 0 || isListed ? { kind: "loadedFromUfs", ...entry } : null;
  }

  #isMountPoint({ path }: StoreDirectory, name: string): boolean {
    return this.#parts.state.view.mounts().isMountPoint(childOf(path, name));
  }

  #pause(): Promise<void> {
    return yieldToEvents(this.#parts.world.timers);
  }
}

export function absent(name: string): Finding {
  return { name, fact: null };
}
