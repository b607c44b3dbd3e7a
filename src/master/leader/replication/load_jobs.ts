/**
 * Runs load jobs on the leader: lists the files at and below a path, and tells workers to fetch the
 * blocks that no worker has.
 *
 * Jobs are in the journal (load_job.ts). A new leader starts unfinished jobs again, and skips the
 * blocks that are already loaded. A block is requested only when a worker has a free slot, so even
 * a large job has few requests in progress. A failed block is retried, on other workers if
 * possible, before it counts as failed. While a store hangs, its files are left for another pass.
 * @module
 */

import { randomUUID } from "node:crypto";
import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { WorkerId } from "../../../base/common/ids.ts";
import { InvariantError } from "../../../base/common/invariant.ts";
import type { Path } from "../../../base/common/path.ts";
import { namesOmissions } from "../../../base/common/skipped_entries.ts";
import { formatSize } from "../../../base/common/units.ts";
import { preferHealthy } from "../../../base/common/worker_faults.ts";
import type { KeyValueReader } from "../../../base/kv/kv.ts";
import type { World } from "../../../base/world/ports.ts";
import { abortable, deferred, orTimeout, Pauses } from "../../../base/world/waiting.ts";
import { loadJobs } from "../../commands/load_job.ts";
import type { BlockMaster, Call, FileInfo, FileSystemMaster, WorkerInfo } from "../../model/api.ts";
import {
  isActive,
  type LoadJob,
  NO_COUNTS,
  type ReportOptions,
  reportOf,
} from "../../model/load_job.ts";
import { preferResponsive } from "../../model/offered_locations.ts";
import { LEADS_NO_MORE } from "../leader_error.ts";
import { LeadershipSignal } from "../leadership_signal.ts";
import { type Proposer, SYSTEM } from "../proposer.ts";
import type { CacheRoom } from "../quotas/cache_room.ts";
import { type CopyScheduler, type CopyTask, canHold } from "./copy_scheduler.ts";
import { SeenFiles } from "./seen_files.ts";

const JOBS_MAX = 100;
/** Blocks of a job that are being fetched or wait for a retry. */
const BLOCKS_AT_ONCE = 1000;
const ATTEMPTS_MAX = 3;
/**
 * Delay before a worker that failed is asked again, doubled after each attempt. Restarted workers
 * are usually back by then.
 */
const RETRY_MS = 5000;
/** A job fails when both this number and this share of its blocks have failed. */
const FAILED_BLOCKS_MAX = 100;
const FAILED_SHARE_MAX = 0.05;
/** Limits for failures in the job's row, which must stay small: a path alone may have 4 KiB. */
const FAILURES_CHARS_MAX = 16_384;
const REASON_CHARS_MAX = 500;
/**
 * Pause when no worker has a free slot, and after an error of the namespace; the latter doubles up
 * to the maximum.
 */
const PAUSE_MS = 500;
const PAUSE_MS_MAX = 30_000;
/** Workers report some evictions only with their next heartbeat. */
const EVICTIONS_REPORTED_MS = 1200;
/** Longer than a large block takes from a slow store. */
const SLOT_WAIT_MAX_MS = 60_000;
/**
 * Number of waiting blocks to wake when a slot becomes free. Some cannot use it, and waking all
 * would take long.
 */
const WOKEN_AT_ONCE = 10;
/** A job whose files take longer to list is accepted, and fails if they do not fit. */
const CHECK_WAIT_MS = 2000;

export type LoadRequest = Pick<LoadJob, "bytesPerSecond" | "isVerified" | "isPartialListing"> & {
  readonly path: Path;
};

export type LoadJobEvent = {
  readonly kind: "loadJobEnded";
  readonly path: string;
  readonly state: LoadJob["state"];
  readonly reason: string;
};

export type LoadJobsParts = {
  readonly fileSystem: Pick<FileSystemMaster, "getStatus" | "listStatus">;
  readonly blocks: Pick<BlockMaster, "workers" | "locationsOf">;
  readonly room: Pick<CacheRoom, "checkLoad">;
  readonly rows: KeyValueReader;
  readonly scheduler: CopyScheduler;
  readonly proposer: Pick<Proposer, "propose">;
  readonly world: Pick<World, "clock" | "timers">;
  readonly onEvent: (event: LoadJobEvent) => void;
};

type Run = {
  job: LoadJob;
  readonly abort: AbortController;
  /** When each worker may start the next block within the bandwidth limit. */
  readonly notBeforeMs: Map<WorkerId, number>;
  /** Woken when the job is aborted. */
  readonly pauses: Pauses;
  /** Mounts that are passed over, since a block has waited too long for one of their slots. */
  readonly starved: Set<bigint>;
  /** Whether the end of the job is journaled; if not, the next leader continues it. */
  ended: Promise<boolean>;
};

type Copy = { readonly worker: WorkerInfo; readonly done: Promise<void> };

/** The reason of a job that a user stopped. */
const STOPPED = new RockpoolError("CANCELLED", "The load job was stopped");

export class LoadJobs {
  readonly #parts: LoadJobsParts;
  /** Jobs that have not ended, by path; empty on standby masters. */
  readonly #runs = new Map<string, Run>();
  readonly #leadership = new LeadershipSignal();
  /** Paths whose new jobs are being journaled. */
  readonly #submitted = new Set<string>();
  /** Blocks that wait for a free slot; the first one is woken first. */
  readonly #waiting: Pauses;

  constructor(parts: LoadJobsParts) {
    this.#parts = parts;
    this.#waiting = new Pauses(parts.world.timers);
    parts.scheduler.onFreeSlot(() => this.#waiting.wake(WOKEN_AT_ONCE));
  }

  /** Called when this master becomes leader: continues unfinished jobs. */
  start(): void {
    this.#leadership.begin();
    for (const job of loadJobs(this.#parts.rows))
      if (isActive(job) && !this.#runs.has(job.path)) this.#begin(job);
  }

  /** Called when leadership is lost or the master stops. */
  stop(): void {
    this.#leadership.end();
    const runs = [...this.#runs.values()];
    this.#runs.clear();
    for (const run of runs) this.#abort(run, LEADS_NO_MORE);
  }

  /**
   * Starts a job, or changes the options of a running job for the same path.
   * @returns its id; null when a job for the path was already running
   * @throws RockpoolError NOT_FOUND; PERMISSION_DENIED when the caller may not read the path, or
   * the job belongs to another user; FAILED_PRECONDITION when the cache has no room
   */
  async submit(call: Call, request: LoadRequest): Promise<string | null> {
    const { path } = request;
    await this.#parts.fileSystem.getStatus(call, path, { loadMetadata: "once", accessBits: 4 });
    let running = this.#runs.get(path);
    for (; running !== undefined && isEnding(running); running = this.#runs.get(path))
      await running.ended;
    if (running !== undefined) {
      requireOwn(call, running.job);
      running.job = { ...running.job, ...request };
      running.notBeforeMs.clear(); // computed with the old bandwidth
      this.#waiting.wake();
      await this.#put(running.job);
      return null;
    }
    if (this.#submitted.has(path))
      throw new RockpoolError("UNAVAILABLE", `A load job for ${path} is beginning`, "Try again");
    if (this.#runs.size + this.#submitted.size >= JOBS_MAX)
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `${JOBS_MAX} load jobs are running`,
        "Wait until one has ended, or stop one: fs load PATH --stop",
      );
    const { user, groups, isSuperuser } = call.principal;
    const startedMs = this.#parts.world.clock.wallMs();
    const job: LoadJob = {
      ...{ id: randomUUID(), ...request, user, groups, isSuperuser },
      ...{ state: "RUNNING", startedMs, endedMs: 0, reason: "", counts: NO_COUNTS },
    };
    this.#submitted.add(path);
    const check = this.#checkRoom(job);
    try {
      await orTimeout(check, CHECK_WAIT_MS, this.#parts.world);
      await this.#put(job);
    } finally {
      this.#submitted.delete(path);
    }
    // This master may have lost and regained leadership meanwhile, and started the job in start().
    if (this.#leadership.isHeld && !this.#runs.has(path)) this.#begin(job, check);
    return job.id;
  }

  /**
   * @returns false when no job runs for the path
   * @throws RockpoolError UNAVAILABLE when leadership was lost meanwhile, so that the job continues
   */
  async stopJob(call: Call, path: Path): Promise<boolean> {
    const run = this.#runs.get(path);
    if (run === undefined) return false;
    requireOwn(call, run.job);
    this.#abort(run, STOPPED);
    if (!(await run.ended)) throw LEADS_NO_MORE;
    return true;
  }

  /**
   * Reports the progress of a job. Only users who may stop the job see its failures, which contain
   * names of files.
   * @throws RockpoolError NOT_FOUND when there was no job for the path in the last day
   */
  progress(call: Call, path: Path, options: ReportOptions): string {
    const job =
      this.#runs.get(path)?.job ??
      loadJobs(this.#parts.rows)
        .filter((one) => one.path === path)
        .sort((one, other) => other.startedMs - one.startedMs)[0];
    if (job === undefined)
      throw new RockpoolError("NOT_FOUND", `There is no load job for ${path}`, "Submit one");
    const shown = isOwn(call, job)
      ? job
      : { ...job, reason: "", counts: { ...job.counts, failures: [] } };
    return reportOf(shown, options, this.#parts.world.clock.wallMs());
  }

  async #put(job: LoadJob): Promise<void> {
    await this.#parts.proposer.propose(SYSTEM, { kind: "putLoadJob", job });
  }

  #checkRoom(job: LoadJob): Promise<void> {
    return this.#parts.room.checkLoad(callOf(job), job.path as Path); // checked by `submit`
  }

  #begin(job: LoadJob, check = this.#checkRoom(job)): void {
    const run: Run = {
      ...{ job: { ...job, counts: NO_COUNTS }, abort: new AbortController() },
      ...{
        notBeforeMs: new Map(),
        pauses: new Pauses(this.#parts.world.timers),
        starved: new Set(),
        ended: Promise.resolve(false),
      },
    };
    this.#runs.set(job.path, run);
    // Rejects only on a bug, which must end the process.
    run.ended = this.#run(run, check);
  }

  async #run(run: Run, check: Promise<void>): Promise<boolean> {
    const { signal } = run.abort;
    let end: Pick<LoadJob, "state" | "reason">;
    try {
      await abortable(check, signal);
      await this.#loadAll(run);
      end = { state: "SUCCEEDED", reason: "" };
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      if (signal.aborted && signal.reason !== STOPPED && !isTooMany(signal.reason)) return false;
      const isStopped = signal.reason === STOPPED;
      end = isStopped
        ? { state: "STOPPED", reason: "" }
        : { state: "FAILED", reason: shortReason(signal.aborted ? signal.reason : error) };
    }
    run.job = { ...run.job, ...end, endedMs: this.#parts.world.clock.wallMs() };
    if (!(await this.#noteEnd(run))) return false;
    if (this.#runs.get(run.job.path) === run) this.#runs.delete(run.job.path);
    this.#parts.onEvent({ kind: "loadJobEnded", path: run.job.path, ...end });
    return true;
  }

  /**
   * Retries until the end of the job is journaled.
   * @returns false when this master lost leadership
   */
  async #noteEnd(run: Run): Promise<boolean> {
    while (this.#runs.get(run.job.path) === run)
      try {
        await this.#put(run.job);
        return true;
      } catch (error) {
        if (error instanceof InvariantError) throw error;
        await run.pauses.wait(PAUSE_MS);
      }
    return false;
  }

  /**
   * Loads everything once. A verified job repeats this until no block is missing, or no fewer than
   * before.
   * @throws RockpoolError RESOURCE_EXHAUSTED when the cache has not kept what was loaded
   */
  async #loadAll(run: Run): Promise<void> {
    const seen = new SeenFiles();
    for (let missing = Infinity; ;) {
      const before = run.job.counts;
      const gaps = await this.#pass(run, seen);
      const isFirst = missing === Infinity;
      if (gaps !== null && isFirst) this.#countFailedFile(run, run.job.path, gaps);
      const found = run.job.counts.blocks - before.blocks;
      if (!run.job.isVerified || found === 0) return;
      run.job = { ...run.job, state: "VERIFYING" };
      await run.pauses.wait(EVICTIONS_REPORTED_MS);
      if (found >= missing)
        return this.#requireCached(run, seen, run.job.counts.blocksFailed - before.blocksFailed);
      missing = found;
    }
  }

  /**
   * @param seen other files have arrived since, and were not evicted
   * @param failedCount blocks that are known to be missing, and reported as failed
   */
  async #requireCached({ job, abort }: Run, seen: SeenFiles, failedCount: number): Promise<void> {
    let [count, bytes] = [0, 0];
    for await (const batch of tolerateGaps(this.#list(job), () => {})) {
      abort.signal.throwIfAborted();
      for (const { blocks } of batch.filter((file) => this.#isWanted(file) && seen.has(file)))
        for (const { locations, lengthBytes } of blocks)
          if (locations.length === 0) [count, bytes] = [count + 1, bytes + lengthBytes];
    }
    if (count <= failedCount) return;
    throw new RockpoolError(
      "RESOURCE_EXHAUSTED",
      `${formatSize(bytes)} are not cached, since the workers evict as much as they load. Add cache space, or load less`,
    );
  }

  #list(job: LoadJob) {
    const options = {
      isRecursive: true,
      loadMetadata: "once",
      isShown: false,
    } as const;
    return this.#parts.fileSystem.listStatus(callOf(job), job.path as Path, options); // checked when it was submitted
  }

  /** @returns the entries that the listing left out, as one line; null for none */
  async #pass(run: Run, seen: SeenFiles): Promise<string | null> {
    const { signal } = run.abort;
    let gaps: string | null = null;
    const onIncomplete = (error: Error) => {
      gaps = shortReason(error).replaceAll("\n", "");
    };
    const { counts } = run.job;
    /** Mounts whose files were left out, since their stores hung; null: all are to be loaded. */
    let left = null as ReadonlySet<bigint> | null;
    for (let pauseMs = PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      const loading = new Set<Promise<void>>();
      const hanging = new Set<bigint>();
      try {
        for await (const batch of tolerateGaps(this.#list(run.job), onIncomplete))
          for (const file of batch) {
            signal.throwIfAborted();
            const { mountId } = file;
            seen.add(file);
            if (!this.#isWanted(file) || left?.has(mountId) === false) continue;
            const isAsked = !run.starved.has(mountId) && (await this.#loadFile(run, file, loading));
            if (!isAsked) hanging.add(mountId);
          }
        await Promise.all(loading);
        signal.throwIfAborted();
        if (hanging.size === 0) return gaps;
        left = hanging;
      } catch (error) {
        await Promise.all(loading);
        signal.throwIfAborted();
        const isPassing = ["UNAVAILABLE", "DEADLINE_EXCEEDED"] as const;
        if (!isPassing.some((status) => isRockpoolError(error, status))) throw error;
        // The store is unreachable, or this master does not serve yet. Start from the beginning;
        // blocks that are loaded are skipped.
        const { bytesLoaded } = run.job.counts;
        this.#count(run, { ...counts, bytesLoaded, bytesWanted: bytesLoaded });
        await run.pauses.wait(pauseMs);
      }
    }
  }

  #isWanted({ isDirectory, isCompleted, persistence, blocks }: FileInfo): boolean {
    if (isDirectory || !isCompleted || persistence !== "PERSISTED") return false;
    return blocks.some(({ locations }) => locations.length === 0);
  }

  /**
   * Resolves when all blocks of the file are requested.
   * @param loading collects their promises, which never reject
   * @returns false when the store hangs, and some blocks are left
   */
  async #loadFile(run: Run, file: FileInfo, loading: Set<Promise<void>>): Promise<boolean> {
    this.#count(run, { files: run.job.counts.files + 1 });
    let hasFailed = false;
    for (const [index, { blockId, lengthBytes }] of file.blocks.entries()) {
      if (this.#parts.blocks.locationsOf(blockId).length > 0) continue;
      while (loading.size >= BLOCKS_AT_ONCE) await this.#waiting.wait(PAUSE_MS);
      const { blocks, bytesWanted } = run.job.counts;
      this.#count(run, { blocks: blocks + 1, bytesWanted: bytesWanted + lengthBytes });
      const task: CopyTask = {
        ...{ blockId, lengthBytes, offsetBytes: index * file.blockSizeBytes, source: null },
        ufs: { path: file.ufsPath, mountId: file.mountId },
      };
      const started = deferred<boolean>();
      const onHang = () => {
        run.starved.add(file.mountId);
        started.resolve(false);
      };
      const first = this.#startCopy(run, task, new Set(), onHang);
      const one = this.#loadBlock(
        run,
        task,
        first.finally(() => started.resolve(true)),
      )
        .catch((error: unknown) => {
          if (run.abort.signal.aborted) return;
          if (!hasFailed) this.#countFailedFile(run, file.path, shortReason(error));
          hasFailed = true;
          this.#countFailedBlock(run, error);
        })
        .finally(() => {
          run.starved.delete(file.mountId);
          loading.delete(one);
        });
      loading.add(one);
      const isStarted = await started.promise;
      run.abort.signal.throwIfAborted();
      if (!isStarted) return false;
    }
    return true;
  }

  /** @throws the last error when all attempts failed */
  async #loadBlock(run: Run, task: CopyTask, first: Promise<Copy>): Promise<void> {
    const { lengthBytes } = task;
    const tried = new Set<WorkerId>();
    for (let attempt = 1; ; attempt++) {
      const { worker, done } = await (attempt === 1 ? first : this.#startCopy(run, task, tried));
      try {
        await done;
        return this.#count(run, { bytesLoaded: run.job.counts.bytesLoaded + lengthBytes });
      } catch (error) {
        run.abort.signal.throwIfAborted();
        if (attempt === ATTEMPTS_MAX) throw error;
      }
      tried.add(worker.id);
      if (this.#candidates(lengthBytes).every(({ id }) => tried.has(id)))
        await run.pauses.wait(RETRY_MS * attempt);
    }
  }

  #count(run: Run, change: Partial<LoadJob["counts"]>): void {
    run.job = { ...run.job, counts: { ...run.job.counts, ...change } };
  }

  #countFailedFile(run: Run, path: string, reason: string): void {
    const { filesFailed, failures } = run.job.counts;
    const chars = [...failures, { path, reason }].reduce(
      (sum, one) => sum + one.path.length + one.reason.length,
      0,
    );
    const kept = chars <= FAILURES_CHARS_MAX ? [...failures, { path, reason }] : failures;
    this.#count(run, { filesFailed: filesFailed + 1, failures: kept });
  }

  #countFailedBlock(run: Run, error: unknown): void {
    const { blocks, blocksFailed } = run.job.counts;
    this.#count(run, { blocksFailed: blocksFailed + 1 });
    if (blocksFailed < FAILED_BLOCKS_MAX || blocksFailed / blocks <= FAILED_SHARE_MAX) return;
    this.#abort(run, new TooManyFailures(blocksFailed + 1, messageOf(error)));
  }

  #abort(run: Run, reason: Error): void {
    run.abort.abort(reason);
    run.pauses.wake();
    this.#waiting.wake();
  }

  #candidates(lengthBytes: number): readonly WorkerInfo[] {
    const able = this.#parts.blocks.workers().filter((one) => canHold(one, lengthBytes));
    return preferHealthy(preferResponsive(able));
  }

  /**
   * Starts a copy once a worker has a free slot. Prefers workers that have not tried the block.
   * @param onHang called while it waits for a store that hangs
   * @throws RockpoolError RESOURCE_EXHAUSTED when the block is too large for all workers
   */
  async #startCopy(
    run: Run,
    task: CopyTask,
    tried: ReadonlySet<WorkerId>,
    onHang: () => void = () => {},
  ): Promise<Copy> {
    const { scheduler } = this.#parts;
    const { lengthBytes } = task;
    const notBeforeMs = ({ id }: WorkerInfo) => run.notBeforeMs.get(id) ?? 0;
    for (let fullSinceMs = Infinity; ;) {
      run.abort.signal.throwIfAborted();
      const candidates = this.#candidates(lengthBytes);
      if (candidates.length === 0 && this.#candidates(0).length > 0)
        throw new RockpoolError(
          "RESOURCE_EXHAUSTED",
          `No worker has room for a block of ${lengthBytes} bytes`,
        );
      const others = candidates.filter(({ id }) => !tried.has(id));
      const free = scheduler.available(others.length > 0 ? others : candidates, task, "load");
      const nowMs = this.#parts.world.clock.monotonicMs();
      const worker = free.find((one) => notBeforeMs(one) <= nowMs);
      if (worker !== undefined) {
        const { bytesPerSecond } = run.job;
        if (bytesPerSecond !== null)
          run.notBeforeMs.set(worker.id, nowMs + (1000 * lengthBytes) / bytesPerSecond);
        return { worker, done: scheduler.copy(worker, task, run.abort.signal) };
      }
      const dueInMs = free.map((one) => notBeforeMs(one) - nowMs);
      await this.#waiting.wait(Math.min(PAUSE_MS, ...dueInMs));
      const isFull = candidates.length > 0 && free.length === 0;
      fullSinceMs = isFull ? Math.min(fullSinceMs, nowMs) : Infinity;
      if (nowMs - fullSinceMs >= SLOT_WAIT_MAX_MS) onHang();
    }
  }
}

async function* tolerateGaps<T>(
  listing: AsyncIterable<T>,
  onIncomplete: (error: Error) => void,
): AsyncGenerator<T> {
  try {
    yield* listing;
  } catch (error) {
    if (!namesOmissions(error)) throw error;
    onIncomplete(error);
  }
}

function callOf({ user, groups, isSuperuser }: LoadJob): Call {
  return { principal: { user, groups, isSuperuser }, operationId: null };
}

function shortReason(error: unknown): string {
  return messageOf(error).slice(0, REASON_CHARS_MAX);
}

function isEnding({ job, abort }: Run): boolean {
  return abort.signal.aborted || !isActive(job);
}

/** Fails a job when too many of its blocks have failed. */
class TooManyFailures extends Error {
  override readonly name = "TooManyFailures";

  constructor(count: number, last: string) {
    super(`${count} blocks could not be loaded; the last one: ${last}`);
  }
}

function isTooMany(reason: unknown): boolean {
  return reason instanceof TooManyFailures;
}

function isOwn({ principal }: Call, job: LoadJob): boolean {
  return principal.isSuperuser || principal.user === job.user;
}

function requireOwn(call: Call, job: LoadJob): void {
  if (isOwn(call, job)) return;
  throw new RockpoolError(
    "PERMISSION_DENIED",
    `The load job of ${job.path} is ${job.user}'s`,
    `Ask ${job.user} or an administrator`,
  );
}
