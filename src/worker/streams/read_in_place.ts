/**
 * ReadInPlace: a ReadBlock for a client on this host, which takes the bytes from the cache's files.
 * It gets only their checksums, which spares both processes a socket's copies.
 *
 * No block is held for it. If one is evicted meanwhile, the client misses its file or finds other
 * checksums. After any failure it goes on by ReadBlock.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { LONG_CHUNK_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { LocalReads } from "../../network/proto/gen/rockpool_internal.ts";
import { bidi, type ServiceTable } from "../../network/rpc/service.ts";
import type { Metered } from "../api/usage_meter.ts";
import { type OtherCopies, rangeOf, type Send, serveRead } from "./read_block.ts";
import type { ReadDeps } from "./read_types.ts";

export function localReadsTable(deps: ReadDeps & OtherCopies & Metered): ServiceTable {
  const readInPlace = bidi(LocalReads.methods.ReadInPlace, async (requests, out, context) => {
    const later = requests[Symbol.asyncIterator]();
    const first = await later.next();
    if (first.done === true) return;
    const range = rangeOf({ ...first.value, wantsChecksums: true, chunkSize: LONG_CHUNK_BYTES });
    const { blockId, ufs } = range;
    const send: Send = async (data, startBytes, source) => {
      const span = { startBytes, endBytes: startBytes + data.length };
      await source.settled?.(span);
      const file = deps.store.fileOf(blockId, ufs?.blockSize ?? 0, span);
      if (file === null)
        throw new RockpoolError("FAILED_PRECONDITION", `Block ${blockId} is not being cached`);
      const crcs = data.crcs ?? (await dataPlane().crcsOf(data));
      const pageCrcs = new Uint8Array(crcs.slice().buffer);
      deps.counters.bytesReadShortCircuit += data.length;
      return out.send({ ...file, length: data.length, pageCrcs });
    };
    const request = { asked: { ...range, isInPlace: true }, later, knowsRefusals: true };
    await serveRead(request, { send, drained: () => out.drained() }, context, deps);
  });
  return { name: LocalReads.name, isAuthenticated: true, methods: [readInPlace] };
}
