/**
 * Limits edge clients by the memory that they hold in a process, instead of by their number.
 *
 * Each use may fill the budget only up to its own mark. So read-ahead never keeps a download from
 * starting, and downloads never keep a client from connecting and asking for metadata.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { EdgeChunks } from "./ports.ts";
import { STRETCH_BYTES } from "./stretches.ts";

const MIB = 1024 * 1024;
/** A socket with its TLS state and its parser. */
export const CONNECTION_BYTES = 64 * 1024;
/** The window of a stream from a worker, and the chunk that is being sent; or two long ones. */
const readAheadBytes = () => (dataPlane().threads.length > 0 ? 12 : 5) * MIB;
const READ_AHEAD_SHARE = 1 / 4;
const TRANSFER_SHARE = 15 / 16;

/** Gives memory back. Further calls do nothing. */
export type Release = () => void;

/** A refusal for lack of capacity. Clients report it at once, instead of adding retries. */
export class Overloaded extends RockpoolError {
  constructor(message: string, remedy: string) {
    super("RESOURCE_EXHAUSTED", message, remedy);
  }
}

export class MemoryBudget {
  readonly #bytesMax: number;
  #usedBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  get hasRoomForConnection(): boolean {
    return this.#usedBytes + CONNECTION_BYTES <= this.#bytesMax;
  }

  /** @throws Overloaded */
  forConnection(): Release {
    return this.#take(CONNECTION_BYTES, 1) ?? this.#refuse();
  }

  /** @throws Overloaded */
  forTransfer(bytes: number): Release {
    return this.#take(bytes, TRANSFER_SHARE) ?? this.#refuse();
  }

  /** Null when memory is scarce. */
  forReadAhead(): Release | null {
    return this.#take(readAheadBytes(), READ_AHEAD_SHARE);
  }

  #take(bytes: number, share: number): Release | null {
    if (this.#usedBytes + bytes > this.#bytesMax * share) return null;
    this.#usedBytes += bytes;
    let held = bytes;
    return () => {
      this.#usedBytes -= held;
      held = 0;
      invariant(this.#usedBytes >= 0, "only memory that was taken is given back");
    };
  }

  #refuse(): never {
    throw new Overloaded(
      `Edge clients fill the ${Math.ceil(this.#bytesMax / MIB)} MiB that this process has for them`,
      "Try again later, or raise rockpool.edge.memory.max",
    );
  }
}

export type Pacing = {
  readonly memory: MemoryBudget;
  readonly read: (offsetBytes: number, lengthBytes: number) => EdgeChunks;
  /** Resolves when the consumer has let go of earlier chunks, if it keeps them for a while. */
  readonly flushed?: (() => Promise<void>) | undefined;
};

/** Memory that a download reserves for {@link paced}. */
export const downloadBytes = (lengthBytes: number) => Math.min(lengthBytes, STRETCH_BYTES);

/**
 * Reads a range as one stream while memory is ample. Otherwise it reads one stretch at a time, so
 * that a slow client holds that stretch, and nothing at its source.
 */
export async function* paced(
  { memory, read, flushed }: Pacing,
  offsetBytes: number,
  lengthBytes: number,
): EdgeChunks {
  const end = offsetBytes + lengthBytes;
  for (let at = offsetBytes; at < end; ) {
    const release = end - at > STRETCH_BYTES ? memory.forReadAhead() : null;
    const isRest = release !== null || end - at <= STRETCH_BYTES;
    const next = isRest ? end : at - (at % STRETCH_BYTES) + STRETCH_BYTES;
    try {
      if (release === null && at > offsetBytes) await flushed?.();
      yield* read(at, next - at);
    } finally {
      release?.();
    }
    at = next;
  }
}
