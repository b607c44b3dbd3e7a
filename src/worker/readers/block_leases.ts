/**
 * A reader's side of block leases (reader_protocol.ts), for one connection.
 *
 * Reads of one block by one login share a lease for a moment, so a series of small reads costs the
 * worker one call.
 * @module
 */
import { decode, encode } from "../../common/codec.ts";
import type { BlockId } from "../../common/ids.ts";
import { fieldOf } from "../../h2/fields.ts";
import type { Field } from "../../h2/static_table.ts";
import type { Http2Stream, StreamHandler } from "../../h2/stream.ts";
import type { Kernels } from "../../kernels/kernels.ts";
import { MessageAssembler } from "../../rpc/message_assembler.ts";
import type { Clock } from "../../world/ports.ts";
import { BlockReader } from "../store/block_reader.ts";
import { type Disk, unlessOfDisk } from "../store/disk.ts";
import { PageCache } from "../store/page_cache.ts";
import { GRANT, type Grant, LEASE, SERVED_READS, type ServedRead } from "./reader_protocol.ts";
import { halfClose, sendMessage, type Upstream } from "./relayed_stream.ts";

/** Also the delay of metrics, of eviction, and of the end of a login. */
const SHARED_MS = 250;
/** Each holds a file and a stream. */
const SHARED_MAX = 64;

export type LeaseParts = { readonly disk: Disk; readonly kernels: Kernels; readonly clock: Clock };

export class BlockLeases {
  readonly #upstream: Upstream;
  readonly #parts: LeaseParts;
  /** By login and block, the oldest first. */
  readonly #shared = new Map<string, Lease>();

  constructor(upstream: Upstream, parts: LeaseParts) {
    this.#upstream = upstream;
    this.#parts = parts;
  }

  /** Reports all reads to the worker, as soon as they have ended. */
  expireAll(): void {
    for (const lease of this.#shared.values()) lease.expire();
  }

  /** The caller must `leave` the lease. @param request the client's first message */
  join(blockId: BlockId, fields: readonly Field[], request: Uint8Array): Lease {
    const key = `${blockId} ${fieldOf(fields, "channel-id")}`;
    const known = this.#shared.get(key);
    if (known !== undefined) return known.join();
    if (this.#shared.size === SHARED_MAX) this.#shared.values().next().value?.expire();
    const lease = new Lease(
      (grant) => openGranted(blockId, grant, this.#parts),
      () => this.#shared.delete(key),
    ).join();
    this.#shared.set(key, lease);
    lease.request(this.#upstream, fields, request);
    return lease;
  }
}

/** Null when the file has moved meanwhile. Damage is left to the worker, which reads again. */
async function openGranted(
  blockId: BlockId,
  grant: Grant,
  { disk, kernels, clock }: LeaseParts,
): Promise<BlockReader | null> {
  const file = await disk.open(grant.path, "read").catch(unlessOfDisk);
  if (file === null) return null;
  const crcs = new Uint32Array(grant.crcs.buffer);
  const cache = new PageCache(clock, () => 0);
  if (grant.isInMemory) cache.assumeAll();
  const checksums = { blockId, lengthBytes: grant.lengthBytes, crcs };
  const open = { file, checksums, offsetBytes: grant.offsetBytes, cached: cache.pagesOf(0) };
  const host = { damaged: async () => {}, closed: () => file.close() };
  return new BlockReader({ open, blockId, kernels, host });
}

export class Lease implements StreamHandler {
  /** Null: the worker has to serve the read. */
  readonly reader: Promise<BlockReader | null>;
  readonly #onExpired: () => void;
  readonly #served: ServedRead[] = [];
  readonly #messages = new MessageAssembler(Infinity, null, (message) => {
    if (message.length === 0) this.expire();
    else this.#answer(decode(GRANT, message));
  });
  #answer: (grant: Grant | null) => void = () => {};
  #upstream: Upstream | null = null;
  #stream: Http2Stream | null = null;
  /** Null once no further read may join. */
  #ttl: NodeJS.Timeout | null = setTimeout(() => this.expire(), SHARED_MS);
  #users = 0;

  constructor(open: (grant: Grant) => Promise<BlockReader | null>, onExpired: () => void) {
    this.#onExpired = onExpired;
    this.reader = new Promise<Grant | null>((resolve) => {
      this.#answer = resolve;
    }).then((grant) => grant && open(grant));
  }

  request(upstream: Upstream, ofClient: readonly Field[], message: Uint8Array): void {
    const fields = ofClient
      .filter(({ name }) => name !== "grpc-timeout" && name !== "content-length")
      .map(({ name, value }) => ({ name, value: name === ":path" ? LEASE.path : value }));
    this.#upstream = upstream;
    this.#stream = upstream.open(fields, this);
    if (this.#stream === null) this.end();
    else sendMessage(this.#stream, message);
  }

  join(): this {
    this.#users++;
    return this;
  }

  leave(read: ServedRead): void {
    if (read.lengthBytes > 0) this.#served.push(read);
    this.#users--;
    this.#releaseIfDone();
  }

  expire(): void {
    if (this.#ttl === null) return;
    clearTimeout(this.#ttl);
    this.#ttl = null;
    this.#onExpired();
    this.#releaseIfDone();
  }

  #releaseIfDone(): void {
    if (this.#ttl !== null || this.#users > 0 || this.#stream === null) return;
    if (this.#served.length > 0) sendMessage(this.#stream, encode(SERVED_READS, this.#served));
    halfClose(this.#stream);
    void this.reader.then((reader) => reader?.close()).catch(unlessOfDisk);
  }

  fields(): void {} // after any refusal, the worker tells the client why

  data(bytes: Buffer): void {
    this.#stream?.credit(bytes.length);
    this.#messages.add(bytes);
  }

  end(): void {
    this.#answer(null);
    this.expire();
  }

  sent(): void {}

  cut(): void {
    this.#upstream?.propagateLoss();
    this.end();
  }
}
