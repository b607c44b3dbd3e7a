/**
 * Keeps programs that have read a cached version from destroying a newer one in the under store.
 *
 * An open for reading does not ask the store. The mount remembers the version, and compares it
 * before it is removed or replaced. If that finds another one, the request is refused. So are those
 * that follow at once, until the new version is read: `cp -f` and others try again in another way.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem, SeenPath } from "../client/file_system.ts";
import type { StatusOptions } from "../client/options.ts";
import { BoundedMap } from "../common/bounded_map.ts";
import { isRockpoolError, RockpoolError } from "../common/errors.ts";
import { orNull } from "../common/or_null.ts";
import type { Path } from "../common/path.ts";
import { COMPARED } from "./draft.ts";
import { FuseError } from "./errno.ts";
import { lineageOf } from "./lineage.ts";
import type { Node } from "./nodes.ts";
import { OPEN_MODE } from "./protocol.ts";
import type { Caller } from "./request.ts";
import { linkTargetOf } from "./symbolic_links.ts";
import type { View } from "./view.ts";

/** At least so many of the last versions that were read are remembered, and at most twice that. */
export const REMEMBERED_COUNT = 250_000;
const FINDINGS_MAX = 1000;
/** How long a version that a comparison has found is kept from programs that have not read it. */
export const KEPT_MS = 10_000;

type Finding = { readonly oldId: bigint; readonly newId: bigint; readonly untilMs: number };
type Newer = { readonly id: bigint; readonly isStillEmpty: boolean };

/** The status in the namespace, whatever interval is configured. */
const UNCOMPARED: StatusOptions = { syncIntervalMs: -1 };

/** Whether an open may overwrite bytes that its descriptor cannot read before. */
export function overwritesUnseen(flags: number): boolean {
  if ((flags & OPEN_MODE.TRUNCATE) !== 0) return true;
  return (flags & (OPEN_MODE.ACCESS_MASK | OPEN_MODE.APPEND)) === OPEN_MODE.WRITE_ONLY;
}

/** False for most versions that a client has written between the two statuses. */
function isFromStore(now: FileStatus, before: FileStatus): boolean {
  const isCached = now.blocks.some(({ locations }) => locations.length > 0);
  return now.isCompleted && now.isPersisted && !isCached && lineageOf(now) !== lineageOf(before);
}

function isEmpty(status: FileStatus): boolean {
  return !status.isDirectory && status.lengthBytes === 0 && linkTargetOf(status) === null;
}

/** The store's version, if the namespace has shown another one until now; else null. */
async function newerThan(files: FileSystem, path: Path, fileId: bigint): Promise<Newer | null> {
  const before = await orNull(files.getStatus(path, UNCOMPARED));
  if (before?.id !== fileId || !before.isPersisted) return null;
  const now = await orNull(files.getStatus(path, COMPARED));
  if (now === null || now.id === fileId || !isFromStore(now, before)) return null;
  return { id: now.id, isStillEmpty: isEmpty(before) && isEmpty(now) };
}

function refusalAt(path: Path): FuseError {
  const reason = new RockpoolError(
    "ABORTED",
    `${path} was changed in the under store, and a program has read the older version`,
    "The newer one stays. Repeat the command to work on it",
  );
  // After EBUSY or EAGAIN, some programs try again or write in place.
  return new FuseError("ECANCELED", reason);
}

export class StaleReads {
  readonly #view: View;
  /** Ids of files, not nodes: the kernel may forget those before `mv` has copied a whole tree. */
  #recent = new Set<bigint>();
  #earlier = new Set<bigint>();
  readonly #findings = new BoundedMap<Path, Finding>(FINDINGS_MAX);
  /** By thread: the path of a refused request that the kernel is about to repeat. */
  readonly #refused = new BoundedMap<number, Path>(FINDINGS_MAX);
  /** The comparison that runs for a path. It never rejects. */
  readonly #running = new Map<Path, Promise<unknown>>();

  constructor(view: View) {
    this.#view = view;
  }

  /** A program has opened a version for reading. */
  note(fileId: bigint): void {
    this.#recent.add(fileId);
    if (this.#recent.size < REMEMBERED_COUNT) return;
    this.#earlier = this.#recent;
    this.#recent = new Set();
  }

  /**
   * Called before `check` when a file is removed. One that was shown as empty counts as read: tar
   * and `find -empty` know its bytes without an open.
   */
  noteIfEmpty(node: Node | null): void {
    const status = node?.draft === null ? node.known?.status : undefined;
    if (status?.isPersisted === true && isEmpty(status)) this.note(status.id);
  }

  /**
   * Called before a file is removed or replaced.
   * @throws FuseError ESTALE, so that the kernel forgets the old version; ECANCELED when it repeats
   * the request
   */
  async check(node: Node | null, caller: Caller): Promise<void> {
    const path = node === null ? null : this.#view.nodes.pathOrNull(node);
    if (node === null || path === null) return;
    if (this.#refused.get(caller.pid) === path) {
      this.#refused.delete(caller.pid);
      throw refusalAt(path);
    }
    const { fileId } = node;
    // A second comparison would not find what the first has loaded.
    while (this.#running.has(path)) await this.#running.get(path);
    if (this.#isKept(path, fileId)) throw refusalAt(path);
    // A file with a draft was compared when it was opened for writing.
    if (!this.wasRead(fileId) || node.draft !== null) return;
    const comparison = this.#compare(path, fileId, caller).finally(() =>
      this.#running.delete(path),
    );
    this.#running.set(
      path,
      comparison.catch(() => undefined),
    );
    const newer = await comparison;
    if (newer === null) return;
    // The repeated request goes on, with a condition: others may hold the empty file open.
    if (newer.isStillEmpty) this.note(newer.id);
    else this.#refused.set(caller.pid, path);
    this.#view.nodes.detach(node);
    throw new FuseError("ESTALE");
  }

  /**
   * Removes or replaces a file. One that was read is named as a condition, so that the masters
   * refuse while others hold it open in the store.
   */
  async guard(
    node: Node | null,
    path: Path,
    change: (ifUnchanged?: SeenPath) => Promise<void>,
  ): Promise<void> {
    if (node === null || !this.wasRead(node.fileId)) return change();
    await change({ path, id: node.fileId }).catch((error: unknown) => {
      // The name has another file by now, or none.
      if (!isRockpoolError(error, "ABORTED")) throw error;
      return change();
    });
  }

  async #compare(path: Path, oldId: bigint, caller: Caller): Promise<Newer | null> {
    const newer = await this.#view.as(caller, (files) => newerThan(files, path, oldId));
    if (newer !== null)
      this.#findings.set(path, { oldId, newId: newer.id, untilMs: performance.now() + KEPT_MS });
    return newer;
  }

  #isKept(path: Path, fileId: bigint): boolean {
    const found = this.#findings.get(path);
    if (found === undefined || performance.now() >= found.untilMs) return false;
    return [found.oldId, found.newId].includes(fileId) && !this.wasRead(found.newId);
  }

  wasRead(fileId: bigint): boolean {
    return this.#recent.has(fileId) || this.#earlier.has(fileId);
  }
}
