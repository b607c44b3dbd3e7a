/**
 * Copies bytes into or out of shared memory.
 * @module
 */

/** Below this, `set` is faster than a call into Node. */
const NATIVE_BYTES_MIN = 256;

/**
 * On shared memory, V8's `set` moves single bytes unless both sides are aligned, and so do `copy`,
 * `concat` and `Buffer.from`. That takes eight times as long as the memcpy of `fill`.
 * The two ranges must not overlap.
 */
export function copyBytes(from: Uint8Array, into: Buffer, at = 0): void {
  if (from.length < NATIVE_BYTES_MIN) into.set(from, at);
  else into.fill(from, at, at + from.length);
}

/** The bytes of all pieces in new memory of the heap. */
export function copyOf(...pieces: readonly Uint8Array[]): Buffer {
  const copy = Buffer.allocUnsafe(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    copyBytes(piece, copy, at);
    at += piece.length;
  }
  return copy;
}
