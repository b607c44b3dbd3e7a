import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import { LongListings } from "./s3_long_listings.ts";

const PAGE_KEYS = 3;
const keyOf = (number: number) => String(1000 + number);

/** Forty pages of even numbers. A bucket that cannot seek sends the pages before `after`, too. */
function bucketOf(canSeek: boolean) {
  const keys = new Set(Array.from({ length: 40 * PAGE_KEYS }, (_, at) => keyOf(2 * at)));
  const counts = { requests: 0, running: 0, mostAtOnce: 0 };
  const listings = new LongListings({
    async *list(_, { after = "" } = {}) {
      const found = [...keys].sort().filter((key) => !canSeek || key > after);
      for (let at = 0; at === 0 || at < found.length; at += PAGE_KEYS) {
        counts.requests += 1;
        counts.mostAtOnce = Math.max(counts.mostAtOnce, ++counts.running);
        await setImmediate();
        counts.running -= 1;
        const page = found.slice(at, at + PAGE_KEYS).filter((key) => key > after);
        const objects = page.map((key) => ({ key, lengthBytes: 0, lastModifiedMs: 0, etag: "" }));
        yield { objects, prefixes: [] };
      }
    },
  });
  async function checkListing(): Promise<void> {
    const listed: string[] = [];
    for await (const { objects } of listings.list(""))
      listed.push(...objects.map(({ key }) => key));
    assert.deepEqual(listed, [...keys].sort());
  }
  return { keys, counts, checkListing };
}

test("an unchanged directory is listed by as many requests, eight at a time", async () => {
  const { counts, checkListing } = bucketOf(true);
  await checkListing();
  await checkListing();
  assert.deepEqual(counts, { requests: 80, running: 0, mostAtOnce: 8 });
});

test("each key is listed once, whatever has changed since the last listing", () =>
  fc.assert(
    fc.property(fc.boolean(), fc.array(fc.nat(250)), async (canSeek, changes) => {
      const { keys, checkListing } = bucketOf(canSeek);
      await checkListing();
      for (const key of changes.map(keyOf)) if (!keys.delete(key)) keys.add(key);
      await checkListing();
    }),
  ));
