/**
 * Streams for the bodies of responses.
 *
 * workerd sends Content-Length only for a stream that states its length. Without that header, an
 * answer that breaks off seems whole to clients and proxies of HTTP/1.0. It also reads other
 * streams in pieces of 4 KiB, which costs ten times the CPU of writing large ones into its own.
 * @module
 */
import { discard, type RockpoolClient } from "./client.ts";
import type { Head, ReadOptions } from "./resumable_read.ts";

type Pipe = ReadableWritablePair<Uint8Array, Uint8Array>;
type Workerd = { readonly FixedLengthStream?: new (lengthBytes: number) => Pipe };

/** A read whose bytes have yet to be taken. */
export type Source = {
  readonly head: Head;
  readonly chunks: AsyncIterable<Uint8Array>;
  readonly signal: AbortSignal;
  cancel(): void;
};

/** As `client.open`, without the copy that its stream costs. */
export async function openSource(
  client: RockpoolClient,
  path: string,
  options: ReadOptions,
): Promise<Source> {
  const deadline = client.deadline(options.signal);
  const chunks = client.chunks(path, options, deadline);
  // The first value is the head, and all others are bytes.
  const head = (await chunks.next()).value as Head;
  deadline.gone.catch(() => chunks.return());
  const { signal, abort } = deadline;
  return { head, chunks: chunks as AsyncIterable<Uint8Array>, signal, cancel: () => abort() };
}

export type Body = {
  /** Texts, and functions that open reads. Each is opened when its turn has come. */
  readonly parts: readonly (string | (() => Promise<Source>))[];
  readonly lengthBytes: number;
  /** Called when all is sent, a part has failed, or the reader is gone. */
  readonly onEnd: (error?: unknown) => void;
};

/** @param isConsumed whether the writer keeps none of the bytes */
async function copy(
  { chunks, signal, cancel }: Source,
  to: WritableStreamDefaultWriter<Uint8Array>,
  isConsumed: boolean,
): Promise<void> {
  to.closed.catch(cancel);
  for await (const bytes of chunks) {
    await to.write(bytes);
    if (isConsumed) discard(bytes);
  }
  // An aborted read just ends, and the body must not seem whole.
  signal.throwIfAborted();
}

export function bodyStream({ parts, lengthBytes, onEnd }: Body): ReadableStream<Uint8Array> {
  const { FixedLengthStream } = globalThis as Workerd;
  const { readable, writable }: Pipe = FixedLengthStream
    ? new FixedLengthStream(lengthBytes)
    : new TransformStream();
  const writer = writable.getWriter();
  const send = async () => {
    for (const part of parts)
      if (typeof part === "string") await writer.write(new TextEncoder().encode(part));
      else await copy(await part(), writer, FixedLengthStream !== undefined);
    await writer.close();
  };
  send().then(onEnd, (error: unknown) => {
    writer.abort(error).catch(() => {}); // the reader is gone
    onEnd(error);
  });
  return readable;
}
