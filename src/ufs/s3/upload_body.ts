/**
 * The bytes of one upload request, in the buffers in which they have come, with their checksums.
 * @module
 */
import { createHash, subtle } from "node:crypto";
import { CHUNK_BYTES, PAGE_BYTES } from "../../base/common/limits.ts";
import { copyOf } from "../../base/kernels/copy_bytes.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Gatherer } from "../../data_plane/gatherer.ts";
import { Payload, releaseAll } from "../../data_plane/payload.ts";
import type { Task } from "../../data_plane/thread_protocol.ts";
import { base64OfCrc } from "./s3_signer.ts";

/** Shorter pieces are copied together, since each costs a write. */
const KEPT_BYTES_MIN = 4 * PAGE_BYTES;

export const SHA_256: Task<[readonly Payload[]], string> = {
  name: "sha256",
  run: (_, pieces) =>
    pieces.reduce((hash, { bytes }) => hash.update(bytes), createHash("sha256")).digest("hex"),
};

export class UploadBody {
  length = 0;
  readonly #pieces: Payload[] = [];
  readonly #short = new Gatherer(CHUNK_BYTES);

  /** Borrows bytes, for a request that ends before they change. */
  static of(bytes: Uint8Array): UploadBody {
    const body = new UploadBody();
    body.#pieces.push(Payload.of(bytes));
    body.length = bytes.length;
    return body;
  }

  /** @param crcs those of its pages, if they are known */
  add(bytes: Uint8Array, crcs: Uint32Array | null): void {
    this.length += bytes.length;
    if (bytes.length >= KEPT_BYTES_MIN) {
      this.#endShort();
      this.#pieces.push(Object.assign(dataPlane().pool.keep(bytes), { crcs }));
    } else
      for (let at = 0; at < bytes.length;) {
        at += this.#short.add(bytes.subarray(at));
        if (this.#short.isFull) this.#endShort();
      }
  }

  #endShort(): void {
    const piece = this.#short.take();
    if (piece !== null) this.#pieces.push(piece);
  }

  get pieces(): readonly Payload[] {
    this.#endShort();
    return this.#pieces;
  }

  /** All bytes on the heap. */
  flat(): Buffer {
    const [first, second] = this.pieces;
    if (first?.isShared === false && second === undefined) return first.bytes;
    return copyOf(...this.pieces.map(({ bytes }) => bytes));
  }

  /** In Base64, as S3 takes it. Pieces that have checksums are not read again. */
  async crc32c(): Promise<string> {
    const plane = dataPlane();
    let crc = 0;
    for (const piece of this.pieces)
      crc = plane.kernel.combineCrcs(await plane.crcsOf(piece), piece.length, crc);
    return base64OfCrc(crc);
  }

  /** In hex. A data thread computes it, or else one of Node's own. */
  async sha256(): Promise<string> {
    const thread = dataPlane().nextThread();
    if (thread !== null) return thread.run(SHA_256, this.pieces);
    const bytes = this.flat() as Buffer<ArrayBuffer>; // only data threads share memory
    return Buffer.from(await subtle.digest("SHA-256", bytes)).toString("hex");
  }

  release(): void {
    this.#endShort();
    releaseAll(this.#pieces.splice(0));
  }
}

export function flatBytesOf(body: Uint8Array | UploadBody): Buffer {
  return body instanceof UploadBody ? body.flat() : Payload.of(body).bytes;
}
