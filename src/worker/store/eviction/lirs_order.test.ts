import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf } from "../../../base/common/ids.ts";
import { mixBits } from "../../../base/common/placement.ts";
import { StorageTiers } from "../storage_tiers.ts";
import { LirsOrder } from "./lirs_order.ts";

const BLOCK_BYTES = 64;
const CACHE_BLOCKS = 200;
const blocks = (first: number, count: number) => Array.from({ length: count }, (_, n) => first + n);

/** @returns a function that reads blocks, each in four pieces, and gives the share of hits */
function cache() {
  const quotaBytes = CACHE_BLOCKS * BLOCK_BYTES;
  const tiers = new StorageTiers(
    [{ level: 0, mediumType: "MEM", quotaBytes }],
    (cache) => new LirsOrder(cache),
  );
  return (numbers: readonly number[], isLoad = false) => {
    const standing = { isOnProbation: !isLoad, isProven: isLoad };
    const hits = numbers.filter((number) => {
      const id = blockIdOf(BigInt(number), 0);
      const cached = tiers.get(id);
      if (cached === undefined) assert.equal(tiers.reserve(BLOCK_BYTES, 1, 0)?.kind, "placed");
      const entry =
        cached ??
        tiers.commit({ id, directory: 0, lengthBytes: BLOCK_BYTES, ...standing }, BLOCK_BYTES, 0);
      tiers.noteExpendable(entry, 1);
      for (let piece = 0; piece < 4; piece++) {
        tiers.use(entry);
        entry.noteServed(BLOCK_BYTES / 4);
        tiers.leave(entry);
      }
      return cached !== undefined;
    });
    return hits.length / numbers.length;
  };
}

test("a scan of ten times the cache keeps the hot set", () => {
  for (const formerCount of [0, 3 * CACHE_BLOCKS])
    for (const hotCount of [20, 100, 150]) {
      const read = cache();
      read(blocks(100_000, formerCount));
      for (let pass = 0; pass < 2; pass++) read(blocks(0, hotCount));
      read(blocks(1000, 10 * CACHE_BLOCKS));
      const kept = read(blocks(0, hotCount));
      assert.ok(kept >= 0.8, `${kept} of ${hotCount} after ${formerCount}`);
    }
});

test("repeated passes over 1.5 times the cache hit at least half, in order or shuffled", () => {
  for (const isShuffled of [false, true]) {
    const read = cache();
    const all = blocks(0, 1.5 * CACHE_BLOCKS);
    read(all);
    for (let pass = 1; pass < 8; pass++) {
      const rank = (number: number) => Number(mixBits(BigInt(pass * 1000 + number)));
      const hits = read(isShuffled ? all.toSorted((a, b) => rank(a) - rank(b)) : all);
      assert.ok(hits >= 0.5, `${hits} in pass ${pass}`);
    }
  }
});

test("a new dataset above the cache's size takes over from an abandoned one", () => {
  const read = cache();
  for (let pass = 0; pass < 2; pass++) read(blocks(0, CACHE_BLOCKS));
  const hits = Array.from({ length: 6 }, () => read(blocks(1000, 1.5 * CACHE_BLOCKS)));
  assert.ok((hits.at(-1) ?? 0) >= 0.5, hits.join());
});

test("loaded blocks displace a former hot set at once", () => {
  const read = cache();
  for (let pass = 0; pass < 2; pass++) read(blocks(0, CACHE_BLOCKS));
  read(blocks(500, 50));
  read(blocks(1000, CACHE_BLOCKS), true);
  assert.equal(read(blocks(1000, CACHE_BLOCKS)), 1);
});
