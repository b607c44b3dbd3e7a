/**
 * The state of one file that a worker stages. Its list of blocks may grow until the last is named.
 * @module
 */
import { parseStagingPath } from "../../base/common/staging.ts";
import { Condition } from "../../base/world/waiting.ts";
import type {
  BlockRef,
  LaterBlocks,
  PersistFileRequest,
} from "../../network/proto/gen/rockpool_internal.ts";

export class StagingRun {
  /** Has the blocks that are known so far. */
  readonly file: PersistFileRequest;
  /** Whether the file is open, and is staged under its write lease. Otherwise it is queued. */
  readonly isLeased: boolean;
  /** See `UfsStaging.obsolete`. The run of a leased file ends in every kind of store. */
  readonly obsolete = new AbortController();
  readonly #blocks: BlockRef[];
  readonly #changed = new Condition();
  #isGrowing: boolean;

  constructor(file: PersistFileRequest) {
    this.#blocks = [...file.blocks];
    // The memory of a message is reused for the next one.
    const content = file.content && Buffer.from(file.content);
    this.file = { ...file, blocks: this.#blocks, content };
    this.isLeased = parseStagingPath(file.tempUfsPath) !== null;
    this.#isGrowing = file.isGrowing === true;
  }

  get lengthBytes(): number {
    return this.file.content?.length ?? this.#blocks.reduce((sum, { length }) => sum + length, 0);
  }

  add({ blocks, isLast }: LaterBlocks): void {
    for (const block of blocks) this.#blocks.push(block);
    if (isLast === true) this.#isGrowing = false;
    this.#changed.notify();
  }

  end(reason: Error): void {
    this.obsolete.abort(reason);
    this.#changed.notify();
  }

  /** Waits for those that are not named yet. */
  async *blocks(): AsyncGenerator<BlockRef> {
    const { signal } = this.obsolete;
    for (let at = 0; ; at++) {
      await this.#changed.until(
        () => at < this.#blocks.length || !this.#isGrowing || signal.aborted,
      );
      if (this.isLeased) signal.throwIfAborted();
      const block = this.#blocks[at];
      if (block === undefined) return;
      yield block;
    }
  }
}
