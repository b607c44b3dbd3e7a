/**
 * A ReadBlock stream in a reader process. It sends verified bytes of a leased block. In every other
 * case, also after damage in the middle, it hands the rest of the range to the worker, which alone
 * falls back to the under store and reports errors.
 * @module
 */
import { DecodeError } from "../../common/bytes.ts";
import { isRockpoolError } from "../../common/errors.ts";
import { PAGE_BYTES } from "../../common/limits.ts";
import type { Field } from "../../h2/static_table.ts";
import type { Http2Stream, StreamHandler } from "../../h2/stream.ts";
import { ReadRequest } from "../../proto/gen/block_worker.ts";
import { HEADERS_BLOCK, OK_BLOCK } from "../../rpc/h2_call.ts";
import { Inbox } from "../../rpc/inbox.ts";
import {
  cancelledBy,
  MessagePull,
  MessagePush,
  type MessageSink,
} from "../../rpc/message_stream.ts";
import type { BlockReader } from "../store/block_reader.ts";
import type { BlockRange, ReadDeps } from "../streams/block_source.ts";
import { readMessages } from "../streams/cached_batch.ts";
import { rangeOf } from "../streams/read_block.ts";
import { ReadProgress } from "../streams/read_progress.ts";
import type { BlockLeases } from "./block_leases.ts";
import { halfClose, relayResponse, sendMessage, type Upstream } from "./relayed_stream.ts";

/** A request holds some numbers and a path. */
const REQUEST_BYTES_MAX = 64 * 1024;
const CANCELLED = cancelledBy("the client");

export type LeasedReadParts = Pick<ReadDeps, "slots" | "frames"> & {
  readonly upstream: Upstream;
  readonly leases: BlockLeases;
};

function throwIfBug(error: unknown): void {
  if (!isRockpoolError(error) && !(error instanceof DecodeError)) throw error;
}

export class LeasedRead implements StreamHandler, MessageSink {
  readonly #client: Http2Stream;
  readonly #fields: readonly Field[];
  readonly #parts: LeasedReadParts;
  readonly #inbox = new Inbox({
    messageBytesMax: REQUEST_BYTES_MAX,
    memory: null,
    credit: (bytes) => this.#client.credit(bytes),
  });
  readonly #requests = new MessagePull(this.#inbox, (bytes) => bytes);
  readonly #out = new MessagePush<Uint8Array>(this, (bytes) => bytes);
  readonly #progress = new ReadProgress();
  #sentBytes = 0;
  #diskMs = 0;
  /** The stream that has taken over. */
  #worker: Http2Stream | null = null;

  constructor(client: Http2Stream, fields: readonly Field[], parts: LeasedReadParts) {
    this.#client = client;
    this.#fields = fields;
    this.#parts = parts;
    void this.#run().catch((error: unknown) => this.#abort(error));
  }

  async #run(): Promise<void> {
    const { value: request } = await this.#requests.next();
    void this.#progress.follow({ next: () => this.#nextAcknowledgement() });
    if (request === undefined || (await this.#serve(request).catch(throwIfBug))) {
      if (this.#sentBytes === 0) this.#client.sendFields(HEADERS_BLOCK, false);
      this.#client.sendFields(OK_BLOCK, true);
    } else if (this.#client.isOpen) this.#handOver(request);
    else this.#client.reset();
  }

  async #nextAcknowledgement(): Promise<IteratorResult<ReadRequest>> {
    try {
      const next = await this.#requests.next();
      if (next.done === true) return next;
      const worker = this.#worker;
      if (worker !== null && !worker.queue.isEnded)
        await new Promise<void>((taken) => sendMessage(worker, next.value, taken));
      return { value: ReadRequest.decode(next.value) };
    } catch (error) {
      if (error !== CANCELLED) this.#abort(error);
      throw error;
    }
  }

  /** @returns whether the client has all that it wants */
  async #serve(request: Uint8Array): Promise<boolean> {
    const range = rangeOf(ReadRequest.decode(request));
    const { blockId, startBytes, endBytes } = range;
    // Probably a small file, which costs the worker no more than its lease would.
    if (startBytes === 0 && endBytes <= PAGE_BYTES) return false;
    const begunMs = performance.now();
    const lease = this.#parts.leases.join(blockId, this.#fields, request);
    try {
      const reader = await lease.reader;
      this.#diskMs = performance.now() - begunMs;
      if (reader === null) return false;
      await this.#send(reader, range);
      // A scan does not come back, so the block may be evicted at once.
      if (startBytes + this.#sentBytes === reader.lengthBytes) lease.expire();
      return true;
    } finally {
      const tookUs = Math.round(1000 * (performance.now() - begunMs));
      const diskUs = Math.round(1000 * this.#diskMs);
      lease.leave({ startBytes, lengthBytes: this.#sentBytes, tookUs, diskUs });
    }
  }

  async #send(reader: BlockReader, range: BlockRange): Promise<void> {
    const endBytes = Math.min(range.endBytes, reader.lengthBytes);
    for (let { startBytes } = range; startBytes < endBytes; ) {
      await this.#progress.allows(startBytes);
      if (this.#progress.isEnough) return;
      const begunMs = performance.now();
      const batch = await readMessages(
        reader,
        { startBytes, endBytes },
        range.chunkBytes,
        this.#parts,
      );
      this.#diskMs += performance.now() - begunMs;
      if (this.#sentBytes === 0) this.#client.sendFields(HEADERS_BLOCK, false);
      let hasSpace = true;
      for (const { message, release } of batch.messages)
        hasSpace = this.#out.send(message, release ?? undefined);
      this.#sentBytes += batch.lengthBytes;
      startBytes += batch.lengthBytes;
      if (!hasSpace) await Promise.race([this.#out.drained(), this.#progress.over]);
    }
  }

  #handOver(request: Uint8Array): void {
    const hasAnswered = this.#sentBytes > 0;
    this.#worker = relayResponse(this.#client, this.#fields, this.#parts.upstream, hasAnswered);
    if (this.#worker === null) return;
    sendMessage(this.#worker, hasAnswered ? skipping(request, this.#sentBytes) : request);
    if (this.#client.isRemoteEnded) halfClose(this.#worker);
  }

  #abort(error: unknown): void {
    throwIfBug(error);
    this.cut();
    this.#client.reset();
  }

  get writable(): boolean {
    return this.#client.isOpen;
  }

  write(message: Buffer, onTaken: () => void): void {
    sendMessage(this.#client, message, onTaken);
  }

  fields(): void {}

  data(bytes: Buffer): void {
    try {
      this.#inbox.add(bytes);
      this.#requests.ready();
    } catch (error) {
      this.#abort(error);
    }
  }

  end(): void {
    this.#requests.finish(null);
    if (this.#worker !== null) halfClose(this.#worker);
  }

  sent(): void {}

  cut(): void {
    this.#requests.cut(CANCELLED);
    this.#out.fail(CANCELLED);
    if (this.#worker === null) return; // `#run` ends the client's stream
    this.#worker.reset();
    this.#client.reset();
  }
}

/** A request without its first bytes. Of a repeated protobuf field, the last value counts. */
function skipping(request: Uint8Array, bytes: number): Uint8Array {
  const { offset = 0, length = 0 } = ReadRequest.decode(request);
  return Buffer.concat([
    request,
    ReadRequest.encode({ offset: offset + bytes, length: length - bytes }),
  ]);
}
