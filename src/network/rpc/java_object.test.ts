import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as fc from "fast-check";
import { DecodeError } from "../../base/common/bytes.ts";
import { readJavaObject } from "./java_object.ts";

/** `new LoadJobRequest("/data/ä", options)` of Alluxio 2.9.4, as its client sends it. */
const REQUEST = Buffer.from(
  readFileSync("test/fixtures/load-job-request.hex", "utf8").replace(/\s/g, ""),
  "hex",
);

test("the job that Alluxio's client sends is read: a path, and the bytes of a message", () => {
  const { className, fields } = readJavaObject(REQUEST);
  assert.equal(className, "alluxio.job.LoadJobRequest");
  assert.equal(fields.get("mPath"), "/data/ä");
  const options = fields.get("mOptions");
  assert.ok(options !== null && typeof options === "object" && "className" in options);
  assert.deepEqual(options.fields.get("asBytes"), Uint8Array.of(8, 232, 7, 16, 1, 24, 1));
});

test("what is cut off, changed or no object is refused, and ends", async () => {
  for (let length = 0; length < REQUEST.length; length++)
    assert.throws(() => readJavaObject(REQUEST.subarray(0, length)), DecodeError, `${length}`);
  await fc.assert(
    fc.property(fc.nat(REQUEST.length - 1), fc.integer({ min: 0, max: 255 }), (at, byte) => {
      const changed = Uint8Array.from(REQUEST);
      changed[at] = byte;
      try {
        readJavaObject(changed);
      } catch (error) {
        assert.ok(error instanceof DecodeError, String(error));
      }
    }),
    { numRuns: 5000 },
  );
});

/**
 * An object of the last of some classes, each of which extends the one before; the first extends
 * what `parent` says.
 */
function lineage(count: number, parent: readonly number[]): Uint8Array {
  const classOf = (superclass: readonly number[]) => [
    ...[0x72, 0, 1, 65, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0x78],
    ...superclass,
  ];
  let description: readonly number[] = parent;
  for (let i = 0; i < count; i++) description = classOf(description);
  return Uint8Array.from([0xac, 0xed, 0, 5, 0x73, ...description]);
}

test("a class that extends itself is refused, and so are too many ancestors", () => {
  assert.equal(readJavaObject(lineage(2, [0x70])).className, "A");
  const itself = [0x71, 0, 0x7e, 0, 0];
  assert.throws(() => readJavaObject(lineage(1, itself)), DecodeError);
  assert.throws(() => readJavaObject(lineage(2, itself)), DecodeError);
  assert.throws(() => readJavaObject(lineage(1000, [0x70])), DecodeError);
});
