/**
 * Frees the memory of bytes that were used.
 *
 * Node reads the body of a request into new memory, piece by piece. Left to the garbage collector,
 * 32 MiB of them cause several collections of the whole heap, which take longer than the hashes.
 * @module
 */

/** Nobody may use the bytes after that. Does nothing to bytes that share their memory. */
export function freeUsed({ buffer, length }: Uint8Array): void {
  if (!(buffer instanceof ArrayBuffer) || buffer.byteLength !== length || length === 0) return;
  buffer.transfer(0);
}
