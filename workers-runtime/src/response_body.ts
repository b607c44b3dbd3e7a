/**
 * Streams for the bodies of responses.
 *
 * workerd sends Content-Length only for a stream that states its length. Without that header, an
 * answer that breaks off seems whole to clients and proxies of HTTP/1.0. It also reads other
 * streams in pieces of 4 KiB, which costs ten times the CPU of writing large ones into its own.
 * @module
 */
type Pipe = ReadableWritablePair<Uint8Array, Uint8Array>;
type Workerd = { readonly FixedLengthStream?: new (lengthBytes: number) => Pipe };

const PIECE_BYTES = 256 * 1024;

export type Body = {
  /** Texts, and functions that open byte streams. Each is opened when its turn has come. */
  readonly parts: readonly (string | (() => Promise<ReadableStream<Uint8Array<ArrayBuffer>>>))[];
  readonly lengthBytes: number;
  /** Called when all is sent, a part has failed, or the reader is gone. */
  readonly onEnd: (error?: unknown) => void;
};

/** @param reusedBytes size of one buffer for all pieces, if the writer keeps none; else 0 */
async function copy(
  from: ReadableStream<Uint8Array<ArrayBuffer>>,
  to: WritableStreamDefaultWriter<Uint8Array>,
  reusedBytes: number,
): Promise<void> {
  const reader = reusedBytes > 0 ? from.getReader({ mode: "byob" }) : from.getReader();
  const cancel = () => reader.cancel().catch(() => {}); // it may have failed before
  to.closed.catch(cancel);
  try {
    for (let memory = new Uint8Array(reusedBytes); ;) {
      const { done, value } = await reader.read(memory);
      if (done) return;
      await to.write(value);
      if (reusedBytes > 0) memory = new Uint8Array(value.buffer);
    }
  } finally {
    await cancel();
  }
}

export function bodyStream({ parts, lengthBytes, onEnd }: Body): ReadableStream<Uint8Array> {
  const { FixedLengthStream } = globalThis as Workerd;
  const { readable, writable }: Pipe = FixedLengthStream
    ? new FixedLengthStream(lengthBytes)
    : new TransformStream();
  const writer = writable.getWriter();
  const reusedBytes = FixedLengthStream ? Math.min(lengthBytes, PIECE_BYTES) : 0;
  const send = async () => {
    for (const part of parts)
      if (typeof part === "string") await writer.write(new TextEncoder().encode(part));
      else await copy(await part(), writer, reusedBytes);
    await writer.close();
  };
  send().then(onEnd, (error: unknown) => {
    writer.abort(error).catch(() => {}); // the reader is gone
    onEnd(error);
  });
  return readable;
}
