/**
 * Reports complete blocks of this worker to the leading master. The block cannot be evicted until
 * the master has answered.
 * @module
 */
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { DataEvent, LeaderPort } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";

/** Whether the leader knows no such block, or another length of it. */
const isRefusal = (error: unknown) =>
  isRockpoolError(error, "INVALID_ARGUMENT") || isRockpoolError(error, "NOT_FOUND");

type WorkerState = {
  /** Throws when a written block must not be acknowledged any more. */
  readonly checkCommit: () => void;
  /** This worker's id; null unless a leader has answered it lately. */
  readonly ledId: () => bigint | null;
};

export class Committer {
  readonly #store: BlockStore;
  readonly #leader: LeaderPort;
  readonly #onEvent: (event: DataEvent) => void;
  readonly #standing: WorkerState;

  constructor(
    store: BlockStore,
    leader: LeaderPort,
    onEvent: (event: DataEvent) => void,
    standing: WorkerState,
  ) {
    this.#standing = standing;
    this.#store = store;
    this.#leader = leader;
    this.#onEvent = onEvent;
  }

  /**
   * Reports a block that a client wrote, whose bytes may exist only here. If the leader refuses it,
   * the block is removed. If its answer is unknown, the block stays: the client may have written it
   * a second time and completed the file. The next report to the masters tells of it.
   * @param isWithFile whether the client commits the length when it completes the file
   */
  async commitWritten(blockId: BlockId, lengthBytes: number, isWithFile: boolean): Promise<void> {
    const hold = this.#store.hold(blockId);
    if (!this.#store.has(blockId))
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `Block ${blockId} was evicted before the master knew it`,
        "Give the tier a larger quota, or write fewer files at a time",
      );
    let isWanted = true;
    try {
      await this.#leader.commitBlock(blockId, lengthBytes, isWithFile);
      this.#standing.checkCommit();
      // A master may have had it removed before it knew the block, or the disk may have failed.
      if (!this.#store.has(blockId))
        throw new RockpoolError(
          "UNAVAILABLE",
          `Block ${blockId} was removed from this worker while it was committed`,
          "Write the file again",
        );
    } catch (error) {
      isWanted = !isRefusal(error);
      const reason = messageOf(error);
      this.#onEvent({ kind: "blockCommitFailed", blockId, reason });
      throw error;
    } finally {
      hold?.release();
      if (!isWanted) await this.#store.remove(blockId);
    }
  }

  /**
   * Leaves the report of a file's last block to its client, which saves a call. A worker that may
   * be cut off from the leader makes it itself, so that the client turns to another one if it is.
   * @returns the id by which the client names this worker
   */
  async commitThroughClient(blockId: BlockId, lengthBytes: number): Promise<bigint | undefined> {
    const workerId = this.#standing.ledId();
    if (workerId === null) await this.commitWritten(blockId, lengthBytes, true);
    else this.#standing.checkCommit();
    return workerId ?? undefined;
  }

  /**
   * Reports a copy of bytes that also exist elsewhere. If the leader cannot be reached, a later
   * heartbeat reports the copy. If the leader refuses the copy, it is removed: a client may have
   * given a wrong length, and readers would take the copy for the whole block.
   */
  async commitCached(blockId: BlockId, lengthBytes: number): Promise<void> {
    this.#onEvent({ kind: "blockCached", blockId, lengthBytes });
    const hold = this.#store.hold(blockId);
    if (hold === null) return;
    let isWanted = true;
    try {
      await this.#leader.commitBlock(blockId, lengthBytes);
    } catch (error) {
      if (!(error instanceof RockpoolError)) throw error;
      isWanted = !isRefusal(error);
      this.#onEvent({ kind: "blockCommitFailed", blockId, reason: error.message });
    } finally {
      hold.release();
      if (!isWanted) await this.#store.remove(blockId);
    }
  }
}
