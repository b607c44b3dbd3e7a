/**
 * Lists large directories again with several pages in flight. Each page takes a round trip, so a
 * million keys would otherwise take longer than a sync interval.
 *
 * The last listing tells after which keys the pages begin. A page that was requested ahead is used
 * only if the one before it has ended with that key again.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { ahead } from "../attempts.ts";
import type { S3Page } from "./s3_listing.ts";

export const PAGES_AHEAD = 8;
/** A change wastes the pages ahead, which must be few beside all. */
const PAGES_MIN = 4 * PAGES_AHEAD;
const DIRECTORIES_MAX = 100;

type Lister = {
  list(prefix: string, options?: { readonly after?: string }): AsyncGenerator<S3Page>;
};

/** `startAfter` is null for a page that cannot be requested by itself. */
type PlacedPage = S3Page & { readonly startAfter: string | null };

/** The last key of a page of objects that follow a key in order; otherwise null. */
function endOf({ objects, prefixes }: S3Page, after: string): string | null {
  const isSorted = objects.every(({ key }, at) => key > (objects[at - 1]?.key ?? after));
  const end = isSorted && prefixes.length === 0 ? objects.at(-1)?.key : undefined;
  // A copy, since a part of a string keeps the whole answer.
  return end === undefined ? null : Buffer.from(end).toString();
}

export class LongListings {
  readonly #bucket: Lister;
  /** By prefix: the keys after which its second and further pages have begun. */
  readonly #starts = new BoundedMap<string, readonly string[]>(DIRECTORIES_MAX);

  constructor(bucket: Lister) {
    this.#bucket = bucket;
  }

  async *list(prefix: string): AsyncGenerator<PlacedPage> {
    const starts = this.#starts.get(prefix) ?? [];
    const ends: (string | null)[] = [];
    const request = (pages: AsyncGenerator<S3Page>) => ({ pages, next: ahead(pages.next()) });
    const queue = [request(this.#bucket.list(prefix))];
    for (let head = queue.shift(); head !== undefined; head = queue.shift()) {
      const { done, value: page } = await head.next;
      if (done === true) break;
      const [startAfter = ""] = ends.slice(-1);
      const at = ends.push(endOf(page, startAfter ?? "")) - 1;
      if (ends[at] !== starts[at]) queue.length = 0;
      else
        for (const after of starts.slice(at + queue.length, at + PAGES_AHEAD))
          queue.push(request(this.#bucket.list(prefix, { after })));
      yield { startAfter, ...page };
      if (queue.length === 0) queue.push(request(head.pages));
    }
    const next = ends.slice(0, -1);
    if (ends.length >= PAGES_MIN && next.every((end) => end !== null))
      this.#starts.set(prefix, next);
    else this.#starts.delete(prefix);
  }
}
