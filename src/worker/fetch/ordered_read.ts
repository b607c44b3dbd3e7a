/**
 * The one way in which a worker reads bytes of a block for itself: from an ordered list of sources.
 * When one fails or ends early, the next one continues at the same byte.
 * @module
 */

import { isRockpoolError, type RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { mark } from "../../base/common/marks.ts";
import type { Payload } from "../../data_plane/payload.ts";

/** A source is asked again after a mismatch: it then finds out whether its disk is the cause. */
const MISMATCHES_MAX = 2;

/** Positions are those of a block. */
export type Span = { readonly startBytes: number; readonly endBytes: number };
/** The consumer releases each payload. */
export type Pieces = AsyncGenerator<Payload, void, undefined>;

export type Source = {
  /**
   * Gives the bytes of a span in order, or only its first ones.
   * @param suspectsDamage whether its last chunk has not matched its checksums
   */
  read(span: Span, suspectsDamage: boolean): Pieces;
  /** Throws to end the whole read. Left out: each failure does. */
  onFailure?(error: RockpoolError): void;
};

/** Ends early when no source has the rest. The list is not read further than necessary. */
export async function* readInOrder(
  sources: AsyncIterable<Source> | Iterable<Source>,
  { startBytes, endBytes }: Span,
): Pieces {
  let at = startBytes;
  for await (const source of sources) {
    for (let attempt = 1; at < endBytes; attempt++)
      try {
        if (at > startBytes) mark("orderedRead.resumed");
        for await (const piece of source.read({ startBytes: at, endBytes }, attempt > 1)) {
          at += piece.length;
          yield piece;
        }
        break;
      } catch (error) {
        if (!isRockpoolError(error)) throw error;
        if (at === endBytes) break;
        if (error.reason === "CHECKSUM_MISMATCH" && attempt < MISMATCHES_MAX) continue;
        if (source.onFailure === undefined) throw error;
        source.onFailure(error);
        break;
      }
    invariant(at <= endBytes, "a source gives no more than its span");
    if (at === endBytes) return;
  }
}
