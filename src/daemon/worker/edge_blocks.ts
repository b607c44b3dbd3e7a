/**
 * Serves blocks to edge clients and gateways on a worker's web port. A signed URL permits to read
 * its block.
 * @module
 */
import { RockpoolError } from "../../common/errors.ts";
import type { BlockId } from "../../common/ids.ts";
import { CHUNK_BYTES } from "../../common/limits.ts";
import { EdgeKeys } from "../../conf/edge_keys.ts";
import { allowedBlock, BLOCK_PATH } from "../../edge/block_url.ts";
import { downloadBytes, type MemoryBudget, Overloaded, paced } from "../../edge/memory_budget.ts";
import type { Sum } from "../../edge/ports.ts";
import { STRETCH_BYTES, stretchedBytes, writeStretchHeader } from "../../edge/stretches.ts";
import { plainText, type WebHandler, type WebReply, type WebRequest } from "../../web/server.ts";
import type { VerifiedPiece } from "../../worker/store/verified_pieces.ts";
import type { WorkerProcess } from "../../worker/worker_process.ts";
import type { DaemonContext } from "../daemon.ts";
import { edgeSecret } from "../edge_secret.ts";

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

type Blocks = Pick<WorkerProcess, "openBlock">;

/**
 * Reads a range of a block into one buffer, which is reused so that it stays in the processor's
 * cache. @throws RockpoolError UNAVAILABLE when the block is not here
 */
export async function* blockBytes(
  worker: Blocks,
  id: BlockId,
  {
    start,
    end,
    hasSums,
  }: { readonly start: number; readonly end: number; readonly hasSums: boolean },
): AsyncGenerator<{ readonly bytes: Uint8Array; readonly sums: Sum[] }, void, undefined> {
  const block = await worker.openBlock(id);
  if (block === null) throw new RockpoolError("UNAVAILABLE", `Block ${id} is not on this worker`);
  const memory = Buffer.allocUnsafeSlow(
    Math.min(stretchedBytes(start, end), stretchedBytes(0, CHUNK_BYTES)),
  );
  const take = (some: readonly VerifiedPiece[]) => {
    let at = 0;
    for (const { bytes, crc } of some) {
      if (hasSums) at += writeStretchHeader(memory, at, bytes.length, crc);
      memory.set(bytes, at);
      at += bytes.length;
    }
    const sums = some.map(({ bytes, crc }) => ({ lengthBytes: bytes.length, crc }));
    return { bytes: memory.subarray(0, at), sums };
  };
  try {
    yield* block.pieces({ startBytes: start, endBytes: end, pieceBytes: STRETCH_BYTES }, take);
  } finally {
    await block.close();
  }
}

export function edgeBlockHandler(
  { configuration, world }: Pick<DaemonContext, "configuration" | "world">,
  worker: Blocks,
  memory: MemoryBudget,
): WebHandler {
  const secret = edgeSecret(configuration);
  if (secret === null || !configuration.get(EdgeKeys.edgeEnabled)) return NONE;
  const origins = configuration.get(EdgeKeys.edgeAllowedOrigins);

  const serve = async (id: BlockId, request: WebRequest): Promise<WebReply> => {
    request.meter?.(memory.forConnection());
    const block = await worker.openBlock(id); // a master signed it
    if (block === null) return plainText(404, "The block is not on this worker");
    const { lengthBytes } = block;
    await block.close();
    const range = rangeOf(request.headers.range, lengthBytes);
    if (range === null)
      return {
        ...plainText(416, "The block has no such bytes"),
        headers: { "content-range": `bytes */${lengthBytes}` },
      };
    const { start, end, isPart } = range;
    const hasSums = request.query.get("sums") === "1";
    const release = memory.forTransfer(downloadBytes(end - start));
    async function* read(at: number, count: number) {
      const part = { start: at, end: at + count, hasSums };
      for await (const { bytes } of blockBytes(worker, id, part)) yield bytes;
    }
    return {
      status: isPart ? 206 : 200,
      contentType: "application/octet-stream",
      body: { pieces: paced({ memory, read }, start, end - start), close: async () => release() },
      lengthBytes: hasSums ? stretchedBytes(start, end) : end - start,
      headers: {
        "accept-ranges": "bytes",
        ...(isPart ? { "content-range": `bytes ${start}-${end - 1}/${lengthBytes}` } : {}),
      },
    };
  };

  return async (request) => {
    if (!request.path.startsWith(BLOCK_PATH)) return null;
    const id = allowedBlock(request.path, request.query, secret(), world.clock.wallMs());
    if (id === null) return plainText(403, "The URL has no valid signature, or has expired");
    if (request.method !== "GET") return plainText(405, "Blocks are read with GET");
    const reply = await serve(id as BlockId, request).catch((error: unknown) => {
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
