/**
 * Reads the range of a download with as much read-ahead as the memory budget can spare.
 * @module
 */
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { MemoryBudget, Release } from "./memory_budget.ts";
import type { EdgeChunks } from "./ports.ts";
import { STRETCH_BYTES } from "./stretches.ts";

const MIB = 1024 * 1024;
/** The window of a stream from a worker, and the chunk that is being sent; or two long ones. */
const readAheadBytes = () => (dataPlane().threads.length > 0 ? 12 : 5) * MIB;

export type Pacing = {
  readonly memory: MemoryBudget;
  readonly read: (offsetBytes: number, lengthBytes: number) => EdgeChunks;
  /** Resolves when the consumer has let go of earlier chunks, if it keeps them for a while. */
  readonly flushed?: (() => Promise<void>) | undefined;
  /** Delays a release while the consumer keeps chunks of a read that has ended. */
  readonly releaseWhenSent?: (release: Release) => void;
};

/** Memory that a download reserves for {@link paced}. */
export const downloadBytes = (lengthBytes: number) => Math.min(lengthBytes, STRETCH_BYTES);

/**
 * Reads a range as one stream while memory is ample. Otherwise it reads one stretch at a time, so
 * that a slow client holds that stretch, and nothing at its source.
 */
export async function* paced(
  { memory, read, flushed, releaseWhenSent = (release) => release() }: Pacing,
  offsetBytes: number,
  lengthBytes: number,
): EdgeChunks {
  const end = offsetBytes + lengthBytes;
  for (let at = offsetBytes; at < end;) {
    const aheadBytes = readAheadBytes();
    const readsAhead = end - at > STRETCH_BYTES && memory.spare.take(aheadBytes);
    const isRest = readsAhead || end - at <= STRETCH_BYTES;
    const next = isRest ? end : at - (at % STRETCH_BYTES) + STRETCH_BYTES;
    try {
      if (!readsAhead && at > offsetBytes) await flushed?.();
      yield* read(at, next - at);
    } finally {
      if (readsAhead) releaseWhenSent(() => memory.spare.giveBack(aheadBytes));
    }
    at = next;
  }
}
