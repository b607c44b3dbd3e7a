/**
 * Reads an HTTP body of checksummed stretches (`src/front_ends/edge/stretches.ts`).
 * @module
 */
import type { Crc } from "../../src/front_ends/edge/frame.ts";
import {
  ChecksummedChunkReader,
  type Memory,
  STRETCH_HEADER_BYTES,
} from "../../src/front_ends/edge/stretches.ts";
import type { Deadline } from "./deadline.ts";
import { unavailable } from "./edge_error.ts";

/** A read waits for so many bytes, and for more while reads take less than this time. */
const [SLOW_BYTES, FAST_MS] = [32_768, 50];

/**
 * Reads into the given memory.
 * @returns the filled memory, perhaps as a new object; empty at the end
 */
type Fill = (buffer: Memory) => Promise<Memory>;

/** Reads directly into the memory if the runtime supports that. Otherwise the data is copied. */
function fillFrom(body: ReadableStream<Memory>): { readonly fill: Fill; cancel(): Promise<void> } {
  try {
    const reader = body.getReader({ mode: "byob" });
    let mostBytes = SLOW_BYTES;
    const fill: Fill = async (buffer) => {
      // Without a minimum, workerd returns each packet by itself. A large one would make a slow
      // link look silent. The room ends with a header that the last stretch does not have.
      const min = Math.max(1, Math.min(buffer.length - STRETCH_HEADER_BYTES, mostBytes));
      const begunMs = Date.now();
      const { value = new Uint8Array(0) } = await reader.read(buffer, { min });
      if (min >= SLOW_BYTES) mostBytes = Date.now() - begunMs < FAST_MS ? 8 * min : SLOW_BYTES;
      return value;
    };
    return { fill, cancel: () => reader.cancel() };
  } catch {
    // It is no byte stream.
  }
  const reader = body.getReader();
  let kept: Memory = new Uint8Array(0);
  const fill: Fill = async (buffer) => {
    for (let isDone = false; kept.length === 0 && !isDone;) {
      const read = await reader.read();
      isDone = read.done;
      kept = read.value ?? kept;
    }
    const some = kept.subarray(0, buffer.length);
    kept = kept.subarray(some.length);
    buffer.set(some);
    return buffer.subarray(0, some.length);
  };
  return { fill, cancel: () => reader.cancel() };
}

/**
 * Yields the verified stretches of a body.
 * @param deadline limits each wait for bytes
 */
export async function* stretches(
  body: ReadableStream<Memory>,
  crc: Crc,
  deadline: Deadline,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { fill, cancel } = fillFrom(body);
  const reader = new ChecksummedChunkReader();
  // One listener for all reads: a race with `gone` would keep each result until the end.
  let fail: (reason: unknown) => void;
  deadline.gone.catch((reason) => fail?.(reason));
  try {
    for (;;) {
      deadline.signal.throwIfAborted();
      deadline.wait();
      const filled = await new Promise<Memory>((resolve, reject) => {
        fail = reject;
        fill(reader.buffer()).then(resolve, reject);
      });
      deadline.rest();
      if (filled.length === 0) return;
      const stretch = reader.arrived(filled);
      if (stretch === null) continue;
      if (crc(stretch.bytes) !== stretch.crc) throw unavailable("A chunk is damaged");
      yield stretch.bytes;
    }
  } finally {
    cancel().catch(() => {}); // it may have failed before
  }
}
