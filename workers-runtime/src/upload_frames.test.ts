import assert from "node:assert/strict";
import { test } from "node:test";
import { framed } from "./upload.ts";

for (const [pauseMs, wanted, title] of [
  [0, [10, 2], "the pieces of a fast stream are joined to full frames"],
  [3000, [6, 6, 0], "those of a slow stream are sent before a frame is full"],
] as const)
  test(title, async (t) => {
    let [nowMs, left] = [0, 4];
    t.mock.method(Date, "now", () => nowMs);
    const pull = (to: ReadableStreamDefaultController<Uint8Array>) => {
      nowMs += pauseMs;
      if (left-- > 0) to.enqueue(new Uint8Array(3));
      else to.close();
    };
    const source = new ReadableStream<Uint8Array>({ pull }, { highWaterMark: 0 });
    const lengths: number[] = [];
    for await (const frame of framed(source.getReader(), 10)) lengths.push(frame.length);
    assert.deepEqual(lengths, wanted);
  });
