/**
 * The protocol between a worker and its reader processes. Both are of one build, so it has no
 * version.
 *
 *     client ──TCP, TLS──▶ reader ──Unix socket──▶ worker
 *                            └─ reads leased blocks from their files
 *
 * The worker accepts a connection and passes its descriptor to a reader. The reader opens a
 * connection to the worker for it: a preamble, then HTTP/2. Over that it relays all streams but
 * reads of cached blocks, so that logins, permissions and the store stay with the worker.
 *
 * For a read it calls `Lease` with the client's metadata:
 *
 *     reader: the client's ReadRequest
 *     worker: a Grant, or the end of the stream if it wants to serve the read itself
 *     worker: an empty message, if the block is removed
 *     reader: the reads that it has served, and the end of the stream
 *
 * The block is not evicted while the stream is open.
 * @module
 */
import { timingSafeEqual } from "node:crypto";
import { ByteReader } from "../../common/bytes.ts";
import {
  bool,
  bytes,
  encode,
  list,
  oneOf,
  struct,
  text,
  uint,
  type ValueOf,
} from "../../common/codec.ts";
import type { Remote } from "../../h2/socket.ts";
import type { Kernels } from "../../kernels/kernels.ts";
import { ENCODED, type MethodShape } from "../../rpc/service.ts";
import type { ServerTls } from "../../tls/door.ts";

/** The first message to a reader. Each later one carries a connection. All are acknowledged. */
export type ReaderSetup = {
  readonly socketPath: string;
  /** Proves a reader to the worker, in hex. */
  readonly secret: string;
  readonly flavour: Kernels["flavour"];
  readonly windowBytes: number;
  readonly tls: ServerTls | undefined;
};

export const SECRET_BYTES = 32;
/** The secret, the client, and zeros. */
export const PREAMBLE_BYTES = 160;
const REMOTE = struct({ peer: text, standing: oneOf("plain", "refused", "encrypted", "member") });

export function encodePreamble(secret: string, remote: Remote): Buffer {
  return Buffer.concat([Buffer.from(secret, "hex"), encode(REMOTE, remote)], PREAMBLE_BYTES);
}

/** @returns null unless a reader has sent it */
export function decodePreamble(secret: string, preamble: Buffer): Remote | null {
  const isReader =
    preamble.length === PREAMBLE_BYTES &&
    timingSafeEqual(preamble.subarray(0, SECRET_BYTES), Buffer.from(secret, "hex"));
  return isReader ? REMOTE.read(new ByteReader(preamble, SECRET_BYTES)) : null;
}

export const LEASE_SERVICE = "rockpool.BlockLeases";
export const LEASE: MethodShape<Uint8Array, Uint8Array> = {
  path: `/${LEASE_SERVICE}/Lease`,
  requestStream: true,
  responseStream: true,
  request: ENCODED,
  response: ENCODED,
};

export const GRANT = struct({
  path: text,
  offsetBytes: uint,
  lengthBytes: uint,
  crcs: bytes,
  isInMemory: bool,
});
export type Grant = ValueOf<typeof GRANT>;

export const SERVED_READS = list(
  struct({ startBytes: uint, lengthBytes: uint, tookUs: uint, diskUs: uint }),
);
export type ServedRead = ValueOf<typeof SERVED_READS>[number];
