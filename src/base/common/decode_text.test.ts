import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeValues } from "./decode_text.ts";

const TEXT = "first\r\nzürich\r\n";

test("decodeValues() reads UTF-8 with and without a byte-order mark", () => {
  for (const text of [TEXT, `\ufeff${TEXT}`])
    assert.equal(decodeValues(Buffer.from(text), "a"), TEXT);
  assert.equal(decodeValues(Buffer.alloc(0), "a"), "");
});

test("decodeValues() names file, line and remedy for other encodings, and not the value", () => {
  for (const [bytes, line] of [
    [Buffer.from(TEXT, "latin1"), 2],
    [Buffer.from(TEXT, "utf16le"), 1],
    [Buffer.from(`\ufeff${TEXT}`, "utf16le"), 1],
    [Buffer.from(TEXT, "utf16le").swap16(), 1],
    [Buffer.concat([Buffer.from(TEXT), Buffer.from("more\r\n", "utf16le")]), 3],
  ] as const)
    assert.throws(() => decodeValues(bytes, "conf/x"), {
      message: `conf/x:${line}: this line is not UTF-8`,
      remedy: /Save the file as UTF-8/,
    });
});
