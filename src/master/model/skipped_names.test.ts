import assert from "node:assert/strict";
import { test } from "node:test";
import { SkippedNames } from "./skipped_names.ts";

const stored = (hex: string) => ({
  ...SkippedNames.of({ xattr: { "rockpool.skipped.1": Buffer.from(hex, "hex") } }),
});

test("version 1 of the note is read, and other values count as none", () => {
  assert.deepEqual(stored("31320061efbfbd002e2e"), { count: 12, names: ["a\ufffd", ".."] });
  assert.deepEqual(stored("ff0061"), { count: 0, names: [] });
});
