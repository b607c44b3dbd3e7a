import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { FileStatus } from "../file_status.ts";
import { PrefetchPlan } from "./prefetch.ts";

const COUNT = 1000;
const positions = (count: number) => Array.from({ length: count }, (_, at) => at);

/** Reads files of one page, each twice. @returns the most that was fetched for a byte read */
function read(count: number, order: readonly number[]) {
  const files = positions(count).map((at) => ({
    isPersisted: true,
    isLeased: true,
    lengthBytes: 1000 + ((at * 7919) % 1000),
    blocks: [{ locations: [] }],
  })) as unknown as FileStatus[];
  const plan = new PrefetchPlan(files);
  const fetched = new Set<FileStatus>();
  const seen = { misses: 0, likelyCount: 0, ratioMax: 0 };
  let [readBytes, fetchedBytes] = [0, 0];
  for (const position of order) {
    const file = files[position] as FileStatus;
    const hints = [plan.noteRead(position), plan.noteRead(position)];
    const isMiss = !fetched.has(file);
    for (const other of [...(isMiss ? [file] : []), ...hints.flatMap((hint) => hint.files)]) {
      assert.ok(!fetched.has(other), "no file is fetched twice");
      fetched.add(other);
      fetchedBytes += other.lengthBytes;
    }
    readBytes += file.lengthBytes;
    seen.misses += Number(isMiss);
    seen.likelyCount += hints.filter(({ isLikely }) => isLikely).length;
    seen.ratioMax = Math.max(seen.ratioMax, fetchedBytes / readBytes);
  }
  return { ...seen, fetchedCount: fetched.size };
}

test("a random tenth of a dataset fetches at most twice its bytes, and queues nothing", async () => {
  for (const count of [10, 30, 100, 300, COUNT]) {
    const lots = await fc.sample(fc.noBias(fc.nat(2 ** 30)), { numRuns: 50 * count, seed: count });
    for (let page = 0; page < 50; page++) {
      const lotOf = (at: number) => lots[page * count + at] as number;
      const tenth = positions(count).filter((at) => lotOf(at) % 10 === 0);
      const { ratioMax, likelyCount } = read(
        count,
        tenth.sort((one, other) => lotOf(one) - lotOf(other)),
      );
      assert.ok(ratioMax <= 2, `${ratioMax} times in a page of ${count}`);
      assert.equal(likelyCount, 0);
    }
  }
});

test("a job that stops after the first files has little prefetched behind them", () => {
  const { ratioMax, fetchedCount } = read(COUNT, positions(COUNT / 10));
  assert.ok(ratioMax <= 3.1 && fetchedCount <= COUNT / 10 + 56, `${fetchedCount} files`);
});

for (const [order, stride, missesMax] of [
  ["sorted", 1, COUNT / 50],
  ["scattered", 383, COUNT / 4],
] as const)
  test(`in a ${order} epoch, most files are prefetched, within three times the bytes read`, () => {
    const epoch = positions(COUNT).map((step) => (step * stride) % COUNT);
    const { misses, ratioMax } = read(COUNT, epoch);
    assert.ok(misses <= missesMax, `${misses} misses`);
    assert.ok(ratioMax <= 3.1, `${ratioMax} times`);
  });
