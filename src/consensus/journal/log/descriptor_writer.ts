/**
 * Keeps the descriptor of the newest durable batch until the next write, which takes it along.
 * @module
 */
import type { HardState } from "../../raft/messages.ts";
import type { WritePart } from "./file_system.ts";
import {
  type BatchDescriptor,
  type Crc32c,
  type SegmentIdentity,
  WAL_PAGE_BYTES,
} from "./record.ts";
import { descriptorPart } from "./segment_file.ts";

export class DescriptorWriter {
  readonly #crc32c: Crc32c;
  readonly #page = new Uint8Array(WAL_PAGE_BYTES);
  #slot: number;
  #waiting: Omit<BatchDescriptor, "hardState"> | null = null;

  /** @param slot the first to use; later ones follow in turn */
  constructor(crc32c: Crc32c, slot: number) {
    this.#crc32c = crc32c;
    this.#slot = slot;
  }

  get isWaiting(): boolean {
    return this.#waiting !== null;
  }

  /** Replaces an older descriptor: one proves all batches before it, too. */
  note(descriptor: Omit<BatchDescriptor, "hardState"> | null): void {
    this.#waiting = descriptor;
  }

  /**
   * Returns the descriptor's page, to write together with the next batch. It is valid until the
   * next call.
   * @param hardState the current one. The batch that holds it may not be durable yet, which makes
   * no vote less binding
   * @returns null when there is nothing to write
   */
  take(identity: SegmentIdentity, hardState: HardState): WritePart | null {
    const waiting = this.#waiting;
    this.#waiting = null;
    // A newer segment proves what an older one holds.
    if (waiting === null || waiting.sequence !== identity.sequence) return null;
    const descriptor = { hardState, ...waiting };
    return descriptorPart(identity, this.#slot++, descriptor, this.#crc32c, this.#page);
  }

  /**
   * As `take`, in two slots. The last batch before a pause has no other proof, so one damaged slot
   * must not lose it.
   */
  takeTwice(identity: SegmentIdentity, hardState: HardState): readonly WritePart[] {
    const waiting = this.#waiting;
    const first = this.take(identity, hardState);
    if (first === null) return [];
    this.#waiting = waiting;
    const second = this.take(identity, hardState);
    return second === null ? [first] : [first, second];
  }
}
