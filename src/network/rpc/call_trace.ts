/**
 * Traces the calls that a piece of work makes, for the profile of a mount.
 *
 * A traced call has the header `rockpool-trace: 1`. Our HTTP/2 server then sends a note after each
 * wait for an under store, between the call's messages. Other servers ignore the header. A trailer
 * would come too late for a long stream. No protobuf message begins with a zero:
 *
 *     | 0 | milliseconds: float32, little-endian |
 * @module
 */
import { AsyncLocalStorage } from "node:async_hooks";

export const TRACE_HEADER = { name: "rockpool-trace", value: "1" };
const NOTE_BYTES = 5;

export interface CallTracer {
  /**
   * @param span "call" for any call; "leader" around all attempts to call the leader
   * @returns a function that ends the span
   */
  begin(span: "call" | "leader"): () => void;
  /** A server has spent the last `ms` on an under store. */
  noteStoreWait(ms: number): void;
}

/** It slows all promises from its first `run` until `disable`, and costs nothing otherwise. */
export const callTracer = new AsyncLocalStorage<CallTracer | undefined>();

export function encodeStoreWait(ms: number): Buffer {
  const note = Buffer.alloc(NOTE_BYTES);
  note.writeFloatLE(ms, 1);
  return note;
}

/** Null for an ordinary message. */
export function storeWaitOf(message: Buffer): number | null {
  return message.length === NOTE_BYTES && message[0] === 0 ? message.readFloatLE(1) : null;
}
