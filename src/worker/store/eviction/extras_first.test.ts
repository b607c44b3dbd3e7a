import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf } from "../../../base/common/ids.ts";
import { StorageTiers } from "../storage_tiers.ts";
import { ABANDONED_MS, LrfuOrder, LruOrder } from "./eviction_order.ts";
import { type CacheState, LirsOrder } from "./lirs_order.ts";

const ORDERS = {
  LIRS: (cache: () => CacheState) => new LirsOrder(cache),
  LRU: () => new LruOrder(),
  LRFU: () => new LrfuOrder({ step: 0.25, attenuation: 2 }),
};

for (const [name, orderOf] of Object.entries(ORDERS))
  test(`with ${name}, extra replicas get only spare space, and give it back first`, () => {
    let nowMs = 0;
    const directories = [{ level: 0, mediumType: "MEM", quotaBytes: 4 }];
    const tiers = new StorageTiers(directories, orderOf, () => nowMs);
    /** Capital letters are extra replicas. @returns the blocks in the cache afterwards */
    const add = (letters: string) => {
      for (const letter of letters) {
        const [id, isExtra] = [blockIdOf(0n, letter.charCodeAt(0)), letter < "a"];
        if (tiers.reserve(1, nowMs, 0, {}, isExtra ? "spare" : "all") === null) continue;
        const block = { id, directory: 0, lengthBytes: 1, isOnProbation: true, isExtra };
        tiers.noteExpendable(tiers.commit(block, 1, 0), nowMs);
        tiers.get(id)?.noteServed(1);
      }
      return String.fromCharCode(...[...tiers.ids()].map(Number));
    };
    assert.equal(add("abABC"), "abBC");
    assert.equal(tiers.wouldDisplace(1, 0), false);
    nowMs = ABANDONED_MS / 2;
    assert.equal(add("cdD"), "abcd");
    assert.deepEqual(
      [tiers.wouldDisplace(1, 0), tiers.wouldDisplace(1, nowMs + 1000)],
      [true, false],
    );
    nowMs = ABANDONED_MS + 1000;
    assert.equal(add("EFG"), "cdFG");
  });
