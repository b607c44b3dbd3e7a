/**
 * One attempt of a worker to stage an open file. From cached blocks, it can begin with the first
 * ones, and gets the others as they are committed. A small streamed object has no blocks.
 * @module
 */
import { mustResend, type Receipt } from "../../../base/common/staging.ts";
import { Condition, deferred } from "../../../base/world/waiting.ts";
import type { PersistResult, PersistTask } from "../durability/persist_task.ts";

export type Blocks = PersistTask["blocks"];

export class BlockUpload {
  /** The final location, to which a multipart upload is bound. */
  readonly ufsPath: string;
  /** Cuts the call to the worker off. */
  readonly abort = new AbortController();
  /** Asks the worker to stop, and to clean up. */
  readonly obsolete = new AbortController();
  /** The receipt of a small streamed object. */
  readonly streamed: Receipt | null;
  /** Set once the bytes are staged. */
  result: PersistResult | null = null;
  /** Calls that are publishing it. */
  userCount = 0;
  isPublished = false;
  readonly #blocks: Blocks[number][];
  readonly #grown = new Condition();
  readonly #ended = deferred();
  #isWhole: boolean;

  /** @param isWhole whether these are all blocks of the file */
  constructor(ufsPath: string, source: Blocks | Receipt, isWhole: boolean) {
    this.ufsPath = ufsPath;
    this.streamed = "staged" in source ? source : null;
    this.#blocks = "staged" in source ? [] : [...source];
    this.#isWhole = isWhole;
  }

  get blocks(): Blocks {
    return this.#blocks;
  }

  get isWhole(): boolean {
    return this.#isWhole;
  }

  get lengthBytes(): number {
    if (this.streamed !== null) return this.streamed.lengthBytes;
    return this.#blocks.reduce((sum, block) => sum + block.lengthBytes, 0);
  }

  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  add(block: Blocks[number]): void {
    this.#blocks.push(block);
    this.#grown.notify();
  }

  /**
   * Adds the rest of a file's blocks.
   * @returns false, and changes nothing, if this upload has other bytes or another target
   */
  finish(ufsPath: string, all: Blocks): boolean {
    const isPrefix = this.#blocks.every(
      ({ blockId, lengthBytes }, at) =>
        all[at]?.blockId === blockId && all[at].lengthBytes === lengthBytes,
    );
    const isLonger = all.length > this.#blocks.length;
    if (ufsPath !== this.ufsPath || !isPrefix || (isLonger && this.#isWhole)) return false;
    for (const block of all.slice(this.#blocks.length)) this.#blocks.push(block);
    this.#isWhole = true;
    this.#grown.notify();
    return true;
  }

  /** All blocks as they come, until the file has no more. Throws if it is ended before. */
  async *laterBlocks(): AsyncGenerator<Blocks> {
    const { signal } = this.obsolete;
    for (let sent = 0; !this.#isWhole || sent < this.#blocks.length;) {
      await this.#grown.until(() => signal.aborted || this.#isWhole || sent < this.#blocks.length);
      signal.throwIfAborted();
      const more = this.#blocks.slice(sent);
      sent += more.length;
      yield more;
    }
  }

  end(): void {
    this.obsolete.abort(ENDED);
    this.#grown.notify();
    this.#ended.resolve();
  }
}

const ENDED = mustResend("The upload is no longer needed");
