/**
 * Asks the leading master whether a block may be evicted without losing data: its file is in the
 * under store, or was deleted.
 *
 * A block may be the only copy of acknowledged bytes, so it is kept unless the master clearly says
 * that it may go. Answers that can still change are remembered for a short while, and so is the
 * fact that no master answers. So a full tier does not flood the master with questions, and not
 * every writer waits for masters that are away.
 * @module
 */

import { ignoring, isRockpoolError } from "../../../base/common/errors.ts";
import type { BlockId, InodeId } from "../../../base/common/ids.ts";
import { fileIdOfBlock } from "../../../base/common/ids.ts";
import { isBlockStored, SERIAL_MAX, storedRevisionIn } from "../../../base/common/revisions.ts";
import { forEachLimited, SingleFlight } from "../../../base/world/concurrency.ts";
import type { Clock, Timers } from "../../../base/world/ports.ts";
import { withTimeLimit } from "../../../base/world/waiting.ts";
import type { FileInfo } from "../../../network/proto/gen/file_system_master.ts";
import { FileSystemMasterWorkerService } from "../../../network/proto/gen/file_system_master.ts";
import { UserRights } from "../../../network/proto/gen/rockpool_internal.ts";
import type { LeaderCalls } from "../../api/worker_api.ts";

/**
 * "safe": the block may go; this never changes. "needed": the file is not persisted. "persisting":
 * it is about to be persisted. "writing": it is still being written, and may be persisted after
 * that. "unknown": no master answered.
 */
export type FileState = "safe" | "needed" | "persisting" | "writing" | "unknown";

/** A question for an eviction makes the leader persist the files of staging directories. */
export type Purpose = "eviction" | "other";

/** Answers the questions of eviction. */
export interface FileStatePort {
  /**
   * One answer for each block, in order; never rejects.
   * @param onUnpinned gets the index of each block whose file is persisted, and not pinned now
   */
  ask(
    blockIds: readonly BlockId[],
    purpose?: Purpose,
    onUnpinned?: (at: number) => void,
  ): Promise<readonly FileState[]>;
}

/**
 * The answer "needed" is remembered for this long. Clients that found no space try again after
 * about this time.
 */
export const NEEDED_TTL_MS = 3_000;
/** The answers "writing" and "persisting" are remembered for this long. */
export const PERSISTING_TTL_MS = 500;
/**
 * Longest wait for the leader's answer, which normally takes milliseconds. A writer that finds no
 * space waits that much longer for its error.
 */
const ANSWER_MAX_MS = 2_000;
/** After a question without an answer, the masters are not asked for this long. */
const SILENCE_TTL_MS = 2_000;
/** Questions to the master at a time. */
const PARALLEL = 16;
/** Remembered answers. Only bounds memory. */
const REMEMBERED_MAX = 10_000;

/** The blocks of the stored revision are safe; `state` is that of all others. */
type Answer = {
  readonly state: FileState;
  readonly storedRevision: number | null;
  readonly isUnpinned?: boolean;
};

const UNKNOWN: Answer = { state: "unknown", storedRevision: null };
const DELETED: Answer = { state: "safe", storedRevision: SERIAL_MAX };

export class FileStates implements FileStatePort {
  readonly #calls: LeaderCalls;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #asking = new SingleFlight<Answer, InodeId>();
  /** Remembered answers, and until when they count; the oldest first. */
  readonly #needed = new Map<InodeId, { readonly answer: Answer; readonly untilMs: number }>();
  #silentUntilMs = -Infinity;

  constructor(deps: {
    readonly calls: LeaderCalls;
    readonly clock: Clock;
    readonly timers: Timers;
  }) {
    this.#calls = deps.calls;
    this.#clock = deps.clock;
    this.#timers = deps.timers;
  }

  /**
   * Forgets the answer for a file, which may just have been persisted: the next question goes to
   * the master.
   */
  forget(fileId: InodeId): void {
    this.#needed.delete(fileId);
  }

  async ask(
    blockIds: readonly BlockId[],
    purpose: Purpose = "eviction",
    onUnpinned: (at: number) => void = () => {},
  ): Promise<readonly FileState[]> {
    const fileIds = blockIds.map(fileIdOfBlock);
    const answers = new Map<InodeId, Answer>();
    await forEachLimited(new Set(fileIds), PARALLEL, async (fileId) =>
      answers.set(fileId, await this.#stateOf(fileId, purpose)),
    );
    return blockIds.map((id, at) => {
      const { state, storedRevision, isUnpinned } = answers.get(fileIdOfBlock(id)) ?? UNKNOWN;
      if (isBlockStored(id, storedRevision)) {
        if (isUnpinned) onUnpinned(at);
        return "safe";
      }
      // A persisted file may have an edit under way.
      return state === "safe" ? "writing" : state;
    });
  }

  /** The blocks of the old version that a block's writer may displace; none without an answer. */
  async overwrittenBy(blockId: BlockId): Promise<readonly BlockId[]> {
    if (this.#clock.monotonicMs() < this.#silentUntilMs) return [];
    const request = { fileId: fileIdOfBlock(blockId) };
    const answer = await withTimeLimit(
      (signal) => this.#calls.unary(UserRights.methods.GetOverwritten, request, { signal }),
      ANSWER_MAX_MS,
      { timers: this.#timers },
    ).catch(ignoring());
    return (answer?.blockIds ?? []) as readonly BlockId[]; // ids of the master
  }

  #stateOf(fileId: InodeId, purpose: Purpose): Promise<Answer> | Answer {
    const nowMs = this.#clock.monotonicMs();
    const remembered = this.#needed.get(fileId);
    if (remembered !== undefined && nowMs < remembered.untilMs) return remembered.answer;
    if (nowMs < this.#silentUntilMs) return UNKNOWN;
    return this.#asking.run(() => this.#find(fileId, purpose), fileId);
  }

  async #find(fileId: InodeId, purpose: Purpose): Promise<Answer> {
    try {
      const answer = await withTimeLimit(
        (signal) => this.#askLeader(fileId, purpose, signal),
        ANSWER_MAX_MS,
        { timers: this.#timers },
      );
      if (answer.state !== "safe") this.#remember(fileId, answer);
      return answer;
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      this.#silentUntilMs = this.#clock.monotonicMs() + SILENCE_TTL_MS;
      return UNKNOWN;
    }
  }

  #remember(fileId: InodeId, answer: Answer): void {
    const ttlMs = answer.state === "needed" ? NEEDED_TTL_MS : PERSISTING_TTL_MS;
    this.#needed.delete(fileId);
    this.#needed.set(fileId, { answer, untilMs: this.#clock.monotonicMs() + ttlMs });
    for (const oldest of this.#needed.keys()) {
      if (this.#needed.size <= REMEMBERED_MAX) break;
      this.#needed.delete(oldest);
    }
  }

  async #askLeader(fileId: InodeId, purpose: Purpose, signal: AbortSignal): Promise<Answer> {
    // A file that is renamed while the master looks for it can seem to be missing. So it counts
    // as deleted only when it is missing twice.
    for (let tries = 0; tries < 2; tries++) {
      const info = await this.#infoOf(fileId, purpose, signal);
      if (info === null) continue;
      // Only an answer about this very file counts: another one may have taken its path.
      if (info.fileId !== fileId) return { state: "needed", storedRevision: null };
      const state = stateOf(info);
      const isUnpinned = state === "safe" && info.pinned === false;
      return { state, storedRevision: storedRevisionIn(info), isUnpinned };
    }
    return DELETED;
  }

  /** Null when the master knows no such file. */
  async #infoOf(
    fileId: InodeId,
    purpose: Purpose,
    signal: AbortSignal,
  ): Promise<Partial<FileInfo> | null> {
    try {
      const { fileInfo } = await this.#calls.unary(
        FileSystemMasterWorkerService.methods.GetFileInfo,
        purpose === "eviction" ? { fileId } : { fileId, options: {} },
        { signal },
      );
      return fileInfo ?? {};
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) return null;
      throw error;
    }
  }
}

function stateOf({ persistenceState, completed }: Partial<FileInfo>): FileState {
  if (persistenceState === "PERSISTED") return "safe";
  if (persistenceState === "TO_BE_PERSISTED") return "persisting";
  return completed === false ? "writing" : "needed";
}
