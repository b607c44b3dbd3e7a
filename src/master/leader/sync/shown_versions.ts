/**
 * Keeps deletes and overwrites from destroying what nobody has seen.
 *
 * A file that was read or listed within the sync interval may be what a program has decided on. If
 * a sync replaces it, the new version is *unshown* until it is read or listed. Each way of
 * destroying it fails once, since programs fall back on another: `cp -f` removes a file that it
 * cannot open. Other files are replaced and deleted at once, as in a bucket.
 *
 * Nothing here is replicated. A new leader takes the files of earlier ones as just shown.
 * @module
 */

import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import { containerIdOf, type InodeId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import { childOf, isWithin, nameOf, type Path, parentOf } from "../../../base/common/path.ts";
import { type Destroyed, destroyedBy } from "../../commands/store_ops/destroyed.ts";
import type { Call } from "../../model/api.ts";
import type { Command, UfsFact } from "../../model/command.ts";
import type { Inode } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { operationText } from "../writes/path_only.ts";
import type { Difference } from "./difference.ts";
import type { PathSettings } from "./path_settings.ts";

const ENTRIES_MAX = 100_000;
const REFUSALS_MAX = 10_000;
/** Also with a shorter interval, a program takes time between its read and its write. */
const WINDOW_MIN_MS = 60_000;
/** In place of a fingerprint, for a name that the store has lost. */
const REMOVED = "\0";

type Parts = Pick<LeaderParts, "state" | "journal" | "world" | "proposer"> & {
  readonly settings: PathSettings;
};

/** A fingerprint, or the id of a file that was renamed, which may change its fingerprint. */
type Version = { readonly key: string | InodeId; readonly refusedWays: Set<Destroyed["way"]> };
/** The unshown versions in one directory, by name. */
type Unshown = { readonly versions: Map<string, Version>; readonly untilMs: number };
type Found = { readonly file: Inode; readonly path: Path; readonly version: Version };

export class ShownVersions {
  readonly #parts: Parts;
  /** When a file was last read, or a directory listed. */
  readonly #shownMs = new BoundedMap<InodeId, number>(ENTRIES_MAX, (atMs) => this.#forget(atMs));
  /** Until then, a client may read the children of a directory without telling the leader. */
  readonly #leasedUntilMs = new BoundedMap<InodeId, number>(ENTRIES_MAX, (untilMs) =>
    this.#forget(untilMs),
  );
  /** An earlier listing of its directory has not shown such a file. */
  readonly #writtenMs = new BoundedMap<InodeId, number>(ENTRIES_MAX);
  readonly #unshown = new Map<InodeId, Unshown>();
  /** Directories that have got files from a listing for which nobody had asked. */
  readonly #loadedAhead = new BoundedMap<InodeId, true>(ENTRIES_MAX);
  /** By operation id, since the retry of a call whose answer was lost is no new decision. */
  readonly #refusals = new BoundedMap<string, RockpoolError>(REFUSALS_MAX);
  /** Until then, any file may have been shown. */
  #forgottenMs = -Infinity;
  #term = { begunMs: -Infinity, firstContainerId: 0 };

  constructor(parts: Parts) {
    this.#parts = parts;
    const begin = () => {
      const firstContainerId = parts.state.view.ids().nextContainerId;
      this.#term = { begunMs: this.#now(), firstContainerId };
    };
    parts.journal.onLeadership(({ kind }) => kind === "gained" && begin());
    if (parts.journal.isServing()) begin();
  }

  noteRead(file: Inode): void {
    this.#shownMs.setNewest(file.id, this.#now());
    this.#noteShown(file);
  }

  #noteShown(file: Inode): void {
    if (this.isUnshown(file)) this.#unshown.get(file.parentId)?.versions.delete(file.name);
  }

  noteWritten(fileId: InodeId): void {
    if (this.#writtenMs.get(fileId) === undefined) this.#writtenMs.set(fileId, this.#now());
  }

  noteListed(entries: readonly { readonly inode: Inode }[]): void {
    let lastId: InodeId | null = null;
    for (const { inode } of entries) {
      if (inode.parentId !== lastId) this.#shownMs.setNewest(inode.parentId, this.#now());
      lastId = inode.parentId;
      this.#noteShown(inode);
    }
  }

  /** Its children count as shown for as long as the lease lasts. */
  noteLeased(directoryId: InodeId, durationMs: number): void {
    const earlierMs = this.#leasedUntilMs.get(directoryId) ?? -Infinity;
    this.#shownMs.setNewest(directoryId, this.#now());
    this.#leasedUntilMs.setNewest(directoryId, Math.max(earlierMs, this.#now() + durationMs));
  }

  #forget(shownMs: number): void {
    this.#forgottenMs = Math.max(this.#forgottenMs, shownMs);
  }

  noteListedToEnd(directoryId: InodeId): void {
    this.#loadedAhead.delete(directoryId);
  }

  /** Called before a sync journals what it has found in a directory. */
  noteFound(id: InodeId, path: Path, differences: readonly Difference[], isAhead: boolean): void {
    for (const { remove, add } of differences) {
      const found = add?.isDirectory === false ? add : null;
      if (remove?.kind === "file") this.#noteReplaced(remove, path, found?.fingerprint ?? REMOVED);
      else if (found !== null) this.#noteAdded(id, found, isAhead);
    }
  }

  /** An external file has taken the name of an open one, whose writer is likely to clean up. */
  noteTaken({ parentId, name }: Inode): void {
    this.#protect(parentId, name, REMOVED, this.#now() + WINDOW_MIN_MS);
  }

  /** Some programs replace a file by a delete and a create. */
  #noteAdded(directoryId: InodeId, { name, fingerprint }: UfsFact, isAhead: boolean): void {
    const known = this.#unshown.get(directoryId);
    if (known?.versions.get(name)?.key === REMOVED)
      this.#protect(directoryId, name, fingerprint, known.untilMs);
    if (isAhead) this.#loadedAhead.setNewest(directoryId, true);
  }

  #noteReplaced(old: Inode, directory: Path, fingerprint: string): void {
    const windowMs = Math.max(WINDOW_MIN_MS, this.#parts.settings.syncIntervalMs(directory));
    const known = this.#unshown.get(old.parentId);
    const earlierMs = known?.versions.has(old.name) === true ? known.untilMs : -Infinity;
    const untilMs = Math.max(this.#lastShownMs(old) + windowMs, earlierMs);
    this.#protect(old.parentId, old.name, fingerprint, untilMs);
  }

  #protect(directoryId: InodeId, name: string, key: Version["key"], untilMs: number): void {
    if (untilMs <= this.#now()) return;
    const known = this.#unshown.get(directoryId);
    if (known === undefined) this.#dropExpired();
    const versions: Unshown["versions"] = known?.versions ?? new Map();
    versions.set(name, { key, refusedWays: new Set() });
    this.#unshown.set(directoryId, {
      versions,
      untilMs: Math.max(untilMs, known?.untilMs ?? -Infinity),
    });
  }

  /** A backup, as `sed -i.bak` makes it, has the version that its program has not read. */
  #followRename(from: Path, to: Path): void {
    const { view } = this.#parts.state;
    const [file, parent] = [targetOf(view.walk(from)), targetOf(view.walk(parentOf(to)))];
    if (file === null || parent === null || !this.isUnshown(file)) return;
    const untilMs = this.#unshown.get(file.parentId)?.untilMs ?? -Infinity;
    this.#protect(parent.id, nameOf(to), file.id, untilMs);
  }

  #lastShownMs({ id, parentId }: Inode): number {
    const { begunMs, firstContainerId } = this.#term;
    const listedMs = this.#shownMs.get(parentId) ?? -Infinity;
    const leasedMs = this.#leasedUntilMs.get(parentId) ?? -Infinity;
    const wasListed = listedMs >= (this.#writtenMs.get(id) ?? -Infinity);
    const shownMs = Math.max(
      this.#shownMs.get(id) ?? -Infinity,
      wasListed ? Math.max(listedMs, leasedMs) : -Infinity,
      this.#forgottenMs,
      containerIdOf(id) < firstContainerId ? begunMs : -Infinity,
    );
    return Math.min(shownMs, this.#now());
  }

  /** Looks only at the oldest directories, so that a sync of many stays linear. */
  #dropExpired(): void {
    for (const [id, { untilMs }] of this.#unshown) {
      if (untilMs > this.#now()) return;
      this.#unshown.delete(id);
    }
  }

  /** Whether a file may be known only from a listing ahead of its readers. */
  isLoadedAhead({ id, parentId }: Inode): boolean {
    if (this.#loadedAhead.get(parentId) !== true) return false;
    return this.#shownMs.get(id) === undefined && this.#writtenMs.get(id) === undefined;
  }

  /**
   * Fails a change once if it would destroy unshown versions. An invalid one gets its own error.
   * @throws RockpoolError FAILED_PRECONDITION with the reason UNSHOWN_VERSION
   */
  require(call: Call, command: Command): void {
    if (this.#unshown.size === 0) return;
    const { state, proposer } = this.#parts;
    const isValid = () => call.isPipelined === true || proposer.isValid(call.principal, command);
    const destroyed = destroyedBy(state.view, command);
    if (destroyed !== null) this.#require(call, destroyed, isValid);
    if ((command.kind === "rename" || command.kind === "renameToPersist") && isValid())
      this.#followRename(command.path, command.dstPath);
  }

  /** Like `require`, for a file that is being opened to be written over. */
  requireForOpen(call: Call, path: Path): void {
    this.#require(call, { path, way: "overwrite" }, () => true);
  }

  #require({ operationId }: Call, { path, way }: Destroyed, isValid: () => boolean): void {
    const earlier = this.#refusals.get(operationText(operationId));
    if (earlier !== undefined) throw earlier;
    const found = [...this.#unshownWithin(path)].filter((one) => !one.version.refusedWays.has(way));
    const [first] = found;
    if (first === undefined || !isValid()) return;
    for (const { file, version } of found) {
      version.refusedWays.add(way);
      this.#shownMs.setNewest(file.id, this.#now());
    }
    mark("change.refusedAsUnshown");
    const others = found.length > 1 ? ` (and ${found.length - 1} more files)` : "";
    const refusal = new RockpoolError(
      "FAILED_PRECONDITION",
      `${first.path}${others} was changed in the under store after it was read or listed here, and stays. Look at the new version, and repeat the change if it is still wanted`,
      "",
      { reason: "UNSHOWN_VERSION" },
    );
    if (operationId !== null) this.#refusals.set(operationText(operationId), refusal);
    throw refusal;
  }

  *#unshownWithin(top: Path): Iterable<Found> {
    const { view } = this.#parts.state;
    const target = targetOf(view.walk(top));
    if (target?.kind === "file") yield* this.#found(target, top);
    if (target?.kind !== "directory" || target.childCount === 0) return;
    for (const [id, { versions }] of this.#unshown) {
      const directory = view.pathOf(id);
      if (directory === null || !isWithin(top, directory)) continue;
      for (const name of versions.keys())
        yield* this.#found(view.child(id, name), childOf(directory, name));
    }
  }

  *#found(file: Inode | null, path: Path): Iterable<Found> {
    const version = file && this.#unshownVersionOf(file);
    if (file && version) yield { file, path, version };
  }

  isUnshown(file: Inode): boolean {
    return this.#unshownVersionOf(file) !== null;
  }

  #unshownVersionOf({ id, parentId, name, ufsFingerprint }: Inode): Version | null {
    const known = this.#unshown.get(parentId);
    const version = known?.versions.get(name);
    if (known === undefined || version === undefined || known.untilMs <= this.#now()) return null;
    return version.key === ufsFingerprint || version.key === id ? version : null;
  }

  #now(): number {
    return this.#parts.world.clock.monotonicMs();
  }
}
