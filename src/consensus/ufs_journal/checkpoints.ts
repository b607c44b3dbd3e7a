/**
 * Keeps the log on a shared store small, and restores states that are too old for it. The leader
 * makes checkpoints, from which every master may begin. It merges single objects, and trims the log
 * up to the last checkpoint but one.
 *
 * A store that was away may have lost its newest objects with its power. So a checkpoint follows
 * each outage: from there on the log is whole again.
 *
 * A checkpoint is made and checked in a local folder, and then copied to the store as a whole.
 * Failures in the background are reported and tried again later; the log goes on meanwhile.
 * @module
 */

import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import type { LogIndex, Term } from "../../base/common/ids.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import type { World } from "../../base/world/ports.ts";
import type { LogStore } from "../../ufs/log_store.ts";
import {
  type Failed,
  type FromThread,
  type InstallFailed,
  type JournalEvent,
  plainError,
} from "../journal/api/journal_protocol.ts";
import {
  type Manifest,
  sealCheckpoint,
  verifyCheckpoint,
} from "../journal/checkpoints/checkpoint_file.ts";
import type { JournalFileSystem } from "../journal/log/file_system.ts";
import type { Crc32c } from "../journal/log/record.ts";
import type { StatePosition } from "../raft/messages.ts";
import type { UfsLog } from "./ufs_log.ts";

/** The log itself has no members: the elector knows which masters take part. */
const NOBODY = { voters: [], learners: [], addresses: new Map() };
const RETRY_MS = 60_000;
/** Least time between two checkpoints that outages cause. */
const OUTAGES_APART_MS = 60_000;
const MERGE_BYTES_MAX = 8 * 1024 * 1024;
/** Limit for the list of objects to merge. Older ones wait until they are trimmed. */
const STARTS_MAX = 100_000;

export type MergeLimits = {
  /** Standbys that lag by fewer entries than this still read single objects. */
  readonly lag: number;
  readonly countMin: number;
};
const MERGE_LIMITS: MergeLimits = { lag: 64, countMin: 256 };
/** Below this many new entries no timed checkpoint is made: they are replayed in no time. */
const TIMED_ENTRIES_MIN = 1000;

export type CheckpointsOptions = {
  readonly log: UfsLog;
  readonly store: LogStore;
  readonly groupId: bigint;
  readonly crc32c: Crc32c;
  readonly world: World;
  readonly fileSystem: JournalFileSystem;
  /** Local folder for unfinished images. It is created if it does not exist. */
  readonly workFolder: string;
  /** A checkpoint is made after this many commands, or after `intervalMs` if there were enough. */
  readonly entries: number;
  readonly intervalMs: number;
  readonly post: (message: FromThread) => void;
  readonly merging?: MergeLimits;
};

export type Installed = {
  readonly position: StatePosition | null;
  readonly failure: RockpoolError | null;
};

export class Checkpoints {
  readonly #options: CheckpointsOptions;
  #commandCount = 0;
  #appliedIndex: LogIndex = 0;
  /** The first own entry after an outage, until a checkpoint holds it. "next": none yet. */
  #afterOutage: LogIndex | "next" | null = null;
  #afterOutageMs = Number.NEGATIVE_INFINITY;
  #madeMs: number;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  readonly #making = new SingleFlight<StatePosition>();
  #merging = false;
  /** First indexes of this leadership's objects that are not merged yet. */
  #starts: LogIndex[] = [];
  #epoch: Term = 0;
  #onWritten: ((outcome: StatePosition | Failed) => void) | null = null;
  #onInstalled: ((outcome: StatePosition | InstallFailed) => void) | null = null;

  constructor(options: CheckpointsOptions) {
    this.#options = options;
    this.#madeMs = options.world.clock.monotonicMs();
  }

  /** Removes unfinished files of an earlier process. */
  begin(): void {
    const { fileSystem, workFolder } = this.#options;
    fileSystem.makeFolderSync(workFolder);
    for (const name of fileSystem.listSync(workFolder))
      fileSystem.removeSync(`${workFolder}/${name}`);
  }

  written(outcome: StatePosition | Failed): void {
    this.#onWritten?.(outcome);
    this.#onWritten = null;
  }

  installed(outcome: StatePosition | InstallFailed): void {
    this.#onInstalled?.(outcome);
    this.#onInstalled = null;
  }

  applied(index: LogIndex, commandCount: number): void {
    this.#appliedIndex = index;
    this.#commandCount += commandCount;
  }

  outageEnded(): void {
    this.#afterOutage = "next";
  }

  #event(event: JournalEvent): void {
    this.#options.post({ kind: "event", event });
  }

  #nowMs(): number {
    return this.#options.world.clock.monotonicMs();
  }

  // — the leader's maintenance —

  /** A leadership begins. `fence` is its first entry. */
  leaderships(epoch: Term, fence: LogIndex): void {
    this.#epoch = epoch;
    this.#starts = [fence];
    if (this.#afterOutage !== null) this.#afterOutage = fence;
  }

  /** The leader has appended an object. Starts maintenance that is due. */
  appended(first: LogIndex, end: LogIndex): void {
    this.#starts.push(first);
    if (this.#afterOutage === "next") this.#afterOutage = first;
    if (this.#starts.length > STARTS_MAX) this.#starts.splice(0, STARTS_MAX / 2);
    this.tend(end);
  }

  /** Starts maintenance that is due, in the background. Called on the leader only. */
  tend(end: LogIndex): void {
    const nowMs = this.#nowMs();
    if (nowMs < this.#notBeforeMs) return;
    const { entries, intervalMs, log, merging = MERGE_LIMITS } = this.#options;
    const isLate = nowMs - this.#madeMs >= intervalMs && this.#commandCount >= TIMED_ENTRIES_MIN;
    const isOwed =
      this.#isAfterOutage(this.#appliedIndex) && nowMs - this.#afterOutageMs >= OUTAGES_APART_MS;
    if (this.#making.pending() === null && (this.#commandCount >= entries || isLate || isOwed))
      this.make().catch(() => {}); // `make` reports its failure and tries again later
    if (this.#merging || this.#starts.length < merging.countMin) return;
    const before = log.passedBefore(end - merging.lag);
    // The last object before it may extend beyond it, so that one is left out.
    const count = this.#starts.findLastIndex((start) => start < before);
    if (count >= merging.countMin) void this.#merge(this.#starts.slice(0, count)); // it reports failures
  }

  /** True when a checkpoint of this entry is the one that an outage calls for. */
  #isAfterOutage(index: LogIndex): boolean {
    return typeof this.#afterOutage === "number" && index >= this.#afterOutage;
  }

  async #merge(starts: readonly LogIndex[]): Promise<void> {
    const { log } = this.#options;
    const epoch = this.#epoch;
    this.#merging = true;
    try {
      const limits = { epoch, bytesMax: MERGE_BYTES_MAX };
      const { merged, superfluous } = await log.merge(starts, limits);
      const lastStart = merged.at(-1) ?? starts[0] ?? 0;
      // An object that is gone was trimmed. The next merge begins after it.
      if (this.#epoch === epoch) this.#starts = this.#starts.filter((start) => start > lastStart);
      await log.removeMerged(superfluous);
      if (merged.length > 0)
        this.#event({ kind: "logMerged", count: merged.length, lastIndex: lastStart });
    } catch (error) {
      this.#failed(error);
    } finally {
      this.#merging = false;
    }
  }

  #failed(error: unknown): void {
    this.#notBeforeMs = this.#nowMs() + RETRY_MS;
    const { message, remedy } = plainError(error);
    this.#event({ kind: "checkpointFailed", message, remedy });
  }

  // — making —

  /**
   * Makes a checkpoint now, or waits for the one that is being made. Then trims the log up to the
   * one before.
   * @throws RockpoolError of the state or the store
   */
  make(): Promise<StatePosition> {
    return this.#making.run(() =>
      this.#make().catch((error: unknown) => {
        this.#failed(error);
        throw error;
      }),
    );
  }

  async #make(): Promise<StatePosition> {
    const { log, store, workFolder, fileSystem, groupId, crc32c, post } = this.#options;
    const beganMs = this.#nowMs();
    const path = `${workFolder}/image.making`;
    const countBefore = this.#commandCount;
    try {
      const outcome = await new Promise<StatePosition | Failed>((resolve) => {
        this.#onWritten = resolve;
        post({ kind: "writeImage", path });
      });
      if ("failed" in outcome) {
        const { status, message, remedy } = outcome.failed;
        throw new RockpoolError(status, message, remedy);
      }
      const { index, term } = outcome;
      const file = fileSystem.openSync(path, "readWrite");
      let sizeBytes = 0;
      try {
        await sealCheckpoint(file, groupId, { index, term, membership: NOBODY }, crc32c);
        sizeBytes = file.sizeSync();
      } finally {
        file.close();
      }
      // An existing checkpoint of this name has the same state.
      const name = log.checkpointName(index);
      await store.createFromFile(name, path);
      this.#commandCount -= countBefore;
      this.#madeMs = this.#nowMs();
      if (this.#isAfterOutage(index)) {
        this.#afterOutage = null;
        this.#afterOutageMs = this.#madeMs;
      }
      const made = { path: `${store.uri}/${name}`, index, sizeBytes };
      this.#event({ kind: "checkpointMade", ...made, tookMs: this.#madeMs - beganMs });
      // The checkpoint counts even if the trimming fails.
      await this.#trim().catch((error: unknown) => this.#failed(error));
      return outcome;
    } finally {
      fileSystem.removeSync(path);
    }
  }

  async #trim(): Promise<void> {
    const { log } = this.#options;
    const { checkpoints } = await log.horizon();
    const older = checkpoints.at(-2);
    if (older === undefined) return;
    await log.trim(older);
    const passed = log.passedBefore(older);
    this.#starts = this.#starts.filter((start) => start >= passed);
  }

  // — installing —

  /**
   * Replaces the state by the newest sound checkpoint after `newerThan`.
   * @returns the new position of the state, or the reason for a failure. Without a position,
   * nothing was tried
   * @throws the error of the store
   */
  async install(newerThan: LogIndex): Promise<Installed> {
    const { log } = this.#options;
    const { checkpoints } = await log.horizon();
    const usable = checkpoints.filter((index) => index > newerThan).reverse();
    let isDamaged = false;
    for (const index of usable) {
      const installed = await this.#installOne(index);
      if (installed === "damaged") isDamaged = true;
      else if (installed !== "gone") return installed;
    }
    const { uri } = this.#options.store;
    const failure = isDamaged
      ? new RockpoolError(
          "DATA_LOSS",
          `No sound checkpoint behind entry ${newerThan} of the journal is left in ${uri}`,
          "Bring one back from a copy of the store, or restore the newest backup into a freshly formatted journal",
        )
      : new RockpoolError(
          "UNAVAILABLE",
          `Listings of ${uri} do not show the checkpoint behind entry ${newerThan} of the journal`,
          "It is tried again; if this goes on, look whether objects in checkpoint/ were removed by hand",
        );
    return { position: null, failure };
  }

  async #installOne(index: LogIndex): Promise<Installed | "damaged" | "gone"> {
    const { log, store, workFolder, fileSystem, post } = this.#options;
    const beganMs = this.#nowMs();
    const path = `${workFolder}/image.incoming`;
    fileSystem.removeSync(path);
    try {
      const name = log.checkpointName(index);
      if (!(await store.readToFile(name, path))) return "gone";
      const manifest = await this.#verified(path, name);
      if (manifest === null) return "damaged";
      const { imageBytes } = manifest;
      const outcome = await new Promise<StatePosition | InstallFailed>((resolve) => {
        this.#onInstalled = resolve;
        post({ kind: "installImage", path, imageBytes });
      });
      if ("failed" in outcome) {
        const { status, message, remedy } = outcome.failed;
        return { position: outcome.position, failure: new RockpoolError(status, message, remedy) };
      }
      const tookMs = this.#nowMs() - beganMs;
      this.#event({ kind: "checkpointInstalled", index, tookMs });
      return { position: outcome, failure: null };
    } finally {
      fileSystem.removeSync(path);
    }
  }

  async #verified(path: string, name: string): Promise<Manifest | null> {
    const { fileSystem, crc32c, groupId, store } = this.#options;
    const file = fileSystem.openSync(path, "read");
    try {
      const manifest = await verifyCheckpoint(file, path, crc32c);
      if (manifest.groupId === groupId) return manifest;
      throw new RockpoolError("DATA_LOSS", "It is another journal's");
    } catch (error) {
      const why = messageOf(error);
      this.#event({ kind: "checkpointDamaged", path: `${store.uri}/${name}`, why });
      return null;
    } finally {
      file.close();
    }
  }
}
