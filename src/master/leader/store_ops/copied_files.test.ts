import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { decodeEntry, encodeEntry } from "../../model/command.ts";

test("the fixture of filesCopied decodes to its command, and encodes to the same bytes", () => {
  const payload = Uint8Array.from(readFileSync("test/fixtures/command-copied-v1.bin"));
  const entry = decodeEntry(payload);
  const files = [{ id: 0x1ffffffn, ufsFingerprint: "etag-2" }];
  assert.deepEqual(entry.command, { kind: "filesCopied", files });
  assert.deepEqual(encodeEntry(entry), payload);
});
