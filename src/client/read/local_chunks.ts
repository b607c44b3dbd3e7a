/**
 * Reads a block from the disk of a worker on this host, which keeps it there meanwhile.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { within } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import type { BlockRequest, ChunkStream } from "../../network/rpc/block_chunks.ts";
import type { ClientContext } from "../context.ts";

export class LocalChunks implements ChunkStream {
  readonly #aborter = new AbortController();
  readonly #pieces: AsyncGenerator<Payload, void, undefined>;

  constructor(context: ClientContext, address: WorkerNetAddress, request: BlockRequest) {
    this.#pieces = readFromDisk(context, address, request, this.#aborter.signal);
  }

  async next(): Promise<Payload | null> {
    return (await this.#pieces.next()).value ?? null;
  }

  close(): void {
    this.#aborter.abort(CLOSED);
    this.#pieces.return().catch(() => undefined); // nobody needs this stream any more
  }
}

const CLOSED = new Error("the read has ended");

async function* readFromDisk(
  { localBlocks, timeouts, workerPort }: ClientContext,
  address: WorkerNetAddress,
  { blockId = 0n, offset, length, promote }: BlockRequest,
  signal: AbortSignal,
): AsyncGenerator<Payload, void, undefined> {
  const call = await workerPort.bidi(address, BlockWorker.methods.OpenLocalBlock, signal);
  try {
    call.send({ blockId, promote, length });
    const { path, isInMemory } = (await call.responses.next()).value ?? {};
    if (path === undefined || localBlocks === undefined)
      throw new RockpoolError("UNAVAILABLE", `The worker names no file of block ${blockId}`);
    const range = { blockId, startBytes: offset, lengthBytes: length, reusesMemory: true };
    for await (const bytes of localBlocks.read(path, { ...range, isInMemory }))
      yield dataPlane().pool.keep(bytes);
    call.end();
    await within(call.responses.next(), timeouts.streamStallMs, `Closing block ${blockId}`);
  } finally {
    call.cancel();
  }
}
