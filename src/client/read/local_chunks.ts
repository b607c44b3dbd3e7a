/**
 * Reads a block from the disk of a worker on this host, which keeps it there meanwhile.
 * @module
 */

import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { invariant } from "../../base/common/invariant.ts";
import { within } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { BlockRequest, ChunkStream } from "../../network/rpc/block_chunks.ts";
import type { ClientContext } from "../context.ts";
import { borrow } from "./block_loan.ts";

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
  context: ClientContext,
  address: WorkerNetAddress,
  { blockId = 0n, offset, length, promote }: BlockRequest,
  signal: AbortSignal,
): AsyncGenerator<Payload, void, undefined> {
  const { localBlocks, timeouts } = context;
  invariant(localBlocks !== undefined, "only a client that can read block files borrows one");
  using loan = await borrow(context, address, { blockId, promote, length }, signal);
  const range = { blockId, startBytes: offset, lengthBytes: length, reusesMemory: true };
  for await (const bytes of localBlocks.read(loan.path, { ...range, isInMemory: loan.isInMemory }))
    yield dataPlane().pool.keep(bytes);
  loan.end();
  await within(loan.ended(), timeouts.streamStallMs, `Closing block ${blockId}`);
}
