/**
 * What clients have streamed to this worker for a bucket, until the leader has it published.
 *
 * The leader orders the PUT of a small object from here (persist_service.ts). It also asks for the
 * receipts (common/staging.ts) that Alluxio's clients before 2.9.3 do not forward.
 * @module
 */
import type { Clock } from "../../base/world/ports.ts";

/** Beyond this, small objects are staged in the bucket like large ones. */
const BYTES_MAX = 128 * 1024 * 1024;
/** Since the leader last asked; several times as long as clients retry by default. */
const KEPT_MS = 10 * 60_000;

export type StreamedObject = {
  /** That of its lease. */
  readonly key: string;
  readonly receipt: string;
  /** Null when the bucket has them. */
  readonly bytes: Uint8Array | null;
};

const sizeOf = ({ receipt, bytes }: StreamedObject) => receipt.length + (bytes?.length ?? 0);

export class StreamedObjects {
  readonly #clock: Clock;
  /** By file id, the next to expire first. */
  readonly #entries = new Map<bigint, StreamedObject & { readonly usedMs: number }>();
  #sizeBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  hasRoom(): boolean {
    const oldestMs = this.#clock.monotonicMs() - KEPT_MS;
    for (const [fileId, { usedMs }] of this.#entries) {
      if (usedMs > oldestMs) break;
      this.delete(fileId);
    }
    return this.#sizeBytes < BYTES_MAX;
  }

  /** Whether bytes that only this worker has were streamed, or asked for, since a time. */
  holdsSince(sinceMs: number): boolean {
    return this.#entries.values().some(({ bytes, usedMs }) => bytes !== null && usedMs >= sinceMs);
  }

  get(fileId: bigint): StreamedObject | undefined {
    const object = this.#entries.get(fileId);
    if (object !== undefined) this.set(fileId, object);
    return object;
  }

  set(fileId: bigint, object: StreamedObject): void {
    this.delete(fileId);
    this.#entries.set(fileId, { ...object, usedMs: this.#clock.monotonicMs() });
    this.#sizeBytes += sizeOf(object);
  }

  delete(fileId: bigint): void {
    const object = this.#entries.get(fileId);
    if (object === undefined) return;
    this.#entries.delete(fileId);
    this.#sizeBytes -= sizeOf(object);
  }
}
