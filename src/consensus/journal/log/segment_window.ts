/**
 * Reads a segment piece by piece. All segments of a recovery share one buffer, so that a restart
 * takes no more memory than a first start.
 * @module
 */
import { codeOf } from "../../../base/common/errors.ts";
import type { JournalFile } from "./file_system.ts";
import { WAL_PAGE_BYTES } from "./record.ts";

/** Space for any batch and some pages of the next one; whole pages. */
export const WINDOW_BYTES = 512 * WAL_PAGE_BYTES;

export interface SegmentBytes {
  readonly sizeBytes: number;
  /**
   * The bytes from an offset on; fewer only at the end of the file. They are valid until the next
   * call.
   */
  read(offsetBytes: number, lengthBytes: number): Uint8Array;
}

/**
 * The shared buffer of a recovery. It grows for a longer batch, which only a build with a larger
 * limit could have written.
 */
export class WindowBuffer {
  // Not a Buffer: its `slice` would keep the whole buffer in memory.
  bytes = new Uint8Array(WINDOW_BYTES);
}

export class SegmentWindow implements SegmentBytes {
  readonly sizeBytes: number;
  readonly #file: JournalFile;
  readonly #buffer: WindowBuffer;
  #start = 0;
  #end = 0;

  /** @param buffer shared; only one window may use it at a time */
  constructor(file: JournalFile, buffer: WindowBuffer) {
    this.#file = file;
    this.#buffer = buffer;
    this.sizeBytes = file.sizeSync();
  }

  read(offsetBytes: number, lengthBytes: number): Uint8Array {
    const end = Math.min(offsetBytes + lengthBytes, this.sizeBytes);
    if (offsetBytes < this.#start || end > this.#end) this.#fill(offsetBytes, end);
    return this.#buffer.bytes.subarray(
      offsetBytes - this.#start,
      Math.max(offsetBytes, Math.min(end, this.#end)) - this.#start,
    );
  }

  /** Fills the buffer from `start` on, beyond `end` if it has space. */
  #fill(start: number, end: number): void {
    if (end - start > this.#buffer.bytes.length) this.#buffer.bytes = new Uint8Array(end - start);
    const { bytes } = this.#buffer;
    const count = Math.max(0, Math.min(bytes.length, this.sizeBytes - start));
    this.#start = start;
    this.#end = start + readWhatCan(this.#file, bytes.subarray(0, count), start);
  }
}

/** True for a sector that the disk cannot read. It is treated as damage. */
function isUnreadable(error: unknown): boolean {
  return codeOf(error) === "EIO";
}

/**
 * Reads, with zeros for pages that the disk cannot read; checksums show them later. @returns bytes
 * read
 */
export function readWhatCan(file: JournalFile, into: Uint8Array, start: number): number {
  try {
    return file.readSync(into, start);
  } catch (error) {
    if (!isUnreadable(error)) throw error;
  }
  const sizeBytes = Math.max(0, Math.min(into.length, file.sizeSync() - start));
  for (let at = 0; at < sizeBytes; at += WAL_PAGE_BYTES) {
    const page = into.subarray(at, Math.min(at + WAL_PAGE_BYTES, sizeBytes));
    try {
      file.readSync(page, start + at);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      page.fill(0);
    }
  }
  return sizeBytes;
}
