/**
 * Files that are persisted only after a delay (`alluxio.user.file.persistence.initial.wait.time`).
 * Many are renamed or removed before, which is cheap while only the cache has them.
 *
 * The delay is journaled before the file is complete, so that no crash leaves a complete file that
 * is never persisted. When it ends, the file enters the normal queue as soon as it can, unless it
 * was removed or persisted meanwhile.
 * @module
 */

import type { InodeId } from "../../../base/common/ids.ts";
import { clusterMs } from "../../../base/world/cluster_time.ts";
import { isReserved } from "../../commands/store_ops/footprint.ts";
import { isSetAside } from "../../model/inode.ts";
import { steadyMsOf } from "../../model/journal_time.ts";
import { type PersistWait, waitsThrough } from "../../model/persist_wait_index.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { SYSTEM } from "../proposer.ts";

/** Limit for times, 142,000 years after 1970. */
const MOMENT_MAX = 2 ** 52 - 1;
/**
 * After a look at all files whose delay has ended, some of which cannot enter the queue yet, the
 * next one waits for so many times as long, at most for `REST_MAX_MS`.
 */
const REST_FACTOR = 20;
const REST_MAX_MS = 60_000;
/** Delays that end meanwhile are found by each look, also when they are journaled late. */
const RECENT_MS = 60_000;

type Parts = Pick<LeaderParts, "state" | "proposer" | "world">;

export class PersistWaits {
  readonly #parts: Parts;
  /** When all files are looked at again. */
  #wholeAtMs = Number.NEGATIVE_INFINITY;
  #lookedThroughMs = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Persists a file after a delay, once it is complete. Returns when this is journaled. */
  async begin(fileId: InodeId, waitMs: number): Promise<void> {
    const { proposer } = this.#parts;
    const fromMs = Math.min(this.#steadyMs() + waitMs, MOMENT_MAX);
    await proposer.propose(SYSTEM, { kind: "persistLater", fileId, fromMs, isDue: false });
  }

  /**
   * Queues the files whose delay has ended.
   * @param pause lets other work run: there may be many files that cannot enter the queue yet
   */
  async end(pause: () => Promise<void>): Promise<void> {
    const { state, proposer, world } = this.#parts;
    const throughMs = this.#steadyMs();
    const begunMs = world.clock.monotonicMs();
    const isWhole = begunMs >= this.#wholeAtMs;
    const recentMs = Math.max(0, this.#lookedThroughMs - RECENT_MS);
    let after: PersistWait | null = isWhole ? null : { fromMs: recentMs, fileId: 0n as InodeId };
    do {
      const waits: PersistWait[] = waitsThrough(state.store, throughMs, after);
      after = waits.at(-1) ?? null;
      const due = waits.filter(({ fileId }) => !this.#mustWait(fileId));
      await Promise.all(
        due.map((wait) => proposer.propose(SYSTEM, { kind: "persistLater", ...wait, isDue: true })),
      );
      await pause();
    } while (after !== null);
    this.#lookedThroughMs = throughMs;
    const nowMs = world.clock.monotonicMs();
    if (isWhole) this.#wholeAtMs = nowMs + Math.min(REST_MAX_MS, REST_FACTOR * (nowMs - begunMs));
  }

  #steadyMs(): number {
    const { state, world } = this.#parts;
    return steadyMsOf(state.view.state(), clusterMs(world.clock));
  }

  /**
   * Whether a file cannot enter the queue yet: it is being written, or a rename that may still fail
   * replaces it, or its mount is read-only for now.
   */
  #mustWait(fileId: InodeId): boolean {
    const { view } = this.#parts.state;
    const file = view.inode(view.currentId(fileId));
    if (file?.kind !== "file") return false;
    if (!file.isCompleted || isSetAside(file)) return true;
    const path = view.pathOf(file.id);
    if (path === null) return false;
    const mounts = view.mounts();
    return !mounts.isWritable(mounts.resolve(path).mount) || isReserved(view, path);
  }
}
