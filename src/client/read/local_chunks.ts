/**
 * Reads a block from the disk of a worker on this host, which keeps it there meanwhile.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { invariant } from "../../base/common/invariant.ts";
import { within } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";
import { LocalReads } from "../../network/proto/gen/rockpool_internal.ts";
import type { BlockRequest, ChunkStream } from "../../network/rpc/block_chunks.ts";
import type { ClientContext } from "../context.ts";
import type { LocalRange } from "../ports.ts";
import { borrow } from "./block_loan.ts";

export class LocalChunks implements ChunkStream {
  readonly #aborter = new AbortController();
  readonly #pieces: AsyncGenerator<Payload, void, undefined>;

  /** @param isCached false: the worker fetches it meanwhile. The range must begin with a page */
  constructor(
    context: ClientContext,
    address: WorkerNetAddress,
    request: BlockRequest,
    isCached: boolean,
  ) {
    const read = isCached ? readFromDisk : readInPlace;
    this.#pieces = read(context, address, request, this.#aborter.signal);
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

async function* piecesOf(
  { localBlocks }: ClientContext,
  paths: readonly string[],
  range: Omit<LocalRange, "reusesMemory">,
): AsyncGenerator<Payload, void, undefined> {
  invariant(localBlocks !== undefined, "only a client that can read block files asks for one");
  for await (const bytes of localBlocks.read(paths, { ...range, reusesMemory: true }))
    yield dataPlane().pool.keep(bytes);
}

async function* readFromDisk(
  context: ClientContext,
  address: WorkerNetAddress,
  { blockId = 0n, offset, length, promote }: BlockRequest,
  signal: AbortSignal,
): AsyncGenerator<Payload, void, undefined> {
  using loan = await borrow(context, address, { blockId, promote, length }, signal);
  const { path, isInMemory } = loan;
  yield* piecesOf(context, [path], {
    blockId,
    startBytes: offset,
    lengthBytes: length,
    isInMemory,
  });
  loan.end();
  await within(loan.ended(), context.timeouts.streamStallMs, `Closing block ${blockId}`);
}

async function* readInPlace(
  context: ClientContext,
  address: WorkerNetAddress,
  request: BlockRequest,
  signal: AbortSignal,
): AsyncGenerator<Payload, void, undefined> {
  const { blockId = 0n, offset, length } = request;
  const call = await context.workerPort.bidi(address, LocalReads.methods.ReadInPlace, signal);
  try {
    call.send(request);
    call.send({ offsetReceived: offset });
    let startBytes = offset;
    for await (const { paths, length: lengthBytes = 0, pageCrcs, isInMemory } of call.responses) {
      // The worker turns to the next pages while these are read.
      call.send({ offsetReceived: startBytes + lengthBytes });
      const crcs = new Uint32Array(Uint8Array.from(pageCrcs ?? []).buffer);
      yield* piecesOf(context, paths, {
        blockId,
        startBytes,
        lengthBytes,
        isInMemory,
        crcs,
      });
      startBytes += lengthBytes;
    }
    if (startBytes < offset + length)
      throw new RockpoolError("UNAVAILABLE", `The worker has only a part of block ${blockId}`);
  } finally {
    call.cancel();
  }
}
