/**
 * Counts paths, blocks and lost files of the namespace from time to time, and lists the files that
 * are cached completely.
 *
 * There are no stored counters, which could become wrong. Instead all rows are read in small
 * slices, with pauses for other work, which takes some per cent of a core. {@link
 * CensusResult.atMs} tells how old the result is.
 * @module
 */

import { ignoring } from "../../base/common/errors.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { isBlockStored } from "../../base/common/revisions.ts";
import type { KeyValueReader } from "../../base/kv/kv.ts";
import type { Clock, Timer, Timers } from "../../base/world/ports.ts";
import { orTimeout, sleep, yieldToEvents } from "../../base/world/waiting.ts";
import { storedRevisionOf } from "../model/edits/revisions.ts";
import { blockIdsOf } from "../model/file_blocks.ts";
import { type FileInode, type Inode, inodeRow } from "../model/inode.ts";
import { isHeld } from "../model/replication_index.ts";
import { idKey, TABLE } from "../model/row_keys.ts";

/** About two milliseconds of work. */
const SLICE_ROWS = 250;
const SLICE_BLOCKS = 1000;
const PAUSE_MS = 20;
/** Keeps the share of a core where a slice takes longer. */
const PAUSE_PER_WORK = 10;
const INTERVAL_MS = 30_000;
/** The leader pauses for as long as its last census took, and a standby so many times as long. */
const STANDBY_PAUSE_PER_CENSUS = 10;
/** Maximum number of listed files that are cached completely; the count includes all. */
const LISTED_MAX = 100_000;
const LOST_LISTED_MAX = 100;
/** The result before the first census has finished. */
export const NO_CENSUS: CensusResult = {
  atMs: null,
  pathCount: 0,
  blockCount: 0,
  lostBlockCount: 0,
  lostFileCount: 0,
  lostFileIds: [],
  pinnedCount: 0,
  ttlCount: 0,
  fileBytes: 0,
  cachedFileCount: 0,
  cachedFileIds: [],
};

export type CensusResult = {
  /** Time of the census by the wall clock; null before the first one. */
  readonly atMs: number | null;
  /** Files and directories, the root included. */
  readonly pathCount: number;
  /** Blocks of complete files. */
  readonly blockCount: number;
  /** Blocks of unpersisted files that no live worker has. */
  readonly lostBlockCount: number;
  readonly lostFileCount: number;
  /** The first of these files. */
  readonly lostFileIds: readonly InodeId[];
  readonly pinnedCount: number;
  /** Number of files and directories with a TTL. */
  readonly ttlCount: number;
  readonly fileBytes: number;
  /** Files with every block on a live worker, without empty files. */
  readonly cachedFileCount: number;
  /** Ids of these files, in order; only the first ones when there are very many. */
  readonly cachedFileIds: readonly InodeId[];
};

type Tally = { -readonly [K in keyof CensusResult]: CensusResult[K] } & {
  cachedFileIds: InodeId[];
  lostFileIds: InodeId[];
};

export type CensusOptions = {
  readonly rows: KeyValueReader;
  readonly hasPlace: (blockId: BlockId) => boolean;
  /** Changes whenever a new census could have another result. */
  readonly version: () => string;
  readonly isServing: () => boolean;
  readonly onInode?: (inode: Inode) => void;
  /** How long workers take to register after the start. No block counts as lost before that. */
  readonly registrationMs?: number;
  readonly clock: Clock;
  readonly timers: Timers;
};

export class Census {
  readonly #options: CensusOptions;
  #result: CensusResult = NO_CENSUS;
  #version: string | null = null;
  #last = { endMs: -Infinity, tookMs: 0 };
  #timer: Timer | null = null;
  #running: Promise<unknown> | null = null;
  /** A caller waits for the running census, which then makes no pauses. */
  #isAwaited = false;
  #isStopped = false;
  #registrationEndMs = 0;

  constructor(options: CensusOptions) {
    this.#options = options;
  }

  /** The result of the last census. */
  get result(): CensusResult {
    return this.#result;
  }

  start(): void {
    const { clock, registrationMs = 0 } = this.#options;
    this.#registrationEndMs = clock.monotonicMs() + registrationMs;
    this.#scheduleIn(PAUSE_MS);
  }

  /** Counts again soon if a worker that has registered may have the lost blocks. */
  noteRegistration(): void {
    if (this.#result.lostBlockCount > 0 && this.#running === null) this.#scheduleIn(PAUSE_MS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** A result for the current state; the last one when that takes longer than `waitMs`. */
  async fresh(waitMs: number): Promise<CensusResult> {
    if (this.#version === this.#options.version()) return this.#result;
    this.#isAwaited = true;
    await orTimeout(this.#run(), waitMs, { timers: this.#options.timers });
    return this.#result;
  }

  #scheduleIn(delayMs: number): void {
    if (this.#isStopped) return;
    this.#timer?.cancel();
    this.#timer = this.#options.timers.after(delayMs, () => {
      void this.#runIfDue().then(() => this.#scheduleIn(INTERVAL_MS));
    });
  }

  async #runIfDue(): Promise<void> {
    const { clock, version, isServing } = this.#options;
    const begunMs = clock.monotonicMs();
    // A standby's count of lost blocks would raise an alert as soon as it leads.
    const mayAlert = isServing() || this.#result.lostBlockCount > 0;
    const pauseMs = this.#last.tookMs * (mayAlert ? 1 : STANDBY_PAUSE_PER_CENSUS);
    if (begunMs < this.#last.endMs + pauseMs || this.#version === version()) return;
    await this.#run();
    const endMs = clock.monotonicMs();
    this.#last = { endMs, tookMs: endMs - begunMs };
  }

  #run(): Promise<unknown> {
    this.#running ??= this.#count()
      // The rows are being replaced, or the store was closed; the next census tries again.
      .catch(ignoring())
      .finally(() => {
        this.#running = null;
        this.#isAwaited = false;
      });
    return this.#running;
  }

  async #count(): Promise<void> {
    const { rows, version, clock } = this.#options;
    const begunAt = version();
    const isEarly = clock.monotonicMs() < this.#registrationEndMs;
    const tally: Tally = { ...NO_CENSUS, cachedFileIds: [], lostFileIds: [] };
    let start = idKey(TABLE.inode, 0n);
    const end = new Uint8Array([TABLE.inode + 1]);
    for (;;) {
      let last: Uint8Array | null = null;
      const blocksBefore = tally.blockCount;
      const begunMs = clock.monotonicMs();
      for (const { key, value } of rows.range({ start, end, limit: SLICE_ROWS })) {
        last = key;
        const inode = inodeRow.decode(value);
        tally.pathCount += 1;
        if (isHeld(inode)) tally.pinnedCount += 1;
        if (inode.ttlMs >= 0) tally.ttlCount += 1;
        if (inode.kind === "file") this.#countFile(inode, tally);
        this.#options.onInode?.(inode);
        if (tally.blockCount - blocksBefore >= SLICE_BLOCKS) break;
      }
      if (last === null || this.#isStopped) break;
      start = new Uint8Array([...last, 0]);
      await this.#pause(clock.monotonicMs() - begunMs);
    }
    if (this.#isStopped) return;
    const isDoubtful = isEarly && tally.lostBlockCount > 0;
    this.#version = isDoubtful ? null : begunAt;
    const unknown = isDoubtful && { lostBlockCount: 0, lostFileCount: 0, lostFileIds: [] };
    this.#result = { ...tally, ...unknown, atMs: clock.wallMs() };
  }

  #countFile(file: FileInode, tally: Tally): void {
    if (!file.isCompleted) return;
    const { hasPlace } = this.#options;
    const missing = blockIdsOf(file).filter((blockId) => !hasPlace(blockId));
    const lost = missing.filter((blockId) => !isBlockStored(blockId, storedRevisionOf(file)));
    tally.blockCount += file.blockCount;
    tally.fileBytes += file.lengthBytes;
    if (lost.length > 0) {
      tally.lostBlockCount += lost.length;
      tally.lostFileCount += 1;
      if (tally.lostFileIds.length < LOST_LISTED_MAX) tally.lostFileIds.push(file.id);
    }
    if (missing.length > 0 || file.blockCount === 0) return;
    tally.cachedFileCount += 1;
    if (tally.cachedFileIds.length < LISTED_MAX) tally.cachedFileIds.push(file.id);
  }

  #pause(workMs: number): Promise<void> {
    const { timers } = this.#options;
    if (this.#isAwaited) return yieldToEvents(timers);
    return sleep(Math.max(PAUSE_MS, Math.round(PAUSE_PER_WORK * workMs)), { timers });
  }
}
