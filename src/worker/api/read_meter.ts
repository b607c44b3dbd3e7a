/**
 * Counts the reads that the cache served, and the bytes read of each file.
 * @module
 */
import { type BlockId, fileIdOfBlock, type InodeId } from "../../common/ids.ts";
import { Heat } from "../../world/heat.ts";
import type { World } from "../../world/ports.ts";
import type { WorkerCounters } from "./worker_api.ts";

/** Several heartbeats long, so that every master sees every window. */
const WINDOW_MS = 5000;
const FILES_MAX = 4096;
/** Files in one heartbeat. */
const REPORTED_MAX = 64;

export type ReadWindow = {
  /** Identifies the window. */
  readonly endedMs: number;
  readonly bytesByFile: ReadonlyMap<InodeId, number>;
};

/** Left out where nobody looks at the counts. */
export type Metered = { readonly reads?: Pick<ReadMeter, "record"> };

export class ReadMeter {
  readonly #counters: WorkerCounters;
  readonly #clock: World["clock"];
  readonly #heat: Heat<InodeId>;
  #window: ReadWindow = { endedMs: Number.NEGATIVE_INFINITY, bytesByFile: new Map() };

  constructor(counters: WorkerCounters, { clock, random }: Pick<World, "clock" | "random">) {
    this.#counters = counters;
    this.#clock = clock;
    this.#heat = new Heat(FILES_MAX, random);
  }

  /** @param isHit whether the read needed no under store */
  record(blockId: BlockId, lengthBytes: number, isHit: boolean): void {
    if (lengthBytes > 0) this.#counters[isHit ? "readsCached" : "readsMissed"]++;
    this.#heat.add(fileIdOfBlock(blockId), lengthBytes);
  }

  /** The latest complete window. */
  window(): ReadWindow {
    const endedMs = this.#clock.monotonicMs();
    if (endedMs - this.#window.endedMs >= WINDOW_MS)
      this.#window = { endedMs, bytesByFile: this.#heat.drain(REPORTED_MAX) };
    return this.#window;
  }
}
