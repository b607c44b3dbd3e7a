/**
 * Ranges that were read ahead and cached. They stay in memory for a moment, so that a fast reader
 * needs no read from the disk. The cache has their bytes, so they may be dropped at any time.
 * @module
 */
import type { Timer, World } from "../../base/world/ports.ts";
import { type Payload, sliceAll } from "../../data_plane/payload.ts";
import type { Span } from "./ordered_read.ts";
import type { FetchedRange } from "./range_scheduler.ts";

/** For a slower reader, a read from the disk costs little. */
const TTL_MS = 2000;

type Unread = Span & { readonly key: string; readonly range: FetchedRange; readonly ttl: Timer };

export class UnreadRanges {
  readonly #timers: World["timers"];
  /** The oldest first. They count against the memory of all fetched ranges, so they are few. */
  readonly #all: Unread[] = [];

  constructor(timers: World["timers"]) {
    this.#timers = timers;
  }

  /** Takes over the range. @param key of its block */
  keep(key: string, { startBytes, endBytes }: Span, range: FetchedRange): void {
    const ttl = this.#timers.after(TTL_MS, () => this.#drop(unread));
    const unread = { key, startBytes, endBytes, range, ttl };
    this.#all.push(unread);
  }

  /** The first bytes of a span; null when they are not here. */
  take(key: string, { startBytes, endBytes }: Span): readonly Payload[] | null {
    const unread = this.#all.find(
      (one) => one.key === key && one.startBytes <= startBytes && startBytes < one.endBytes,
    );
    if (unread === undefined) return null;
    const { pieces } = unread.range;
    const found = sliceAll(pieces, startBytes - unread.startBytes, endBytes - unread.startBytes);
    if (endBytes >= unread.endBytes) this.#drop(unread);
    return found;
  }

  /** Drops the range that would be read last. False when there is none. */
  dropNewest(): boolean {
    const newest = this.#all.at(-1);
    if (newest !== undefined) this.#drop(newest);
    return newest !== undefined;
  }

  #drop(unread: Unread): void {
    this.#all.splice(this.#all.indexOf(unread), 1);
    unread.ttl.cancel();
    unread.range.release();
  }
}
