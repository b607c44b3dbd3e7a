/**
 * Computes the checksums of a block's file that a client process wrote by itself.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { DiskFile } from "./disk.ts";
import type { PageChecksums } from "./page_checksums.ts";
import { PageChecksumBuilder } from "./page_checksums.ts";

/** Some pieces get their checksums while others are read. */
const READS_AT_ONCE = 4;

/**
 * @throws RockpoolError ABORTED when the file's length changes meanwhile, because its client still
 * writes
 */
export async function checksumsOfFile(
  blockId: BlockId,
  file: DiskFile,
  lengthBytes: number,
): Promise<PageChecksums> {
  const builder = new PageChecksumBuilder();
  const read = async (at: number) => {
    using piece = dataPlane().pool.allocate(Math.min(CHUNK_BYTES, lengthBytes - at));
    const got = await file.read(piece.bytes, at);
    if (got < piece.length) throw changed(blockId, at + got);
    await dataPlane().crcsOf(piece);
    return piece.slice();
  };
  for (let at = 0; at < lengthBytes; at += READS_AT_ONCE * CHUNK_BYTES) {
    const length = Math.min(READS_AT_ONCE, Math.ceil((lengthBytes - at) / CHUNK_BYTES));
    const reads = Array.from({ length }, (_, index) => read(at + index * CHUNK_BYTES));
    for (const result of await Promise.allSettled(reads))
      if (result.status === "fulfilled") {
        using piece = result.value;
        builder.append(piece);
      }
    await Promise.all(reads);
  }
  const after = await file.lengthBytes();
  if (after !== lengthBytes) throw changed(blockId, after);
  return builder.finish(blockId);
}

function changed(blockId: BlockId, lengthBytes: number): RockpoolError {
  return new RockpoolError(
    "ABORTED",
    `The file of block ${blockId} was changed while it was committed: it has ${lengthBytes} bytes now`,
    "Write the file again, and close it before the block is committed",
  );
}
