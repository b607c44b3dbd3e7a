import assert from "node:assert/strict";
import { test } from "node:test";
import { writeWhole } from "./file_output.ts";

test("writeWhole() goes on after a part, and fails when the disk takes no more", () => {
  const taken: number[] = [];
  let freeBytes = 5;
  const write = (_: number, bytes: Uint8Array, offset: number) => {
    const some = bytes.subarray(offset, offset + Math.min(2, freeBytes));
    if (some.length === 0)
      throw Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" });
    freeBytes -= some.length;
    taken.push(...some);
    return some.length;
  };
  writeWhole(1, "abc", write);
  assert.equal(Buffer.from(taken).toString(), "abc");
  assert.throws(() => writeWhole(1, Buffer.from("defg"), write), {
    status: "RESOURCE_EXHAUSTED",
    message: /^The output is incomplete: ENOSPC/,
  });
});
