import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileStatus } from "../file_status.ts";
import { PrefetchPlan } from "./prefetch.ts";

const COUNT = 1000;
const FILES = Array.from({ length: COUNT }, (_, at) => ({
  name: String(at),
  isPersisted: true,
  isLeased: true,
  lengthBytes: 1000 + ((at * 7919) % 1000),
  blocks: [{ locations: [] }],
})) as unknown as FileStatus[];

for (const [order, stride, missesMax] of [
  ["sorted", 1, COUNT / 10],
  ["scattered", 383, COUNT / 2],
] as const)
  test(`in a ${order} epoch, most files are prefetched, each once and within the bytes read`, () => {
    const plan = new PrefetchPlan(FILES);
    const fetched = new Set<FileStatus>();
    let [creditBytes, misses] = [0, 0];
    for (let step = 0; step < COUNT; step++) {
      const file = FILES[(step * stride) % COUNT] as FileStatus;
      if (!fetched.has(file)) misses++;
      fetched.add(file);
      creditBytes += file.lengthBytes;
      for (const other of [1, 2].flatMap(() => plan.noteRead(Number(file.name)))) {
        creditBytes -= other.lengthBytes;
        assert.ok(creditBytes >= 0 && !fetched.has(other));
        fetched.add(other);
      }
    }
    assert.ok(misses <= missesMax, `${misses} misses`);
  });
