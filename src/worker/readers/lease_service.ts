/**
 * The worker's side of block leases (reader_protocol.ts).
 * @module
 */
import { decode, encode } from "../../common/codec.ts";
import { STATUS_CODES } from "../../common/errors.ts";
import type { RpcServerOptions } from "../../rpc/call_runner.ts";
import { readBlockShape } from "../../rpc/read_messages.ts";
import { type BidiHandler, bidi, type ServiceTable } from "../../rpc/service.ts";
import type { Metered, Reader } from "../api/usage_meter.ts";
import type { BlockReader } from "../store/block_reader.ts";
import type { ReadDeps } from "../streams/block_source.ts";
import { activeCountOf, rangeOf, readerOf } from "../streams/read_block.ts";
import {
  GRANT,
  type Grant,
  LEASE,
  LEASE_SERVICE,
  SERVED_READS,
  type ServedRead,
} from "./reader_protocol.ts";

type LeaseDeps = Pick<ReadDeps, "store" | "access" | "fetcher" | "counters"> &
  Metered & { readonly onCallEnd: RpcServerOptions["onCallEnd"] };

const REVOKED = new Uint8Array(0);

export function leaseTable(deps: LeaseDeps): ServiceTable {
  return { name: LEASE_SERVICE, isAuthenticated: true, methods: [bidi(LEASE, leaseHandler(deps))] };
}

function leaseHandler(deps: LeaseDeps): BidiHandler<Uint8Array, Uint8Array> {
  const { store, access, fetcher, counters } = deps;
  return async (requests, out, context) => {
    const messages = requests[Symbol.asyncIterator]();
    const first = await messages.next();
    if (first.done === true) return;
    const request = readBlockShape.request.decode(first.value);
    const range = rangeOf(request);
    const { blockId, ufs, startBytes } = range;
    if (store.pathOf(blockId) === null) return;
    // The read-ahead has to see how far such a read gets.
    if (ufs !== null && fetcher.follows(blockId, ufs, startBytes)) return;
    await access.read(context, blockId, ufs?.grant === undefined ? null : ufs);
    if (request.promote === true) store.promote(blockId);
    const reader = await store.openReader(blockId);
    if (reader === null) return;
    const unsubscribe = store.onChange((change) => {
      if (change.blockId === blockId) out.send(REVOKED);
    });
    counters.readsActive += activeCountOf(request);
    try {
      const grant = grantOf(reader, store.pathOf(blockId));
      if (grant === null) return;
      out.send(encode(GRANT, grant));
      const report = await messages.next();
      const client = readerOf(range, context, deps.usage);
      const reads = report.done === true ? [] : decode(SERVED_READS, report.value);
      for (const read of reads) count(reader, read, client, deps);
      deps.usage.addDelivery(context, client, blockId, "cache", reads.length);
    } finally {
      counters.readsActive -= activeCountOf(request);
      unsubscribe();
      await reader.close();
    }
  };
}

/** Null for a block whose checksums the worker is still learning. */
function grantOf(
  { checksums, offsetBytes, isInMemory }: BlockReader,
  path: string | null,
): Grant | null {
  const { lengthBytes, crcs, known } = checksums;
  if (path === null || known?.includes(0) === true) return null;
  const bytes = new Uint8Array(crcs.buffer, crcs.byteOffset, crcs.byteLength);
  return { path, offsetBytes, lengthBytes, crcs: bytes, isInMemory };
}

function count(
  reader: BlockReader,
  read: ServedRead,
  client: Reader,
  { counters, usage, onCallEnd }: LeaseDeps,
) {
  const { startBytes, lengthBytes, tookUs } = read;
  reader.noteRead(startBytes, lengthBytes);
  counters.bytesReadLocal += lengthBytes;
  counters.bytesSent += lengthBytes;
  const row = usage.addRead(client, reader.blockId, "cache", lengthBytes, read.diskUs / 1000);
  if (!client.isLocal) row.networkMs += (tookUs - read.diskUs) / 1000;
  usage.countRead(row, "cache", lengthBytes);
  onCallEnd?.(readBlockShape.path, STATUS_CODES.OK, tookUs / 1000);
}
