/**
 * Writes and reads the hidden file of one block in an under store (overflow_blocks.ts).
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { BlockId } from "../../../base/common/ids.ts";
import { CHUNK_BYTES, PAGE_BYTES } from "../../../base/common/limits.ts";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import type { Payload } from "../../../data_plane/payload.ts";
import type { HiddenFileReader, HiddenFileWriter } from "../../api/worker_api.ts";
import type { DiskFile } from "../disk.ts";
import { PageChecksumBuilder, type PageChecksums } from "../page_checksums.ts";

type WriterParts = {
  readonly blockId: BlockId;
  readonly file: HiddenFileWriter;
  /** Lists the block, whose file is durable. */
  readonly publish: (checksums: PageChecksums) => Promise<void>;
  /** Has the file removed, which the store may have although its commit failed. */
  readonly discard: () => void;
};

/** One call at a time. */
export class OverflowWriter {
  readonly #parts: WriterParts;
  readonly #checksums: PageChecksumBuilder;
  #isOver = false;

  constructor(parts: WriterParts) {
    this.#parts = parts;
    this.#checksums = new PageChecksumBuilder();
  }

  /** The checksums of the bytes so far. */
  get checksums(): PageChecksums {
    return this.#checksums.finish(this.#parts.blockId);
  }

  async append(payload: Payload): Promise<void> {
    this.#checksums.append(payload);
    await this.#parts.file.write(payload.bytes);
  }

  async commit(): Promise<void> {
    await this.#parts.file.commit();
    await this.#parts.publish(this.checksums);
    this.#isOver = true;
  }

  /** Does nothing after a commit. */
  async abort(): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    try {
      await this.#parts.file.abort();
    } finally {
      this.#parts.discard();
    }
  }
}

/**
 * Copies the beginning of a block from its temp file, and closes that.
 * @param written the checksums of the bytes that went into the file, if there are any
 * @throws RockpoolError DATA_LOSS when the file has other bytes
 */
export async function copyBegun(
  file: DiskFile,
  writer: OverflowWriter,
  lengthBytes: number,
  written?: PageChecksums,
): Promise<void> {
  try {
    for (let at = 0; at < lengthBytes; at += CHUNK_BYTES) {
      using buffer = dataPlane().pool.allocate(Math.min(CHUNK_BYTES, lengthBytes - at));
      using piece = buffer.slice(0, await file.read(buffer.bytes, at));
      await writer.append(piece);
    }
  } finally {
    await file.close();
  }
  const copied = writer.checksums;
  const wholePages = copied.crcs.subarray(0, Math.floor(lengthBytes / PAGE_BYTES));
  const isSame = written === undefined || wholePages.every((crc, at) => crc === written.crcs[at]);
  if (isSame && copied.lengthBytes === lengthBytes) return;
  throw new RockpoolError(
    "DATA_LOSS",
    `The beginning of block ${copied.blockId} was damaged on this worker's disk`,
    "Check the disk, and write the file again",
  );
}

/** The file as a BlockReader reads it: a chunk at a time. One call at a time. */
export class OverflowFile {
  readonly #open: () => Promise<HiddenFileReader>;
  #reader: HiddenFileReader | null = null;
  #memory: Uint8Array | null = null;
  #fetched: { readonly positionBytes: number; readonly bytes: Uint8Array } | null = null;

  constructor(open: () => Promise<HiddenFileReader>) {
    this.#open = open;
  }

  async fetch(positionBytes: number): Promise<Uint8Array> {
    if (this.#fetched?.positionBytes === positionBytes) return this.#fetched.bytes;
    this.#fetched = null;
    this.#reader ??= await this.#open();
    this.#memory ??= Buffer.allocUnsafe(CHUNK_BYTES);
    const bytes = this.#memory.subarray(0, await this.#reader.read(this.#memory, positionBytes));
    this.#fetched = { positionBytes, bytes };
    return bytes;
  }

  async read(into: Uint8Array, positionBytes: number): Promise<number> {
    const bytes = (await this.fetch(positionBytes)).subarray(0, into.length);
    into.set(bytes);
    return bytes.length;
  }

  async close(): Promise<void> {
    await this.#reader?.close();
  }
}
