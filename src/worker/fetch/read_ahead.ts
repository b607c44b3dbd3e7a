/**
 * Recognises sequential readers, and sizes their read-ahead.
 *
 * Pure. Requests do not name their reader, and one reader sends many. So a run is a series of reads
 * of a file of which each begins where the last one ended. A seek begins a new run, without a
 * window. A window grows only when its reader had to wait, so slow readers keep small ones.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { LONG_RUN_BYTES, PAGE_BYTES } from "../../base/common/limits.ts";

const MiB = 1024 * 1024;
const FILES_MAX = 4096;
const RUNS_PER_FILE = 32;
/** Shorter runs, such as a column's chunk, are read ahead by no more than their own length. */
const SHORT_RUN_BYTES = 2 * MiB;
const GROWTH = 4;
/** A file that was not read for this long gives up its share of the total window. */
const ACTIVE_MS = 500;

/** Positions are those of the file. */
export type Run = {
  readonly startBytes: number;
  nextBytes: number;
  windowBytes: number;
  /** Bytes before it were cached or requested when this run looked. */
  plannedBytes: number;
  /** End of the last range that was fetched for this run. */
  fetchedBytes: number;
};

function continues({ nextBytes }: Run, positionBytes: number): boolean {
  return positionBytes >= nextBytes && positionBytes < nextBytes + PAGE_BYTES;
}

/**
 * The window that a run needs when its reader has to wait after so many sequential bytes.
 * @param isOfParts its requests end within their block: a mount's kernel has read ahead already
 */
export function windowAfter(lengthBytes: number, isOfParts = false): number {
  const shortBytes = isOfParts ? LONG_RUN_BYTES : SHORT_RUN_BYTES;
  return lengthBytes < shortBytes ? lengthBytes : GROWTH * lengthBytes;
}

/** For ranges and chunks. Readers ask for whole chunks, and would otherwise need a copy of two. */
export function powerOfTwoUpTo(bytes: number): number {
  return 2 ** Math.floor(Math.log2(bytes));
}

export class ReadAhead {
  readonly #runs = new BoundedMap<InodeId, Run[]>(FILES_MAX);
  /** Files with large windows by their last read, the oldest first. */
  readonly #active = new Map<InodeId, number>();

  hasRunAt(fileId: InodeId, positionBytes: number): boolean {
    return this.#runs.get(fileId)?.some((run) => continues(run, positionBytes)) ?? false;
  }

  /** Takes out the run that a read continues, so that a second reader there finds its own. */
  take(fileId: InodeId, positionBytes: number): Run | null {
    const runs = this.#runs.get(fileId);
    if (runs === undefined) return null;
    const at = runs.findLastIndex((run) => continues(run, positionBytes));
    return at < 0 ? null : (runs.splice(at, 1)[0] ?? null);
  }

  begin(startBytes: number): Run {
    return { startBytes, nextBytes: startBytes, windowBytes: 0, plannedBytes: 0, fetchedBytes: 0 };
  }

  /** Puts a run back after a read. */
  advance(fileId: InodeId, run: Run, nextBytes: number): void {
    run.nextBytes = nextBytes;
    const runs = this.#runs.get(fileId) ?? [];
    if (runs.push(run) > RUNS_PER_FILE) runs.shift();
    this.#runs.set(fileId, runs);
  }

  /** Notes that the reader waits for the store, after so many sequential bytes. */
  noteStall(run: Run, lengthBytes: number, isOfParts: boolean): void {
    run.windowBytes = Math.max(run.windowBytes, windowAfter(lengthBytes, isOfParts));
  }

  /** Cuts a window to its file's part of the bytes that all files together may read ahead. */
  shareOf(fileId: InodeId, wantedBytes: number, totalBytes: number, nowMs: number): number {
    this.#active.delete(fileId);
    for (const [other, readAtMs] of this.#active) {
      if (nowMs - readAtMs < ACTIVE_MS) break;
      this.#active.delete(other);
    }
    const shareBytes = totalBytes / (this.#active.size + 1);
    if (wantedBytes > shareBytes) this.#active.set(fileId, nowMs);
    return Math.min(wantedBytes, Math.floor(shareBytes));
  }
}
