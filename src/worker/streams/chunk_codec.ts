/**
 * The memory of ReadBlock's responses.
 *
 * A message is sent from the slot where its data was verified and framed. If few slots are free,
 * the data is copied out, since a slow client may keep its message for long.
 * @module
 */
import { invariant } from "../../common/invariant.ts";
import { SLOT_BYTES } from "../../common/limits.ts";
import { chunkHeaderBytes, putChunkHeader } from "../../kernels/chunk_header.ts";
import { SLOT_HEADROOM_BYTES, type SlotPool } from "../../kernels/slot_pool.ts";

/** Messages kept for reuse, 16 MiB in all: as many as a few streams send at a time. */
const FREE_FRAMES_MAX = 16;

/** New memory for shorter messages is cheap. */
const SLOT_DATA_MIN = 16 * 1024;

export type Frame = { readonly message: Buffer; readonly data: Buffer };

/** Makes a message whose `data` the caller fills in. @param lengthBytes of the data, at least 1 */
export function emptyFrame(lengthBytes: number): Frame {
  const headerBytes = chunkHeaderBytes(lengthBytes);
  const message = Buffer.allocUnsafe(headerBytes + lengthBytes);
  putChunkHeader(message, 0, lengthBytes);
  return { message, data: message.subarray(headerBytes) };
}

/** A message with a copy of the data, which must not be empty. */
export function framed(data: Uint8Array): Buffer {
  const frame = emptyFrame(data.length);
  frame.data.set(data);
  return frame.message;
}

/**
 * Reuses the memory of sent messages that hold a whole slot. New memory for each chunk would cost
 * more than all other work on the chunk, by page faults and by the garbage collections that it
 * causes.
 */
export class FramePool {
  readonly #free: Frame[] = [];
  readonly #slots: SlotPool | null;

  /** @param slots where messages may stay until they are sent; null: nowhere */
  constructor(slots: SlotPool | null = null) {
    this.#slots = slots;
  }

  /** Whether a message may stay in its slot until it is sent. */
  get mayKeepSlot(): boolean {
    return this.#slots !== null && 2 * this.#slots.freeCount >= this.#slots.slotCount;
  }

  /**
   * Makes a message with a copy of the data. `release` returns its memory to the pool; null when
   * the memory is not from the pool.
   */
  framed(data: Uint8Array): { readonly message: Buffer; readonly release: (() => void) | null } {
    const isWorthSlot = data.length >= SLOT_DATA_MIN && data.length < SLOT_BYTES;
    const slot = isWorthSlot && this.mayKeepSlot ? this.#slots?.take() : null;
    if (slot) {
      const start = SLOT_HEADROOM_BYTES - chunkHeaderBytes(data.length);
      const message = slot.withHeadroom.subarray(start, SLOT_HEADROOM_BYTES + data.length);
      putChunkHeader(message, 0, data.length);
      slot.bytes.set(data);
      return { message, release: () => this.#slots?.release(slot) };
    }
    if (data.length !== SLOT_BYTES) return { message: framed(data), release: null };
    const { data: into, message, release } = this.empty(SLOT_BYTES);
    into.set(data);
    return { message, release };
  }

  /** Makes a message whose `data` the caller fills in. */
  empty(lengthBytes: number): Frame & { readonly release: (() => void) | null } {
    if (lengthBytes !== SLOT_BYTES) return { release: null, ...emptyFrame(lengthBytes) };
    const frame = this.#free.pop() ?? emptyFrame(SLOT_BYTES);
    let isReleased = false;
    return {
      message: frame.message,
      data: frame.data,
      release: () => {
        invariant(!isReleased, "a message's memory is given back once");
        isReleased = true;
        if (this.#free.length < FREE_FRAMES_MAX) this.#free.push(frame);
      },
    };
  }
}
