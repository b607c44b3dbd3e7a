/**
 * workerd sends Content-Length only for a stream that states its length. Without that header, an
 * answer that breaks off seems whole to clients and proxies of HTTP/1.0.
 * @module
 */

/** Passes bytes on, and states their number. Other runtimes ignore it. */
export function sizedStream(lengthBytes: number): TransformStream<Uint8Array, Uint8Array> {
  const sized: Transformer<Uint8Array, Uint8Array> & { readonly expectedLength: number } = {
    expectedLength: lengthBytes,
  };
  return new TransformStream(sized);
}

/** A body whose length the runtime sends, if it can. */
export function withLength(
  body: ReadableStream<Uint8Array>,
  lengthBytes: number,
): ReadableStream<Uint8Array> {
  const isWorkerd = "FixedLengthStream" in globalThis;
  return isWorkerd ? body.pipeThrough(sizedStream(lengthBytes)) : body;
}
