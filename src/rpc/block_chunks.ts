/**
 * The client's side of a ReadBlock stream.
 *
 * The client sends no acknowledgements, although the protocol has them. The worker ends the call
 * after its last byte, and a message written after that would lose the bytes that are still on
 * their way. The transport's window limits what a slow reader holds up.
 * @module
 */
import { RockpoolError } from "../common/errors.ts";
import type { ReadRequestInit, ReadResponse } from "../proto/gen/block_worker.ts";
import type { BidiCall } from "./channel.ts";
import type { ReadMessageInit } from "./read_messages.ts";

/** Time to wait for the worker's end of the call, which follows the last byte at once. */
const END_MS = 1000;

export type ChunksOptions = {
  readonly request: ReadMessageInit & { readonly offset: number; readonly length: number };
  /** "host:port" of the worker. */
  readonly from: string;
  /** Waits for an answer, and throws when that takes too long. */
  readonly patiently: <T>(answer: Promise<T>) => Promise<T>;
};

type ReadCall = Pick<
  BidiCall<ReadRequestInit, ReadResponse>,
  "send" | "end" | "responses" | "cancel"
>;
type Range = Pick<ChunksOptions, "request" | "from">;

function chunkOf(next: IteratorResult<ReadResponse>, received: number, range: Range): Uint8Array {
  const { length, blockId } = range.request;
  if (next.done === true)
    throw new RockpoolError(
      "UNAVAILABLE",
      `Worker ${range.from} ended after ${received} of ${length} bytes of block ${blockId}`,
      "The block is read from elsewhere",
    );
  const bytes = next.value.chunk?.data ?? new Uint8Array(0);
  if (received + bytes.length > length)
    throw new RockpoolError("DATA_LOSS", `Worker ${range.from} sent more than was asked for`);
  return bytes;
}

/**
 * All chunks of a range, as soon as they are here. The worker ends the call once it has cached
 * them, so the call must have a deadline. @throws as `blockChunks`
 */
export async function shortRange(call: ReadCall, range: Range): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  call.send(range.request);
  for (let received = 0; received < range.request.length; ) {
    const bytes = chunkOf(await call.responses.next(), received, range);
    received += bytes.length;
    chunks.push(bytes);
  }
  return chunks;
}

/**
 * The bytes of a range in order, exactly `length` in all. Always ends the call.
 * @throws RockpoolError of the worker or of `patiently`; UNAVAILABLE when the worker ends early;
 * DATA_LOSS when it sends too much
 */
export async function* blockChunks(
  call: ReadCall,
  { request, from, patiently }: ChunksOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { length } = request;
  let received = 0;
  try {
    call.send(request);
    while (received < length) {
      const next = await patiently(call.responses.next());
      const bytes = chunkOf(next, received, { request, from });
      if (bytes.length === 0) continue;
      received += bytes.length;
      if (received === length) call.end();
      yield bytes;
    }
    // A cancelled stream would look like a failure to the worker, so this waits for its end. All
    // bytes are here, so any error is ignored.
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, END_MS);
      const isOver = () => {
        clearTimeout(timer);
        resolve();
      };
      call.responses.next().then(isOver, isOver);
    });
  } finally {
    call.cancel();
  }
}
