/**
 * Serves blocks on a worker's web port. A signed URL permits to read its block.
 * @module
 */

import { spansOf } from "../../base/common/byte_ranges.ts";
import { ignoring } from "../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock } from "../../base/common/ids.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { FileStatus } from "../../client/file_status.ts";
import { plainText, type WebHandler, type WebReply, type WebRequest } from "../web/server.ts";
import { allowedBlock, BLOCK_PATH } from "./block_url.ts";
import { stretchesOf } from "./chunks.ts";
import { type ClusterReader, type LocalBlocks, localChunks } from "./cluster_reader.ts";
import { type MemoryBudget, Overloaded } from "./memory_budget.ts";
import { admitDownload, metered } from "./open_read.ts";
import { downloadBytes, type Pacing, paced } from "./pacing.ts";
import type { EdgeChunks } from "./ports.ts";
import { stretchedBytes } from "./stretches.ts";

export type BlockRouteDeps = {
  readonly local: LocalBlocks;
  readonly reader: ClusterReader;
  readonly memory: MemoryBudget;
  readonly secret: () => Uint8Array;
  /** Origins whose pages may read the answers. */
  readonly origins: readonly string[];
  readonly clock: Clock;
};

/** A signed URL names no token. A refused client reads through the leader, which knows it. */
const BLOCK_READERS = { tenant: "blocks", mayWait: false };

type Source = Pick<Pacing, "read"> & { readonly lengthBytes: number; readonly isLocal: boolean };

/** The whole block, unless the header asks for one range; null when the block has none of them. */
function rangeOf(header: string | undefined, lengthBytes: number) {
  const spans = spansOf(header ?? "", lengthBytes);
  if (spans === null || spans.length > 1) return { start: 0, end: lengthBytes, isPart: false };
  const [span] = spans;
  return span ? { start: span.offset, end: span.offset + span.length, isPart: true } : null;
}

async function localSource(id: BlockId, local: LocalBlocks): Promise<Source | null> {
  const block = await local.openBlock(id);
  if (block === null) return null;
  await block.close();
  const read = (at: number, count: number) => localChunks(local, id, at, count);
  return { read, lengthBytes: block.lengthBytes, isLocal: true };
}

/** For a block that was sent to its owner, since no worker has all of it. */
async function fetchingSource(id: BlockId, reader: ClusterReader, signal: AbortSignal) {
  const blockOf = ({ blocks }: FileStatus) => blocks.find((block) => block.id === id);
  const hasBlock = (file: FileStatus) => blockOf(file) !== undefined;
  const file = await reader.find(fileIdOfBlock(id), hasBlock, signal).catch(ignoring());
  const block = file && blockOf(file);
  if (!file || !block) return null;
  const { offsetBytes } = block;
  const read = (at: number, count: number) => reader.read(file, offsetBytes + at, count, signal);
  const lengthBytes = Math.min(file.blockSizeBytes, file.lengthBytes - offsetBytes);
  return { read, lengthBytes, isLocal: false } satisfies Source;
}

async function* bodyOf(chunks: EdgeChunks, hasSums: boolean) {
  for await (const chunk of chunks) yield hasSums ? stretchesOf(chunk) : chunk.bytes;
}

async function serve(id: BlockId, request: WebRequest, deps: BlockRouteDeps): Promise<WebReply> {
  const { local, reader, memory } = deps;
  const { query, signal } = request;
  request.meter?.(memory.forConnection());
  let source = await localSource(id, local);
  if (query.get("fetch") === "1") source ??= await fetchingSource(id, reader, signal);
  if (source === null) return plainText(404, "The block is not on this worker");
  const { read, lengthBytes, isLocal } = source;
  const range = rangeOf(request.headers.range, lengthBytes);
  if (range === null)
    return {
      ...plainText(416, "The block has no such bytes"),
      headers: { "content-range": `bytes */${lengthBytes}` },
    };
  const { start, end, isPart } = range;
  const hasSums = query.get("sums") === "1";
  const client = { ...BLOCK_READERS, memory, signal, onEvict: () => request.disconnect?.() };
  const { rate, release } = await admitDownload(client, downloadBytes(end - start));
  const pieces = bodyOf(metered(paced({ memory, read }, start, end - start), rate), hasSums);
  return {
    status: isPart ? 206 : 200,
    contentType: "application/octet-stream",
    body: { pieces, close: async () => release() },
    // Fetched bytes are passed on as they arrive, in an unknown number of stretches.
    ...(isLocal && { lengthBytes: hasSums ? stretchedBytes(start, end) : end - start }),
    headers: {
      "accept-ranges": "bytes",
      ...(isPart && { "content-range": `bytes ${start}-${end - 1}/${lengthBytes}` }),
    },
  };
}

export function blockRoute(deps: BlockRouteDeps): WebHandler {
  const { secret, origins, clock } = deps;
  return async (request) => {
    if (!request.path.startsWith(BLOCK_PATH)) return null;
    const id = allowedBlock(request.path, request.query, secret(), clock.wallMs());
    if (id === null) return plainText(403, "The URL has no valid signature, or has expired");
    if (request.method !== "GET") return plainText(405, "Blocks are read with GET");
    const reply = await serve(id as BlockId, request, deps).catch((error: unknown) => {
      if (error instanceof Overloaded) return plainText(503, error.message);
      throw error;
    });
    const { origin } = request.headers;
    const isAllowed = origin !== undefined && (origins.includes("*") || origins.includes(origin));
    const headers = {
      ...reply.headers,
      ...(isAllowed ? { "access-control-allow-origin": origin, vary: "origin" } : {}),
    };
    return { ...reply, headers };
  };
}
