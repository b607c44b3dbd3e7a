/**
 * Searches for space when the tiers are full: asks the master which blocks may be evicted, until
 * there is space or no block is left to ask about. Then blocks that may not be evicted move to
 * directories with space.
 *
 * A writer may wait for space while files of the worker are being persisted, as all files are that
 * clients write with Alluxio's default. One wait is not longer than clients wait for a worker; they
 * come again, with pinned blocks also while the under store is away for some minutes. Writers that
 * only wait for each other's space are refused one by one, until the others can go on
 * (waiting_writers.ts).
 *
 * A search begins with the cold blocks. Output displaces the hot set only if it can neither go to
 * the under store, nor wait for earlier output to get there.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock, type InodeId } from "../../../base/common/ids.ts";
import type { Clock, Timers } from "../../../base/world/ports.ts";
import { sleep } from "../../../base/world/waiting.ts";
import type { BlockEntry, Placement, Questions } from "../block_entry.ts";
import type { StorageTiers } from "../storage_tiers.ts";
import { AwaitedFiles } from "./awaited_files.ts";
import type { Reach } from "./eviction_order.ts";
import { NO_SPARE_SPACE } from "./extras_first.ts";
import type { FileState, FileStatePort, Purpose } from "./file_states.ts";
import { NEEDED_TTL_MS, PERSISTING_TTL_MS } from "./file_states.ts";
import { type Outlook, WaitingWriters } from "./waiting_writers.ts";

/**
 * Longest wait for space of Rockpool's clients. They give up a silent stream after 30 s, and try
 * another worker.
 */
export const WAIT_MAX_MS = 25_000;
/** The same for Alluxio's clients, which do not try another worker, and wait three minutes. */
export const ALLUXIO_WAIT_MAX_MS = 150_000;
/**
 * Writers give up when no byte has arrived in the under store, and no block was completed or
 * removed, for this long. Another worker may be persisting a large file meanwhile, which this
 * worker does not see.
 */
export const STANDSTILL_MS = 60_000;
/**
 * The same for the oldest of several unfinished files, whose writers may wait for each other on
 * different workers. The clients of the others need a minute to give up, and then their space is
 * free.
 */
export const STANDSTILL_OF_OLDEST_MS = 3 * STANDSTILL_MS;
/**
 * The same for pinned blocks while files that wait to be persisted hold enough space: the under
 * store is away, and everybody can go on once it is back. Clients pin blocks of ASYNC_THROUGH. With
 * CACHE_THROUGH they go on without the cache, and should learn soon that it is full.
 */
export const STORE_OUTAGE_MS = 15 * 60_000;
/**
 * After a file is persisted, the list of pinned files that allows eviction comes within this time.
 */
const SETTLE_MS = 3_000;
const LOOK_INTERVAL_MS = 250;

/** A writer spares the hot set for at most this long. It is well below WAIT_MAX_MS. */
const SPARING_MAX_MS = 10_000;

const NO_COLD_SPACE = new RockpoolError(
  "RESOURCE_EXHAUSTED",
  "The cache has no space besides its hot data",
);

/** Why a block wants space. "extra": an extra replica, for which no block is moved. */
export type Need = "extra" | "read" | "load" | "write" | "overflowingWrite";

const FIRST_REACH = {
  extra: "spare",
  read: "cold",
  load: "all",
  write: "cold",
  overflowingWrite: "cold",
} as const satisfies Record<Need, Reach>;

export type SpaceRequest = {
  readonly blockId: BlockId;
  readonly bytes: number;
  /** Where the space is needed; null: in any directory. */
  readonly directory: number | null;
  /** The disks, for a new block that may not go to memory. */
  readonly among?: readonly number[] | undefined;
  /** Ends the wait for space. Undefined: the writer does not wait. */
  readonly waitSignal: AbortSignal | undefined;
  /** Longest wait; WAIT_MAX_MS when left out. */
  readonly waitMaxMs?: number | undefined;
  /** Space that the block has already; 0 when left out. */
  readonly openBytes?: number | undefined;
  /** Whether the block is written with pin-on-create; false when left out. */
  readonly isPinned?: boolean;
  /** "write" when left out. */
  readonly need?: Need;
};

export type SpaceAllocatorDeps = {
  readonly tiers: StorageTiers;
  /** Names of the tiers, for errors. */
  readonly name: string;
  readonly files: FileStatePort;
  readonly clock: Clock;
  readonly timers: Timers;
  /**
   * Moves blocks that may not be evicted to other directories. Resolves to whether there is more
   * space in one of the candidates now.
   */
  readonly moveAway: (bytes: number, candidates: readonly number[]) => Promise<boolean>;
  /**
   * The last resort: removes the version that a block's file overwrites in place. Resolves to
   * whether that has made the space.
   */
  readonly dropOverwritten?: (request: SpaceRequest) => Promise<boolean>;
  /** Blocks that are being written. */
  readonly unfinished: () => Iterable<BlockId>;
};

/** Finds space for writers. May be used by many at a time. */
export class SpaceAllocator {
  readonly #deps: SpaceAllocatorDeps;
  readonly #tiers: StorageTiers;
  readonly #files: FileStatePort;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #writers: WaitingWriters;
  readonly #awaited: AwaitedFiles;
  /** When bytes last arrived in the under store, or a block turned out to be there. */
  #progressAtMs = -Infinity;
  /** When a writer last got space whose file had not waited with space of its own. */
  #takenAtMs = -Infinity;
  /**
   * Since when writers have waited and nothing has changed; null: not at all. Kept when a writer
   * gives up, since its client tries again.
   */
  #stillSinceMs: number | null = null;
  /**
   * The same for files that wait for the under store: they do not get on when others write. Null
   * when there are none.
   */
  #storeStill: { readonly sinceMs: number; seenMs: number } | null = null;
  #writtenAtMs = -Infinity;
  /** When a writer first found no cold space since bytes last arrived in the under store. */
  #sparingSinceMs: number | null = null;

  constructor(deps: SpaceAllocatorDeps) {
    this.#deps = deps;
    this.#tiers = deps.tiers;
    this.#files = deps.files;
    this.#clock = deps.clock;
    this.#timers = deps.timers;
    this.#writers = new WaitingWriters(deps.tiers);
    this.#awaited = new AwaitedFiles(deps.tiers);
  }

  /** Notes that bytes of complete files arrived in the under store, which takes the others, too. */
  noteProgress(): void {
    this.#storeStill = null;
    this.#sparingSinceMs = null;
    this.noteWriteThrough();
  }

  /**
   * Notes that bytes of a file that is being written arrived in the under store. Its cached blocks
   * can be evicted once it is complete.
   */
  noteWriteThrough(): void {
    this.#progressAtMs = this.#clock.monotonicMs();
    this.noteChange();
  }

  /** Notes that a block was completed or removed. */
  noteChange(): void {
    this.#stillSinceMs = null;
  }

  /** Notes that a writer got space before those that hold some and wait for more. */
  noteTaken(): void {
    this.#takenAtMs = this.#clock.monotonicMs();
  }

  newSearch(): SpaceSearch {
    return new SpaceSearch(this.#tiers, this.#files, this.#clock, () => this.noteProgress());
  }

  /**
   * @param charge tries to charge the space in the books
   * @param take called as soon as the space is charged
   * @returns the directory
   * @throws RockpoolError RESOURCE_EXHAUSTED; CANCELLED when the signal fires
   */
  async make(
    request: SpaceRequest,
    charge: (nowMs: number, askBeforeMs: number, reach: Reach) => Placement | Questions | null,
    take: (placement: Placement) => Promise<void>,
  ): Promise<number> {
    const beganMs = this.#clock.monotonicMs();
    let search = this.newSearch();
    let endWait: ReturnType<WaitingWriters["add"]> | null = null;
    let refusedMs: number | null = null;
    const { need = "write" } = request;
    let reach: Reach = FIRST_REACH[need];
    if (need === "write" || need === "overflowingWrite") this.#writtenAtMs = beganMs;
    try {
      for (;;) {
        const nowMs = this.#clock.monotonicMs();
        const outcome = charge(nowMs, search.askBeforeMs, reach);
        if (outcome?.kind === "asking") await search.ask(outcome.blocks);
        else if (outcome !== null) {
          if (endWait === null) this.#writers.forget(request.blockId);
          if (!this.#writers.holders(nowMs).has(fileIdOfBlock(request.blockId))) this.noteTaken();
          await take(outcome);
          return outcome.directory;
        } else if (reach === "spare") {
          throw NO_SPARE_SPACE;
        } else if (reach === "cold") {
          if (await this.#awaitsColdSpace(request, beganMs)) search = this.newSearch();
          else reach = "all";
        } else if (!(await this.#deps.moveAway(request.bytes, this.#candidates(request)))) {
          const isWaiting = endWait !== null;
          if (request.waitSignal !== undefined)
            endWait ??= this.#writers.add(request.blockId, request.openBytes ?? 0, nowMs);
          const outlook = await this.#outlook(request, beganMs, isWaiting);
          if (outlook !== "wait") {
            const isLastResort = outlook === "none" && request.waitSignal?.aborted === false;
            if (
              isLastResort &&
              this.#canEverHold(request) &&
              (await this.#deps.dropOverwritten?.(request))
            )
              continue;
            refusedMs = nowMs;
            throw noSpace(request, this.#deps, { nowMs, outlook, isAnswered: search.isAnswered });
          }
          await this.#pause(request);
          search = this.newSearch();
        }
      }
    } finally {
      endWait?.(refusedMs);
    }
  }

  /**
   * Evicts blocks of a directory although its quota has space, because the disk is full.
   * @param take called at once with the evicted blocks
   * @returns false when no block may be evicted
   */
  async clear(
    request: SpaceRequest,
    directory: number,
    take: (placement: Placement) => Promise<void>,
  ): Promise<boolean> {
    const { quotas } = this.#tiers;
    let chargedBytes = 0;
    try {
      await this.make(
        request,
        (nowMs, askBeforeMs, reach) => {
          // Also charges the space that is free by the books: on the full disk it is taken.
          chargedBytes = Math.max(0, quotas.freeBytes(directory)) + request.bytes;
          return this.#tiers.extend(directory, chargedBytes, nowMs, askBeforeMs, reach);
        },
        take,
      );
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      return false;
    }
    quotas.release(directory, chargedBytes);
    return true;
  }

  /**
   * Pauses while output that is on its way to the under store holds the cold space.
   * @returns false when the block may displace the hot set
   * @throws RockpoolError RESOURCE_EXHAUSTED when the block can do without the cache
   */
  async #awaitsColdSpace(request: SpaceRequest, beganMs: number): Promise<boolean> {
    const { need, waitSignal } = request;
    if (!this.#tiers.hasHotSet) return false;
    const nowMs = this.#clock.monotonicMs();
    if (need === "read") {
      // Writers would displace this block in turn, and so the hot set piece by piece.
      if (nowMs - this.#writtenAtMs < SETTLE_MS) throw NO_COLD_SPACE;
      return false;
    }
    if (need === "overflowingWrite") throw NO_COLD_SPACE;
    this.#sparingSinceMs ??= nowMs;
    const isStalled = nowMs - this.#sparingSinceMs >= SETTLE_MS;
    if (waitSignal === undefined || isStalled || nowMs - beganMs >= SPARING_MAX_MS) return false;
    const { isPersisting } = await this.#askOthers(false);
    const hasProgressed = this.#sparingSinceMs === null;
    if (!isPersisting && !hasProgressed && !this.#tiers.isSettling(nowMs)) return false;
    await this.#pause(request);
    return true;
  }

  async #outlook(
    request: SpaceRequest,
    beganMs: number,
    isWaiting: boolean,
  ): Promise<Outlook | "abandoned"> {
    const { waitSignal, waitMaxMs = WAIT_MAX_MS } = request;
    const nowMs = this.#clock.monotonicMs();
    if (waitSignal === undefined || !this.#canEverHold(request)) return "none";
    const ownFile = fileIdOfBlock(request.blockId);
    const others = await this.#askOthers(isWaiting);
    const { mayComeFree, writing, takenBytes } = others;
    const isForStore =
      others.isPersisting &&
      this.#writers.couldFit(request.bytes + Math.max(takenBytes, others.writingBytes), nowMs);
    if (nowMs - beganMs >= waitMaxMs) return isForStore ? "store" : "none";
    this.#stillSinceMs ??= nowMs;
    const storeSinceMs = this.#storeStillSince(others.isPersisting, nowMs);
    const stillSinceMs = isForStore
      ? Math.min(this.#stillSinceMs, storeSinceMs)
      : this.#stillSinceMs;
    // Clients with short waits come again, so all their waits count as one.
    const sinceMs = waitMaxMs < STANDSTILL_MS ? stillSinceMs : Math.max(stillSinceMs, beganMs);
    if (isForStore && request.isPinned === true) {
      if (nowMs - sinceMs >= STORE_OUTAGE_MS) return "store";
    } else if (nowMs - sinceMs >= STANDSTILL_MS) {
      const rivals = [...writing, ...this.#writers.holders(nowMs).keys()].filter(
        (id) => id !== ownFile,
      );
      const isOldest = rivals.length > 0 && rivals.every((id) => id > ownFile);
      if (!isOldest || nowMs - sinceMs >= STANDSTILL_OF_OLDEST_MS) {
        if (isForStore) return "store";
        return rivals.length > 0 ? "yield" : "none";
      }
    }
    const wantedBytes = request.bytes + takenBytes;
    if (this.#writers.isOvertaken(request.blockId, 2 * request.bytes, this.#takenAtMs, nowMs))
      return "yield";
    if (mayComeFree && this.#writers.couldFit(wantedBytes, nowMs)) return "wait";
    const outlook = this.#writers.outlook(ownFile, wantedBytes, nowMs);
    return outlook === "none" && takenBytes > 0 ? "abandoned" : outlook;
  }

  /** Since when writers have found files that wait for the under store, which took nothing. */
  #storeStillSince(isPersisting: boolean, nowMs: number): number {
    const still = this.#storeStill;
    // After a long time without writers, the files may be others.
    const isNew = still === null || nowMs - still.seenMs >= STORE_OUTAGE_MS;
    const now = isNew ? { sinceMs: nowMs, seenMs: nowMs } : still;
    now.seenMs = nowMs;
    this.#storeStill = isPersisting ? now : null;
    return now.sinceMs;
  }

  /**
   * Asks about files whose writers do not wait for space.
   * @returns whether some may soon be evicted, and whether some wait to be persisted; those that
   * are being written, with the length of the blocks that were looked at; and the space of those
   * that will probably never be complete
   */
  async #askOthers(isWaiting: boolean) {
    const tiers = this.#tiers;
    const nowMs = this.#clock.monotonicMs();
    const waiting = this.#writers.files(nowMs);
    const blocks = tiers.kept(nowMs, waiting);
    const writing = new Set<InodeId>();
    let takenBytes = 0;
    let writingBytes = 0;
    let isPersisting = false;
    let mayComeFree =
      tiers.isSettling(nowMs) || (isWaiting && nowMs - this.#progressAtMs < SETTLE_MS);
    // Nobody has to give way while somebody else still writes, whose file may be persisted then.
    if (this.#writers.holders(nowMs).size > 0)
      for (const id of this.#deps.unfinished()) mayComeFree ||= !waiting.has(fileIdOfBlock(id));
    for (const [at, state] of (await statesOf(blocks, tiers, this.#files)).entries()) {
      const block = blocks[at];
      if (block === undefined) continue;
      if (tell(tiers, block, state, this.#clock.monotonicMs())) this.noteProgress();
      isPersisting ||= state === "persisting";
      if (state === "writing") writingBytes += block.lengthBytes;
      const fileId = fileIdOfBlock(block.id);
      if (state === "writing" && !writing.has(fileId)) {
        writing.add(fileId);
        const bytes = this.#awaited.takenBytes(fileId, nowMs);
        takenBytes += bytes ?? 0;
        // It may be persisted once it is complete.
        mayComeFree ||= bytes === null;
      }
      // A wait that has begun goes on while a new leader is being elected.
      mayComeFree ||=
        state === "safe" || state === "persisting" || (state === "unknown" && isWaiting);
    }
    return { mayComeFree, isPersisting, writing, writingBytes, takenBytes };
  }

  /** The directories whose space would serve the writer. */
  #candidates({ directory, among }: SpaceRequest): readonly number[] {
    return directory === null ? (among ?? this.#tiers.quotas.all) : [directory];
  }

  #canEverHold(request: SpaceRequest): boolean {
    const { quotas } = this.#tiers;
    return this.#candidates(request).some((index) => quotas.canEverTake(index, request.bytes));
  }

  async #pause({ blockId, waitSignal }: SpaceRequest): Promise<void> {
    await sleep(LOOK_INTERVAL_MS, { timers: this.#timers, signal: waitSignal }).catch(() => {
      throw new RockpoolError("CANCELLED", `Writing block ${blockId} was given up`);
    });
  }
}

export class SpaceSearch {
  readonly #tiers: StorageTiers;
  readonly #files: FileStatePort;
  readonly #clock: Clock;
  readonly #onSafe: () => void;
  /**
   * Blocks called "needed" since this time are not asked about again. So each is asked about once,
   * and the search ends.
   */
  #askBeforeMs: number;
  #isAnswered = true;

  constructor(tiers: StorageTiers, files: FileStatePort, clock: Clock, onSafe: () => void) {
    this.#tiers = tiers;
    this.#files = files;
    this.#clock = clock;
    this.#onSafe = onSafe;
    this.#askBeforeMs = clock.monotonicMs() - NEEDED_TTL_MS;
  }

  /** A block is asked about only if it was last called "needed" before this time. */
  get askBeforeMs(): number {
    return this.#askBeforeMs;
  }

  /** False when no master answered a question. */
  get isAnswered(): boolean {
    return this.#isAnswered;
  }

  /** Asks about blocks, and notes the answers. */
  async ask(blocks: readonly BlockEntry[], purpose?: Purpose): Promise<void> {
    const states = await statesOf(blocks, this.#tiers, this.#files, purpose);
    const nowMs = this.#clock.monotonicMs();
    for (const [at, block] of blocks.entries()) {
      const state = states[at] ?? "unknown";
      if (tell(this.#tiers, block, state, nowMs)) this.#onSafe();
      if (state === "unknown") {
        this.#isAnswered = false;
        this.#askBeforeMs = -Infinity;
      }
    }
  }
}

/** Also ends protections: output that awaited the next list of pins would push out hot data. */
function statesOf(
  blocks: readonly BlockEntry[],
  tiers: StorageTiers,
  files: FileStatePort,
  purpose?: Purpose,
) {
  const ids = blocks.map(({ id }) => id);
  return files.ask(ids, purpose, (at) => blocks[at] && tiers.endProtection(blocks[at]));
}

/**
 * Notes the state of a block's file. @returns whether the block may be evicted from now on
 */
function tell(tiers: StorageTiers, block: BlockEntry, state: FileState, nowMs: number): boolean {
  if (state === "safe") tiers.noteExpendable(block, nowMs);
  else if (state === "needed") tiers.noteNeeded(block, nowMs);
  // The state will change soon: noted as older, so that the block is asked about again earlier.
  else if (state !== "unknown")
    tiers.noteNeeded(block, nowMs - NEEDED_TTL_MS + PERSISTING_TTL_MS, false);
  return state === "safe";
}

/** The error for a writer that finds no space. It says what takes the space. */
function noSpace(
  request: Pick<SpaceRequest, "blockId" | "bytes" | "among">,
  { tiers, name }: SpaceAllocatorDeps,
  search: {
    readonly nowMs: number;
    readonly outlook: Exclude<Outlook, "wait"> | "abandoned";
    readonly isAnswered: boolean;
  },
): RockpoolError {
  const { usedBytes, capacityBytes } = tiers.quotas.usageOf();
  const usage = tiers.usage(search.nowMs);
  const sharedBytes = Math.round(tiers.shares.keptBytes);
  const causes = [
    `${usage.neededBytes} bytes are held by files that are not persisted`,
    ...(usage.undecidedBytes === 0
      ? []
      : [
          `${usage.undecidedBytes} bytes by files that ${search.isAnswered ? "were not looked at" : "no master could be asked about"}`,
        ]),
    ...(usage.pinnedBytes === 0 ? [] : [`${usage.pinnedBytes} bytes by pinned files`]),
    ...(sharedBytes === 0 ? [] : [`${sharedBytes} bytes by directories' shares of the cache`]),
    ...(usage.usedBytes === 0 ? [] : [`${usage.usedBytes} bytes are being read`]),
    ...(request.among === undefined ? [] : ["only disks take new blocks, since they are synced"]),
    ...(search.outlook === "yield"
      ? ["and other files that are being written need room, too"]
      : []),
    ...(search.outlook === "abandoned"
      ? [
          "and some of these files have been written for minutes, perhaps by clients that were killed",
        ]
      : []),
    ...(search.outlook === "store" ? ["and some of these files wait for the under store"] : []),
  ];
  const quota =
    request.among === undefined
      ? "raise alluxio.worker.ramdisk.size (the quota of the tier)"
      : "raise the quota of a disk (alluxio.worker.tieredstore.levelN.dirs.quota)";
  const removal =
    "remove files whose client was killed, which `fs ls -R /` shows as INCOMPLETE, with `fs rm`";
  const remedy = {
    yield: `Write the file again when the others are complete, write fewer at a time, ${removal}, or ${quota}`,
    abandoned: `${removal.replace("remove", "Remove")}, or ${quota}`,
    store: `Check whether the under store answers (\`fsadmin report changes\` lists what waits for it), and write the file again when it does, or ${quota}`,
    none: `Persist, unpin or delete files, or ${quota}`,
  }[search.outlook];
  // The remedy is part of the message, because clients show their users only that.
  return new RockpoolError(
    "RESOURCE_EXHAUSTED",
    `Cannot reserve ${request.bytes} bytes for block ${request.blockId} in tier ${name} ` +
      `(${usedBytes} of ${capacityBytes} bytes used in ${tiers.quotas.all.length} directories): ` +
      `${causes.join(", ")}. ${remedy}`,
    remedy,
  );
}
