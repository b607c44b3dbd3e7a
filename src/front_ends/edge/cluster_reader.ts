/**
 * Reads files for edge clients, whose permissions the leader has checked. A worker reads its own
 * blocks from its store. All others come through the client library, with its routing and hedging.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { EdgeChunks } from "./ports.ts";
import { STRETCH_BYTES } from "./stretches.ts";

/** Requests for one file share its status, as the reads of an open file do. */
const STATUSES = { countMax: 256, lifeMs: 10_000 };

export interface LocalBlocks {
  /** Null when the block is not on this worker. Reads return verified bytes. */
  openBlock(id: BlockId): Promise<{
    readonly lengthBytes: number;
    read(positionBytes: number, bytesMax: number): Promise<Payload>;
    close(): Promise<void>;
  } | null>;
}

export type ReaderDeps = {
  readonly client: () => Promise<Pick<FileSystem, "pathOf" | "getStatus" | "openKnown">>;
  /** Left out on masters. */
  readonly local?: LocalBlocks | undefined;
  readonly clock: Clock;
};

/**
 * Reads a range of a block on this worker. Chunks after the first begin with a stretch.
 * @throws RockpoolError UNAVAILABLE when the block is not here
 */
export async function* localChunks(
  local: LocalBlocks,
  id: BlockId,
  startBytes: number,
  lengthBytes: number,
): EdgeChunks {
  const block = await local.openBlock(id);
  if (block === null) throw new RockpoolError("UNAVAILABLE", `Block ${id} is not on this worker`);
  try {
    const end = Math.min(startBytes + lengthBytes, block.lengthBytes);
    for (let at = startBytes; at < end;) {
      const bytesMax = at % STRETCH_BYTES > 0 ? STRETCH_BYTES - (at % STRETCH_BYTES) : CHUNK_BYTES;
      using chunk = await block.read(at, Math.min(bytesMax, end - at));
      at += chunk.length;
      yield chunk;
    }
  } finally {
    await block.close();
  }
}

export class ClusterReader {
  readonly #deps: ReaderDeps;
  readonly #statuses = new BoundedMap<bigint, { status: FileStatus; untilMs: number }>(
    STATUSES.countMax,
  );

  constructor(deps: ReaderDeps) {
    this.#deps = deps;
  }

  /**
   * Finds a version that the leader has named.
   * @throws RockpoolError ABORTED when the file has another by now
   */
  async find(id: bigint, isWanted: (status: FileStatus) => boolean, signal: AbortSignal) {
    const nowMs = this.#deps.clock.monotonicMs();
    const known = this.#statuses.get(id);
    if (known !== undefined && nowMs < known.untilMs && isWanted(known.status)) return known.status;
    const client = await this.#deps.client();
    const path = await client.pathOf(id, { signal });
    const status = await client.getStatus(path, { loadMetadata: "NEVER", signal });
    if (!isWanted(status)) throw changed(path);
    this.#statuses.setNewest(id, { status, untilMs: nowMs + STATUSES.lifeMs });
    return status;
  }

  /** Reads one block at a time: the memory budget allows for no more read-ahead. */
  async *read(file: FileStatus, offset: number, length: number, signal: AbortSignal): EdgeChunks {
    const { blockSizeBytes } = file;
    for (let at = offset; at < offset + length;) {
      const end = Math.min(offset + length, at - (at % blockSizeBytes) + blockSizeBytes);
      const startBytes = at + (yield* this.#fromStore(file, at, end - at));
      if (startBytes < end) yield* this.#fromWorkers(file, startBytes, end - startBytes, signal);
      at = end;
    }
  }

  /** @returns how many bytes this worker's own replica has given */
  async *#fromStore({ blocks, blockSizeBytes }: FileStatus, offset: number, length: number) {
    const { local } = this.#deps;
    const id = blocks[Math.floor(offset / blockSizeBytes)]?.id as BlockId | undefined;
    if (local === undefined || id === undefined) return 0;
    let givenBytes = 0;
    try {
      for await (const chunk of localChunks(local, id, offset % blockSizeBytes, length)) {
        givenBytes += chunk.bytes.length;
        yield chunk;
      }
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
    }
    return givenBytes;
  }

  async *#fromWorkers(
    file: FileStatus,
    startBytes: number,
    lengthBytes: number,
    signal: AbortSignal,
  ): EdgeChunks {
    const opened = (await this.#deps.client()).openKnown(file);
    try {
      for await (using chunk of opened.payloads({ startBytes, lengthBytes, signal })) yield chunk;
    } catch (error) {
      throw isRockpoolError(error, "OUT_OF_RANGE") ? changed(file.path, error) : error;
    }
  }
}

/** Edge clients know a changed file by this status. */
function changed(path: string, cause?: unknown): RockpoolError {
  const message = `${path} was changed or removed while it was read`;
  return new RockpoolError("ABORTED", message, "Read it from the beginning", { cause });
}
