import assert from "node:assert/strict";
import { test } from "node:test";
import { LargeFilePatterns, ReadRun } from "./read_patterns.ts";

const MiB = 1024 * 1024;
const from = (first: number, count: number) => Array.from({ length: count }, (_, at) => first + at);

/** @returns the position of the first read that asks for a stream, in units of a read */
function streamAt(positions: readonly number[], readBytes = MiB, run = new ReadRun()) {
  return positions.find((at) => run.noteRead(at * readBytes, (at + 1) * readBytes));
}

test("a run from the start gets a stream at its second read, also after a footer", () => {
  assert.equal(streamAt(from(0, 5)), 1);
  assert.equal(streamAt([99, ...from(0, 5)]), 1);
});

const FILE = { path: "/d/file", lengthBytes: 99 * MiB + 1, blockSizeBytes: 64 * MiB };
const SAMPLE = [99, 0, 1];
const WHOLE = [99, ...from(0, 99)];

/** The run of a file that is opened after these others. The first ones are closed. */
function runAfter(examples: readonly (readonly number[])[], closedCount = examples.length) {
  const patterns = new LargeFilePatterns();
  for (const example of examples) patterns.noteOpen(example, FILE);
  for (const example of examples)
    for (const at of example) patterns.noteRead(example, at * MiB, MiB);
  for (const example of examples.slice(0, closedCount)) patterns.noteEnd(example);
  return new ReadRun(patterns.noteOpen({}, FILE) ?? undefined);
}

test("after a sampled file, a first column is like any other, and a plain scan is not", () => {
  assert.equal(streamAt(SAMPLE, MiB, runAfter([SAMPLE])), undefined);
  assert.equal(streamAt(from(0, 99), MiB, runAfter([SAMPLE])), 1);
  assert.equal(streamAt(WHOLE, MiB, runAfter([WHOLE])), 1);
});

test("among parallel readers, only a closed file shows that the job samples", () => {
  assert.equal(streamAt(WHOLE, MiB, runAfter([SAMPLE], 0)), 1);
  assert.equal(streamAt(SAMPLE, MiB, runAfter([SAMPLE, [99]], 1)), undefined);
});

test("a long run ends the prediction of a sample", () => {
  const run = runAfter([SAMPLE]);
  assert.deepEqual([streamAt(WHOLE, MiB, run), streamAt(WHOLE, MiB, run)], [8, 1]);
});

test("a run after a seek gets one after 8 MiB, or after 64 short reads", () => {
  assert.equal(streamAt(from(40, 99)), 48);
  for (const readBytes of [4096, MiB / 8]) assert.equal(streamAt(from(40, 99), readBytes), 104);
});

test("a run that has a stream gets another after a short step back", () => {
  const run = new ReadRun();
  const read = (at: number) => run.noteRead(at * 4096, (at + 1) * 4096);
  for (const at of from(0, 1000)) read(at);
  assert.deepEqual([300, 301].map(read), [false, true]);
});

test("columns, and the reads of a page again and again, get none", () => {
  assert.equal(streamAt([99, ...from(10, 8), ...from(30, 8), ...from(20, 8)]), undefined);
  assert.equal(streamAt([0, 0, 0, 5, 6, ...Array(20).fill(6)]), undefined);
  assert.equal(streamAt(from(0, 20).toReversed()), undefined);
});

test("requests that overtake each other stay one run", () => {
  const swapped = from(0, 20).flatMap((pair) => [42 + 2 * pair, 41 + 2 * pair]);
  assert.equal(streamAt([40, ...swapped]), 48);
});

test("a second pass over a file is a new run", () => {
  const run = new ReadRun();
  const pass = (first: number) =>
    from(first, 40 - first).filter((at) => run.noteRead(at * MiB, (at + 1) * MiB))[0];
  assert.deepEqual([pass(0), pass(0), pass(10)], [1, 1, 18]);
});
