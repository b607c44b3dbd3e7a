import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { FileStatus } from "../file_status.ts";
import { LargeFilePatterns, PrefetchPlan } from "./read_patterns.ts";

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
  assert.ok(ratioMax <= 2 && fetchedCount <= COUNT / 10 + 56, `${fetchedCount} files`);
});

for (const [order, stride, missesMax] of [
  ["sorted", 1, COUNT / 50],
  ["scattered", 383, COUNT / 3],
] as const)
  test(`in a ${order} epoch, most files are prefetched, within twice the bytes read`, () => {
    const epoch = positions(COUNT).map((step) => (step * stride) % COUNT);
    const { misses, ratioMax } = read(COUNT, epoch);
    assert.ok(misses <= missesMax, `${misses} misses`);
    assert.ok(ratioMax <= 2, `${ratioMax} times`);
  });

test("no sample fetches more than twice its bytes, whatever its share and order", async () => {
  await fc.assert(
    fc.property(fc.shuffledSubarray(positions(300)), (order) => read(300, order).ratioMax <= 2),
  );
});

const MiB = 1024 * 1024;
const LARGE = 8 * MiB;

/** Every third file is small. @returns the positions of the prefetched ones */
function readFooters(order: readonly number[]): number[] {
  const files = positions(300).map((at) => ({
    isPersisted: true,
    isLeased: true,
    lengthBytes: at % 3 === 0 ? 1000 : (1 + at) * LARGE,
    blocks: [{ locations: [] }],
  })) as unknown as FileStatus[];
  const plan = new PrefetchPlan(files, "footers");
  return order.flatMap((at) => plan.noteRead(at).files).map((file) => files.indexOf(file));
}

test("footers are prefetched only of large files, and at most one is wasted for each read", async () => {
  const isBounded = (order: number[]) => {
    const prefetched = readFooters(order);
    const wasted = prefetched.filter((at) => !order.includes(at));
    return prefetched.every((at) => at % 3 > 0) && wasted.length <= order.length;
  };
  await fc.assert(fc.property(fc.shuffledSubarray(positions(300)), isBounded));
});

test("a few footers prefetch nothing, and a scan of a table all the others", () => {
  const large = positions(300).filter((at) => at % 3 > 0);
  assert.deepEqual(readFooters(large.slice(0, 7)), []);
  assert.deepEqual(readFooters(large), large.slice(8));
});

test("only a first read near the end counts as that of a footer", () => {
  const footersOf = (...starts: number[]) => {
    const patterns = new LargeFilePatterns();
    const file = { path: "/d/file", lengthBytes: LARGE, blockSizeBytes: 64 * MiB };
    patterns.noteOpen(file, file);
    return starts.map((startBytes) => patterns.noteRead(file, startBytes, 4096));
  };
  assert.deepEqual(footersOf(LARGE - 100, LARGE - 9000), [100, null]);
  assert.deepEqual(footersOf(0, LARGE - 100), [null, null]);
  assert.deepEqual(footersOf(LARGE - MiB), [null]);
});

type Reads = readonly (readonly [startBytes: number, lengthBytes: number])[];
const WHOLE: Reads = positions(8).map((at) => [at * MiB, MiB]);
const HEADER: Reads = [[0, 16_384]];
const FOOTER: Reads = [
  [LARGE - 4096, 65_536],
  [MiB, MiB],
];

/** @returns what the open has predicted */
function use(patterns: LargeFilePatterns, path: string, reads: Reads, lengthBytes = LARGE) {
  const file = { path, lengthBytes, blockSizeBytes: 64 * MiB };
  const predicted = patterns.noteOpen(file, file);
  for (const one of reads) patterns.noteRead(file, ...one);
  return predicted?.kind === "part"
    ? [predicted.startBytes, predicted.lengthBytes]
    : predicted?.kind;
}

test("a large file is predicted to be read as the one before it", () => {
  const patterns = new LargeFilePatterns();
  const job = [WHOLE, WHOLE, HEADER, HEADER, FOOTER, [[MiB, 1]], [], []] as const;
  assert.deepEqual(
    job.map((reads) => use(patterns, "/d/file", reads)),
    [
      undefined,
      "whole",
      "whole",
      [0, 16_384],
      [0, 16_384],
      [LARGE - 4096, 4096],
      undefined,
      undefined,
    ],
  );
});

test("a file that is opened again follows and sets only the example of a whole read", () => {
  const patterns = new LargeFilePatterns();
  const reopen = (reads: Reads) => {
    const file = { path: "/d/file", lengthBytes: LARGE, blockSizeBytes: 64 * MiB };
    const isWhole = patterns.noteReopen(file, file);
    for (const one of reads) assert.equal(patterns.noteRead(file, ...one), null);
    return isWhole;
  };
  assert.deepEqual([WHOLE, WHOLE, HEADER, HEADER].map(reopen), [false, true, true, false]);
  use(patterns, "/d/file", FOOTER);
  assert.deepEqual([[], [[MiB, MiB]] as const, FOOTER].map(reopen), [false, false, false]);
  assert.deepEqual(use(patterns, "/d/file", []), [LARGE - 4096, 4096]);
});

test("each directory follows its own examples, and a new one those of others", () => {
  const patterns = new LargeFilePatterns();
  use(patterns, "/headers/0", HEADER);
  assert.deepEqual(use(patterns, "/whole/0", WHOLE), [0, 16_384]);
  use(patterns, "/headers/1", HEADER);
  use(patterns, "/whole/1", WHOLE);
  const [first, second] = [{}, {}];
  const file = { path: "/headers/2", lengthBytes: LARGE, blockSizeBytes: LARGE };
  for (const key of [first, second]) patterns.noteOpen(key, file);
  for (const key of [first, second]) patterns.noteRead(key, 0, 100);
  use(patterns, "/whole/2", WHOLE);
  assert.deepEqual(use(patterns, "/headers/3", []), [0, 100]);
  assert.equal(use(patterns, "/whole/3", []), "whole");
});

test("a short file that is read whole does not pay for a much longer one", () => {
  const patterns = new LargeFilePatterns();
  use(patterns, "/d/short", WHOLE);
  assert.equal(use(patterns, "/d/long", [], 100 * MiB), undefined);
});

test("a file counts as sampled after a footer, and not after a header or a long read", () => {
  const file = { path: "/d/next", lengthBytes: LARGE, blockSizeBytes: LARGE };
  const footer: Reads = [[LARGE - 4096, 4096]];
  for (const [reads, isSampled] of [
    [footer, true],
    [[...footer, ...WHOLE], false],
    [HEADER, false],
    [[], false],
  ] as const) {
    const patterns = new LargeFilePatterns();
    use(patterns, "/d/file", reads);
    assert.deepEqual([patterns.isSampled(file), patterns.isSampled(file)], [isSampled, isSampled]);
  }
});
