/**
 * Serves blocks to edge clients and gateways on a worker's web port. A signed URL permits to read
 * its block.
 * @module
 */
import type { BlockId } from "../../common/ids.ts";
import { CHUNK_BYTES } from "../../common/limits.ts";
import { EdgeKeys } from "../../conf/edge_keys.ts";
import { allowedBlock, BLOCK_PATH } from "../../edge/block_url.ts";
import { STRETCH_BYTES, stretchedBytes, writeStretchHeader } from "../../edge/stretches.ts";
import { plainText, type WebHandler, type WebReply, type WebRequest } from "../../web/server.ts";
import type { VerifiedBlock, VerifiedPiece } from "../../worker/store/verified_pieces.ts";
import type { WorkerProcess } from "../../worker/worker_process.ts";
import type { DaemonContext } from "../daemon.ts";
import { edgeSecret } from "../edge_secret.ts";

const READS_MAX = 64;
/** Answer for requests that belong to other handlers. */
const NONE: WebHandler = () => null;

/**
 * Parses a range header. Without one, the whole block; null when the block does not have the range.
 */
function rangeOf(header: string | undefined, lengthBytes: number) {
  const [, first = "", last = ""] = /^bytes=(\d+)-(\d*)$/.exec(header ?? "") ?? [];
  if (first === "") return { start: 0, end: lengthBytes, isPart: false };
  const start = Number(first);
  const end = last === "" ? lengthBytes : Math.min(Number(last) + 1, lengthBytes);
  return start < end ? { start, end, isPart: true } : null;
}

export function edgeBlockHandler(
  { configuration, world }: Pick<DaemonContext, "configuration" | "world">,
  worker: Pick<WorkerProcess, "openBlock">,
): WebHandler {
  const secret = edgeSecret(configuration);
  if (secret === null || !configuration.get(EdgeKeys.edgeEnabled)) return NONE;
  const origins = configuration.get(EdgeKeys.edgeAllowedOrigins);
  let readCount = 0;

  /**
   * @param close must be called when the answer is sent or aborted
   * @returns null when the block does not have the requested range
   */
  const serve = (
    block: VerifiedBlock,
    request: WebRequest,
    close: () => Promise<void>,
  ): WebReply | null => {
    const range = rangeOf(request.headers.range, block.lengthBytes);
    if (range === null) return null;
    const { start, end, isPart } = range;
    const hasSums = request.query.get("sums") === "1";
    // One buffer is reused for all pieces, so that it stays in the processor's cache.
    const bytesMax = Math.min(stretchedBytes(start, end), stretchedBytes(0, CHUNK_BYTES));
    const memory = Buffer.allocUnsafeSlow(bytesMax);
    const take = (some: readonly VerifiedPiece[]) => {
      let at = 0;
      for (const { bytes, crc } of some) {
        if (hasSums) at += writeStretchHeader(memory, at, bytes.length, crc);
        memory.set(bytes, at);
        at += bytes.length;
      }
      return memory.subarray(0, at);
    };
    const pieces = { startBytes: start, endBytes: end, pieceBytes: STRETCH_BYTES };
    return {
      status: isPart ? 206 : 200,
      contentType: "application/octet-stream",
      body: { pieces: block.pieces(pieces, take), close },
      lengthBytes: hasSums ? stretchedBytes(start, end) : end - start,
      headers: {
        "accept-ranges": "bytes",
        ...(isPart ? { "content-range": `bytes ${start}-${end - 1}/${block.lengthBytes}` } : {}),
      },
    };
  };

  const read = async (id: BlockId, request: WebRequest): Promise<WebReply> => {
    readCount++; // before the first await, so that the limit holds for simultaneous requests
    let block: VerifiedBlock | null = null;
    let reply: WebReply | null = null;
    const close = async () => {
      readCount--;
      await block?.close();
    };
    try {
      block = await worker.openBlock(id); // a master signed it
      if (block === null) return plainText(404, "The block is not on this worker");
      reply = serve(block, request, close);
      return (
        reply ?? {
          ...plainText(416, "The block has no such bytes"),
          headers: { "content-range": `bytes */${block.lengthBytes}` },
        }
      );
    } finally {
      if (reply === null) await close();
    }
  };

  return async (request) => {
    if (!request.path.startsWith(BLOCK_PATH)) return null;
    const id = allowedBlock(request.path, request.query, secret(), world.clock.wallMs());
    if (id === null) return plainText(403, "The URL has no valid signature, or has expired");
    if (request.method !== "GET") return plainText(405, "Blocks are read with GET");
    if (readCount >= READS_MAX) return plainText(503, "This worker has too many readers");
    const reply = await read(id as BlockId, request);
    const { origin } = request.headers;
    const isAllowed = origin !== undefined && (origins.includes("*") || origins.includes(origin));
    const headers = {
      ...reply.headers,
      ...(isAllowed ? { "access-control-allow-origin": origin, vary: "origin" } : {}),
    };
    return { ...reply, headers };
  };
}
