/**
 * Decides when checkpoints are made and when one replaces the state. The main thread holds the
 * state; it is asked to write images and to install them, one thing at a time.
 *
 * - A checkpoint is made after a number of entries, or after a while if there were some. Each
 *   member makes its own, at different moments. Without space on the disk it is tried again later;
 *   a master never stops for that.
 * - Two are kept. The log may be trimmed up to the older one: if the newer one is found damaged,
 *   nothing is missing.
 * - At the start the state may be older than the newest sound checkpoint: the state was lost, or a
 *   crash came between fetching a checkpoint and installing it. Either way that checkpoint is
 *   installed.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import type { LogIndex } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import type { World } from "../../../base/world/ports.ts";
import { sleep } from "../../../base/world/waiting.ts";
import { decodeMembership } from "../../raft/membership.ts";
import type { Membership, Snapshot, StatePosition } from "../../raft/messages.ts";
import {
  type CheckpointEvent,
  type Failed,
  type FromThread,
  type InstallFailed,
  type PlainError,
  plainError,
} from "../api/journal_protocol.ts";
import { isNoSpace } from "../log/wal_failure.ts";
import type { Checkpoint, CheckpointStore } from "./checkpoint_store.ts";

/** Below this many new entries no timed checkpoint is made: they are replayed in no time. */
const TIMED_ENTRIES_MIN = 1000;
/**
 * Random delay of a member's checkpoint, as a share of the entries or the time, so that members do
 * not make them at once.
 */
const JITTER = 0.25;
const RETRY_MS = 60_000;
const INSTALL_RETRY_MS = 5000;

export type StateKeeperOptions = {
  readonly store: CheckpointStore;
  readonly world: World;
  /** The membership while the state has no config entry. Empty when the founders are unknown. */
  readonly founders: Membership;
  readonly checkpointEntries: number;
  readonly checkpointIntervalMs: number;
  readonly post: (message: FromThread) => void;
  readonly onEvent: (event: CheckpointEvent) => void;
  /** The set of checkpoints on the disk has changed. */
  readonly onNews: () => void;
  /** Index of the last trimmed entry. */
  readonly logBegin: () => LogIndex;
  /**
   * The state was replaced, or that failed. It is now at `position`; entries that were sent and not
   * applied are void.
   */
  readonly onRestart: (position: StatePosition) => void;
};

type Outcome = StatePosition | Failed;

export class StateKeeper {
  readonly #options: StateKeeperOptions;
  #applied: LogIndex = 0;
  /** Commands applied since the last checkpoint was begun or installed. */
  #commandCount = 0;
  #madeMs: number;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #lateness: number;
  #making: Promise<StatePosition> | null = null;
  /** The last step of making, which renames and removes checkpoints. */
  #keeping: Promise<void> | null = null;
  #installing: Promise<StatePosition> | null = null;
  #onWritten: ((outcome: Outcome) => void) | null = null;
  #onInstalled: ((outcome: StatePosition | InstallFailed) => void) | null = null;
  #isClosed = false;
  #refusal: RockpoolError | null = null;

  constructor(options: StateKeeperOptions) {
    this.#options = options;
    this.#madeMs = options.world.clock.monotonicMs();
    this.#lateness = this.#chance();
  }

  #chance(): number {
    return (this.#options.world.random.uint32() / 0x1_0000_0000) * JITTER;
  }

  /** The checkpoint that peers can fetch. */
  snapshot(): Snapshot | null {
    return this.#options.store.newest()?.snapshot ?? null;
  }

  /**
   * Why a newer checkpoint did not replace the state at the start; null when there was no such
   * case.
   */
  get refusal(): RockpoolError | null {
    return this.#refusal;
  }

  /** True while a checkpoint is installed: nothing may be applied. */
  get isInstalling(): boolean {
    return this.#installing !== null;
  }

  written(outcome: Outcome): void {
    this.#onWritten?.(outcome);
    this.#onWritten = null;
  }

  installed(outcome: StatePosition | InstallFailed): void {
    this.#onInstalled?.(outcome);
    this.#onInstalled = null;
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Closes, and waits for renames and removals of checkpoints. Others may then open the folder. */
  async finish(): Promise<void> {
    this.close();
    await Promise.allSettled([this.#keeping]); // `make` reports a failure
  }

  // — making —

  /** @param commandCount commands applied since the last call; one entry may hold many */
  applied(index: LogIndex, commandCount = 0): void {
    this.#applied = Math.max(this.#applied, index);
    this.#commandCount += commandCount;
  }

  /** Begins a checkpoint when one is due. */
  tick(nowMs: number): void {
    if (this.#making !== null || this.#installing !== null || nowMs < this.#notBeforeMs) return;
    const { checkpointEntries, checkpointIntervalMs } = this.#options;
    const entries = Math.max(this.#applied - (this.snapshot()?.index ?? 0), this.#commandCount);
    const factor = 1 + this.#lateness;
    const isLate = nowMs - this.#madeMs >= checkpointIntervalMs * factor;
    // After a cut log, peers that lag behind its begin can only catch up from a checkpoint, so one
    // is made at once.
    const isLacking = this.#options.logBegin() > (this.snapshot()?.index ?? 0);
    const isDue =
      isLacking || entries >= checkpointEntries * factor || (isLate && entries > TIMED_ENTRIES_MIN);
    if (!isDue) return;
    // `make` has reported its failure. A later tick tries again.
    this.make().catch((error) => {
      if (!isRockpoolError(error)) throw error;
    });
  }

  /**
   * Makes a checkpoint now, or waits for the one that is being made.
   * @throws RockpoolError RESOURCE_EXHAUSTED without space; FAILED_PRECONDITION before this master
   * is a member
   */
  make(): Promise<StatePosition> {
    const before = this.#commandCount;
    this.#making ??= this.#make().finally(() => {
      // This also runs after a failure: `applied` and the newest snapshot still tell how late the
      // checkpoint is.
      this.#commandCount = Math.max(0, this.#commandCount - before);
      this.#making = null;
      const { clock } = this.#options.world;
      this.#madeMs = clock.monotonicMs();
      this.#lateness = this.#chance();
    });
    return this.#making;
  }

  async #make(): Promise<StatePosition> {
    const { store, world } = this.#options;
    await this.#installing;
    const beganMs = world.clock.monotonicMs();
    const path = store.makingPath(this.#applied);
    try {
      await store.discard(path);
      const position = await this.#writeImage(path);
      const membership = this.#membershipAt(position);
      const newest = store.newest();
      if (newest !== null && newest.snapshot.index >= position.index) {
        await store.discard(path);
        return position;
      }
      const { index, term } = position;
      if (this.#isClosed) throw new RockpoolError("UNAVAILABLE", "The journal is closed");
      this.#keeping = this.#keep(path, { index, term, membership }, beganMs);
      await this.#keeping;
      if (!this.#isClosed) this.#options.onNews();
      return position;
    } catch (error) {
      throw await this.#failed(path, error);
    }
  }

  async #keep(image: string, snapshot: Snapshot, beganMs: number): Promise<void> {
    const { store, world, onEvent } = this.#options;
    const { path, sizeBytes } = await store.seal(image, snapshot);
    const tookMs = Math.round(world.clock.monotonicMs() - beganMs);
    onEvent({ kind: "checkpointMade", path, index: snapshot.index, sizeBytes, tookMs });
    await store.prune();
  }

  #writeImage(path: string): Promise<StatePosition> {
    return new Promise((resolve, reject) => {
      this.#onWritten = (outcome) => {
        if ("failed" in outcome) reject(errorOf(outcome));
        else resolve(outcome);
      };
      this.#options.post({ kind: "writeImage", path });
    });
  }

  #membershipAt({ index, membership }: StatePosition): Membership {
    const found = membership === null ? this.#options.founders : decodeMembership(membership);
    if (found.voters.length > 0 && index > 0) return found;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      "There is nothing to make a checkpoint of: no entry was applied under a known membership",
      "Try again once this master has joined the others",
    );
  }

  async #failed(path: string, error: unknown): Promise<RockpoolError> {
    const { store, world, onEvent } = this.#options;
    this.#notBeforeMs = world.clock.monotonicMs() + RETRY_MS;
    const told = isRockpoolError(error) ? error : failureOf(error, path);
    if (this.#isClosed) return told;
    onEvent({ kind: "checkpointFailed", message: told.message, remedy: told.remedy });
    try {
      await store.discard(path);
    } catch (cause) {
      const { message, remedy } = failureOf(cause, path);
      onEvent({ kind: "checkpointFailed", message, remedy });
    }
    return told;
  }

  // — installing —

  /**
   * Brings a state that is behind the newest sound checkpoint up to it, before the log is opened. A
   * checkpoint written by an incompatible build is left in place for that build; an older
   * checkpoint, or the log alone, may be enough.
   * @returns the new position of the state
   */
  async restore(position: StatePosition): Promise<StatePosition> {
    const { store, onEvent } = this.#options;
    this.applied(position.index);
    for (let before = Number.POSITIVE_INFINITY; ;) {
      const checkpoint = await store.newestSound(position.index, before);
      if (checkpoint === null) return position;
      try {
        return await this.install(checkpoint);
      } catch (error) {
        if (!isRockpoolError(error, "FAILED_PRECONDITION")) throw error;
        this.#refusal ??= error;
        onEvent({ kind: "checkpointFailed", message: error.message, remedy: error.remedy });
        before = checkpoint.snapshot.index;
      }
    }
  }

  /**
   * Makes sure that a sound checkpoint holds everything through `index`, which the state has
   * applied.
   * @throws RockpoolError when none can be made
   */
  async secure(index: LogIndex): Promise<void> {
    if ((await this.#options.store.newestSound(index - 1)) !== null) return;
    try {
      const made = await this.make();
      // That checkpoint was begun earlier, from an older state.
      if (made.index < index) await this.make();
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      throw new RockpoolError(
        error.status,
        `The log is damaged, and before it may begin behind the state that one needs a checkpoint: ${error.message}`,
        "Nothing is lost. Make room and check the disks of the journal and of the metadata, then start this master again",
        { cause: error },
      );
    }
  }

  /**
   * Replaces the state. @throws RockpoolError FAILED_PRECONDITION when the image's version is
   * unknown
   */
  install(checkpoint: Checkpoint): Promise<StatePosition> {
    invariant(this.#installing === null, "one checkpoint is installed at a time");
    const installing = this.#install(checkpoint).finally(() => {
      this.#installing = null;
    });
    this.#installing = installing;
    return installing;
  }

  async #install({ path, imageBytes, snapshot }: Checkpoint): Promise<StatePosition> {
    const { world, onEvent, onRestart } = this.#options;
    const beganMs = world.clock.monotonicMs();
    if (this.#making !== null) await Promise.allSettled([this.#making]);
    for (;;) {
      const outcome = await new Promise<StatePosition | InstallFailed>((resolve) => {
        this.#onInstalled = resolve;
        this.#options.post({ kind: "installImage", path, imageBytes });
      });
      const error = "failed" in outcome ? errorOf(outcome) : null;
      const position = "failed" in outcome ? outcome.position : outcome;
      // The state was replaced, even if a later step failed: this position is in a durable
      // checkpoint.
      if (position.index === snapshot.index) {
        this.#applied = position.index;
        this.#commandCount = 0;
        onRestart(position);
        const tookMs = Math.round(world.clock.monotonicMs() - beganMs);
        onEvent({ kind: "checkpointInstalled", index: position.index, tookMs });
        return position;
      }
      invariant(error !== null, "an image holds the position of its manifest");
      const isTriedAgain = "isNoSpace" in outcome && outcome.isNoSpace;
      if (isTriedAgain) {
        onEvent({ kind: "checkpointFailed", message: error.message, remedy: error.remedy });
        await sleep(INSTALL_RETRY_MS, world);
      }
      if (!isTriedAgain || this.#isClosed) {
        onRestart(position);
        throw error;
      }
    }
  }
}

/** Converts an error of the main thread into its answer. */
export function failed(error: unknown): Failed {
  return { failed: plainError(error), isNoSpace: isNoSpace(error) };
}

function errorOf({
  failed: { status, message, remedy },
  isNoSpace: isFull,
}: Failed): RockpoolError {
  if (status !== "INTERNAL") return new RockpoolError(status, message, remedy);
  const plain: PlainError = {
    status: isFull ? "RESOURCE_EXHAUSTED" : "INTERNAL",
    message: `The state could not be copied: ${message}`,
    remedy: isFull
      ? "Free space on the disk of the journal; it is tried again by itself"
      : "Check the disks of the journal and of the metadata",
  };
  return new RockpoolError(plain.status, plain.message, plain.remedy);
}

function failureOf(error: unknown, path: string): RockpoolError {
  const isFull = isNoSpace(error);
  return new RockpoolError(
    isFull ? "RESOURCE_EXHAUSTED" : "INTERNAL",
    `The checkpoint ${path} could not be made: ${error instanceof Error ? error.message : String(error)}`,
    isFull
      ? "Free space on the disk of the journal; it is tried again by itself"
      : "Check the disk of the journal; it is tried again by itself",
    { cause: error },
  );
}
