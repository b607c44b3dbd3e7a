/**
 * Caches the blocks of a file from the bytes that its client sends for the under store, so that
 * they are sent once.
 *
 * The client names each block before its first byte. A block that cannot be cached costs only the
 * copy: then the rest of the file is not cached either.
 * @module
 */
import { isRockpoolError, messageOf } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { WriteRequestCommand } from "../../network/proto/gen/block_worker.ts";
import type { DataEvent } from "../api/worker_api.ts";
import type { Sink } from "./write_ufs_file.ts";

type Deps = {
  readonly open: (command: WriteRequestCommand) => Promise<Sink>;
  readonly workerId: () => Promise<bigint>;
  readonly onEvent: (event: DataEvent) => void;
};

export class BlocksAlong {
  readonly #deps: Deps;
  #blockId = -1n as BlockId; // before the first block
  #sink: Sink | null = null;
  /** The block before, whose commit may take until this one ends. */
  #committing: Promise<void> = Promise.resolve();
  #isOver = false;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Ends the block before. @param command begins the next one; without an id there is none */
  begin(command: WriteRequestCommand): Promise<void> {
    return this.#unlessOver(async () => {
      await this.#end(false);
      if (command.id === undefined || command.id < 0n) return;
      this.#blockId = command.id as BlockId; // checked when it is opened
      this.#sink = await this.#deps.open(command);
    });
  }

  append(payload: Payload): Promise<void> {
    return this.#unlessOver(async () => this.#sink?.append(payload));
  }

  /**
   * @param isWithFile whether the client tells the masters of the last block when it completes the
   * file
   * @returns the id of this worker, for them, if it has that block
   */
  async commit(isWithFile: boolean): Promise<bigint | undefined> {
    const isTold = isWithFile && this.#sink !== null;
    let workerId: bigint | undefined;
    await this.#unlessOver(async () => {
      await this.#end(isWithFile);
      await this.#committing;
      if (isTold) workerId = await this.#deps.workerId();
    });
    return workerId;
  }

  async abort(): Promise<void> {
    this.#isOver = true;
    const sink = this.#sink;
    this.#sink = null;
    await sink?.abort();
    await this.#committing.catch(() => undefined); // reported, or nobody needs the file
  }

  async #end(isWithFile: boolean): Promise<void> {
    await this.#committing;
    const sink = this.#sink;
    this.#sink = null;
    if (sink === null) return;
    // A block that was there already is held until then.
    this.#committing = sink
      .commit(isWithFile)
      .then(() => undefined)
      .finally(() => sink.abort());
    // The next `await` reports it. Until then it must not count as an unhandled rejection.
    this.#committing.catch(() => undefined);
  }

  async #unlessOver(work: () => Promise<void>): Promise<void> {
    if (this.#isOver) return;
    try {
      await work();
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      this.#deps.onEvent({
        kind: "blockNotCached",
        blockId: this.#blockId,
        reason: messageOf(error),
      });
      await this.abort();
    }
  }
}
