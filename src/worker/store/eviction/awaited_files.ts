/**
 * Unfinished files for whose end writers wait, because their blocks can be evicted after that, and
 * which of them probably never end: the client was killed, or the program sleeps. Masters keep
 * such a file for a day or longer.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import type { StorageTiers } from "../storage_tiers.ts";

/** Writers wait for the end of a file for this long, at this worker and others. */
const AWAITED_MS = 180_000;
/**
 * At least so much of that time they wait here. So a file that somebody needed for a moment some
 * minutes ago does not count as abandoned at once.
 */
const WAITED_HERE_MS = 40_000;
/** A writer that waits asks again before this time. */
const LOOK_MAX_MS = 5_000;
/**
 * When nobody has waited for this long, the next wait counts from its own begin. A client waits for
 * 25 s at each worker, and comes back when it has been at all of them.
 */
const PAUSE_MAX_MS = 3_600_000;
/** Only bounds memory. */
const FILES_MAX = 1000;

type Awaited = {
  readonly sinceMs: number;
  seenMs: number;
  /** How long writers have waited here. */
  waitedMs: number;
  /** Length of its blocks here, once it counts as abandoned, and when that was looked up. */
  bytes: number | null;
  lookedMs: number;
};

export class AwaitedFiles {
  readonly #tiers: Pick<StorageTiers, "bytesOf">;
  /** Those that were seen last are at the end. */
  readonly #files = new Map<InodeId, Awaited>();

  constructor(tiers: Pick<StorageTiers, "bytesOf">) {
    this.#tiers = tiers;
  }

  /** @returns the space that the file takes for good; null while it may still be completed */
  takenBytes(fileId: InodeId, nowMs: number): number | null {
    const before = this.#files.get(fileId);
    const isNew =
      before === undefined ||
      nowMs - before.seenMs >= PAUSE_MAX_MS ||
      this.#hasGrown(fileId, before, nowMs);
    const file = isNew
      ? { sinceMs: nowMs, seenMs: nowMs, waitedMs: 0, bytes: null, lookedMs: nowMs }
      : before;
    const pauseMs = nowMs - file.seenMs;
    if (pauseMs < LOOK_MAX_MS) file.waitedMs += pauseMs;
    file.seenMs = nowMs;
    this.#files.delete(fileId);
    this.#files.set(fileId, file);
    for (const oldest of this.#files.keys()) {
      if (this.#files.size <= FILES_MAX) break;
      this.#files.delete(oldest);
    }
    if (nowMs - file.sinceMs < AWAITED_MS || file.waitedMs < WAITED_HERE_MS) return null;
    if (file.bytes === null) {
      file.bytes = this.#tiers.bytesOf(fileId);
      file.lookedMs = nowMs;
    }
    return file.bytes;
  }

  /** Whether a file that counts as abandoned is being written after all. */
  #hasGrown(fileId: InodeId, file: Awaited, nowMs: number): boolean {
    if (file.bytes === null || nowMs - file.lookedMs < LOOK_MAX_MS) return false;
    file.lookedMs = nowMs;
    return this.#tiers.bytesOf(fileId) > file.bytes;
  }
}
