/**
 * Makes the pages of the descriptor slots. The descriptor of the newest durable batch waits for the
 * next write, which takes it along.
 * @module
 */
import type { HardState } from "../../raft/messages.ts";
import { putCopy } from "./batch_copy.ts";
import type { WritePart } from "./file_system.ts";
import {
  type BatchDescriptor,
  type Crc32c,
  encodeDescriptor,
  type SegmentIdentity,
  WAL_PAGE_BYTES,
} from "./record.ts";
import { slotOffset } from "./segment_file.ts";

export class DescriptorWriter {
  readonly #crc32c: Crc32c;
  /** Keeps its descriptor and its copy until newer ones replace them, so no write erases either. */
  readonly #page = new Uint8Array(WAL_PAGE_BYTES);
  #sequence = 0;
  #slot: number;
  #waiting: Omit<BatchDescriptor, "hardState"> | null = null;
  #isCopied = false;

  /** @param slot the first to use; later ones follow in turn */
  constructor(crc32c: Crc32c, slot: number) {
    this.#crc32c = crc32c;
    this.#slot = slot;
  }

  get isWaiting(): boolean {
    return this.#waiting !== null;
  }

  /** Whether the newest batch has a descriptor or a copy, once the returned parts are written. */
  get isWitnessed(): boolean {
    return this.#waiting === null || this.#isCopied;
  }

  /** Replaces an older descriptor: one proves all batches before it, too. */
  note(descriptor: Omit<BatchDescriptor, "hardState"> | null): void {
    this.#waiting = descriptor;
  }

  /**
   * Returns all that is written for a batch: a slot, if there is a descriptor or a copy for it, and
   * the batch. The slot's page is valid until the next call.
   * @param hardState the current one. The batch that holds it may not be durable yet, which makes
   * no vote less binding
   */
  partsFor(
    identity: SegmentIdentity,
    hardState: HardState,
    batch: WritePart,
  ): readonly WritePart[] {
    const hasDescriptor = this.#putWaiting(identity, hardState);
    this.#isCopied = putCopy(this.#page, batch.bytes, batch.positionBytes, this.#crc32c);
    return hasDescriptor || this.#isCopied ? [this.#nextSlot(identity), batch] : [batch];
  }

  /**
   * Returns the waiting descriptor in two slots. The last batch before a pause has no other proof,
   * so one damaged slot must not lose it.
   */
  takeTwice(identity: SegmentIdentity, hardState: HardState): readonly WritePart[] {
    if (!this.#putWaiting(identity, hardState)) return [];
    return [this.#nextSlot(identity), this.#nextSlot(identity)];
  }

  #putWaiting({ sequence }: SegmentIdentity, hardState: HardState): boolean {
    if (sequence !== this.#sequence) this.#page.fill(0);
    this.#sequence = sequence;
    const waiting = this.#waiting;
    this.#waiting = null;
    // A newer segment proves what an older one holds.
    if (waiting?.sequence !== sequence) return false;
    encodeDescriptor({ hardState, ...waiting }, this.#crc32c, this.#page);
    return true;
  }

  #nextSlot(identity: SegmentIdentity): WritePart {
    return { bytes: this.#page, positionBytes: slotOffset(identity, this.#slot++) };
  }
}
