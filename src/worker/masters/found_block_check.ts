/**
 * Takes over blocks without checksums that are in the worker's directories at start-up.
 *
 * Those of Alluxio: the leading master says which of them belong to files that came with a backup,
 * and how long they are. Those are listed at once; their checksums are computed afterwards, one
 * block at a time. All others are set aside. While the cluster has neither a backup nor blocks of
 * its own on this worker, nothing is decided: the backup may still come. Those of this worker
 * itself: lost_checksums_check.ts.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Timers } from "../../base/world/ports.ts";
import { Pauses } from "../../base/world/waiting.ts";
import { FoundBlocks } from "../../network/proto/gen/rockpool_internal.ts";
import type { LeaderCalls, MasterEvent } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { FileStatePort } from "../store/eviction/file_states.ts";
import type { FoundBlock } from "../store/found_blocks.ts";
import { decideLostChecksums } from "./lost_checksums_check.ts";

/** Blocks in one question: about 100 KB. */
const BATCH = 10_000;
/** Pause before the leader is asked again. */
const ASK_AGAIN_MS = 2_000;
/** Pause before checksums are tried again that the disk had no room for. */
const TRY_AGAIN_MS = 60_000;

export class FoundBlockCheck {
  readonly #store: BlockStore;
  readonly #calls: LeaderCalls;
  readonly #files: FileStatePort;
  readonly #onEvent: (event: MasterEvent) => void;
  readonly #pauses: Pauses;
  readonly #stopping = new AbortController();
  #isAwaited = false;
  #running: Promise<void> | null = null;

  constructor(deps: {
    readonly store: BlockStore;
    readonly calls: LeaderCalls;
    readonly files: FileStatePort;
    readonly timers: Timers;
    readonly onEvent: (event: MasterEvent) => void;
  }) {
    this.#store = deps.store;
    this.#calls = deps.calls;
    this.#files = deps.files;
    this.#onEvent = deps.onEvent;
    this.#pauses = new Pauses(deps.timers);
  }

  start(): void {
    this.#running ??= this.#run();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#pauses.end();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    for (;;) {
      const found = this.#store.found.all();
      if (signal.aborted || found.length === 0) break;
      const own = found.filter(({ without }) => without.kind === "lost").slice(0, BATCH);
      const others = found.filter(({ without }) => without.kind === "alluxio").slice(0, BATCH);
      const isOwnDone = own.length === 0 || (await this.#decideOwn(own));
      const isDone = others.length === 0 || (await this.#decide(others));
      if (!isOwnDone || !isDone) await this.#pauses.wait(ASK_AGAIN_MS);
    }
    while (!signal.aborted && !(await this.#store.addMissingChecksums(signal)))
      await this.#pauses.wait(TRY_AGAIN_MS);
  }

  async #decideOwn(blocks: readonly FoundBlock[]): Promise<boolean> {
    const parts = { store: this.#store, files: this.#files, calls: this.#calls };
    const { acceptedCount, isDone } = await decideLostChecksums(parts, blocks);
    if (acceptedCount > 0) this.#onEvent({ kind: "foundBlocksAdopted", blockCount: acceptedCount });
    return isDone;
  }

  /** @returns false when it is not known yet what the blocks are */
  async #decide(blocks: readonly FoundBlock[]): Promise<boolean> {
    const { found } = this.#store;
    const answer = await this.#ask(blocks);
    if (answer === null) return false;
    if (!answer.hasBackup && this.#store.blockCount === 0) {
      if (!this.#isAwaited)
        this.#onEvent({ kind: "foundBlocksUnknown", blockCount: blocks.length });
      this.#isAwaited = true;
      return false;
    }
    let blockCount = 0;
    for (const [at, { id, lengthBytes }] of blocks.entries()) {
      const wanted = answer.lengths[at] ?? -1;
      if (wanted === lengthBytes) {
        found.accept(id);
        blockCount++;
      } else
        await found.setAside(
          id,
          wanted < 0
            ? "no file that came with a backup has this block"
            : `it has ${lengthBytes} B, and the master says ${wanted} B`,
        );
    }
    if (blockCount > 0) this.#onEvent({ kind: "foundBlocksAdopted", blockCount });
    return true;
  }

  async #ask(blocks: readonly FoundBlock[]) {
    try {
      const blockIds = blocks.map(({ id }) => id);
      const { signal } = this.#stopping;
      return await this.#calls.unary(FoundBlocks.methods.Check, { blockIds }, { signal });
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      return null; // no master leads
    }
  }
}
