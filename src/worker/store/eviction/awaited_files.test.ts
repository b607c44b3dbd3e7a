import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf, fileIdOfBlock } from "../../../base/common/ids.ts";
import { AwaitedFiles } from "./awaited_files.ts";

const SECOND_MS = 1000;
const FILE = fileIdOfBlock(blockIdOf(1n, 0));

/** A worker that a client waits at for 25 s, every so often. */
class Awaited {
  bytes = 5;
  readonly #files = new AwaitedFiles({ bytesOf: () => this.bytes });
  nowMs = 0;

  /** @returns what the file takes for good after the wait */
  wait(seconds: number): number | null {
    for (let look = 0; look < seconds * 4; look++) {
      this.#files.takenBytes(FILE, this.nowMs);
      this.nowMs += SECOND_MS / 4;
    }
    return this.#files.takenBytes(FILE, this.nowMs);
  }
}

test("a file counts as abandoned when a client has waited for it at all workers in turn", () => {
  for (const [workerCount, expected] of [
    [1, 8],
    [2, 5],
    [3, 4],
    [10, 2],
    [100, 2],
  ] as const) {
    const awaited = new Awaited();
    let turns = 1;
    for (; awaited.wait(25) === null; turns++) awaited.nowMs += (workerCount - 1) * 25 * SECOND_MS;
    assert.equal(turns, expected, `${workerCount} workers`);
  }
});

test("a file that was needed for a moment some minutes ago may still be completed", () => {
  const awaited = new Awaited();
  for (let time = 0; time < 3; time++) {
    assert.equal(awaited.wait(1), null);
    awaited.nowMs += 540 * SECOND_MS;
  }
  assert.equal(awaited.wait(25), null);
});

test("a file that still grows no longer counts as abandoned", () => {
  const awaited = new Awaited();
  assert.equal(awaited.wait(200), 5);
  assert.equal(awaited.wait(20), 5);
  awaited.bytes = 6;
  assert.equal(awaited.wait(10), null);
  assert.equal(awaited.wait(200), 6);
});
