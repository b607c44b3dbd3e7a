/**
 * Keeps the staging directories of jobs out of the under store, so that the renames of a commit
 * change only the namespace (`alluxio.master.persistence.blacklist`).
 *
 * Invariant: a deferred file is in the journaled persist queue like any other. Only the scheduler's
 * scan passes over it. So every barrier finds it, and the deferrals can be soft state: a new leader
 * has none, and persists what it inherits.
 * @module
 */
import { ignoring } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import { type Command, innerOf } from "../../model/command.ts";
import type { Changes } from "../../model/inode_editor.ts";
import { lastOf, targetOf } from "../../model/inode_tree.ts";
import { subtree } from "../../model/listing.ts";
import type { LeaderParts } from "../leader_parts.ts";

/** Further files are persisted at once. The scheduler passes over this many in five seconds. */
const DEFERRED_MAX = 100_000;

export type StagingOptions = {
  /** A path is in a staging directory if it contains one of these strings. */
  readonly stagingPatterns: readonly string[];
  readonly stagingDelayMaxMs: number;
};

export class StagingDirectories {
  readonly #parts: LeaderParts;
  readonly #options: StagingOptions;
  /** The ends of the deferrals, by the monotonic clock. */
  readonly #untilMs = new Map<InodeId, number>();

  constructor(parts: LeaderParts, options: StagingOptions) {
    this.#parts = parts;
    this.#options = options;
    parts.journal.onLeadership(() => this.#untilMs.clear());
    parts.state.onChanges((changes) => {
      if (parts.journal.isServing()) this.#follow(changes);
    });
  }

  /** @param path that of a directory ends with a slash */
  matches(path: string): boolean {
    return this.#options.stagingPatterns.some((pattern) => path.includes(pattern));
  }

  /** Whether a path is at or below a staging directory that only the namespace has. */
  isUnstored(path: Path): boolean {
    if (!this.matches(`${path}/`)) return false;
    const { view } = this.#parts.state;
    const last = lastOf(view.walk(path));
    const isOwn = last.kind === "directory" && !last.isInUfs && last.isListed;
    return isOwn && this.matches(`${view.pathOf(last.id)}/`);
  }

  isDeferred(fileId: InodeId): boolean {
    const untilMs = this.#untilMs.get(fileId);
    return untilMs !== undefined && this.#parts.world.clock.monotonicMs() < untilMs;
  }

  /** Called when a file has entered the queue. Has no effect outside staging directories. */
  defer(fileId: InodeId): void {
    const { state, world } = this.#parts;
    if (this.#untilMs.has(fileId) || this.#untilMs.size >= DEFERRED_MAX) return;
    if (state.view.inode(fileId)?.persistence === "TO_BE_PERSISTED" && this.#isInside(fileId))
      this.#untilMs.set(fileId, world.clock.monotonicMs() + this.#options.stagingDelayMaxMs);
  }

  /** Ends the deferrals of these files for good, wherever they are moved. */
  release(fileIds: Iterable<InodeId>): void {
    for (const id of fileIds) if (this.#untilMs.has(id)) this.#untilMs.set(id, -Infinity);
  }

  /**
   * Called when a worker wants to evict a file. Queued files are pinned, so it asks about a
   * deferred one only when nothing else can make room.
   */
  noteEviction(fileId: InodeId): void {
    if (this.isDeferred(fileId)) this.release(this.#untilMs.keys());
  }

  #isInside(fileId: InodeId): boolean {
    return this.matches(this.#parts.state.view.pathOf(fileId) ?? "");
  }

  #follow({ inodes, applied }: Changes): void {
    if (this.#untilMs.size > 0)
      for (const [id, inode] of inodes)
        if (inode?.persistence !== "TO_BE_PERSISTED") this.#untilMs.delete(id);
    for (const command of applied) this.#applied(innerOf(command));
  }

  #applied(command: Command): void {
    if (command.kind === "publishFile") this.defer(command.fileId);
    if (command.kind !== "rename" && command.kind !== "renameToPersist") return;
    const { path, dstPath } = command;
    if (this.matches(dstPath)) {
      const moved = targetOf(this.#parts.state.view.walk(dstPath));
      if (moved !== null && command.kind === "renameToPersist") this.defer(moved.id);
    } else if (this.#untilMs.size > 0 && this.matches(`${path}/`))
      this.#releaseMoved(dstPath).catch(ignoring()); // the deferrals end with the leadership
  }

  async #releaseMoved(top: Path): Promise<void> {
    const { state, pause } = this.#parts;
    for await (const batch of subtree({ view: state.view, pause }, top))
      this.release(batch.map(({ inode }) => inode.id).filter((id) => !this.#isInside(id)));
  }
}
