import assert from "node:assert/strict";
import { test } from "node:test";
import { Footers } from "./footers.ts";

const LENGTH_BYTES = 100 * 1024 * 1024;

/** Opens a file for each list of reads, counted from its end. @returns what each open fetches */
function prefetchedBy(...files: readonly (readonly number[])[]): number[] {
  const footers = new Footers();
  return files.map((reads) => {
    const fetchedBytes = footers.noteOpen(reads);
    for (const restBytes of reads) footers.noteRead(reads, restBytes);
    return fetchedBytes;
  });
}

test("after a file was read from its footer, the next open fetches as much", () => {
  assert.deepEqual(prefetchedBy([4096, 9000], [65_536, LENGTH_BYTES], [1]), [0, 4096, 65_536]);
});

test("readers from the start fetch no footers, but for one after each that was read", () => {
  const whole = () => [LENGTH_BYTES, 4096];
  assert.deepEqual(prefetchedBy(whole(), whole(), [8], whole(), whole()), [0, 0, 0, 8, 0]);
});
