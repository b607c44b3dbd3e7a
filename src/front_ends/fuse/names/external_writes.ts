/**
 * Keeps programs from destroying what external writers have put into the under store.
 *
 * Reads are served from the cache, so `sed -i` or `mv` may have read an older version than the
 * store has. Before such a file is removed or replaced, it is synced. If that shows an external
 * version, its path is protected until it is read, or for a while: `cp -f` tries again at once.
 * @module
 */

import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Path } from "../../../base/common/path.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { SeenPath } from "../../../client/file_system.ts";
import { FuseError } from "../kernel/errno.ts";
import type { Actor } from "./addressing.ts";
import type { Node } from "./nodes.ts";
import type { View } from "./view.ts";

/** Has the masters compare a file with its under store. */
export const SYNCED = { syncIntervalMs: 0 } as const;
const READS_MAX = 500_000;
const PROTECTED_MAX = 1000;
const PROTECTED_MS = 10_000;

export class ExternalWrites {
  readonly #view: View;
  /** The id of the version that was last read, by identity. */
  readonly #read = new BoundedMap<bigint, bigint>(READS_MAX);
  readonly #protectedUntilMs = new BoundedMap<string, number>(PROTECTED_MAX);

  constructor(view: View) {
    this.#view = view;
  }

  noteRead({ nodeId, id, path }: FileStatus): void {
    this.#read.set(nodeId, id);
    this.#protectedUntilMs.delete(path);
  }

  protect(path: Path): void {
    this.#protectedUntilMs.set(path, performance.now() + PROTECTED_MS);
  }

  /**
   * Called before a name is removed or replaced.
   * @returns the condition for that change
   * @throws FuseError ECANCELED
   */
  async checkName(
    { identity, isRetry }: Actor,
    path: Path,
    node: Node | undefined,
  ): Promise<SeenPath | undefined> {
    if (node?.type !== "file") return undefined;
    this.#checkPath(path);
    // `tar` and `find -empty` know the bytes of an empty file without an open.
    const shown = this.#view.lastKnown(node)?.status;
    const isEmpty = shown?.isPersisted === true && shown.lengthBytes === 0;
    if (isEmpty) this.#read.set(node.nodeId, shown.id);
    if (this.#read.get(node.nodeId) === undefined) return undefined;
    const now = (await this.#view.refresh(identity, node, SYNCED))?.status;
    if (now?.path !== path) return undefined;
    if (now.lengthBytes > 0 || !isEmpty) this.checkVersion(now);
    return now.isPersisted && !isRetry ? { path, id: now.id } : undefined;
  }

  /** Called before a file is overwritten. @throws FuseError ECANCELED */
  checkVersion({ nodeId, id, isExternal, path }: FileStatus): void {
    if (isExternal && (this.#read.get(nodeId) ?? id) !== id) {
      this.#read.delete(nodeId);
      this.protect(path as Path);
    }
    this.#checkPath(path);
  }

  #checkPath(path: string): void {
    if (performance.now() >= (this.#protectedUntilMs.get(path) ?? 0)) return;
    const reason = new RockpoolError(
      "ABORTED",
      `${path} was changed in the under store, and no program here has read that version`,
      "It stays. Repeat the command to work on it",
    );
    // After EBUSY or EAGAIN, some programs try again or write in place.
    throw new FuseError("ECANCELED", reason);
  }
}
