/**
 * Reads blocks of a worker on this host from its disk. The pages are compared with the checksums
 * that the worker keeps beside them, so this process needs the rights to read both.
 * @module
 */

import { readSync } from "node:fs";
import { type FileHandle, open, readFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { messageOf, RockpoolError } from "../base/common/errors.ts";
import type { BlockId } from "../base/common/ids.ts";
import { CHUNK_BYTES, PAGE_BYTES } from "../base/common/limits.ts";
import { pageCountOf } from "../base/kernels/block_kernel.ts";
import { copyOf } from "../base/kernels/copy_bytes.ts";
import { libc } from "../base/world/libc.ts";
import type { LocalBlockPort, LocalRange } from "../client/ports.ts";
import { dataPlane } from "../data_plane/current_plane.ts";
import type { Payload } from "../data_plane/payload.ts";
import type { Task } from "../data_plane/thread_protocol.ts";
import {
  decodePageChecksums,
  firstDamagedPage,
  type PageChecksums,
} from "../worker/store/page_checksums.ts";

/** Pieces of one block that data threads read at a time. */
const DEPTH_MAX = 8;

type OpenBlock = {
  readonly file: FileHandle;
  readonly checksums: PageChecksums;
  /** Where its pages are expected. After a miss of the page cache, that is the device. */
  source: "tmpfs" | "pageCache" | "device";
};

/** Reads pages of tmpfs, and computes their checksums while the CPU has them cached. */
export const READ_PAGES: Task<[into: Payload, descriptor: number, start: number], Uint32Array> = {
  name: "readPages",
  run(kernel, { bytes }, descriptor, start) {
    try {
      return kernel.pageCrcs(
        bytes.subarray(0, readSync(descriptor, bytes, 0, bytes.length, start)),
      );
    } catch (error) {
      throw new RockpoolError("DATA_LOSS", `Cannot read a block: ${messageOf(error)}`);
    }
  },
};

/** The same for pages of a disk. Its result is null unless all are in the page cache. */
export const READ_CACHED_PAGES: Task<[Payload, number, number], Uint32Array | null> = {
  name: "readCachedPages",
  run: (kernel, { bytes }, descriptor, start) =>
    libc?.readCached(descriptor, bytes, start) ? kernel.pageCrcs(bytes) : null,
};

export class LocalBlocks implements LocalBlockPort {
  /** The pieces that all readers have asked for. */
  #pieceCount = 0;

  async *read(
    paths: readonly string[],
    range: LocalRange,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { startBytes, lengthBytes, reusesMemory, isInMemory = false } = range;
    const checksums = await checksumsOf(paths[0] ?? "", range);
    const endBytes = startBytes + lengthBytes;
    const source = isInMemory ? "tmpfs" : libc === null ? "device" : "pageCache";
    const block: OpenBlock = { file: await openFirst(paths), checksums, source };
    const earlierCount = this.#pieceCount;
    const reads: Promise<Payload>[] = [];
    try {
      for (let at = startBytes, ownCount = 1; at < endBytes || reads.length > 0; ownCount++) {
        const depth = depthOf(ownCount / (++this.#pieceCount - earlierCount), block);
        while (at < endBytes && reads.length < depth) {
          // A long chunk would leave the CPU's cache before it is verified and passed on.
          const pieceBytes = Math.min(dataPlane().pool.chunkBytes, CHUNK_BYTES);
          const end = Math.min(endBytes, at - (at % PAGE_BYTES) + pieceBytes);
          const read = readPiece(block, at, end);
          read.catch(() => undefined); // thrown where it is awaited
          reads.push(read);
          at = end;
        }
        using piece = await (reads.shift() as Promise<Payload>); // at least one was begun
        yield reusesMemory ? piece.bytes : copyOf(piece.bytes);
      }
    } finally {
      await Promise.allSettled(reads.map(async (read) => (await read).release()));
      await block.file.close();
    }
  }
}

function openFirst([path = "", ...others]: readonly string[]): Promise<FileHandle> {
  const opening = open(path, "r");
  return others.length === 0 ? opening : opening.catch(() => openFirst(others));
}

async function checksumsOf(path: string, range: LocalRange): Promise<PageChecksums> {
  const { blockId, startBytes, lengthBytes } = range;
  const endBytes = startBytes + lengthBytes;
  if (range.crcs !== undefined) {
    const crcs = new Uint32Array(pageCountOf(endBytes));
    crcs.set(range.crcs, startBytes / PAGE_BYTES);
    return { blockId: blockId as BlockId, lengthBytes: endBytes, crcs };
  }
  const stored = decodePageChecksums(
    await readFile(join(dirname(path), "checksums", basename(path))),
  );
  if (stored.blockId !== blockId || stored.lengthBytes < endBytes)
    throw new RockpoolError("DATA_LOSS", `The checksums beside ${path} are of another block`);
  return stored;
}

/**
 * How many pieces of a block are read at a time. Readers divide the data threads between them:
 * further pieces would only wait, and leave the CPU's cache meanwhile.
 * @param share of this reader in all pieces since its start
 */
function depthOf(share: number, { source }: OpenBlock): number {
  const { pool, threads } = dataPlane();
  if (!pool.hasSpare(CHUNK_BYTES)) return 1;
  if (threads.length === 0) return source === "device" ? 2 : 1;
  return 1 + Math.min(Math.max(1, Math.floor(share * threads.length)), DEPTH_MAX);
}

async function readPiece(block: OpenBlock, at: number, end: number) {
  const { checksums } = block;
  const firstPage = Math.floor(at / PAGE_BYTES);
  const start = firstPage * PAGE_BYTES;
  const pagesEnd = Math.min(pageCountOf(end) * PAGE_BYTES, checksums.lengthBytes);
  using pages = dataPlane().pool.allocate(pagesEnd - start);
  const crcs = await readPages(block, pages, start);
  if (crcs.length < pageCountOf(pages.length) || firstDamagedPage(checksums, firstPage, crcs) >= 0)
    throw new RockpoolError("DATA_LOSS", `Block ${checksums.blockId} is damaged on this host`);
  return pages.slice(at - start, end - start);
}

/**
 * A read that may wait for a device goes to Node's own threads. @returns the CRCs of what it got
 */
async function readPages(block: OpenBlock, into: Payload, start: number) {
  const { file, source } = block;
  const plane = dataPlane();
  if (source !== "device") {
    const task = source === "tmpfs" ? READ_PAGES : READ_CACHED_PAGES;
    const crcs = await plane.run(into, task, into, file.fd, start);
    if (crcs !== null) return crcs;
    block.source = "device";
  }
  const { bytesRead } = await file.read(into.bytes, 0, into.length, start);
  using read = into.slice(0, bytesRead);
  return await plane.crcsOf(read);
}
